package printer

import (
	"encoding/json"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/watch"
)

var rewrite = flag.Bool("rewrite", false, "write what is printed now to testdata instead of comparing")

var (
	pod        = Kind{Group: "", Version: "v1", Kind: "Pod"}
	deployment = Kind{Group: "apps", Version: "v1", Kind: "Deployment"}
	secret     = Kind{Group: "", Version: "v1", Kind: "Secret"}
	widget     = Kind{Group: "example.com", Version: "v1beta1", Kind: "Widget"}
	note       = Kind{Group: "", Version: "v1", Kind: "Event"}
)

// recordedEvents returns new events for each test, because a Printer may change the objects.
func recordedEvents(t *testing.T) []Event {
	t.Helper()
	second := 0
	event := func(typ watch.EventType, cause watch.Cause, kind Kind, name, rv, old, new string) Event {
		second++
		namespace, name, namespaced := strings.Cut(name, "/")
		k := watch.Key{Namespace: namespace, Name: name}
		if !namespaced {
			k = watch.Key{Name: namespace}
		}
		return Event{
			Time: time.Date(2026, 3, 1, 10, 12, second, 5000, time.UTC), Type: typ, Cause: cause,
			Kind: kind, Key: k, ResourceVersion: rv, Old: decode(t, old), Object: decode(t, new),
		}
	}

	created := `{"metadata":{"name":"tmp","namespace":"default"},"spec":{"containers":[{"name":"web"}]},"status":{"phase":"Pending"}}`
	pending := `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"tmp","namespace":"default","resourceVersion":"11"},"spec":{"containers":[{"name":"web"}]},
		"status":{"phase":"Pending","containerStatuses":[{"name":"web","state":{"waiting":{"reason":"ContainerCreating"}}}]}}`
	running := `{"metadata":{"name":"tmp","namespace":"default","resourceVersion":"12","labels":{"a/b":"<c>"}},"spec":{"containers":[{"name":"web"}]},
		"status":{"phase":"Running","containerStatuses":[{"name":"web","ready":true,"state":{"running":{}}}],"conditions":[{"type":"Ready","status":"True"}]}}`

	events := []Event{
		event(watch.EventAdded, watch.CauseInitial, pod, "default/tmp", "10", "", created),
		event(watch.EventModified, watch.CauseWatch, pod, "default/tmp", "11", created, pending),
		event(watch.EventModified, watch.CauseWatch, pod, "default/tmp", "12", pending, running),
		event(watch.EventModified, watch.CauseRelist, deployment, "default/web", "20",
			`{"spec":{"replicas":1},"status":{"readyReplicas":1}}`,
			`{"spec":{"replicas":3},"status":{"readyReplicas":1}}`),
		event(watch.EventModified, watch.CauseWatch, secret, "default/s", "30",
			`{"data":{"password":"aHVudGVyMg==","user":"cm9vdA=="}}`,
			`{"data":{"password":"c2VjcmV0","user":"cm9vdA=="}}`),
		event(watch.EventModified, watch.CauseWatch, widget, "cluster-wide", "40",
			`{"status":{"phase":"\u001b[2Jevil\n"}}`,
			`{"status":{"phase":"\u001b[2Jevil\n","long":"`+strings.Repeat("长", 200)+`: the cause"}}`),
		event(watch.EventModified, watch.CauseWatch, pod, "default/odd", "50", "", ""),
		event(watch.EventType("RENAMED"), watch.CauseWatch, pod, "default/odd", "51", "", `{}`),
		event(watch.EventDeleted, watch.CauseWatch, pod, "default/tmp", "13", "", running),
		event(watch.EventAdded, watch.CauseWatch, pod, "default/new", "60", "", pending),
		event(watch.EventAdded, watch.CauseInitial, pod, "default/dying", "61", "", running),
		event(watch.EventModified, watch.CauseWatch, pod, "default/dying", "62", pending, running),
		event(watch.EventDeleted, watch.CauseWatch, pod, "default/dying", "63", "", running),
		event(watch.EventAdded, watch.CauseInitial, deployment, "default/old", "64", "",
			`{"spec":{"replicas":3},"status":{"readyReplicas":2}}`),
		event(watch.EventAdded, watch.CauseWatch, deployment, "default/new", "65", "",
			`{"spec":{"replicas":3}}`),
		event(watch.EventAdded, watch.CauseRelist, note, "default/tmp.1", "66", "",
			`{"reason":"Pulled","message":"Container image \"nginx\" already present"}`),
	}

	// These are the three events of default/dying.
	for i := 10; i < 13; i++ {
		events[i].Deleting = true
	}
	for _, e := range events {
		for _, state := range []map[string]any{e.Old, e.Object} {
			if state != nil { // as kube.Kind.Decode does
				state["apiVersion"], state["kind"] = e.Kind.ToAPIVersionAndKind()
			}
		}
	}

	events[2].Merged = 3
	events[6].Err = errors.New("spec.containers: got a number, want a list")
	return events
}

