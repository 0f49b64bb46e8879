package root

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/runner"
	"github.com/gocampus/hark/cmd/hark/internal/subcommand/demo"
	"github.com/gocampus/hark/cmd/hark/internal/subcommand/inspect"
	"github.com/gocampus/hark/cmd/hark/internal/subcommand/manifest"
	runcmd "github.com/gocampus/hark/cmd/hark/internal/subcommand/run"
	"github.com/gocampus/hark/cmd/hark/internal/subcommand/watch"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// maxTypos is the largest edit distance at which a command or flag is suggested
// for a mistyped one.
const maxTypos = 2

// newRoot builds the tree of commands for one invocation.
func newRoot(env *cmdutil.Env) *cobra.Command {
	root := &cobra.Command{
		Use:           "hark",
		Annotations:   map[string]string{cobra.CommandDisplayNameAnnotation: env.ProgramName},
		Short:         env.Say(text.RootShort),
		Long:          env.Say(text.RootLong),
		SilenceErrors: true, // reportResult reports them
		SilenceUsage:  true,
		Args: func(cmd *cobra.Command, args []string) error {
			return rejectUnknownCommand(env, cmd, args)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if version, _ := cmd.Flags().GetBool("version"); version {
				return printVersion(env, cmd, "text")
			}
			return cmd.Help()
		},

		SuggestionsMinimumDistance: maxTypos,
	}
	addRootFlags(env, root)

	root.CompletionOptions.DisableDefaultCmd = true // completion.go has our own
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)

	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		return prepareCommand(env, cmd)
	}

	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return cmdutil.UsageError(err.Error(), flagAdvice(env, cmd, err))
	})

	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) { printHelp(env, cmd) })
	root.AddCommand(
		watch.NewCommand(env),
		runcmd.NewCommand(env),
		manifest.NewCommand(env),
		demo.NewCommand(env),
		inspect.NewCommand(env),
		newVersionCommand(env),
		newCompletionCommand(env))
	root.SetHelpCommand(newHelpCommand(env))
	return root
}

// addRootFlags adds --version, and the flags that all commands inherit.
func addRootFlags(env *cmdutil.Env, root *cobra.Command) {
	root.Flags().Bool("version", false, env.Pick("Show the version", "显示版本"))
	root.PersistentFlags().BoolP("help", "h", false, env.Pick("Show this help", "显示帮助"))
	root.PersistentFlags().String("lang", "", env.Pick(
		"`Language`: en or zh; by default from LC_ALL, LC_MESSAGES or LANG",
		"`语言`：en 或 zh；默认由 LC_ALL、LC_MESSAGES 或 LANG 决定"))
	cmdutil.CompleteWords(root, "lang", string(text.English), string(text.Chinese))
}

// prepareCommand runs before every command, once its flags are parsed.
func prepareCommand(env *cmdutil.Env, cmd *cobra.Command) error {
	env.CommandPath = cmd.CommandPath()
	env.CanWait = cmd.Flags().Lookup("wait") != nil
	env.KubectlFlags = connect.KubectlFlags(cmd.Flags())
	env.KubeconfigFlag = connect.KubeconfigFlag(cmd.Flags())

	if err := checkLang(env, cmd); err != nil {
		return err
	}
	return connect.CopyPipedFiles(env, cmd)
}

// flagAdvice returns what to try after the flags of cmd failed to parse.
func flagAdvice(env *cmdutil.Env, cmd *cobra.Command, err error) string {
	// "hark run" and "hark manifest" take a program after "--", as their usage
	// lines show. If the user has forgotten the "--", the flag may be meant for
	// that program.
	if strings.Contains(cmd.Use, "-- CMD") && !slices.Contains(env.Arguments, "--") {
		if try, found := runner.SuggestDashes(env, cmd); found {
			return try
		}
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		if flag := similarFlag(cmd.Flags(), unknown.GetSpecifiedName()); flag != "" {
			return "--" + flag
		}
	}
	return env.TryHelp(cmd)
}

// rejectUnknownCommand returns a usage error unless args is empty. args is what
// remains after cobra has looked for a subcommand of parent, so its first word
// is an unknown command.
func rejectUnknownCommand(env *cmdutil.Env, parent *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}

	path := parent.CommandPath()
	message := fmt.Sprintf("unknown command %q for %q", args[0], path)
	if alike := parent.SuggestionsFor(args[0]); len(alike) > 0 {
		// Suggest the whole command line, with the mistyped word corrected.
		typed := slices.Clone(env.Arguments)
		typed[slices.Index(typed, args[0])] = alike[0]
		return cmdutil.UsageError(message, env.CommandLine(typed))
	}
	return cmdutil.UsageError(message, env.TryHelp(parent))
}

// similarFlag returns the name of the flag that is most similar to a mistyped
// one, or "".
func similarFlag(flags *pflag.FlagSet, typed string) string {
	if len(typed) == 1 {
		return "" // a single letter says too little about what was meant
	}

	// cobra has suggestions only for commands that can run, so each flag is
	// presented to it as one.
	names := &cobra.Command{}
	flags.VisitAll(func(flag *pflag.Flag) {
		names.AddCommand(&cobra.Command{
			Use:    flag.Name,
			Hidden: flag.Hidden,
			Run:    func(*cobra.Command, []string) {},
		})
	})

	// Look for the closest names first. A word of up to three letters may be one
	// edit away, and a longer one two.
	maxDistance := min(maxTypos, (len(typed)+2)/3)
	for distance := 1; distance <= maxDistance; distance++ {
		names.SuggestionsMinimumDistance = distance
		if alike := names.SuggestionsFor(typed); len(alike) > 0 {
			// Prefer the longest name: for --onec, suggest --once rather than
			// --on.
			return slices.MaxFunc(alike, func(a, b string) int { return len(a) - len(b) })
		}
	}
	return ""
}

// checkLang rejects an invalid --lang. NewEnv has already read the flag to
// choose the language, but could not report an error.
func checkLang(env *cmdutil.Env, cmd *cobra.Command) error {
	flag := cmd.Flags().Lookup("lang")
	if flag == nil || !flag.Changed {
		return nil
	}

	value := flag.Value.String()
	if _, err := text.ParseLang(value); err != nil {
		return cmdutil.UsageError(
			env.Say(text.BadLang, "value", fmt.Sprintf("%q", value)), env.TryHelp(cmd))
	}
	return nil
}
