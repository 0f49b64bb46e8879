package delta

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

// change parses "old > new" in watchtest's notation, with "-" for no object.
// "final a@2" may follow for the final state of a deletion, or "resync" for the
// cause.
func change(text string) Change {
	cause := watch.CauseWatch
	text, resync := strings.CutSuffix(text, " resync")
	if resync {
		cause = watch.CauseResync
	}
	text, final, _ := strings.Cut(text, " final ")
	before, after, _ := strings.Cut(text, " > ")

	c := Change{Old: object(before), New: object(after), Final: object(final), Cause: cause}
	for _, o := range []*wire.Object{c.New, c.Old} {
		if o != nil {
			c.Key = o.Key()
		}
	}
	return c
}

func object(text string) *wire.Object {
	if text == "-" || text == "" {
		return nil
	}
	return watchtest.Object(text)
}

func describe(e Event) string {
	text := fmt.Sprintf("%s %s > %s", e.Type, watchtest.Text(e.Old), watchtest.Text(e.New))
	if e.FinalStateUnknown {
		text += " final state unknown"
	}
	if e.Cause == watch.CauseResync {
		text += " resync"
	}
	if e.Merged > 0 {
		text += fmt.Sprintf(" merged %d", e.Merged)
	}
	return text
}

func drain(p *eventList) []string {
	var got []string
	for e, ok := p.pop(); ok; e, ok = p.pop() {
		if e.Reached != nil {
			got = append(got, "mark")
		} else if e.Type != Mark {
			got = append(got, describe(e))
		}
	}
	return got
}