func decode(t *testing.T, document string) map[string]any {
	t.Helper()
	if document == "" {
		return nil
	}
	var out map[string]any
	if err := utiljson.Unmarshal([]byte(document), &out); err != nil {
		t.Fatal(err)
	}
	return out
}

func printAll(t *testing.T, options Options, events []Event) string {
	t.Helper()
	p := New(options)
	var out []byte
	for _, event := range events {
		var err error
		out, err = p.Append(out, event)
		if err != nil {
			t.Fatal(err)
		}
	}
	return string(out)
}

func TestPrinter_printsEventsAsRecorded(t *testing.T) {
	several := []Kind{pod, deployment, secret, widget, note}
	for name, options := range map[string]Options{
		"text":            {},
		"text-kinds":      {ShowKind: true, Kinds: several},
		"text-color":      {Color: true},
		"text-diff":       {Diff: true, ShowKind: true, Kinds: several},
		"text-explain-en": {Explain: true},
		"text-explain-zh": {Explain: true, Lang: text.Chinese},
		"json":            {Format: JSON},
		"json-diff-zh":    {Format: JSON, Diff: true, Explain: true, Lang: text.Chinese},
		"yaml":            {Format: YAML},
		"yaml-diff-en":    {Format: YAML, Diff: true, Explain: true},
		"name":            {Format: Name, Lang: text.Chinese},
	} {
		t.Run(name, func(t *testing.T) {
			got := printAll(t, options, recordedEvents(t))
			file := filepath.Join("testdata", name+".golden")
			if *rewrite {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}

			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(string(want), got); d != "" {
				t.Errorf("-want +got:\n%s", d)
			}
		})
	}
}

