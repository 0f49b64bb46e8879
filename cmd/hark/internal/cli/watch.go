package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/console"
)

// watchFlags are the flags of "hark watch".
type watchFlags struct {
	connection    *connection
	allNamespaces bool
	selector      string
	fieldSelector string
	output        string
	color         *string
	diff          bool
	explain       bool
	wait, noWait  bool
	managedFields bool
	limit         *time.Duration
	recording     *recordFlags
	dash          *dashFlags
}

// newWatch is "hark watch".
func newWatch(s *session) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "watch TYPE[,TYPE...] [NAME...] [flags]",
		Short:   s.say(text.WatchShort),
		Long:    s.say(text.WatchLong),
		Example: s.say(text.WatchExamples, "command", s.command),

		SuggestFor: []string{"get", "events"}, // of kubectl
	}
	w := newWatchFlags(s, cmd)
	w.color, w.recording, w.dash = addColorFlag(cmd), addRecordFlag(cmd), addDashFlags(cmd, "", false)
	flags := cmd.Flags()
	flags.StringVarP(&w.output, "output", "o", string(printer.Text), "")
	flags.BoolVar(&w.diff, "diff", false, "")
	flags.BoolVar(&w.explain, "explain", false, "")
	flags.BoolVar(&w.managedFields, "show-managed-fields", false, "")
	completeWords(cmd, "output", "text", "json", "yaml", "name")
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return s.watch(cmd, w, args) }
	return cmd
}

// newWatchFlags adds the flags of all commands that watch a cluster.
func newWatchFlags(s *session, cmd *cobra.Command) *watchFlags {
	w := &watchFlags{connection: newConnection(s, cmd), limit: addForFlag(cmd)}
	flags := cmd.Flags()
	flags.BoolVarP(&w.allNamespaces, "all-namespaces", "A", false, "")
	flags.StringVarP(&w.selector, "selector", "l", "", "")
	flags.StringVar(&w.fieldSelector, "field-selector", "", "")
	flags.BoolVar(&w.wait, "wait", false, "")
	flags.BoolVar(&w.noWait, "no-wait", false, "")
	w.addCompletions(cmd)
	return w
}

// watch checks the flags and arguments, then watches until ctx ends.
func (s *session) watch(cmd *cobra.Command, w *watchFlags, args []string) error {
	plan, err := s.planWatch(cmd, w, args)
	if err != nil {
		return err
	}
	ctx, cancel, err := s.limited(cmd, *w.limit)
	if err != nil {
		return err
	}
	defer cancel()
	if plan.board, err = s.openDash(cmd, w.dash, "hark watch"); err != nil {
		return err
	}
	defer plan.board.close()
	return s.ended(ctx, plan.run(ctx))
}

// planWatch makes all checks that need no server.
func (s *session) planWatch(cmd *cobra.Command, w *watchFlags, args []string) (*watchPlan, error) {
	targets, err := w.targets(args)
	if err != nil {
		return nil, usageError(err.Error(), s.tryHelp(cmd))
	}
	format, err := printer.ParseFormat(w.output)
	if err != nil {
		return nil, usageError(err.Error(), s.tryHelp(cmd))
	}
	color, err := s.colored(cmd, *w.color)
	if err != nil {
		return nil, err
	}
	if err := w.recording.check(s, cmd); err != nil {
		return nil, err
	}
	return &watchPlan{
		session: s, flags: w, targets: targets, recording: w.recording,
		printing: printer.Options{Format: format, Lang: s.lang, Diff: w.diff, Explain: w.explain, Color: color},
	}, nil
}

// targets parses the arguments and checks that the flags fit them.
func (w *watchFlags) targets(args []string) ([]target, error) {
	targets, err := parseTargets(args)
	if err != nil {
		return nil, err
	}
	if _, err := labels.Parse(w.selector); err != nil {
		return nil, fmt.Errorf("--selector %q: %w", w.selector, err)
	}
	if _, err := fields.ParseSelector(w.fieldSelector); err != nil {
		return nil, fmt.Errorf("--field-selector: %w", err)
	}
	switch {
	case w.allNamespaces && slices.ContainsFunc(targets, func(t target) bool { return t.name != "" && t.namespaces == "" }):
		return nil, errors.New("a resource cannot be retrieved by name across all namespaces")
	case w.wait && w.noWait:
		return nil, errors.New("--wait and --no-wait exclude each other")
	case w.selector != "" && !slices.ContainsFunc(targets, func(t target) bool { return t.name == "" }):
		return nil, errors.New("name cannot be provided when a selector is specified")
	}
	return targets, nil
}

// addForFlag adds --for to a command.
func addForFlag(cmd *cobra.Command) *time.Duration {
	return cmd.Flags().Duration("for", 0, "")
}

// errTimeUp is the cause of a context that --for ended.
var errTimeUp = fmt.Errorf("the time given by --for is up: %w", context.DeadlineExceeded)

// limited returns a context that ends with the command's, after the time of --for,
// or when standard output loses its reader.
func (s *session) limited(cmd *cobra.Command, limit time.Duration) (context.Context, context.CancelFunc, error) {
	if limit < 0 {
		message := s.say(text.BadFor, "value", fmt.Sprint(limit))
		return nil, nil, usageError(message, s.tryHelp(cmd))
	}
	ctx, unread := console.WhileRead(cmd.Context(), s.Out)
	if limit == 0 {
		return ctx, unread, nil
	}
	ctx, cancel := endsAfter(ctx, limit, errTimeUp)
	return ctx, func() { cancel(); unread() }, nil
}

// endsAfter returns a context that ends after a time with the cause. Unlike
// context.WithTimeout it sets no deadline. With a deadline client-go's rate
// limiter would fail at once, with an error of its own, if the wait would exceed
// it.
func endsAfter(parent context.Context, limit time.Duration, cause error) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	timer := time.AfterFunc(limit, func() { cancel(cause) })
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// ended returns nil if err is only the end of ctx, which is the normal end of a
// command that runs forever.
func (s *session) ended(ctx context.Context, err error) error {
	if ctx.Err() != nil && (err == nil || errors.Is(err, context.Cause(ctx)) || errors.Is(err, ctx.Err())) {
		return nil
	}
	return err
}
