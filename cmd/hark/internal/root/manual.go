package root

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
)

// CommandForManual returns the tree of all commands, with their help in
// English. It is meant for generating manual pages, and must not be executed,
// because it has no streams.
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
	unquote := func(flag *pflag.Flag) { _, flag.Usage = pflag.UnquoteUsage(flag) }
	cmd.Flags().VisitAll(unquote)
	cmd.PersistentFlags().VisitAll(unquote)

	for _, sub := range cmd.Commands() {
		prepareForManual(sub)
	}
}
