package runner

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/time/rate"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/runner/when"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// Flags holds the flags of "hark run" that say when and how its program runs.
// AddTo declares them, and the help texts there, in English and Chinese,
// describe each field. EngineOptions validates and converts the values.
type Flags struct {
	lang text.Lang // of the errors; set by AddTo

	// Which changes cause runs.
	on     []string
	when   string
	resync time.Duration
	Once   bool

	// When a run begins.
	workers  int
	debounce time.Duration
	fairBy   string
	hotLoop  string

	// How the program runs.
	timeout      time.Duration
	Grace        time.Duration
	fieldManager string
	stream       bool
	DryRun       bool

	// What follows a failure.
	maxTries    int
	backoff     string
	retryLimit  string
	State       string // the path of the state file
	retryParked bool
}

// FiniteTries is the default of --max-tries with --once, which must end by
// itself. The help text of --max-tries repeats the number.
const FiniteTries = 5

// The values of --on, and their event types in the same order.
var (
	onWords = []string{"add", "update", "delete", "unselect"}
	onTypes = []watch.EventType{
		watch.EventAdded, watch.EventModified, watch.EventDeleted, hook.Unselected,
	}
)

// AddTo adds the flags to the command.
func (f *Flags) AddTo(env *cmdutil.Env, cmd *cobra.Command) {
	f.lang = env.Lang
	flags := cmd.Flags()
	flags.IntVar(&f.workers, "workers", 2, env.Pick("`Number` of parallel runs", "同时运行的`个数`"))
	flags.DurationVar(&f.timeout, "timeout", time.Minute, env.Pick(
		"Maximum time of a run; its processes then get TERM, and later KILL; 0 means none",
		"单次运行的时限；到时向其全部进程发 TERM，随后 KILL；0 表示不限"))

	flags.IntVar(&f.maxTries, "max-tries", 0, env.Pick(
		"Stop retrying (park) an object after this many failures in a row, until it changes; 0 means never; by default 5 with --once, otherwise 0",
		"连续失败多少次后停止重试（搁置），直到对象变化；0 表示不限；默认为 0，使用 --once 时为 5"))
	flags.StringVar(&f.backoff, "backoff", "1s..1000s", env.Pick(
		"Pauses between tries, `MIN..MAX`; each failure doubles the pause",
		"重试的间隔，`MIN..MAX`；每次失败后加倍"))
	flags.StringVar(&f.retryLimit, "retry-limit", "0", env.Pick(
		"Limit the retries of all objects together to `RUNS/TIME`, such as 10/1s; 0 means no limit",
		"所有对象合计的重试频率上限（`次数/时间`），如 10/1s；0 表示不限"))

	flags.DurationVar(&f.resync, "resync", 0, env.Pick(
		"Run again for every object at this interval, such as 10m; 0 means never",
		"每隔多久对所有对象再运行一次，如 10m；0 表示从不"))
	flags.DurationVar(&f.debounce, "debounce", 0, env.Pick(
		"Wait until an object has not changed for this time, such as 200ms, but at most ten times as long",
		"对象在此时间内没有新变化才运行，如 200ms；最多等待十倍时间"))
	flags.StringVar(&f.fairBy, "fair-by", "namespace", env.Pick(
		"Group objects by this `key`, and give each group an equal share of the workers' time: namespace, label:NAME or none",
		"按此`字段`给对象分组，各组平分 worker 的时间：namespace、label:NAME 或 none"))

	flags.StringSliceVar(&f.on, "on", []string{"add", "update", "delete"}, env.Pick(
		"`Types` of changes that cause runs: add,update,delete,unselect; by default all but unselect",
		"引起运行的变化`类型`：add,update,delete,unselect；默认为 unselect 以外的全部"))

	// The help text already names the default.
	flags.Lookup("on").DefValue = ""
	flags.StringVar(&f.when, "when", "", env.Pick(
		"CEL `expression` over object and old: which changes cause runs",
		"针对 object 和 old 的 CEL `表达式`：哪些变化会引起运行"))

	flags.BoolVar(&f.Once, "once", false, env.Pick(
		"Handle the existing objects, with retries, then end",
		"处理现有对象（含重试）后结束"))
	flags.BoolVar(&f.DryRun, "dry-run", false, env.Pick(
		"Print what would run and why, but run nothing",
		"只显示会运行什么、为什么，并不运行"))

	flags.StringVar(&f.State, "state", "", env.Pick(
		"Keep failed, parked and interrupted objects in this `file`",
		"把失败、搁置和运行被中断的对象保存在此`文件`中"))
	flags.BoolVar(&f.retryParked, "retry-parked", false, env.Pick(
		"Run the parked objects of --state again",
		"重新运行 --state 中搁置的对象，即使它们没有变化"))

	flags.BoolVar(&f.stream, "stream", false, env.Pick(
		"Keep one program per worker running, and send it one request per line",
		"每个 worker 保持一个常驻程序，每行发送一个请求"))
	flags.DurationVar(&f.Grace, "grace", 20*time.Second, env.Pick(
		"How long current runs may continue after Ctrl+C",
		"按 Ctrl+C 后，正在进行的运行还可持续多久"))
	flags.StringVar(&f.fieldManager, "field-manager", "", env.Pick(
		"Field `manager` for the program's writes, in HARK_FIELD_MANAGER; each job needs its own; by default it depends on types, selectors and CMD",
		"程序写入时使用的`名字`；通过 HARK_FIELD_MANAGER 传给它；各任务不能同名；默认由资源类型、选择器和 CMD 得出"))
	flags.StringVar(&f.hotLoop, "hot-loop", "1000/1s", env.Pick(
		"Hot-loop limit `RUNS/TIME`: once an object's own writes have triggered RUNS runs in a row, wait TIME between its runs; 0 means no limit",
		"按`次数/时间`限制热循环：对象因自己的写入连续运行达到该次数后，每次运行之间等待该时间；0 表示从不"))

	cmdutil.CompleteWords(cmd, "on", onWords...)
	cmdutil.CompleteWords(cmd, "fair-by", "namespace", "label:", "none")
	cmdutil.CompletePaths(cmd, "state")
}

