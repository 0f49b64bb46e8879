package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
)

// showFlags are the flags of "hark record show".
type showFlags struct {
	color *string
	diff  bool
}

// newRecordShow is "hark record show".
func newRecordShow(s *session) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show FILE [TYPE/NAME] [flags]",
		Short:   s.say(text.ShowShort),
		Long:    s.say(text.ShowLong),
		Example: s.say(text.ShowExamples, "command", s.command),
	}
	f := &showFlags{color: addColorFlag(cmd)}
	cmd.Flags().BoolVar(&f.diff, "diff", false, "")
	cmd.ValidArgsFunction = completeOneFile
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return s.showRecording(cmd, f, args) }
	return cmd
}

// showRecording checks the flags and arguments and shows the recording.
func (s *session) showRecording(cmd *cobra.Command, f *showFlags, args []string) error {
	if len(args) == 0 || len(args) > 2 {
		return usageError(s.say(text.OneRecording, "command", cmd.CommandPath()), s.tryHelp(cmd))
	}
	color, err := s.colored(cmd, *f.color)
	if err != nil {
		return err
	}
	recording, err := s.openRecording(args[0])
	if err != nil {
		return err
	}
	defer recording.close()
	show := newShowing(s, recording, len(args) == 2 || f.diff, color)
	if len(args) == 2 {
		if show.chosen, err = chosenObject(args[1]); err != nil {
			return usageError(err.Error(), s.tryHelp(cmd))
		}
	}
	end := show.read()
	if show.chosen != nil && len(show.order) == 0 {
		return newFailure(s.say(text.NoSuchObject, "name", args[1]), s.command+" record show "+shellWord(args[0]), nil)
	}
	return errors.Join(show.write(), end)
}

// chosenObject reads TYPE/NAME.
func chosenObject(arg string) (*target, error) {
	targets, err := slashedTargets([]string{arg})
	if err != nil {
		return nil, err
	}
	return &targets[0], nil
}

// showing collects the output of "hark record show". It keeps counts, the text of
// versions if they are shown, and existing objects.
type showing struct {
	session   *session
	recording *openedRecording
	versions  bool
	chosen    *target // nil for all
	printing  printer.Options

	initial, events map[int]int // counts by stream
	objects         map[shownKey]*objectShown
	order           []*objectShown
	state           *record.State
	last            time.Time // of an event
}

type shownKey struct {
	stream int
	key    watch.Key
}

// objectShown holds the output for one object.
type objectShown struct {
	name        string // with its kind
	first, last time.Time
	events      int
	exists      bool   // at the end
	history     []byte // lines
}

func newShowing(s *session, t *openedRecording, versions, color bool) *showing {
	return &showing{
		session: s, recording: t, versions: versions, state: record.NewState(), last: t.header.Time,
		initial: map[int]int{}, events: map[int]int{}, objects: map[shownKey]*objectShown{},
		printing: printer.Options{Lang: s.lang, Diff: true, Color: color},
	}
}

// read reads the recording to its end or to the first damage.
func (w *showing) read() error {
	p := printer.New(w.printing)
	for {
		e, err := w.recording.Next()
		switch {
		case err == io.EOF:
			w.session.openEnd(w.recording)
			return nil
		case err != nil:
			return w.session.damaged(err)
		}
		w.take(p, e)
	}
}

// take takes in one event.
func (w *showing) take(p *printer.Printer, e record.Event) {
	before, known := w.state.Apply(e)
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
	o := w.object(e)
	o.last, o.events, o.exists = e.Time, o.events+1, e.Type != watch.EventDeleted
	if !w.versions {
		return
	}
	old := &before
	if !known {
		old = nil
	}
	// Appending text cannot fail.
	o.history, _ = p.Append(o.history, printedEvent(p, w.recording.Streams()[e.Stream], e, old))
}

// object returns the output for the object of an event.
func (w *showing) object(e record.Event) *objectShown {
	at := shownKey{e.Stream, e.Key}
	o := w.objects[at]
	if o == nil {
		o = &objectShown{name: w.recording.Streams()[e.Stream].Kind.GVK.Kind + " " + e.Key.String(), first: e.Time}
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
func (w *showing) matches(e record.Event) bool {
	if w.chosen == nil {
		return true
	}
	kind := w.recording.Streams()[e.Stream].Kind
	typed, group, grouped := strings.Cut(strings.ToLower(w.chosen.kind), ".")
	typed = cmp.Or(shortNames[typed], typed)
	if grouped {
		typed += "." + group
	}
	names := []string{strings.ToLower(kind.GVK.Kind), kind.GVR.Resource, kind.Singular}
	for _, name := range slices.Clone(names) {
		names = append(names, name+"."+kind.GVK.Group, name+"."+kind.GVK.Version+"."+kind.GVK.Group)
	}
	return e.Key.Name == w.chosen.name && slices.Contains(names, typed)
}

// write writes the recording as text.
func (w *showing) write() error {
	var out strings.Builder
	say := func(m text.Message, pairs ...string) {
		out.WriteString(text.Printable(w.session.say(m, pairs...)) + "\n")
	}
	from, to := w.recording.header.Time.Local(), w.last.Local()
	say(text.ShowHead, "file", w.recording.name, "from", from.Format(time.DateTime), "to", to.Format(time.DateTime),
		"time", to.Sub(from).Round(time.Millisecond).String())
	if w.recording.header.Server != "" {
		say(text.ShowServer, "version", w.recording.header.Server)
	}
	if paths := w.recording.header.Redacted; len(paths) > 0 {
		say(text.ShowRedacted, "paths", w.session.lang.List(paths))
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
		say(text.ShowStream, "kind", stream.Kind.GVK.Kind, "scope", w.scope(stream), "initial", fmt.Sprint(w.initial[i]),
			"events", fmt.Sprint(w.events[i]), "final", fmt.Sprint(final[i]))
	}
	for _, o := range w.order {
		w.writeObject(&out, o)
	}
	_, err := w.session.out.Write([]byte(out.String()))
	return err
}

// scope describes the recorded selection of a kind.
func (w *showing) scope(s record.Stream) string {
	var said string
	switch {
	case !s.Kind.Namespaced:
		said = w.session.say(text.ShowCluster)
	case s.Namespace == "":
		said = w.session.say(text.ShowAll)
	default:
		said = w.session.say(text.ShowIn, "namespace", s.Namespace)
	}
	if s.LabelSelector != "" {
		said += " -l " + s.LabelSelector
	}
	if s.FieldSelector != "" {
		said += " --field-selector " + s.FieldSelector
	}
	return said
}

// writeObject writes a line for an object, and its versions below it.
func (w *showing) writeObject(out *strings.Builder, o *objectShown) {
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
