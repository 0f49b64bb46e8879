package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cli/follow"
	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
)

// replayFlags are the flags of "hark replay".
type replayFlags struct {
	speed, from, to string
	output          string
	color           *string
	diff, explain   bool
	limit           *time.Duration
	run             *runFlags // with -- CMD
}

// newReplay is "hark replay".
func newReplay(s *session) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "replay FILE [flags] [-- CMD [ARGS...]]",
		Short:   s.say(text.ReplayShort),
		Long:    s.say(text.ReplayLong),
		Example: s.say(text.ReplayExamples, "command", s.command),

		DisableFlagsInUseLine: true,
	}
	f := &replayFlags{color: addColorFlag(cmd), limit: addForFlag(cmd), run: newReplayRunFlags(s, cmd)}
	flags := cmd.Flags()
	addSpeedFlag(cmd, &f.speed)
	flags.StringVar(&f.from, "from", "", "")
	flags.StringVar(&f.to, "to", "", "")
	flags.StringVarP(&f.output, "output", "o", string(printer.Text), "")
	flags.BoolVar(&f.diff, "diff", false, "")
	flags.BoolVar(&f.explain, "explain", false, "")
	completeWords(cmd, "output", "text", "json", "yaml", "name")
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if cmd.ArgsLenAtDash() >= 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return completeOneFile(cmd, args, typed)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return s.replay(cmd, f, args) }
	return cmd
}

func addSpeedFlag(cmd *cobra.Command, speed *string) {
	cmd.Flags().StringVar(speed, "speed", "1", "")
	completeWords(cmd, "speed", "1", "10", "max")
}

// completeOneFile completes the single file argument of a command.
func completeOneFile(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return nil, cobra.ShellCompDirectiveDefault
}

// parseSpeed parses a number above 0, or max.
func (s *session) parseSpeed(cmd *cobra.Command, value string) (float64, error) {
	if value == "max" {
		return math.Inf(1), nil
	}
	if speed, err := strconv.ParseFloat(value, 64); err == nil && speed > 0 {
		return speed, nil
	}
	return 0, usageError(s.say(text.BadSpeed, "value", fmt.Sprintf("%q", value)), s.tryHelp(cmd))
}

// replay checks the flags and arguments, then prints the recording or replays it
// to a program.
func (s *session) replay(cmd *cobra.Command, f *replayFlags, args []string) error {
	var program []string
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		args, program = args[:dash], args[dash:]
	}
	if len(args) != 1 {
		if len(args) > 1 && program == nil && isExecutable(args[1]) {
			return s.noProgram(cmd)
		}
		return usageError(s.say(text.OneRecording, "command", cmd.CommandPath()), s.tryHelp(cmd))
	}
	r, err := s.planReplay(cmd, f)
	if err != nil {
		return err
	}
	var plan *runPlan
	if cmd.ArgsLenAtDash() >= 0 {
		if plan, err = s.planReplayRun(cmd, f, program); err != nil {
			return err
		}
		defer plan.unlock()
	} else if name := f.run.given(cmd); name != "" {
		return usageError(s.say(text.OnlyWithProgram, "flag", name), s.tryHelp(cmd))
	}
	if r.recording, err = s.openRecording(args[0]); err != nil {
		return err
	}
	defer r.recording.close()
	start := r.recording.header.Time
	if r.from, err = s.parseTime(cmd, "from", f.from, start); err != nil {
		return err
	}
	if r.to, err = s.parseTime(cmd, "to", f.to, start); err != nil {
		return err
	}
	if !r.to.IsZero() && r.from.After(r.to) {
		return usageError(s.say(text.TimesReversed), s.tryHelp(cmd))
	}
	ctx, cancel, err := s.limited(cmd, *f.limit)
	if err != nil {
		return err
	}
	defer cancel()
	if plan != nil {
		return plan.ended(ctx, plan.replay(ctx, r))
	}
	r.banner()
	return s.ended(ctx, r.run(ctx, r.print))
}

// planReplay checks everything that does not need the file.
func (s *session) planReplay(cmd *cobra.Command, f *replayFlags) (*replaying, error) {
	format, err := printer.ParseFormat(f.output)
	if err != nil {
		return nil, usageError(err.Error(), s.tryHelp(cmd))
	}
	color, err := s.colored(cmd, *f.color)
	if err != nil {
		return nil, err
	}
	speed, err := s.parseSpeed(cmd, f.speed)
	if err != nil {
		return nil, err
	}
	return &replaying{session: s, speed: speed, state: record.NewState(), printing: printer.Options{
		Format: format, Lang: s.lang, Diff: f.diff, Explain: f.explain, Color: color,
	}}, nil
}

