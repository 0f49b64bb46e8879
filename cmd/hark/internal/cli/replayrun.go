package cli

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gocampus/hark/cmd/hark/internal/cli/engine"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
)

// newReplayRunFlags adds the flags of "hark run" about the program. Of the flags about a
// server it adds two, which select the cluster of the program.
func newReplayRunFlags(s *session, cmd *cobra.Command) *runFlags {
	f := &runFlags{watching: &watchFlags{connection: &connection{session: s}}}
	own := &cobra.Command{}
	f.add(own)
	own.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Name != "resync" { // a recording has no resync
			cmd.Flags().AddFlag(flag)
		}
	})
	cmd.Flags().StringVar(&f.watching.connection.kubeconfig, "kubeconfig", "", "")
	cmd.Flags().StringVar(&f.watching.connection.overrides.CurrentContext, "context", "", "")
	return f
}

// given returns the name of one of these flags that was set, or "".
func (f *runFlags) given(cmd *cobra.Command) string {
	own := &cobra.Command{}
	newReplayRunFlags(nil, own)
	name := ""
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if own.Flags().Lookup(flag.Name) != nil {
			name = flag.Name
		}
	})
	return name
}

// planReplayRun checks the program to run.
func (s *session) planReplayRun(cmd *cobra.Command, f *replayFlags, program []string) (*runPlan, error) {
	if len(program) == 0 {
		return nil, s.noProgram(cmd)
	}
	for _, name := range [...]string{"output", "diff", "explain"} { // nothing is printed
		if cmd.Flags().Changed(name) {
			return nil, usageError(s.say(text.NotWithProgram, "flag", name), s.tryHelp(cmd))
		}
	}
	return s.planProgram(cmd, f.run, program, &watchPlan{session: s, flags: f.run.watching}, true)
}

// replay runs the program for the recorded changes.
func (p *runPlan) replay(ctx context.Context, r *replaying) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	announce := func() {
		p.say(text.ReplayRunning, "command", filepath.Base(p.command.Path), "kinds", r.kinds(),
			"time", r.recording.header.Time.Local().Format(time.DateTime), "file", r.recording.name)
	}
	p.replayed = r.recording
	if err := p.claimState(engine.Scope{Cluster: "recording " + r.recording.header.ID}); err != nil {
		return err
	}
	stopSharing, err := p.shareReplayConnection()
	if err != nil {
		return err
	}
	defer stopSharing()
	feed := &replayFeed{replaying: r}
	err = p.operate(ctx, cancel, announce, feed.feed)
	if feed.damage != nil && context.Cause(ctx) == nil {
		return feed.damage // parked keys were reported before
	}
	return err
}

// replayFeed is the feed of a recording.
type replayFeed struct {
	*replaying
	changed map[int]bool // streams with a change after their initial objects
	damage  error        // the error at the end of a damaged recording; earlier changes are run
}

// feed delivers the changes. It is synced when each stream has had a change after
// its initial state, or when the recording ends.
func (f *replayFeed) feed(ctx context.Context, runs *engine.Engine) error {
	f.changed = map[int]bool{}
	synced, source := false, runs.Source(nil, nil)
	err := f.run(ctx, func(e record.Event, before *record.Event) error {
		if e.Cause != watch.CauseInitial {
			f.changed[e.Stream] = true
		}
		if !synced && len(f.changed) == len(f.recording.Streams()) {
			synced = true
			_ = runs.Sync(ctx) // there is no informer to wait for
		}
		event := informerEvent(e, before)
		event.Received = e.Time
		runs.Deliver(source, &f.recording.Streams()[e.Stream].Kind, event)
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
