package replay

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/cli/connect"
	"github.com/gocampus/hark/cmd/hark/internal/cli/engine"
	"github.com/gocampus/hark/cmd/hark/internal/cli/recordfile"
	"github.com/gocampus/hark/cmd/hark/internal/cli/runner"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/console"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
)

// addProgramFlags adds the flags of "hark run" about the program. Of the flags about a
// server it adds two, which select the cluster of the program.
func (f *options) addProgramFlags(env *cmdutil.Env, cmd *cobra.Command) {
	own := &cobra.Command{}
	f.program, f.connection, f.programFlags = &runner.Flags{}, &connect.Flags{Env: env}, own.Flags()
	f.program.AddTo(env, own)
	own.Flags().StringVar(&f.connection.Kubeconfig, "kubeconfig", "", env.Pick("`Path` of the kubeconfig file", "kubeconfig 文件的`路径`"))
	own.Flags().StringVar(&f.connection.Overrides.CurrentContext, "context", "", env.Pick("`Context` of the kubeconfig", "使用 kubeconfig 中的哪个 `context`"))
	own.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Name != "resync" { // a recording has no resync
			cmd.Flags().AddFlag(flag)
		}
	})
}

// changedProgramFlag returns the name of one of these flags that was set, or "".
func (f *options) changedProgramFlag(cmd *cobra.Command) string {
	name := ""
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if f.programFlags.Lookup(flag.Name) != nil {
			name = flag.Name
		}
	})
	return name
}

// newProgramRunner checks the program to run.
func newProgramRunner(env *cmdutil.Env, cmd *cobra.Command, f *options, program []string) (*runner.Runner, error) {
	if len(program) == 0 {
		return nil, runner.NoProgramError(env, cmd)
	}
	for _, name := range [...]string{"output", "diff", "explain"} { // nothing is printed
		if cmd.Flags().Changed(name) {
			return nil, cmdutil.UsageError(env.Say(text.NotWithProgram, "flag", name), env.TryHelp(cmd))
		}
	}
	return runner.New(env, cmd, f.program, program, true)
}

// recordingSource is the runner.Source of a recording.
type recordingSource struct {
	player  *player
	runner  *runner.Runner
	changed map[int]bool // streams with a change after their initial objects
	damage  error        // the error at the end of a damaged recording; earlier changes are run
}

// Feed delivers the changes. It is synced when each stream has had a change after
// its initial state, or when the recording ends.
func (f *recordingSource) Feed(ctx context.Context, runs *engine.Engine) error {
	f.changed = map[int]bool{}
	synced, source := false, runs.Source(nil, nil)
	err := f.player.run(ctx, func(e record.Event, before *record.Event) error {
		if e.Cause != watch.CauseInitial {
			f.changed[e.Stream] = true
		}
		if !synced && len(f.changed) == len(f.player.recording.Streams()) {
			synced = true
			_ = runs.Sync(ctx) // there is no informer to wait for
		}
		if newest := f.player.state.Newest(e, f.player.recording.Streams()); newest != e {
			e, before = newest, &newest
		}
		event := recordfile.InformerEvent(e, before)
		event.Received = e.Time
		runs.Deliver(source, &f.player.recording.Streams()[e.Stream].Kind, event)
		return nil
	})
	if damage, ok := errors.AsType[*record.DamageError](err); ok && damage != nil {
		f.damage, err = err, nil
	}
	if err == nil && !synced {
		return runs.Sync(ctx)
	}
	return err
}

// run runs the program for the recorded changes.
func (f *recordingSource) run(ctx context.Context, c *connect.Flags) error {
	file := f.player.recording
	if err := f.runner.ClaimState(engine.Scope{Cluster: "recording " + file.Header.ID}); err != nil {
		return err
	}
	stopSharing, err := f.runner.ShareReplayConnection(c)
	if err != nil {
		return err
	}
	defer stopSharing()
	f.player.env.LogMessage(text.ReplayRunning, "command", filepath.Base(f.runner.Command.Path), "kinds", f.player.kinds(),
		"time", file.Header.Time.Local().Format(time.DateTime), "file", file.Name)
	err = f.runner.Run(ctx, f)
	if f.damage != nil && ctx.Err() == nil {
		return f.damage // parked keys were reported before
	}
	return err
}

// Start implements runner.Source. A recording has nothing to start.
func (*recordingSource) Start(context.Context, *engine.Engine) (stop func() error) {
	return func() error { return nil }
}

// CheckSummary implements runner.Source.
func (f *recordingSource) CheckSummary(summary *controller.Summary) error {
	env, path, try := f.player.env, f.player.recording.Path, ""
	if !summary.Complete {
		return f.runner.UndoneError(env.Say(text.ReplayIncomplete))
	}
	if failed := slices.Concat(summary.ParkedKeys, summary.FailingKeys); len(failed) > 0 && path != recordfile.StandardInput {
		try = env.ProgramName + " record show " + console.Quote(path) + " " + console.Quote(failed[0].Key.Resource+"/"+failed[0].Key.Name)
	}
	return f.runner.RequireAllDone(summary, try)
}