func TestPrinter_showsTheStatusOfKubectl(t *testing.T) {
	events := recordedEvents(t)
	got := printAll(t, Options{}, []Event{events[0], events[1], events[2], events[8]})
	want := `[10:12:01] Added    default/tmp 0/1 Pending
[10:12:02] Modified default/tmp 0/1 ContainerCreating
[10:12:03] Modified default/tmp 1/1 Running
[10:12:09] Deleted  default/tmp
`
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

func TestPrinter_printsJSONOnOneLineWithTheSchemaFirst(t *testing.T) {
	events := recordedEvents(t)
	lines := strings.Split(
		strings.TrimSuffix(printAll(t, Options{Format: JSON, Diff: true}, events), "\n"), "\n",
	)
	if len(lines) != len(events) {
		t.Fatalf("got %d lines; want %d", len(lines), len(events))
	}

	for _, line := range lines {
		if !strings.HasPrefix(line, `{"schema":"hark.event/v1",`) || !json.Valid([]byte(line)) {
			t.Errorf("bad line %s", line)
		}
	}
}

func TestPrinter_showsNoSecretInAnyFormat(t *testing.T) {
	for _, format := range Formats() {
		out := printAll(t, Options{Format: format, Diff: true}, recordedEvents(t))
		for _, hidden := range []string{"aHVudGVyMg", "c2VjcmV0", "cm9vdA"} {
			if strings.Contains(out, hidden) {
				t.Errorf("%s shows %s", format, hidden)
			}
		}
	}
}

// A Printer must print the same if the parts that it does not need are missing.
// A plain line shows nothing in which a value could occur.
func TestPrinter_doesNotSearchASecretForAPlainLine(t *testing.T) {
	value := strings.Repeat("x", 500_000)
	event := Event{Type: watch.EventAdded, Kind: secret, Key: watch.Key{Name: "a"}, Object: map[string]any{
		"metadata": map[string]any{"labels": map[string]any{"copy": value[:40]}},
		"data":     map[string]any{"a": value},
	}}

	var line []byte
	allocated := heaptest.Allocated(func() { line, _ = New(Options{Explain: true}).Append(nil, event) })
	if allocated > len(value)/10 || strings.Contains(string(line), "xxx") {
		t.Errorf("%d bytes are allocated for the line %q", allocated, line)
	}
}

func TestNeeds_listsAllPartsThatArePrinted(t *testing.T) {
	for _, format := range Formats() {
		for _, diff := range []bool{false, true} {
			options := Options{Format: format, Diff: diff, Explain: !diff}
			p := New(options)
			lean := recordedEvents(t)
			for i := range lean {
				object, old := p.NeededStates(lean[i])
				if !object {
					lean[i].Object = nil
				}
				if !old {
					lean[i].Old = nil
				}
			}

			if d := cmp.Diff(printAll(t, options, recordedEvents(t)), printAll(t, options, lean)); d != "" {
				t.Errorf("%s, diff %v: (-all +needed):\n%s", format, diff, d)
			}
		}
	}
}

func TestUsesPod_leavesTheOutputAsItIs(t *testing.T) {
	for name, tc := range map[string]struct {
		options    Options
		pods, maps int // how many events use a Pod, and how many of those need Object too
	}{
		"text":       {Options{}, 7, 0},
		"diff":       {Options{Diff: true}, 7, 3},
		"explain":    {Options{Explain: true}, 7, 7},
		"own status": {Options{Status: func(Event) string { return "own" }}, 0, 0},
		"json":       {Options{Format: JSON}, 0, 0},
	} {
		p := New(tc.options)
		events := recordedEvents(t)
		pods, maps := 0, 0
		for i := range events {
			e := &events[i]
			if e.Object == nil || !p.UsesPod(*e) {
				continue
			}

			pods++
			e.Pod = &corev1.Pod{}
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(e.Object, e.Pod); err != nil {
				t.Fatal(err)
			}
			if needsObject, _ := p.NeededStates(*e); needsObject {
				maps++
			} else {
				e.Object = nil
			}
		}

		if pods != tc.pods || maps != tc.maps {
			t.Errorf("%s: got %d pods and %d maps; want %d and %d", name, pods, maps, tc.pods, tc.maps)
		}
		want := printAll(t, tc.options, recordedEvents(t))
		if d := cmp.Diff(want, printAll(t, tc.options, events)); d != "" {
			t.Errorf("%s: (-maps +pods):\n%s", name, d)
		}
	}
}

func TestPrinter_distinguishesKindsWithTheSameName(t *testing.T) {
	core, grouped := Kind{Group: "", Version: "v1", Kind: "Event"},
		Kind{Group: "events.k8s.io", Version: "v1", Kind: "Event"}
	at := time.Date(2026, 3, 1, 1, 2, 3, 0, time.UTC)
	got := printAll(t, Options{ShowKind: true, Kinds: []Kind{core, grouped}}, []Event{
		{Time: at, Type: watch.EventAdded, Kind: core, Key: watch.Key{Namespace: "a", Name: "b"}},
		{Time: at, Type: watch.EventAdded, Kind: grouped, Key: watch.Key{Namespace: "a", Name: "b"}},
	})

	want := "[01:02:03] Added    Event               a/b\n[01:02:03] Added    Event.events.k8s.io a/b\n"
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

func TestPrinter_showsTheAgeTypeAndObjectOfAnEvent(t *testing.T) {
	const (
		first = `"2026-03-01T08:00:00.000000Z"`
		last  = `"2026-03-01T09:05:00.000000Z"`
		web   = `{"kind":"Pod","name":"web"}`
		whole = "last-seen=55m Warning BackOff pod/web: text"
	)
	for _, tc := range []struct{ group, fields, want string }{
		{"", `"type":"Warning","reason":"BackOff","message":"text","involvedObject":` + web +
			`,"firstTimestamp":` + first + `,"lastTimestamp":` + last, whole},
		{"events.k8s.io", `"type":"Warning","reason":"BackOff","note":"text","regarding":` + web +
			`,"deprecatedFirstTimestamp":` + first + `,"deprecatedLastTimestamp":` + last, whole},

		{"", `"lastTimestamp":null,"eventTime":` + last, "last-seen=55m"},
		{"", `"firstTimestamp":` + last, "last-seen=55m"},
		{"", `"lastTimestamp":` + first + `,"series":{"lastObservedTime":` + last + `}`, "last-seen=55m"},
		{"events.k8s.io", `"eventTime":` + last, "last-seen=55m"},
		{"events.k8s.io", `"eventTime":null,"deprecatedFirstTimestamp":` + last, "last-seen=55m"},
		{"events.k8s.io", `"eventTime":` + first + `,"series":{"count":2,"lastObservedTime":` + last + `}`,
			"last-seen=55m (x2)"},

		{"", `"lastTimestamp":"2026-03-01T10:00:30Z"`, "last-seen=0s"}, // a clock that is ahead
		{"", `"lastTimestamp":"never","involvedObject":{"kind":"Node"}`, "node"},
	} {
		got := printAll(t, Options{}, []Event{{
			Time:   time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC),
			Type:   watch.EventAdded,
			Kind:   Kind{Group: tc.group, Version: "v1", Kind: "Event"},
			Key:    watch.Key{Namespace: "a", Name: "b"},
			Object: decode(t, "{"+tc.fields+"}"),
		}})
		if want := "[10:00:00] Added    a/b " + tc.want + "\n"; got != want {
			t.Errorf("%s:\ngot  %swant %s", tc.fields, got, want)
		}
	}
}

func TestParseFormat_rejectsUnknownFormats(t *testing.T) {
	for _, format := range Formats() {
		if got, err := ParseFormat(string(format)); got != format || err != nil {
			t.Errorf("ParseFormat(%q) = %q, %v", format, got, err)
		}
	}

	if _, err := ParseFormat("wide"); err == nil ||
		!strings.Contains(err.Error(), `"wide", allowed formats are: text,json,yaml,name`) {
		t.Errorf("ParseFormat(wide): %v", err)
	}
}

// docs/cli/watch.md must describe each field of the documents.
func TestDocument_isDescribedInTheDocs(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/cli/watch.md")
	if err != nil {
		t.Fatal(err)
	}

	for field := range reflect.TypeFor[eventJSON]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !regexp.MustCompile("(?m)^\\| [^|]*`" + name + "`").Match(page) {
			t.Errorf("docs/cli/watch.md does not describe %s", name)
		}
	}
}

