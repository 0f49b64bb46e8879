package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cli/engine"
	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/cmd/hark/internal/cli/when"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// runFlags are the flags of "hark run" that "hark watch" does not have.
type runFlags struct {
	watching  *watchFlags
	recording *recordFlags // nil for a replay
	replicas  replicaFlags
	health    string

	workers, maxTries                     int
	timeout, resync, debounce, grace      time.Duration
	backoff, fairBy, when, state, hotLoop string
	fieldManager                          string
	on                                    []string
	once, dryRun, stream, retryParked     bool
}

// finiteTries is the default of --max-tries for a command that ends by itself.
const finiteTries = 5

// defaultFieldManager is the default name under which a program should write.
const defaultFieldManager = "hark-run"

// The values of --on, and their event types.
var (
	onWords = []string{"add", "update", "delete", "unselect"}
	onTypes = []watch.EventType{watch.EventAdded, watch.EventModified, watch.EventDeleted, hook.Unselected}
)

// newRun is "hark run".
func newRun(s *session) *cobra.Command {
	cmd := &cobra.Command{
		Use:                   "run TYPE[,TYPE...] [flags] -- CMD [ARGS...]",
		Short:                 s.say(text.RunShort),
		Long:                  s.say(text.RunLong, "namespace", "{namespace}", "name", "{name}", "kind", "{kind}"),
		Example:               s.say(text.RunExamples, "command", s.command, "namespace", "{namespace}", "name", "{name}"),
		DisableFlagsInUseLine: true,
	}
	f := newRunFlags(s, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return s.runProgram(cmd, f, args) }
	return cmd
}

// newRunFlags adds all flags of "hark run" to a command.
func newRunFlags(s *session, cmd *cobra.Command) *runFlags {
	f := &runFlags{watching: newWatchFlags(s, cmd), recording: addRecordFlag(cmd)}
	f.watching.dash = addDashFlags(cmd, "", false)
	cmd.Flags().StringVar(&f.health, "health", "", "")
	f.add(cmd)
	f.replicas.add(cmd)
	types := cmd.ValidArgsFunction
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		// After "--" the shell completes commands and files. cobra removes it from args.
		if slices.Contains(s.args, "--") && typed != "--" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return types(cmd, args, typed)
	}
	return f
}

// add adds the flags to the command.
func (f *runFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.IntVar(&f.workers, "workers", 2, "")
	flags.DurationVar(&f.timeout, "timeout", time.Minute, "")
	flags.IntVar(&f.maxTries, "max-tries", 0, "")
	flags.StringVar(&f.backoff, "backoff", "1s..1000s", "")
	flags.DurationVar(&f.resync, "resync", 0, "")
	flags.DurationVar(&f.debounce, "debounce", 0, "")
	flags.StringVar(&f.fairBy, "fair-by", "", "")
	flags.StringSliceVar(&f.on, "on", onWords[:3:3], "")
	flags.Lookup("on").DefValue = "" // the help names it
	flags.StringVar(&f.when, "when", "", "")
	flags.BoolVar(&f.once, "once", false, "")
	flags.BoolVar(&f.dryRun, "dry-run", false, "")
	flags.StringVar(&f.state, "state", "", "")
	flags.BoolVar(&f.retryParked, "retry-parked", false, "")
	flags.BoolVar(&f.stream, "stream", false, "")
	flags.DurationVar(&f.grace, "grace", 30*time.Second, "")
	flags.StringVar(&f.fieldManager, "field-manager", defaultFieldManager, "")
	flags.StringVar(&f.hotLoop, "hot-loop", "10/10s", "")
	completeWords(cmd, "on", onWords...)
	completeWords(cmd, "fair-by", "namespace")
	completePaths(cmd, "state")
}

