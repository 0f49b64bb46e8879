package root

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// newHelpCommand returns the command "hark help COMMAND".
func newHelpCommand(env *cmdutil.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: env.Say(text.HelpShort),
		RunE: func(cmd *cobra.Command, args []string) error {
			target, rest, err := cmd.Root().Find(args)
			if err != nil {
				return err
			}
			if len(rest) > 0 {
				return rejectUnknownCommand(env, cmd.Root(), rest)
			}
			return target.Help()
		},
		ValidArgsFunction: func(
			cmd *cobra.Command, args []string, _ string,
		) ([]string, cobra.ShellCompDirective) {
			return commandNames(cmd.Root(), args), cobra.ShellCompDirectiveNoFileComp
		},
	}
}

// commandNames returns the completions for the argument of "hark help", each
// with its description after a tab. There are none once a command is chosen.
func commandNames(root *cobra.Command, chosen []string) []string {
	if len(chosen) > 0 {
		return nil
	}

	var names []string
	for _, command := range root.Commands() {
		if command.IsAvailableCommand() {
			names = append(names, command.Name()+"\t"+command.Short)
		}
	}
	return names
}

// printHelp prints the help of a command to standard output. It replaces
// cobra's template, whose headings are only in English.
func printHelp(env *cmdutil.Env, cmd *cobra.Command) {
	var page strings.Builder
	about := cmp.Or(cmd.Long, cmd.Short)
	fmt.Fprintf(&page, "%s\n\n%s\n  %s\n", about, env.Say(text.HelpUsage), useLine(cmd))
	if cmd.Example != "" {
		fmt.Fprintf(&page, "\n%s\n%s\n", env.Say(text.HelpExamples), indent(cmd.Example))
	}
	writeCommands(env, &page, cmd)
	writeFlags(env, &page, cmd)
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&page, "\n%s\n", env.Say(text.HelpMore, "command", cmd.CommandPath()))
	}

	// cmdutil.Output remembers an error, and reportResult reports it.
	_, _ = fmt.Fprint(cmd.OutOrStdout(), page.String())
}

// useLine returns the synopsis of a command.
func useLine(cmd *cobra.Command) string {
	if !cmd.HasAvailableSubCommands() {
		return cmd.UseLine()
	}
	return cmd.CommandPath() + " COMMAND"
}

// indent indents each line of a block by two spaces.
func indent(block string) string {
	return "  " + strings.ReplaceAll(block, "\n", "\n  ")
}

// writeCommands lists the subcommands of cmd, if it has any.
func writeCommands(env *cmdutil.Env, page *strings.Builder, cmd *cobra.Command) {
	if !cmd.HasAvailableSubCommands() {
		return
	}

	fmt.Fprintf(page, "\n%s\n", env.Say(text.HelpCommands))
	var rows [][]string
	for _, sub := range cmd.Commands() {
		// cobra does not count the help command as available.
		if sub.IsAvailableCommand() || sub.Name() == "help" {
			rows = append(rows, []string{sub.Name(), sub.Short})
		}
	}
	writeTable(page, rows)
}

// writeFlags lists the flags of a command. The many flags that it shares with
// kubectl for the connection to a cluster come last, in a section of their own.
func writeFlags(env *cmdutil.Env, page *strings.Builder, cmd *cobra.Command) {
	var own, connection [][]string
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		switch {
		case flag.Hidden:
			return
		case flag.Annotations[connect.FlagAnnotation] != nil:
			connection = append(connection, flagRow(env, flag))
		default:
			own = append(own, flagRow(env, flag))
		}
	})

	fmt.Fprintf(page, "\n%s\n", env.Say(text.HelpFlags))
	writeTable(page, own)
	if len(connection) > 0 {
		fmt.Fprintf(page, "\n%s\n", env.Say(text.HelpConnectionFlags))
		writeTable(page, connection)
	}
}

// flagRow returns the two columns of a flag's help: its names with its value,
// and its description.
func flagRow(env *cmdutil.Env, flag *pflag.Flag) []string {
	left := "    --" + flag.Name
	if flag.Shorthand != "" {
		left = "-" + flag.Shorthand + ", --" + flag.Name
	}

	value, about := pflag.UnquoteUsage(flag)
	if value != "" {
		left += " " + strings.ToUpper(value)
	}

	if !slices.Contains(zeroDefaults, flag.DefValue) {
		about += env.Say(text.HelpDefault, "value", flag.DefValue)
	}
	return []string{left, about}
}

// zeroDefaults lists how pflag formats zero values. The help omits such defaults.
var zeroDefaults = []string{"", "false", "0", "0s", "[]"}

// writeTable writes rows of two columns.
func writeTable(page *strings.Builder, rows [][]string) {
	for _, line := range text.Columns(rows, "   ") {
		fmt.Fprintln(page, indent(line))
	}
}