// Filters returns the values of --on and --when as one text. It is hashed into
// the default name of the field manager, so its format must not change.
func (f *Flags) Filters() string {
	return strings.Join(slices.Sorted(slices.Values(f.on)), ",") + " " + f.when
}

// SkipsUpdates reports whether --on or --when may reject the update of an
// object, although they would select the same object in a first list. That is
// so if --on lacks "update", or if --when reads old, which is its only way to
// tell an update from a listed object.
func (f *Flags) SkipsUpdates() bool {
	if !slices.Contains(f.on, "update") {
		return true
	}
	if f.when == "" {
		return false
	}

	expression, err := when.Compile(f.when)
	return err == nil && expression.UsesOld() // EngineOptions reports the error
}

// EngineOptions validates the flags, and returns the engine's options that
// depend only on them. cmd is the command that was passed to AddTo.
func (f *Flags) EngineOptions(cmd *cobra.Command) (engine.Options, error) {
	o := engine.Options{
		Resync: f.resync, Once: f.Once,
		Workers:      f.workers,
		Timeout:      f.timeout,
		DrainTimeout: f.Grace,
		MaxTries:     f.maxTries,
		FieldManager: f.fieldManager,
	}
	if f.Once && !cmd.Flags().Changed("max-tries") {
		o.MaxTries = FiniteTries
	}
	if err := f.checkRanges(); err != nil {
		return o, err
	}

	var err error
	o.Queue, err = f.queueOptions()
	if err != nil {
		return o, err
	}
	o.LaneLabel, err = parseLaneLabel(f.fairBy)
	if err != nil {
		return o, err
	}
	o.On, err = parseEventTypes(f.on)
	if err != nil {
		return o, err
	}

	o.ManagerNamed = cmd.Flags().Changed("field-manager")
	if o.ManagerNamed && f.fieldManager == "" {
		return o, errors.New("--field-manager must not be empty")
	}
	if problems := metav1validation.ValidateFieldManager(f.fieldManager, nil); len(problems) > 0 {
		limit := strconv.Itoa(metav1validation.FieldManagerMaxLength)
		return o, errors.New(f.lang.Say(text.BadFieldManager, "limit", limit))
	}

	// EdgeTriggered says that the filters select changes which a list does not
	// show. A list shows each object as added and without an old state, so that
	// holds if --on skips additions, or, further below, if --when reads old.
	o.EdgeTriggered = !o.On[watch.EventAdded]

	// With --state, the saved failures are retried whatever --on says.
	startsWithoutWork := !o.On[watch.EventAdded] && f.State == ""
	if f.Once && startsWithoutWork {
		return o, errors.New("--once sees existing objects as added, so nothing would run: " +
			"put add into --on, or leave out --once")
	}

	if f.when == "" {
		return o, nil
	}
	expression, err := when.Compile(f.when)
	if err != nil {
		return o, whenError(err)
	}

	o.When = expression.Match
	o.EdgeTriggered = o.EdgeTriggered || expression.UsesOld()
	return o, nil
}

