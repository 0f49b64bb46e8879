package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// newRoot builds the tree of commands for one session.
func newRoot(s *session) *cobra.Command {
	root := &cobra.Command{
		Use:           "hark",
		Annotations:   map[string]string{cobra.CommandDisplayNameAnnotation: s.command},
		Short:         s.say(text.RootShort),
		Long:          s.say(text.RootLong),
		SilenceErrors: true, // finish reports them
		SilenceUsage:  true,
		Args:          s.knownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if version, _ := cmd.Flags().GetBool("version"); version {
				return s.printVersion(cmd, "text")
			}
			return cmd.Help()
		},

		SuggestionsMinimumDistance: 2,
	}
	root.CompletionOptions.DisableDefaultCmd = true // completion.go has our own
	root.Flags().Bool("version", false, "")
	root.PersistentFlags().BoolP("help", "h", false, "")
	root.PersistentFlags().String("lang", "", "")
	completeWords(root, "lang", string(text.English), string(text.Chinese))
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		s.path, s.canWait = cmd.CommandPath(), cmd.Flags().Lookup("wait") != nil
		if err := s.checkLang(cmd); err != nil {
			return err
		}
		return s.settleKubeconfigs(cmd)
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if strings.Contains(cmd.Use, "-- CMD") && !slices.Contains(s.args, "--") {
			if try, found := s.withDashes(cmd); found { // the flag is the program's
				return usageError(err.Error(), try)
			}
		}
		if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
			if flag := similarFlag(cmd.Flags(), unknown.GetSpecifiedName()); flag != "" {
				return usageError(err.Error(), "--"+flag)
			}
		}
		return usageError(err.Error(), s.tryHelp(cmd))
	})
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) { s.help(cmd) })
	root.AddCommand(newWatch(s), newRun(s), newManifest(s), newRecord(s), newReplay(s), newDemo(s), newTop(s), newInspect(s), newMoved(s, "apiserver", "hark-apiserver"), newMoved(s, "envtest", "hark-apiserver envtest"), newVersion(s), newCompletion(s))
	root.SetHelpCommand(newHelp(s))
	return root
}

// knownCommand rejects arguments of a command with subcommands: such an argument
// is an unknown subcommand.
func (s *session) knownCommand(parent *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	path := parent.CommandPath()
	message := fmt.Sprintf("unknown command %q for %q", args[0], path)
	if alike := parent.SuggestionsFor(args[0]); len(alike) > 0 {
		typed := slices.Clone(s.args)
		typed[slices.Index(typed, args[0])] = alike[0]
		return usageError(message, s.typed(typed))
	}
	return usageError(message, s.tryHelp(parent))
}

// similarFlag returns the flag whose name is most similar to a mistyped one, or
// "". cobra compares the names as if they were commands.
func similarFlag(flags *pflag.FlagSet, typed string) string {
	if len(typed) == 1 {
		return "" // any flag with this letter would do
	}
	names := &cobra.Command{}
	flags.VisitAll(func(flag *pflag.Flag) {
		names.AddCommand(&cobra.Command{Use: flag.Name, Hidden: flag.Hidden, Run: func(*cobra.Command, []string) {}})
	})
	for distance := range min(2, (len(typed)+2)/3) {
		names.SuggestionsMinimumDistance = distance + 1
		if alike := names.SuggestionsFor(typed); len(alike) > 0 {
			return slices.MaxFunc(alike, func(a, b string) int { return len(a) - len(b) }) // for --onec, --once and not --on
		}
	}
	return ""
}

// checkLang rejects an invalid --lang. newSession has read the flag before it was
// parsed.
func (s *session) checkLang(cmd *cobra.Command) error {
	flag := cmd.Flags().Lookup("lang")
	if flag == nil || !flag.Changed {
		return nil
	}
	value := flag.Value.String()
	if _, err := text.ParseLang(value); err != nil {
		return usageError(s.say(text.BadLang, "value", fmt.Sprintf("%q", value)), s.tryHelp(cmd))
	}
	return nil
}

// noArguments rejects all arguments.
func (s *session) noArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	message := s.say(text.TooMany, "command", cmd.CommandPath(), "value", strings.Join(args, " "))
	return usageError(message, s.tryHelp(cmd))
}

// newMoved is a hidden command that names its counterpart in the program hark-apiserver.
func newMoved(s *session, name, counterpart string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: s.say(text.Moved), Hidden: true, DisableFlagParsing: true,
		RunE: func(_ *cobra.Command, args []string) error {
			line := counterpart
			for _, arg := range args {
				line += " " + shellWord(arg)
			}
			return usageError(s.say(text.Moved), s.say(text.TryMoved, "command", line))
		},
	}
}