// The API server accepts an object of 10,000 levels. The document around it is
// then nested more deeply than encoding/json can write.
func TestAppend_printsTheEventOfAnObjectOfTheGreatestDepth(t *testing.T) {
	deep := func(leaf string) map[string]any {
		return decode(t, `{"spec":`+strings.Repeat("[", 9999)+leaf+strings.Repeat("]", 9999)+"}")
	}
	for _, format := range Formats() {
		event := Event{
			Type:   watch.EventModified,
			Kind:   widget,
			Key:    watch.Key{Name: "deep"},
			Old:    deep("1"),
			Object: deep("2"),
		}
		out, err := New(Options{Format: format, Diff: true, Explain: true}).Append(nil, event)
		if err != nil || len(out) == 0 || len(out) > 100_000 {
			t.Errorf("%s: %d bytes, %v", format, len(out), err)
		}
		isDocument := format == JSON || format == YAML
		if isDocument && !strings.Contains(string(out), "nested too deeply") {
			t.Errorf("%s: the document does not say why it lacks the object: %s", format, out)
		}
	}
}

func TestAppend_saysDeletingUnlessTheStatusIsTerminating(t *testing.T) {
	for status, want := range map[string]string{
		`{"phase":"Terminating"}`: " a phase=Terminating\n",
		`{"podsTerminating":0}`:   " a podsTerminating=0 deleting\n",
	} {
		line := New(Options{}).appendText(nil, Event{
			Type:     watch.EventModified,
			Kind:     widget,
			Key:      watch.Key{Name: "a"},
			Object:   decode(t, `{"status":`+status+`}`),
			Deleting: true,
		}, nil)
		if !strings.HasSuffix(string(line), want) {
			t.Errorf("got %q; want it to end in %q", line, want)
		}
	}
}
