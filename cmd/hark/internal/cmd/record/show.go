package record

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/cli/recordfile"
	"github.com/gocampus/hark/cmd/hark/internal/cli/selection"
	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/console"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
)

// showOptions are the flags of "hark record show".
type showOptions struct {
	color *string
	diff  bool
}

// newShowCommand is "hark record show".
func newShowCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show FILE [TYPE/NAME] [flags]",
		Short:   env.Say(text.ShowShort),
		Long:    env.Say(text.ShowLong),
		Example: env.Say(text.ShowExamples, "command", env.ProgramName),
	}
	f := &showOptions{color: cmdutil.AddColorFlag(env, cmd)}
	cmd.Flags().BoolVar(&f.diff, "diff", false, env.Pick("Show each version of each object, and what changed",
		"显示每个对象的每个版本及其变化"))
	cmd.ValidArgsFunction = cmdutil.CompleteOneFile
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return showRecording(env, cmd, f, args) }
	return cmd
}

// showRecording checks the flags and arguments and shows the recording.
func showRecording(env *cmdutil.Env, cmd *cobra.Command, f *showOptions, args []string) error {
	if len(args) == 0 || len(args) > 2 {
		return cmdutil.UsageError(env.Say(text.OneRecording, "command", cmd.CommandPath()), env.TryHelp(cmd))
	}
	color, err := env.UseColor(cmd, *f.color)
	if err != nil {
		return err
	}
	recording, err := recordfile.Open(env, args[0])
	if err != nil {
		return err
	}
	defer recording.Close()
	show := newReport(env, recording, len(args) == 2 || f.diff, color)
	if len(args) == 2 {
		show.chosen = &selection.Target{}
		if *show.chosen, err = selection.ParseTypeAndName(args[1]); err != nil {
			return cmdutil.UsageError(err.Error(), env.TryHelp(cmd))
		}
	}
	end := show.read()
	if show.chosen != nil && len(show.order) == 0 {
		return cmdutil.NewFailure(env.Say(text.NoSuchObject, "name", args[1]), env.ProgramName+" record show "+console.Quote(args[0]), nil)
	}
	return errors.Join(show.write(), end)
}

// report collects the output of "hark record show". It keeps counts, the text of
// versions if they are shown, and existing objects.
type report struct {
	env       *cmdutil.Env
	recording *recordfile.File
	versions  bool
	chosen    *selection.Target // nil for all
	printing  printer.Options

	initial, events map[int]int // counts by stream
	objects         map[objectKey]*objectHistory
	order           []*objectHistory
	state           *record.State
	last            time.Time // of an event
}

type objectKey struct {
	stream int
	key    watch.Key
}

// objectHistory holds the output for one object.
type objectHistory struct {
	name        string // with its kind
	first, last time.Time
	events      int
	exists      bool   // at the end
	history     []byte // lines
}

func newReport(env *cmdutil.Env, t *recordfile.File, versions, color bool) *report {
	return &report{
		env: env, recording: t, versions: versions, state: record.NewState(), last: t.Header.Time,
		initial: map[int]int{}, events: map[int]int{}, objects: map[objectKey]*objectHistory{},
		printing: printer.Options{Lang: env.Lang, Diff: true, Color: color},
	}
}

// read reads the recording to its end or to the first damage.
func (w *report) read() error {
	p := printer.New(w.printing)
	for {
		e, err := w.recording.Next()
		switch {
		case err == io.EOF:
			recordfile.WarnIfUnfinished(w.env, w.recording)
			return nil
		case err != nil:
			return recordfile.CheckDamage(w.env, err)
		}
		w.addEvent(p, e)
	}
}

// addEvent takes in one event.
func (w *report) addEvent(p *printer.Printer, e record.Event) {
	before := w.state.Apply(e)
	if e.Time.After(w.last) {
		w.last = e.Time
	}
	if !w.matches(e) {
		return
	}
	if e.Cause == watch.CauseInitial {
		w.initial[e.Stream]++
	} else {
		w.events[e.Stream]++
	}
	o := w.historyOf(e)
	o.last, o.events, o.exists = e.Time, o.events+1, e.Type != watch.EventDeleted
	if !w.versions {
		return
	}
	// Appending text cannot fail.
	o.history, _ = p.Append(o.history, recordfile.PrintedEvent(p, w.recording.Streams()[e.Stream], e, before))
}

