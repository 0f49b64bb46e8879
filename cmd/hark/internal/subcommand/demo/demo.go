// Package demo implements "hark demo", which shows informers and controllers at
// work without a cluster. It handles the flags, the temporary directory and the
// dashboard, and leaves the demo itself to package tour.
package demo

import (
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/dashserver"
	"github.com/gocampus/hark/cmd/hark/internal/process"
	"github.com/gocampus/hark/cmd/hark/internal/subcommand/demo/tour"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// NewCommand returns the command "hark demo".
func NewCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "demo [flags]",
		Short:   env.Say(text.DemoShort),
		Long:    env.Say(text.DemoLong),
		Example: env.Say(text.DemoExamples, "command", env.ProgramName),
		Args:    env.NoArguments,
	}

	// By default the dashboard takes a free port, and lets the user requeue keys.
	dashDefaults := dashserver.Defaults{Addr: "127.0.0.1:0", Actions: true}
	f := &demoFlags{
		limit: cmdutil.AddForFlag(env, cmd),
		color: cmdutil.AddColorFlag(env, cmd),
		dash:  dashserver.AddFlags(env, cmd, dashDefaults),
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return runDemo(env, cmd, f) }
	return cmd
}

// demoFlags are the flags of "hark demo".
type demoFlags struct {
	limit *time.Duration    // --for; 0 means no limit
	color *string           // --color
	dash  *dashserver.Flags // --dash and the flags that belong to it
}

// runDemo runs the demo until it fails, the user interrupts it, or the time of
// --for is up.
func runDemo(env *cmdutil.Env, cmd *cobra.Command, f *demoFlags) error {
	colored, err := env.UseColor(cmd, *f.color)
	if err != nil {
		return err
	}
	options := tour.Options{
		Out:   env.Stdout,
		Lang:  env.Lang,
		Color: colored,
		Pause: env.Hooks.DemoPause,
		Pods:  env.Hooks.DemoPods,
		For:   *f.limit,
	}

	// The kubeconfig holds a token, so it goes into env.TempDir, which is
	// removed when the command ends.
	env.TempDir, err = process.TempDir()
	if err != nil {
		return cmdutil.NewFailure(
			"kubeconfig: "+err.Error(),
			env.Say(text.TryWritableTempDir, "folder", os.TempDir(), "command", env.CommandPath),
			err)
	}
	options.Kubeconfig = filepath.Join(env.TempDir, "demo.kubeconfig")

	board, err := dashserver.Start(env, cmd, f.dash, "hark demo")
	if err != nil {
		return err
	}
	defer board.Close()
	options.Dash = board.Dashboard
	options.DashURL = board.URL

	ctx, cancel, err := env.CommandContext(cmd, *f.limit)
	if err != nil {
		return err
	}
	defer cancel()
	return cmdutil.IgnoreEnd(ctx, tour.Run(ctx, options))
}
