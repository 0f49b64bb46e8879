// Package replay implements "hark replay".
package replay

import (
	"context"
	"fmt"
	"io"
	"math"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/cli/connect"
	"github.com/gocampus/hark/cmd/hark/internal/cli/recordfile"
	"github.com/gocampus/hark/cmd/hark/internal/cli/runner"
	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/observe/record"
)

// options are the flags of "hark replay".
type options struct {
	speed, from, to string
	printing        *cmdutil.PrintFlags
	limit           *time.Duration

	// These need -- CMD.
	program      *runner.Flags
	connection   *connect.Flags
	programFlags *pflag.FlagSet
}

// NewCommand is "hark replay".
func NewCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "replay FILE [flags] [-- CMD [ARGS...]]",
		Short:   env.Say(text.ReplayShort),
		Long:    env.Say(text.ReplayLong),
		Example: env.Say(text.ReplayExamples, "command", env.ProgramName),

		DisableFlagsInUseLine: true,
	}
	f := &options{printing: cmdutil.AddPrintFlags(env, cmd), limit: cmdutil.AddForFlag(env, cmd)}
	f.addProgramFlags(env, cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.speed, "speed", "1", env.Pick("1 is the recorded `speed`, 10 is ten times as fast, max has no pauses",
		"以录制时的多少`倍速`播放；max 表示不停顿"))
	cmdutil.CompleteWords(cmd, "speed", "1", "10", "max")
	flags.StringVar(&f.from, "from", "", env.Pick("Start at this `time`: 2026-03-01T10:12:00Z, 10:12:00, or 90s after the beginning",
		"从此`时刻`的状态开始：2026-03-01T10:12:00Z、10:12:00，或 90s（从头算起）"))
	flags.StringVar(&f.to, "to", "", env.Pick("End at this `time`, written as for --from", "到此`时刻`结束，写法同 --from"))
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if cmd.ArgsLenAtDash() >= 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return cmdutil.CompleteOneFile(cmd, args, typed)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return runReplay(env, cmd, f, args) }
	return cmd
}

// parseSpeed parses a number above 0, or max.
func parseSpeed(env *cmdutil.Env, cmd *cobra.Command, value string) (float64, error) {
	if value == "max" {
		return math.Inf(1), nil
	}
	if speed, err := strconv.ParseFloat(value, 64); err == nil && speed > 0 {
		return speed, nil
	}
	return 0, cmdutil.UsageError(env.Say(text.BadSpeed, "value", fmt.Sprintf("%q", value)), env.TryHelp(cmd))
}

// runReplay checks the flags and arguments, then prints the recording or replays it
// to a program.
func runReplay(env *cmdutil.Env, cmd *cobra.Command, f *options, args []string) error {
	var program []string
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		args, program = args[:dash], args[dash:]
	}
	if len(args) != 1 {
		if len(args) > 1 && program == nil && runner.IsExecutable(args[1]) {
			return runner.NoProgramError(env, cmd)
		}
		return cmdutil.UsageError(env.Say(text.OneRecording, "command", cmd.CommandPath()), env.TryHelp(cmd))
	}
	r, err := newPlayer(env, cmd, f)
	if err != nil {
		return err
	}
	var programRunner *runner.Runner
	if cmd.ArgsLenAtDash() >= 0 {
		if programRunner, err = newProgramRunner(env, cmd, f, program); err != nil {
			return err
		}
		defer programRunner.Unlock()
	} else if name := f.changedProgramFlag(cmd); name != "" {
		return cmdutil.UsageError(env.Say(text.OnlyWithProgram, "flag", name), env.TryHelp(cmd))
	}
	if r.recording, err = recordfile.Open(env, args[0]); err != nil {
		return err
	}
	defer r.recording.Close()
	start := r.recording.Header.Time
	if r.from, err = ParseTime(env, cmd, "from", f.from, start); err != nil {
		return err
	}
	if r.to, err = ParseTime(env, cmd, "to", f.to, start); err != nil {
		return err
	}
	if !r.to.IsZero() && r.from.After(r.to) {
		return cmdutil.UsageError(env.Say(text.TimesReversed), env.TryHelp(cmd))
	}
	ctx, cancel, err := env.CommandContext(cmd, *f.limit)
	if err != nil {
		return err
	}
	defer cancel()
	if programRunner != nil {
		return cmdutil.IgnoreEnd(ctx, (&recordingSource{player: r, runner: programRunner}).run(ctx, f.connection))
	}
	r.printBanner()
	return cmdutil.IgnoreEnd(ctx, r.run(ctx, r.print))
}

// newPlayer checks everything that does not need the file.
func newPlayer(env *cmdutil.Env, cmd *cobra.Command, f *options) (*player, error) {
	printing, err := f.printing.Options(env, cmd)
	if err != nil {
		return nil, err
	}
	speed, err := parseSpeed(env, cmd, f.speed)
	if err != nil {
		return nil, err
	}
	return &player{env: env, speed: speed, state: record.NewState(), printing: printing}, nil
}