func TestEventList_coalescesChangesOfOneKey(t *testing.T) {
	for _, tc := range []struct {
		name    string
		changes []string
		want    []string
	}{
		{"add, update", []string{"- > a@1", "a@1 > a@2"}, []string{"ADDED - > a@2 merged 1"}},
		{"add, delete (C4)", []string{"- > a@1", "a@1 > - final a@2"}, nil},
		{"update, update", []string{"a@1 > a@2", "a@2 > a@3"}, []string{"MODIFIED a@1 > a@3 merged 1"}},
		{"update, delete", []string{"a@1 > a@2", "a@2 > - final a@3"}, []string{"DELETED a@3 > - merged 1"}},
		{"update, then missing in a list", []string{"a@1 > a@2", "a@2 > -"},
			[]string{"DELETED a@2 > - final state unknown merged 1"}},
		{"update, then another UID in a list", []string{"a/1@1 > a/1@2", "a/1@2 > a/2@3"},
			[]string{"DELETED a/1@2 > - final state unknown", "ADDED - > a/2@3 merged 1"}},
		{"delete seen in a list", []string{"a@1 > -"}, []string{"DELETED a@1 > - final state unknown"}},
		{"delete, add of another UID (C15)", []string{"a/1@1 > - final a/1@2", "- > a/2@3"},
			[]string{"DELETED a/1@2 > -", "ADDED - > a/2@3 merged 1"}},
		{"another UID at once (C15)", []string{"a/1@5 > a/2@8"},
			[]string{"DELETED a/1@5 > - final state unknown", "ADDED - > a/2@8"}},
		{"delete, add, delete", []string{"a/1@1 > - final a/1@2", "- > a/2@3", "a/2@3 > - final a/2@4"},
			[]string{"DELETED a/1@2 > - merged 2"}},
		{"delete, add, update", []string{"a/1@1 > - final a/1@2", "- > a/2@3", "a/2@3 > a/2@4"},
			[]string{"DELETED a/1@2 > -", "ADDED - > a/2@4 merged 2"}},
		{"delete, add of the same UID", []string{"a@1 > - final a@2", "- > a@3"},
			[]string{"MODIFIED a@1 > a@3 merged 1"}},
		{"delete, add of the same version", []string{"a@1 > -", "- > a@1"}, nil},
		{"resync alone", []string{"a@1 > a@1 resync"}, []string{"MODIFIED a@1 > a@1 resync"}},
		{"resync behind an update (C5)", []string{"a@5 > a@6", "a@5 > a@5 resync"},
			[]string{"MODIFIED a@5 > a@6"}},
		{"resync behind a delete (C5)", []string{"a@5 > - final a@6", "a@5 > a@5 resync"},
			[]string{"DELETED a@6 > -"}},
		{"update behind a resync", []string{"a@5 > a@5 resync", "a@5 > a@6"},
			[]string{"MODIFIED a@5 > a@6 merged 1"}},
		{"delete behind a resync", []string{"a@5 > a@5 resync", "a@5 > - final a@6"},
			[]string{"DELETED a@6 > - merged 1"}},
		{"nothing to nothing", []string{"- > -"}, nil},
		{"order is that of the keys' first change", []string{"- > a@1", "- > b@2", "a@1 > a@3"},
			[]string{"ADDED - > a@3 merged 1", "ADDED - > b@2"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := newEventList(0)
			for _, text := range tc.changes {
				p.push(change(text))
			}

			if diff := cmp.Diff(tc.want, drain(p)); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
}

func TestPending_keepsEachChangeUpToTheBound(t *testing.T) {
	p := newEventList(2)
	for _, text := range []string{
		"- > a@1", "a@1 > a@2", "a@2 > - final a@3", "- > a/2@4", "a/2@4 > a/2@5", "- > b@6",
	} {
		p.push(change(text))
	}

	want := []string{
		"ADDED - > a@1", "MODIFIED a@1 > a@2",
		"DELETED a@3 > -", "ADDED - > a/2@5 merged 2", // beyond the bound: merged into waiting events
		"ADDED - > b@6",
	}
	if diff := cmp.Diff(want, drain(p)); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

// The bytes of old versions are limited too.
func TestPending_mergesWhenOldVersionsAreLarge(t *testing.T) {
	const versions = 12
	p := newEventList(1000)
	large := strings.Repeat("x", maxOutdated/8)
	var old *wire.Object
	for version := range versions {
		now, err := wire.NewObject(wire.JSON, []byte(
			fmt.Sprintf(`{"metadata":{"name":"a","uid":"a","resourceVersion":"%d"},"data":"`,
				version+1)+large+`"}`))
		if err != nil {
			t.Fatal(err)
		}
		p.push(Change{Key: now.Key(), Old: old, New: now, Cause: watch.CauseWatch})
		old = now
	}

	events, merged, last := 0, 0, ""
	for e, ok := p.pop(); ok; e, ok = p.pop() {
		if e.Type != Mark {
			events, merged, last = events+1, merged+e.Merged, watchtest.Text(e.New)
		}
	}
	if events < 8 || events > 10 || events+merged != versions || last != watchtest.Text(old) {
		t.Errorf("%d events with %d merged changes, the last is %s; want about 9 of %d",
			events, merged, last, versions)
	}

	// Reading has freed the old versions, so changes are no longer merged.
	p.push(Change{Key: old.Key(), Old: old, Cause: watch.CauseWatch})
	p.push(Change{Key: old.Key(), New: old, Cause: watch.CauseWatch})
	if p.length != 2 {
		t.Errorf("%d events wait after all was read; want 2", p.length)
	}
}

// largeObjects returns a function that makes objects of an eighth of maxOutdated.
func largeObjects(t *testing.T) func(name string, version int) *wire.Object {
	data := strings.Repeat("x", maxOutdated/8)
	return func(name string, version int) *wire.Object {
		raw := fmt.Appendf(nil, `{"metadata":{"name":%q,"uid":"u","resourceVersion":"%d"},"data":"%s"}`,
			name, version, data)
		object, err := wire.NewObject(wire.JSON, raw)
		if err != nil {
			t.Fatal(err)
		}
		return object
	}
}

func TestEventList_countsTheDecodedFormOfViews(t *testing.T) {
	p, large := newEventList(1000), largeObjects(t)
	var old *wire.Object
	for version := range 8 {
		now := large("a", version)
		now.SetView(new(int))
		p.push(Change{Key: now.Key(), Old: old, New: now})
		old = now
	}

	if p.length != 5 {
		t.Errorf("%d events wait; want the newest, and 4 whose bytes and views reach the bound", p.length)
	}
}

func TestEventList_countsTheFinalStatesOfDeletedObjects(t *testing.T) {
	p, large := newEventList(1000), largeObjects(t)
	for n := range 8 {
		created := large(fmt.Sprint(n), 1)
		p.push(Change{Key: created.Key(), New: created})
		p.push(Change{Key: created.Key(), Old: created, Final: large(fmt.Sprint(n), 2)})
	}

	if p.length != 8 {
		t.Errorf("%d events wait; want those of 4 objects, whose two states reach the bound", p.length)
	}
}

// A merge would free none of these objects.
func TestEventList_countsNothingForOneChangeOfEachObject(t *testing.T) {
	large := largeObjects(t)
	first, second := large("a", 1), large("a", 2)
	for name, changes := range map[string][]Change{
		"first list":        {{New: first, Cause: watch.CauseInitial}},
		"relist":            {{Old: first, New: second, Cause: watch.CauseRelist}},
		"deletion":          {{Old: first, Final: second}},
		"resync and change": {{Old: first, New: first, Cause: watch.CauseResync}, {Old: first, New: second}},
	} {
		p := newEventList(1000)
		for n := range 100 {
			for _, c := range changes {
				c.Key = watch.Key{Name: fmt.Sprint(n)}
				p.push(c)
			}
		}

		p.push(change("- > b@1"))
		p.push(change("b@1 > b@2"))
		if p.overflow {
			t.Errorf("%s: a change was merged", name)
		}
	}
}

func TestPop_ofADeletionStillMergesLaterChanges(t *testing.T) {
	p := newEventList(0)
	p.push(change("a/1@1 > a/2@2"))
	if e, _ := p.pop(); describe(e) != "DELETED a/1@1 > - final state unknown" {
		t.Fatalf("first step: %s", describe(e))
	}

	p.push(change("a/2@2 > - final a/2@3"))
	if got := drain(p); got != nil {
		t.Fatalf("after the deletion of the second object: %v; "+
			"want no event, because the handler never got it", got)
	}
}

func TestPending_reportsAMergeAtTheNextMark(t *testing.T) {
	p := newEventList(0)
	for _, marked := range []bool{false, true} {
		p.push(change("- > a@1"))
		if marked {
			p.link(&entry{isMark: true})
		}
		p.push(change("a@1 > - final a@2"))
		if e, _ := p.pop(); !e.Overflow {
			t.Errorf("with a mark %t: pop = %+v; want the overflow", marked, e)
		}
	}
}

func TestEventList_keepsAMarkAfterEarlierChanges(t *testing.T) {
	p := newEventList(0)
	p.push(change("- > a@1"))
	p.push(change("- > b@1"))
	p.addMark(make(chan struct{}))
	p.push(change("a@1 > a@2"))
	p.push(change("- > c@3"))

	want := []string{"ADDED - > a@2 merged 1", "ADDED - > b@1", "mark", "ADDED - > c@3"}
	if diff := cmp.Diff(want, drain(p)); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

// Changes are pushed and events are popped at random. In the end, applying the
// events to a map must give the newest state of each object.
func TestEventList_leadsToTheNewestState(t *testing.T) {
	for _, bound := range []int{0, 1, 7, 1000} {
		t.Run(fmt.Sprint("bound ", bound), func(t *testing.T) {
			h := newHistory(t, randtest.Seed(t), bound)
			for range 20_000 {
				h.step()
			}

			h.popAll()
			if diff := cmp.Diff(texts(h.truth), texts(h.handled)); diff != "" {
				t.Fatalf("events lead to another state (-want +got)\n%s", diff)
			}
		})
	}
}

// history drives an eventList at random. truth holds the newest states, and
// handled the states that the popped events lead to.
type history struct {
	t       *testing.T
	rng     *rand.Rand
	keys    int
	p       *eventList
	version int
	truth   map[watch.Key]*wire.Object
	handled map[watch.Key]*wire.Object
}

func newHistory(t *testing.T, seed uint64, bound int) *history {
	rng := rand.New(rand.NewPCG(seed, 0))
	return &history{
		t:       t,
		rng:     rng,
		keys:    6 + rng.IntN(24),
		p:       newEventList(bound),
		truth:   map[watch.Key]*wire.Object{},
		handled: map[watch.Key]*wire.Object{},
	}
}

func (h *history) step() {
	if h.rng.IntN(100) == 0 {
		h.popAll()
	}

	name := fmt.Sprintf("k%d", h.rng.IntN(h.keys))
	k := watchtest.Key(name)
	old := h.truth[k]
	h.version++
	switch choice := h.rng.IntN(10); {
	case choice < 3:
		h.pop()
	case choice == 3 && old != nil:
		h.p.push(Change{Key: k, Old: old, New: old, Cause: watch.CauseResync})
	case choice == 4 && old != nil: // deleted and created again
		h.change(k, old, watchtest.Object(fmt.Sprintf("%s/u%d@%d", name, h.version, h.version)))
	case choice < 6 && old != nil:
		h.change(k, old, nil)
	case old == nil:
		h.change(k, nil, watchtest.Object(fmt.Sprintf("%s/u%d@%d", name, h.version, h.version)))
	default:
		h.change(k, old, watchtest.Object(fmt.Sprintf("%s/%s@%d", name, old.UID(), h.version)))
	}

	h.check()
}

func (h *history) change(k watch.Key, old, now *wire.Object) {
	c := Change{Key: k, Old: old, New: now, Cause: watch.CauseWatch}
	if now == nil && h.rng.IntN(2) == 0 {
		c.Final = watchtest.Object(fmt.Sprintf("%s/%s@%d", k.Name, old.UID(), h.version))
	}
	h.p.push(c)

	if now == nil {
		delete(h.truth, k)
		return
	}
	h.truth[k] = now
}

func (h *history) popAll() {
	for h.pop() {
	}
}

// pop takes one event and reports whether there was any.
func (h *history) pop() bool {
	e, ok := h.p.pop()
	if ok && e.Type != Mark {
		h.apply(e)
	}
	return ok
}

// apply applies an event to the map of the handler.
func (h *history) apply(e Event) {
	before := h.handled[e.Key]
	switch e.Type {
	case watch.EventAdded:
		if before != nil || e.Old != nil || e.New == nil {
			h.t.Fatalf("%s; previous state: %s", describe(e), watchtest.Text(before))
		}
		h.handled[e.Key] = e.New
	case watch.EventModified:
		if before == nil || e.Old != before || e.New.UID() != before.UID() {
			h.t.Fatalf("%s; previous state: %s", describe(e), watchtest.Text(before))
		}
		if e.Old == e.New && e.Cause != watch.CauseResync {
			h.t.Fatalf("%s has no change", describe(e))
		}
		h.handled[e.Key] = e.New
	case watch.EventDeleted:
		if before == nil || e.Old == nil || e.Old.UID() != before.UID() {
			h.t.Fatalf("%s; previous state: %s", describe(e), watchtest.Text(before))
		}
		delete(h.handled, e.Key)
	default:
		h.t.Fatalf("unknown event %s", describe(e))
	}
}

// check checks the invariants of the eventList.
func (h *history) check() {
	p, n := h.p, 0
	last := map[watch.Key]*entry{}
	old := 0
	for e := p.head.next; e != &p.head; e = e.next {
		if e.isMark {
			continue
		}
		n++
		old += e.outdatedBytes()
		if before := last[e.key()]; before != nil && before.after != e.before {
			h.t.Fatalf("the state after an entry of %s is not the state before the next one", e.key())
		}
		if !e.producesEvent() {
			h.t.Fatalf("an entry of %s causes no event", e.key())
		}
		last[e.key()] = e
	}

	if old != p.outdated {
		h.t.Fatalf("%d bytes of old versions; old says %d", old, p.outdated)
	}
	if n != p.length || n > p.bound+len(last) {
		h.t.Fatalf("%d entries, length says %d, bound %d, %d keys", n, p.length, p.bound, len(last))
	}
	if !maps.Equal(p.newest, last) {
		h.t.Fatalf("last has %d keys; want the newest entries of %d", len(p.newest), len(last))
	}
}

func texts(objects map[watch.Key]*wire.Object) map[string]string {
	out := map[string]string{}
	for k, o := range objects {
		out[k.String()] = watchtest.Text(o)
	}
	return out
}
