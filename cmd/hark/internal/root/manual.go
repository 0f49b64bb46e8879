package root

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
)

// CommandForManual returns the command hark with the English description of each
// flag, for programs that write manuals.
func CommandForManual() *cobra.Command {
	env := cmdutil.NewEnv(cmdutil.Process{
		Args:   []string{"hark"},
		Getenv: func(string) string { return "" },
	})
	root := newRoot(env)
	prepareForManual(root)
	return root
}

// prepareForManual adapts cmd and its subcommands to cobra's generators.
func prepareForManual(cmd *cobra.Command) {
	// The tag contains the date, so the pages would differ from build to build.
	cmd.DisableAutoGenTag = true

	// Remove the back quotes that mark the name of a flag's value.
	describe := func(flag *pflag.Flag) { _, flag.Usage = pflag.UnquoteUsage(flag) }
	cmd.Flags().VisitAll(describe)
	cmd.PersistentFlags().VisitAll(describe)

	for _, sub := range cmd.Commands() {
		prepareForManual(sub)
	}
}
