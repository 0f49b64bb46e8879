package cli

import (
	"bytes"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
)

// CommandForManual returns the command hark with the English description of each flag, for
// programs that write manuals.
func CommandForManual() *cobra.Command {
	env := cmdutil.NewEnv(cmdutil.Process{Args: []string{"hark"}, Getenv: func(string) string { return "" }})
	root := newRoot(env)
	prepareForManual(root)
	return root
}

func prepareForManual(cmd *cobra.Command) {
	cmd.DisableAutoGenTag = true // it has the date
	describe := func(flag *pflag.Flag) { _, flag.Usage = pflag.UnquoteUsage(flag) }
	cmd.Flags().VisitAll(describe)
	cmd.PersistentFlags().VisitAll(describe)
	for _, sub := range cmd.Commands() {
		prepareForManual(sub)
	}
}

// CompletionScript returns what "hark completion SHELL" prints.
func CompletionScript(shell string) ([]byte, error) {
	root := CommandForManual()
	var script bytes.Buffer
	root.SetOut(&script)
	err := writeCompletion(root, shell)
	return script.Bytes(), err
}