// ParseTime parses a time, a time of the day on which the recording began, or a
// duration since its beginning. "" is the zero time.
func ParseTime(env *cmdutil.Env, cmd *cobra.Command, flag, value string, start time.Time) (time.Time, error) {
	if value == "" {
		return time.Time{}, nil
	}
	if at, err := time.Parse(time.RFC3339Nano, value); err == nil {
		return at, nil
	}
	if after, err := time.ParseDuration(value); err == nil && after >= 0 {
		return start.Add(after), nil
	}
	if clock, err := time.Parse(time.TimeOnly, value); err == nil {
		day := start.Local()
		at := time.Date(day.Year(), day.Month(), day.Day(), clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), time.Local)
		if at.Before(start.Truncate(time.Second)) { // it is after midnight
			at = at.AddDate(0, 0, 1)
			env.PrintNotice(env.Say(text.NextDay, "flag", flag, "time", at.Format(time.DateTime)))
		}
		return at, nil
	}
	return time.Time{}, cmdutil.UsageError(env.Say(text.BadTime, "flag", flag, "value", fmt.Sprintf("%q", value)), env.TryHelp(cmd))
}

// player prints the events of a recording.
type player struct {
	env       *cmdutil.Env
	recording *recordfile.File
	speed     float64
	from, to  time.Time
	printing  printer.Options

	printer *printer.Printer
	state   *record.State
	began   time.Time // here
	clock   time.Time // in the recording, when it began; zero before
}

// eventHandler is called with an event and the object's event before it, or nil.
type eventHandler func(e record.Event, before *record.Event) error

// run plays the recording to its end or to the first damage.
func (r *player) run(ctx context.Context, handle eventHandler) error {
	r.began = time.Now()
	r.clock = r.from
	passed := r.from.IsZero() // all that was before --from
	var last time.Time
	for {
		e, err := r.recording.Next()
		if err == nil && !passed && e.Time.Before(r.from) {
			r.state.Apply(e)
			last = e.Time
			continue
		}
		if !passed {
			passed = true
			if err == io.EOF && !last.IsZero() {
				r.env.PrintNotice(r.env.Say(text.FromAfterEnd, "time", last.Local().Format(time.DateTime)))
			}
			for _, e := range r.state.Events(r.from) {
				if err := handle(e, nil); err != nil {
					return err
				}
			}
		}
		switch {
		case err == io.EOF:
			recordfile.WarnIfUnfinished(r.env, r.recording)
			return nil
		case err != nil:
			return recordfile.CheckDamage(r.env, err)
		case !r.to.IsZero() && e.Time.After(r.to):
			continue // of two streams, one may be a little late
		}
		if err := r.play(ctx, e, handle); err != nil {
			return err
		}
	}
}

// play prints one event at its time.
func (r *player) play(ctx context.Context, e record.Event, handle eventHandler) error {
	if r.clock.IsZero() {
		r.clock = e.Time
	}
	due := r.began.Add(record.Scaled(e.Time.Sub(r.clock), r.speed))
	if err := sleep.For(ctx, time.Until(due)); err != nil {
		return err
	}
	return handle(e, r.state.Apply(e))
}

// printBanner prints the name, time and kinds of the recording.
func (r *player) printBanner() {
	r.printer = printer.New(r.printing)
	r.addKinds()
	env := r.env
	env.PrintNotice(env.Say(text.Replaying, "kinds", r.kinds(), "time", r.recording.Header.Time.Local().Format(time.DateTime), "file", r.recording.Name))
}

// kinds lists the recorded kinds.
func (r *player) kinds() string {
	var kinds []string
	for _, stream := range r.recording.Streams() {
		kinds = append(kinds, stream.Kind.GVK.Kind)
	}
	return r.env.Lang.List(kinds)
}

// addKinds passes the known kinds to the printer. A recording can get a new kind in
// the middle.
func (r *player) addKinds() {
	for _, stream := range r.recording.Streams()[len(r.printing.Kinds):] {
		r.printing.Kinds = append(r.printing.Kinds, stream.Kind.GVK)
	}
	r.printing.ShowKind = len(r.printing.Kinds) > 1
	r.printer.ShowKinds(r.printing.ShowKind, r.printing.Kinds)
}

// print prints an event as hark watch does.
func (r *player) print(e record.Event, before *record.Event) error {
	if len(r.recording.Streams()) > len(r.printing.Kinds) {
		r.addKinds()
	}
	event := recordfile.PrintedEvent(r.printer, r.recording.Streams()[e.Stream], e, before)
	out, err := r.printer.Append(nil, event)
	if err != nil {
		return err
	}
	_, err = r.env.Stdout.Write(out)
	return err
}