// options returns the engine's options that depend only on the flags. finite means
// that the command ends by itself.
func (f *runFlags) options(cmd *cobra.Command, finite bool) (engine.Options, error) {
	o := engine.Options{Finite: finite, Options: controller.Options{
		Workers: f.workers, Timeout: f.timeout, DrainTimeout: f.grace, MaxTries: f.maxTries, Debounce: f.debounce, Resync: f.resync, Once: f.once,
	}}
	if finite && !cmd.Flags().Changed("max-tries") {
		o.MaxTries = finiteTries
	}
	if err := f.checkRanges(); err != nil {
		return o, err
	}
	var err error
	if o.Backoff, err = parseBackoff(f.backoff); err != nil {
		return o, err
	}
	if o.Loops, err = parseLoop(f.hotLoop); err != nil {
		return o, err
	}
	if o.On, err = parseOn(f.on); err != nil {
		return o, err
	}
	o.Loops.FieldManager, o.Loops.Named = f.fieldManager, cmd.Flags().Changed("field-manager")
	o.EdgeTriggered = !o.On[watch.EventAdded] || strings.Contains(f.when, "old")
	switch f.fairBy {
	case "":
	case "namespace":
		o.FairByNamespace = true
	default:
		return o, fmt.Errorf("--fair-by must be namespace, not %q", f.fairBy)
	}
	if f.when == "" {
		return o, nil
	}
	expression, err := when.Compile(f.when)
	if wrong, ok := errors.AsType[*when.Error](err); ok {
		refused := usageError("--when: "+wrong.Message, "")
		refused.excerpt = wrong.Excerpt
		if wrong.Corrected != "" {
			refused.try = "--when " + shellWord(wrong.Corrected)
		}
		return o, refused
	}
	if err != nil {
		return o, fmt.Errorf("--when: %w", err)
	}
	o.When = expression.Match
	return o, nil
}

// checkRanges rejects numbers that are out of range.
func (f *runFlags) checkRanges() error {
	switch {
	case f.workers < 1 || f.workers > 1000:
		return fmt.Errorf("--workers must be from 1 to 1000, not %d", f.workers)
	case f.maxTries < 0:
		return fmt.Errorf("--max-tries must not be negative: %d", f.maxTries)
	case f.fieldManager == "":
		return errors.New("--field-manager must not be empty")
	case f.retryParked && f.state == "":
		return errors.New("--retry-parked needs --state FILE, which knows what is parked")
	}
	for name, value := range map[string]time.Duration{"timeout": f.timeout, "resync": f.resync, "debounce": f.debounce, "grace": f.grace} {
		if value < 0 {
			return fmt.Errorf("--%s must not be negative: %v", name, value)
		}
	}
	return nil
}

// parseBackoff reads MIN..MAX.
func parseBackoff(value string) (workqueue.Backoff, error) {
	low, high, both := strings.Cut(value, "..")
	base, err := time.ParseDuration(low)
	top, topErr := time.ParseDuration(high)
	if !both || err != nil || topErr != nil || base <= 0 || top < base {
		return workqueue.Backoff{}, fmt.Errorf("--backoff must be two times such as 1s..10m, not %q", value)
	}
	return workqueue.Backoff{Base: base, Max: top}, nil
}

// parseLoop reads RUNS/TIME, or 0.
func parseLoop(value string) (controller.LoopOptions, error) {
	if value == "0" {
		return controller.LoopOptions{}, nil
	}
	runs, window, both := strings.Cut(value, "/")
	n, err := strconv.Atoi(runs)
	d, windowErr := time.ParseDuration(window)
	if !both || err != nil || windowErr != nil || n < 1 || n > 1000 || d <= 0 {
		return controller.LoopOptions{}, fmt.Errorf("--hot-loop must be runs and a time such as 10/10s, or 0, not %q", value)
	}
	return controller.LoopOptions{Runs: n, Window: d}, nil
}

// parseOn reads the types of changes.
func parseOn(words []string) (map[watch.EventType]bool, error) {
	if len(words) == 0 {
		return nil, fmt.Errorf("--on must be of %s, not empty", strings.Join(onWords, ","))
	}
	on := map[watch.EventType]bool{}
	for _, word := range words {
		i := slices.Index(onWords, word)
		if i < 0 {
			return nil, fmt.Errorf("--on must be of %s, not %q", strings.Join(onWords, ","), word)
		}
		on[onTypes[i]] = true
	}
	return on, nil
}