// parseTime parses a time, a time of the day on which the recording began, or a
// duration since its beginning. "" is the zero time.
func (s *session) parseTime(cmd *cobra.Command, flag, value string, start time.Time) (time.Time, error) {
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
			s.note(s.say(text.NextDay, "flag", flag, "time", at.Format(time.DateTime)))
		}
		return at, nil
	}
	return time.Time{}, usageError(s.say(text.BadTime, "flag", flag, "value", fmt.Sprintf("%q", value)), s.tryHelp(cmd))
}

// replaying prints the events of a recording.
type replaying struct {
	session   *session
	recording *openedRecording
	speed     float64
	from, to  time.Time
	printing  printer.Options

	printer *printer.Printer
	state   *record.State
	buffer  []byte
	began   time.Time // here
	clock   time.Time // in the recording, when it began; zero before
}

// eventHandler is called with an event and the object's event before it, or nil.
type eventHandler func(e record.Event, before *record.Event) error

// run plays the recording to its end or to the first damage.
func (r *replaying) run(ctx context.Context, handle eventHandler) error {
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
				r.session.note(r.session.say(text.FromAfterEnd, "time", last.Local().Format(time.DateTime)))
			}
			for _, e := range r.state.Events(r.from) {
				if err := handle(e, nil); err != nil {
					return err
				}
			}
		}
		switch {
		case err == io.EOF:
			r.session.openEnd(r.recording)
			return nil
		case err != nil:
			return r.session.damaged(err)
		case !r.to.IsZero() && e.Time.After(r.to):
			continue // of two streams, one may be a little late
		}
		if err := r.play(ctx, e, handle); err != nil {
			return err
		}
	}
}

// play prints one event at its time.
func (r *replaying) play(ctx context.Context, e record.Event, handle eventHandler) error {
	if r.clock.IsZero() {
		r.clock = e.Time
	}
	due := r.began.Add(record.Scaled(e.Time.Sub(r.clock), r.speed))
	if err := sleep.For(ctx, time.Until(due)); err != nil {
		return err
	}
	old, known := r.state.Apply(e)
	if known {
		return handle(e, &old)
	}
	return handle(e, nil)
}

// banner prints the name, time and kinds of the recording.
func (r *replaying) banner() {
	r.printer = printer.New(r.printing)
	r.addKinds()
	s := r.session
	s.note(s.say(text.Replaying, "kinds", r.kinds(), "time", r.recording.header.Time.Local().Format(time.DateTime), "file", r.recording.name))
}

// kinds lists the recorded kinds.
func (r *replaying) kinds() string {
	var kinds []string
	for _, stream := range r.recording.Streams() {
		kinds = append(kinds, stream.Kind.GVK.Kind)
	}
	return r.session.lang.List(kinds)
}

// addKinds passes the known kinds to the printer. A recording can get a new kind in
// the middle.
func (r *replaying) addKinds() {
	for _, stream := range r.recording.Streams()[len(r.printing.Kinds):] {
		r.printing.Kinds = append(r.printing.Kinds, follow.PrintedKind(stream.Kind))
	}
	r.printing.ShowKind = len(r.printing.Kinds) > 1
	r.printer.ShowKinds(r.printing.ShowKind, r.printing.Kinds)
}

// print prints an event as hark watch does.
func (r *replaying) print(e record.Event, before *record.Event) error {
	if len(r.recording.Streams()) > len(r.printing.Kinds) {
		r.addKinds()
	}
	event := printedEvent(r.printer, r.recording.Streams()[e.Stream], e, before)
	out, err := r.printer.Append(r.buffer[:0], event)
	if err != nil {
		return err
	}
	r.buffer = out
	_, err = r.session.out.Write(out)
	return err
}

// printedEvent converts a recorded event for the printer.
func printedEvent(p *printer.Printer, stream record.Stream, e record.Event, before *record.Event) printer.Event {
	event := follow.Printed(p, stream.Kind, informerEvent(e, before), e.Time.Local())
	if e.Err != "" { // the object has nothing but its metadata
		event.Object, event.Err = nil, errors.New(e.Err)
	}
	return event
}

// informerEvent converts a recorded event to that of an informer.
func informerEvent(e record.Event, before *record.Event) informer.Event {
	event := informer.Event{Type: e.Type, Cause: e.Cause, Key: e.Key, Merged: e.Merged, FinalStateUnknown: e.FinalStateUnknown}
	switch {
	case e.Type == watch.EventDeleted:
		event.Old = e.Object
	case e.Type == watch.EventModified && before != nil:
		event.Old = before.Object
	}
	if e.Type != watch.EventDeleted {
		event.New = e.Object
	}
	return event
}