// whenError presents an error of when.Compile to the user.
func whenError(err error) error {
	invalid, ok := errors.AsType[*when.Error](err)
	if !ok {
		return fmt.Errorf("--when: %w", err)
	}

	usage := cmdutil.UsageError("--when: "+invalid.Message, "")
	usage.Excerpt = invalid.Excerpt
	if invalid.Corrected != "" {
		usage.Try = "--when " + console.Quote(invalid.Corrected)
	}
	return usage
}

// queueOptions returns the controller's default options for its queue, with the
// flags applied.
func (f *Flags) queueOptions() (workqueue.Options[controller.Key], error) {
	o := controller.QueueOptions()
	o.Debounce = f.debounce
	if f.fairBy == "none" {
		// By default each namespace is a lane, which is a group of keys with its own
		// share of the workers. Without the function, all keys share one lane.
		o.Lane = nil
	}

	var err error
	o.Backoff, err = parseBackoff(f.backoff)
	if err != nil {
		return o, err
	}
	o.Pace.Burst, o.Pace.Rest, err = parseRunsAndTime("hot-loop", f.hotLoop)
	if err != nil {
		return o, err
	}

	retries, interval, err := parseRunsAndTime("retry-limit", f.retryLimit)
	if err != nil {
		return o, err
	}
	if retries > 0 {
		o.RetryLimit = rate.NewLimiter(rate.Limit(float64(retries)/interval.Seconds()), retries)
	}
	return o, nil
}

// checkRanges rejects numbers that are out of range, and --retry-parked without
// --state.
func (f *Flags) checkRanges() error {
	switch {
	case f.workers < 1 || f.workers > 1000:
		return fmt.Errorf("--workers must be from 1 to 1000, not %d", f.workers)
	case f.maxTries < 0:
		return fmt.Errorf("--max-tries must not be negative: %d", f.maxTries)
	case f.retryParked && f.State == "":
		return errors.New("--retry-parked needs --state FILE, which knows what is parked")
	}

	durations := map[string]time.Duration{
		"timeout":  f.timeout,
		"resync":   f.resync,
		"debounce": f.debounce,
		"grace":    f.Grace,
	}
	for name, value := range durations {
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
	isWellFormed := both && err == nil && topErr == nil
	if !isWellFormed || base <= 0 || top < base {
		return workqueue.Backoff{}, fmt.Errorf(
			"--backoff must be two times such as 1s..10m, not %q", value)
	}
	return workqueue.Backoff{Base: base, Max: top}, nil
}

// parseRunsAndTime reads a value of the form RUNS/TIME, such as 10/1s. The
// value "0" means no limit, and yields two zeros. flag is the flag's name, for
// the error.
func parseRunsAndTime(flag, value string) (int, time.Duration, error) {
	if value == "0" {
		return 0, 0, nil
	}

	left, right, _ := strings.Cut(value, "/")
	runs, runsErr := strconv.Atoi(left)
	d, timeErr := time.ParseDuration(right)
	isPositive := runs > 0 && d > 0
	if errors.Join(runsErr, timeErr) != nil || !isPositive {
		return 0, 0, fmt.Errorf("--%s must be runs and a time such as 10/1s, or 0, not %q",
			flag, value)
	}
	return runs, d, nil
}

// parseLaneLabel validates the value of --fair-by. It returns NAME for
// label:NAME, and "" for the other values.
func parseLaneLabel(value string) (string, error) {
	if value == "namespace" || value == "none" {
		return "", nil
	}

	name, isLabel := strings.CutPrefix(value, "label:")
	if !isLabel || len(validation.IsQualifiedName(name)) > 0 {
		return "", fmt.Errorf("--fair-by must be namespace, label:NAME or none, not %q", value)
	}
	return name, nil
}

// parseEventTypes converts the values of --on to a set of event types.
func parseEventTypes(words []string) (map[watch.EventType]bool, error) {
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
