package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

// reachedStore returns a store at version 5 with o@5.
func reachedStore() (*Store, *Writer) {
	s, w := New(Options{Indexes: map[string]IndexFunc{"color": Label("color")}})
	w.Put(watchtest.Object("o@5", "color", "red"))
	w.Advance(wire.ParseVersion("5"))
	return s, w
}

// visible returns the version of o that Get returns.
func visible(s *Store) string {
	object, _ := s.Get(watchtest.Key("o"))
	return watchtest.Text(object)
}

// Responses and events arrive in different orders.
func TestCase25_ResponseToAWriteIsVisibleUntilTheWatchCatchesUp(t *testing.T) {
	for _, tc := range []struct {
		name string

		// do has a word for each step. "o@7" is the response to a write. "+o@9" and
		// "-o@9" are events of the watch, and "=9" is a bookmark. "!o@7" assumes
		// that o is absent at that version, and "~o@5" that it was removed.
		do string

		want string // the version that reads see after each step
	}{
		{"response first", "o@7 +o@7", "o@7 o@7"},
		{"response last", "+o@7 o@7", "o@7 o@7"},
		{"the watch is ahead", "+o@9 o@7", "o@9 o@9"},
		{"an event in between", "o@7 +o@6 +o@7", "o@7 o@7 o@7"},
		{"deletion, then the response", "-o@9 o@7", "- -"},
		{"response, then deletion", "o@7 -o@9", "o@7 -"},
		{"created, deleted, then the response", "-o@6 +o/U2@7 -o/U2@8 o/U2@7", "- o/U2@7 - -"},
		{"created again, the response first", "o/U2@8 -o@7 +o/U2@8", "o/U2@8 o/U2@8 o/U2@8"},
		{"created again, the old object's response last", "-o@7 +o/U2@8 o@6", "- o/U2@8 o/U2@8"},
		{"created again, then the old object's response before the deletion", "o/U2@8 o@6", "o/U2@8 o/U2@8"},
		{"two responses", "o@7 o@8", "o@7 o@8"},
		{"two responses, swapped", "o@8 o@7", "o@8 o@8"},
		{"not selected by the watch", "-o@6 o/U2@7 =8", "- o/U2@7 -"},
		{"a bookmark with an older version", "o@7 =6", "o@7 o@7"},
		{"the server has lower versions", "o@7 =3", "o@7 o@5"},
		{"left the selection", "!o@7 +o@6 -o@7 +o@8", "- - - o@8"},
		{"left the selection, and returned", "!o@7 o@8 -o@7", "- o@8 o@8"},
		{"left the selection, the responses swapped", "o@8 !o@7", "o@8 o@8"},
		{"removed", "~o@5 +o@6 -o@7", "- - -"},
		{"removed after it has left and returned", "~o@5 -o@6 +o@7 -o@8", "- - - -"},
		{"removed, and created again by another", "~o@5 -o@6 +o/U2@7", "- - o/U2@7"},
		{"removed, and created again", "~o@5 o/U2@7", "- o/U2@7"},
		{"created again and removed", "o/U2@8 ~o/U2@8 -o@6 +o/U2@8 -o/U2@9", "o/U2@8 - - - -"},
		{"removed, then a late response", "~o@5 o@6", "- -"},
		{"removed, and the server has lower versions", "~o@5 =3", "- o@5"},
		{"no version", "o@x", "o@5"},
	} {
		s, w := reachedStore()
		var got []string
		for word := range strings.FieldsSeq(tc.do) {
			do(w, word)
			got = append(got, visible(s))
		}

		if got := strings.Join(got, " "); got != tc.want {
			t.Errorf("%s: %s = %s; want %s", tc.name, tc.do, got, tc.want)
		}
	}
}

// do performs one step in the notation of the test above.
func do(w *Writer, word string) {
	text := word[1:]
	switch word[0] {
	case '+':
		w.Put(watchtest.Object(text))
		w.Advance(watchtest.Object(text).Version())
	case '-':
		final := watchtest.Object(text)
		w.DeleteAt(final.Key(), final.Version())
		w.Advance(final.Version())
	case '!':
		w.AssumeAbsence(watchtest.Object(text).Key(), versionOf(watchtest.Object(text)))
	case '~':
		observeRemoval(w, watchtest.Object(text))
	case '=':
		w.Advance(wire.ParseVersion(text))
	default:
		w.Assume(watchtest.Object(word))
	}
}