// historyOf returns the output for the object of an event.
func (w *report) historyOf(e record.Event) *objectHistory {
	at := objectKey{e.Stream, e.Key}
	o := w.objects[at]
	if o == nil {
		o = &objectHistory{name: w.recording.Streams()[e.Stream].Kind.GVK.Kind + " " + e.Key.String(), first: e.Time}
		w.objects[at] = o
		w.order = append(w.order, o)
	}
	return o
}

// shortNames are those of the built-in kinds. A recording does not contain them.
var shortNames = map[string]string{
	"cj": "cronjobs", "cm": "configmaps", "deploy": "deployments", "ds": "daemonsets", "ep": "endpoints", "ev": "events",
	"hpa": "horizontalpodautoscalers", "ing": "ingresses", "limits": "limitranges", "netpol": "networkpolicies", "no": "nodes",
	"ns": "namespaces", "pdb": "poddisruptionbudgets", "po": "pods", "pv": "persistentvolumes", "pvc": "persistentvolumeclaims",
	"quota": "resourcequotas", "rc": "replicationcontrollers", "rs": "replicasets", "sa": "serviceaccounts", "sc": "storageclasses",
	"sts": "statefulsets", "svc": "services",
}

// matches reports whether an event is about the selected object. Types are matched
// by kubectl's rules, without a server.
func (w *report) matches(e record.Event) bool {
	if w.chosen == nil {
		return true
	}
	kind := w.recording.Streams()[e.Stream].Kind
	typed, group, grouped := strings.Cut(strings.ToLower(w.chosen.Kind), ".")
	typed = cmp.Or(shortNames[typed], typed)
	if grouped {
		typed += "." + group
	}
	names := []string{strings.ToLower(kind.GVK.Kind), kind.GVR.Resource, kind.Singular}
	for _, name := range slices.Clone(names) {
		names = append(names, name+"."+kind.GVK.Group, name+"."+kind.GVK.Version+"."+kind.GVK.Group)
	}
	return e.Key.Name == w.chosen.Name && slices.Contains(names, typed)
}

// write writes the recording as text.
func (w *report) write() error {
	var out strings.Builder
	say := func(m text.Message, pairs ...string) {
		out.WriteString(text.Printable(w.env.Say(m, pairs...)) + "\n")
	}
	from, to := w.recording.Header.Time.Local(), w.last.Local()
	say(text.ShowHead, "file", w.recording.Name, "from", from.Format(time.DateTime), "to", to.Format(time.DateTime),
		"time", to.Sub(from).Round(time.Millisecond).String())
	if w.recording.Header.Server != "" {
		say(text.ShowServer, "version", w.recording.Header.Server)
	}
	if paths := w.recording.Header.Redacted; len(paths) > 0 {
		say(text.ShowRedacted, "paths", w.env.Lang.List(paths))
	}
	final := map[int]int{}
	for at, o := range w.objects {
		if o.exists {
			final[at.stream]++
		}
	}
	for i, stream := range w.recording.Streams() {
		if w.chosen != nil && w.initial[i]+w.events[i] == 0 {
			continue
		}
		say(text.ShowStream, "kind", stream.Kind.GVK.Kind, "scope", w.describeSelection(stream), "initial", fmt.Sprint(w.initial[i]),
			"events", fmt.Sprint(w.events[i]), "final", fmt.Sprint(final[i]))
	}
	for _, o := range w.order {
		w.writeObject(&out, o)
	}
	_, err := w.env.Stdout.Write([]byte(out.String()))
	return err
}

// describeSelection describes the recorded selection of a kind.
func (w *report) describeSelection(s record.Stream) string {
	var scope string
	switch {
	case !s.Kind.Namespaced:
		scope = w.env.Say(text.ShowCluster)
	case s.Namespace == "":
		scope = w.env.Say(text.ShowAll)
	default:
		scope = w.env.Say(text.ShowIn, "namespace", s.Namespace)
	}
	if s.LabelSelector != "" {
		scope += " -l " + s.LabelSelector
	}
	if s.FieldSelector != "" {
		scope += " --field-selector " + s.FieldSelector
	}
	return scope
}

// writeObject writes a line for an object, and its versions below it.
func (w *report) writeObject(out *strings.Builder, o *objectHistory) {
	mark := " "
	if !o.exists {
		mark = "-"
	}
	fmt.Fprintf(out, "%s %s  %s..%s  %d\n", mark, text.Printable(o.name),
		o.first.Local().Format(time.TimeOnly), o.last.Local().Format(time.TimeOnly), o.events)
	for line := range strings.Lines(string(o.history)) {
		out.WriteString("    " + line)
	}
}
