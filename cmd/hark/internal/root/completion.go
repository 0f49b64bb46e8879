package root

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// shells lists the shells with a completion script.
var shells = []string{"bash", "zsh", "fish", "powershell"}

// newCompletionCommand returns the command "hark completion SHELL".
func newCompletionCommand(env *cmdutil.Env) *cobra.Command {
	return &cobra.Command{
		Use:       "completion bash|zsh|fish|powershell",
		Short:     env.Say(text.CompletionShort),
		Long:      env.Say(text.CompletionLong),
		Example:   env.Say(text.CompletionExamples, "command", env.ProgramName),
		ValidArgs: shells,
		Args: func(cmd *cobra.Command, args []string) error {
			return requireShell(env, cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return writeCompletion(cmd.Root(), args[0])
		},
	}
}

// requireShell returns a usage error unless the only argument is a known shell.
func requireShell(env *cmdutil.Env, cmd *cobra.Command, args []string) error {
	if len(args) == 1 && slices.Contains(shells, args[0]) {
		return nil
	}
	return cmdutil.UsageError(env.Say(text.BadShell), env.TryHelp(cmd))
}

// writeCompletion prints the script for a shell that requireShell has accepted.
func writeCompletion(root *cobra.Command, shell string) error {
	out := root.OutOrStdout()
	switch shell {
	case "bash":
		return root.GenBashCompletionV2(out, true /* includeDesc */)
	case "zsh":
		return root.GenZshCompletion(out)
	case "fish":
		return root.GenFishCompletion(out, true /* includeDesc */)
	}
	return root.GenPowerShellCompletionWithDesc(out)
}