func TestCase25_AResponseOutlivesAnOlderFirstList(t *testing.T) {
	for version, want := range map[string]string{"5": "o@6", "opaque": "o@5"} {
		s, w := New(Options{})
		w.Assume(watchtest.Object("o@6"))
		w.Put(watchtest.Object("o@5"))
		w.Advance(wire.ParseVersion(version))
		w.Assume(watchtest.Object("o@6"))

		if got := visible(s); got != want {
			t.Errorf("after a list at the version %s, reads see %s; want %s", version, got, want)
		}
	}
}

func TestAssumeRemoval_keepsABoundedNumberOfTombstones(t *testing.T) {
	const objects = 3 * maxTombstones
	s, w := New(Options{})
	for i := range objects {
		object := watchtest.Object(fmt.Sprintf("o%d@%d", i, i+1))
		w.Put(object)
		w.Advance(object.Version())
		observeRemoval(w, object)
	}
	if s.Len() != 0 {
		t.Errorf("%d removed objects are visible while the watch is late", s.Len())
	}

	for i := range objects {
		do(w, fmt.Sprintf("-o%d@%d", i, objects+1+i))
	}
	if n := len(s.overlay.tombstones); n != maxTombstones {
		t.Errorf("%d tombstones after the watch has caught up; want %d", n, maxTombstones)
	}
}

func TestAssume_showsTheObjectInEveryRead(t *testing.T) {
	s, w := reachedStore()
	w.Put(watchtest.Object("other@4", "color", "red"))
	if !w.Assume(watchtest.Object("o@7", "color", "blue")) ||
		!w.Assume(watchtest.Object("new@8", "color", "blue")) {
		t.Fatal("Assume = false")
	}

	for what, tc := range map[string]struct{ got, want []string }{
		"all":     {content(s), []string{"new@8", "o@7", "other@4"}},
		"red":     {names(s, "color", "red"), []string{"other@4"}},
		"blue":    {names(s, "color", "blue"), []string{"new@8", "o@7"}},
		"values":  {values(s, "color"), []string{"blue", "red"}},
		"watched": {texts(w.AllStored()), []string{"o@5", "other@4"}},
	} {
		if diff := cmp.Diff(tc.want, tc.got); diff != "" {
			t.Errorf("%s (-want +got)\n%s", what, diff)
		}
	}

	if n := s.Len(); n != 3 || s.Stats().Objects != 3 || s.Stats().Assumed != 2 {
		t.Errorf("Len = %d, %+v; want 3 objects, 2 assumed", n, s.Stats())
	}
	if got := watchtest.Text(w.GetStored(watchtest.Key("o"))); got != "o@5" ||
		w.GetStored(watchtest.Key("new")) != nil {
		t.Errorf("GetStored = %s; want o@5, and nil for new", got)
	}

	w.Advance(wire.ParseVersion("8")) // the watch did not deliver them
	if got := content(s); !slices.Equal(got, []string{"o@5", "other@4"}) || s.Stats().Assumed != 0 {
		t.Errorf("store has %v, %d assumed, after the watch has passed their versions",
			got, s.Stats().Assumed)
	}
}

func content(s *Store) []string { return texts(s.Snapshot()) }

func texts(objects []*wire.Object) []string {
	var out []string
	for _, o := range objects {
		out = append(out, watchtest.Text(o))
	}
	slices.Sort(out)
	return out
}

func TestAssume_countsAFailingIndexFunction(t *testing.T) {
	s, w := New(Options{Indexes: map[string]IndexFunc{"digit": byVersionDigit}})
	w.Advance(wire.ParseVersion("1"))
	if !w.Assume(watchtest.Object("a@8")) || s.Stats().IndexFailures != 1 {
		t.Errorf("%+v; want the object stored and a failure counted", s.Stats())
	}
}

// write is an entry in the server's history. The object is nil for a deletion.
type write struct {
	version int
	key     watch.Key
	object  *wire.Object
}

// assuming is a store that gets events late, and the model of its content.
type assuming struct {
	rng     *rand.Rand
	store   *Store
	writer  *Writer
	history []write
	watched int     // number of writes that the watch has delivered
	handed  []write // writes whose response was passed to Assume
}

// Events, lists and responses arrive in random order. Reads must return the newest version of the
// watch, or a newer response.
func TestAssume_agreesWithAModel(t *testing.T) {
	randtest.Run(t, 100, func(t *testing.T, seed uint64) {
		s, w := New(Options{Indexes: map[string]IndexFunc{"parity": byParity}})
		m := &assuming{rng: rand.New(rand.NewPCG(seed, 0)), store: s, writer: w}
		m.write()
		m.relist()

		for step := range 200 {
			m.step()
			if diff := m.diff(); diff != "" {
				t.Fatalf("seed %d, step %d (-want +got)\n%s", seed, step, diff)
			}
		}
	})
}

func byParity(dst []string, o *wire.Object) ([]string, error) {
	version := o.Version().Number()
	return append(dst, fmt.Sprint(version%2)), nil
}

func (m *assuming) step() {
	switch n := m.rng.IntN(100); {
	case n < 40:
		m.write()
	case n < 70:
		m.deliver()
	case n < 97:
		m.assume()
	case n < 99:
		m.relist()
	default: // restored from a backup
		m.history, m.handed, m.watched = nil, nil, 0
		m.write()
		m.relist()
	}
}

// write adds a write to the history.
func (m *assuming) write() {
	version := len(m.history) + 1
	name := fmt.Sprintf("k%d", m.rng.IntN(5))
	k := watchtest.Key(name)
	old := state(m.history)[k]

	p := write{version: version, key: k}
	switch {
	case old == nil:
		p.object = watchtest.Object(fmt.Sprintf("%s/u%d@%d", name, version, version))
	case m.rng.IntN(3) > 0:
		p.object = watchtest.Object(fmt.Sprintf("%s/%s@%d", name, old.UID(), version))
	}
	m.history = append(m.history, p)
}

// state returns the objects that exist after the writes in history.
func state(history []write) map[watch.Key]*wire.Object {
	objects := map[watch.Key]*wire.Object{}
	for _, p := range history {
		objects[p.key] = p.object
		if p.object == nil {
			delete(objects, p.key)
		}
	}
	return objects
}

// deliver delivers the next event of the watch.
func (m *assuming) deliver() {
	if m.watched == len(m.history) {
		return
	}

	p := m.history[m.watched]
	m.watched++
	if p.object != nil {
		m.writer.Put(p.object)
	} else {
		m.writer.DeleteAt(p.key, wire.ParseVersion(fmt.Sprint(p.version)))
	}
	m.writer.Advance(wire.ParseVersion(fmt.Sprint(p.version)))
}

// relist delivers a list, which may be outdated. Writes and responses continue meanwhile.
func (m *assuming) relist() {
	consistent := m.watched == 0 || m.rng.IntN(2) == 0
	version := len(m.history)
	if !consistent {
		version -= m.rng.IntN(version - m.watched + 1)
	}

	m.writer.BeginList(consistent)
	for range m.rng.IntN(4) {
		m.write()
		m.assume()
	}

	for _, object := range state(m.history[:version]) {
		putObject(m.writer, object, consistent)
	}
	m.writer.EndList(wire.ParseVersion(fmt.Sprint(version)), m.writer.Unlisted(), nil)
	m.watched = version
}

// assume calls Assume with the response to a random write.
func (m *assuming) assume() {
	p := m.history[m.rng.IntN(len(m.history))]
	switch {
	case m.watched == 0:
		return
	case p.object != nil:
		m.writer.Assume(p.object)
	case m.rng.IntN(2) == 0:
		m.writer.AssumeAbsence(p.key, uint64(p.version))
	default:
		observeRemoval(m.writer, state(m.history[:p.version-1])[p.key])
	}
	m.handed = append(m.handed, p)
}

// diff compares every read with the model.
func (m *assuming) diff() string {
	want := state(m.history[:m.watched])
	for _, p := range slices.SortedFunc(slices.Values(m.handed), func(a, b write) int {
		return a.version - b.version
	}) {
		if p.version > m.watched {
			want[p.key] = p.object
		}
	}
	maps.DeleteFunc(want, func(_ watch.Key, o *wire.Object) bool { return o == nil })

	got, byIndex := map[string]string{}, map[string]string{}
	for k := range want {
		o, _ := m.store.Get(k)
		got[k.Name] = watchtest.Text(o)
	}
	for _, o := range m.store.Snapshot() {
		got["all "+o.Key().Name] = watchtest.Text(o)
	}
	for _, value := range values(m.store, "parity") {
		byIndex[value] = strings.Join(names(m.store, "parity", value), " ")
	}

	expected, expectedByIndex := map[string]string{}, map[string]string{}
	for k, o := range want {
		expected[k.Name], expected["all "+k.Name] = watchtest.Text(o), watchtest.Text(o)
	}
	for value, objects := range parities(want) {
		expectedByIndex[value] = strings.Join(objects, " ")
	}

	if n := m.store.Len(); n != len(want) {
		return fmt.Sprintf("Len = %d; want %d", n, len(want))
	}
	return cmp.Diff(expected, got) + cmp.Diff(expectedByIndex, byIndex)
}

func parities(objects map[watch.Key]*wire.Object) map[string][]string {
	all := map[string][]string{}
	for _, o := range objects {
		value := fmt.Sprint(versionOf(o) % 2)
		all[value] = append(all[value], watchtest.Text(o))
	}
	for _, list := range all {
		slices.Sort(list)
	}
	return all
}

// Two goroutines call Assume, and one delivers the events. A reader must never get an older
// version.
func TestAssume_neverLetsReadsGoBackInARaceWithEvents(t *testing.T) {
	s, w := reachedStore()
	const last = 5000
	var writing, reading sync.WaitGroup
	for offset := range 2 {
		writing.Go(func() {
			for version := 6 + offset; version <= last; version += 2 {
				w.Assume(watchtest.Object(fmt.Sprintf("o@%d", version)))
			}
		})
	}
	writing.Go(func() {
		for version := 6; version <= last; version++ {
			w.Put(watchtest.Object(fmt.Sprintf("o@%d", version)))
			w.Advance(wire.ParseVersion(fmt.Sprint(version)))
		}
	})

	stop := make(chan struct{})
	for range 2 {
		reading.Go(func() {
			var newest uint64
			for {
				o, _ := s.Get(watchtest.Key("o"))
				if version := versionOf(o); version < newest {
					t.Errorf("read version %d after %d", version, newest)
				} else {
					newest = version
				}
				select {
				case <-stop:
					return
				default:
				}
			}
		})
	}

	writing.Wait()
	close(stop)
	reading.Wait()
	if got := visible(s); got != fmt.Sprintf("o@%d", last) || s.Stats().Assumed != 0 {
		t.Errorf("in the end %s, %+v", got, s.Stats())
	}
}

func observeRemoval(w *Writer, last *wire.Object) {
	w.AssumeRemoval(last.Key(), last.UID(), last.Version().Number())
}

// The server was restored from a backup, and its versions have passed the old ones since.
func TestAssumeRemoval_yieldsToALaterConsistentList(t *testing.T) {
	s, w := reachedStore()
	do(w, "~o@5")

	w.BeginList(true)
	putObject(w, watchtest.Object("o@5"), true)
	w.EndList(wire.ParseVersion("9"), nil, nil)
	if got := visible(s); got != "o@5" {
		t.Errorf("reads see %s; want the listed object", got)
	}
}

// The process keeps writing an object that its selector excludes, so the watch
// has no event that confirms these writes.
func TestAssumeAbsence_repeatedTakesNoMoreRoom(t *testing.T) {
	s, w := reachedStore()
	do(w, "o@6")
	for version := uint64(7); version <= 1000; version++ {
		w.AssumeAbsence(watchtest.Key("o"), version)
	}

	do(w, "o@999")
	if got := visible(s); got != "-" {
		t.Errorf("after a late response, reads show %s, want no object", got)
	}

	skipped := w.Advance(wire.ParseVersion("1000"))
	if len(skipped) != 2 || skipped[0].Object == nil || skipped[1].Object != nil {
		t.Errorf("the overlay has kept %d states, want the object and one absence", len(skipped))
	}
}

func TestStore_listsAReusedObjectOnceBeforeItIsConfirmed(t *testing.T) {
	s, w := reachedStore()
	written := new(wire.Compactor).Compact(watchtest.Object("o@7"), nil)
	w.Assume(written)

	if plan := w.Put(watchtest.Object("o@7")); plan.New != written {
		t.Error("the event has replaced the equal object of the write")
	}
	if got := content(s); !slices.Equal(got, []string{"o@7"}) {
		t.Errorf("the store lists %v; want o@7 once", got)
	}
}
