package store

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

func TestPut_keepsTheNewestVersion(t *testing.T) {
	for _, tc := range []struct {
		name, have, put string
		force           bool
		outcome         Outcome
		want            string
	}{
		{"new", "", "a@1", false, Stored, "a@1"},
		{"newer", "a@1", "a@2", false, Stored, "a@2"},
		{"longer number", "a@9", "a@10", false, Stored, "a@10"},
		{"the same", "a@2", "a@2", false, Known, "a@2"},
		{"older", "a@3", "a@2", false, Stale, "a@3"},
		{"older, forced", "a@3", "a@2", true, Stored, "a@2"},
		{"another UID", "a/1@3", "a/2@4", false, Stored, "a/2@4"},
		{"another UID, older", "a/1@9", "a/2@4", false, Stale, "a/1@9"},
		{"another UID, older, forced", "a/1@9", "a/2@4", true, Stored, "a/2@4"},
		{"opaque versions", "a@x", "a@w", false, Stored, "a@w"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s, w := New(Options{})
			if tc.have != "" {
				w.Put(watchtest.Object(tc.have))
			}

			w.BeginList(tc.force)
			plan := putObject(w, watchtest.Object(tc.put), tc.force)
			got, _ := s.Get(watchtest.Key("a"))
			if plan.Outcome != tc.outcome || watchtest.Text(got) != tc.want {
				t.Errorf("outcome %v, have %s; want %v, %s",
					plan.Outcome, watchtest.Text(got), tc.outcome, tc.want)
			}
		})
	}
}

func TestStats_haveTheSizeOfAllObjects(t *testing.T) {
	s, w := New(Options{})
	put := func(text string) { w.Put(watchtest.Object(text, "filling", text)) }
	for _, text := range []string{"a@1", "b@2", "a@1", "a@333333", "c@4", "b@5555", "b@1"} {
		put(text)
	}
	w.Delete(watchtest.Key("c"))
	w.Delete(watchtest.Key("d"))

	want := 0
	for _, o := range s.Snapshot() {
		want += o.Size()
	}
	if got := s.Stats(); got.Bytes != want || got.Objects != 2 {
		t.Errorf("%+v; want %d bytes of 2 objects", got, want)
	}
}

func TestUnlisted_returnsObjectsMissingInAList(t *testing.T) {
	s, w := New(Options{})
	for _, text := range []string{"a@1", "b@2", "c@3"} {
		w.Put(watchtest.Object(text))
	}

	w.BeginList(false)
	w.Put(watchtest.Object("a@1")) // unchanged
	w.Put(watchtest.Object("c@5")) // changed
	w.Put(watchtest.Object("d@4")) // new
	if got := w.Unlisted(); !slices.Equal(got, []watch.Key{watchtest.Key("b")}) {
		t.Errorf("Unlisted = %v; want b", got)
	}
	if s.Len() != 4 {
		t.Errorf("Len = %d; content must stay readable until it is deleted", s.Len())
	}
}

func TestSnapshot_survivesDeletions(t *testing.T) {
	s, w := New(Options{})
	for i := range 10 {
		w.Put(watchtest.Object(fmt.Sprintf("k%d@1", i)))
	}

	n := 0
	for _, o := range s.Snapshot() {
		w.Delete(o.Key()) // during the iteration
		n++
	}
	if n != 10 || s.Len() != 0 {
		t.Errorf("saw %d objects, %d left; want 10 and 0", n, s.Len())
	}
}

// byVersionDigit indexes an object under the last digit of its version, and
// twice under "all". It fails for the digit 8, and panics for 9.
func byVersionDigit(dst []string, o *wire.Object) ([]string, error) {
	switch rv := o.ResourceVersion(); rv[len(rv)-1] {
	case '8':
		return nil, errors.New("eight")
	case '9':
		panic("nine")
	default:
		return append(dst, rv[len(rv)-1:], "all", "all"), nil
	}
}

func TestPut_storesAnObjectWhoseIndexFunctionFails(t *testing.T) {
	s, w := New(Options{Indexes: map[string]IndexFunc{"digit": byVersionDigit}})
	for _, text := range []string{"a@1", "b@8", "c@9"} {
		w.Put(watchtest.Object(text))
	}

	stats := s.Stats()
	if stats.Objects != 3 || stats.IndexFailures != 2 || stats.LastIndexError == nil {
		t.Errorf("Stats = %+v; want 3 objects and 2 failures", stats)
	}
	if got := names(s, "digit", "all"); !slices.Equal(got, []string{"a@1"}) {
		t.Errorf("index has %v; want a@1", got)
	}

	w.Put(watchtest.Object("b@11")) // the next version is indexed
	if got := names(s, "digit", "1"); !slices.Equal(got, []string{"a@1", "b@11"}) {
		t.Errorf("index has %v after b was repaired", got)
	}
}

// names returns the objects that an index has under a value, sorted.
func names(s *Store, index, value string) []string {
	var got []string
	for _, o := range s.Select([]Term{{index, []string{value}}}, 0) {
		got = append(got, watchtest.Text(o))
	}
	slices.Sort(got)
	return got
}

// values returns the values under which an index has objects.
func values(s *Store, index string) []string {
	i := s.indexPosition(index)
	var all []string
	for value := range s.indexes[i].all {
		all = append(all, value)
	}
	for _, e := range s.overlay.entries {
		if e.object != nil {
			all = append(all, e.indexed[i]...)
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(value string) bool {
		return names(s, index, value) == nil
	})
}

// A restored server can use a version again for other content. The store must accept it from a
// consistent list.
func TestPut_acceptsOtherContentOfTheSameVersion(t *testing.T) {
	s, w := New(Options{})
	w.Put(watchtest.Object("a@7", "color", "red"))

	w.BeginList(true)
	if got := putObject(w, watchtest.Object("a@7", "color", "red"), true).Outcome; got != Known {
		t.Errorf("the same bytes: %v; want Known", got)
	}

	w.BeginList(true)
	if got := putObject(w, watchtest.Object("a@7", "color", "blue"), true).Outcome; got != Stored {
		t.Errorf("other bytes: %v; want Stored", got)
	}
	o, _ := s.Get(watchtest.Key("a"))
	if color, _ := o.Label("color"); color != "blue" {
		t.Errorf("the store has %s", color)
	}
}

// The list has an older version of a key after a newer one.
func TestPut_keepsTheNewestVersionInOneList(t *testing.T) {
	s, w := New(Options{})
	w.Put(watchtest.Object("a@7"))

	w.BeginList(true)
	var got []Outcome
	for _, text := range []string{"a@5", "a@3", "a@6", "a@5"} {
		got = append(got, putObject(w, watchtest.Object(text), true).Outcome)
	}

	o, _ := s.Get(watchtest.Key("a"))
	if want := []Outcome{Stored, Stale, Stored, Stale}; !slices.Equal(got, want) ||
		watchtest.Text(o) != "a@6" {
		t.Errorf("outcomes %v, have %s; want %v, a@6", got, watchtest.Text(o), want)
	}
}

// TestStore_agreesWithAMapUnderRandomWrites compares the store and its indexes with a map.
func TestStore_agreesWithAMapUnderRandomWrites(t *testing.T) {
	var o Options
	rng := randtest.New(t)
	o.Indexes = map[string]IndexFunc{
		"namespace": Namespace(),
		"color":     Label("color"),
		"digit":     byVersionDigit,
	}
	s, w := New(o)

	model := map[watch.Key]*wire.Object{}
	colors := map[watch.Key]string{}
	for version := range 20_000 {
		name := fmt.Sprintf("k%d", rng.IntN(40))
		k := watchtest.Key(name)
		if rng.IntN(4) == 0 {
			if got := w.Delete(k); !equal(got, model[k]) {
				t.Fatalf("Delete(%s) = %s; model has %s", k, watchtest.Text(got), watchtest.Text(model[k]))
			}
			delete(model, k)
			delete(colors, k)
		} else {
			color := []string{"red", "green", "blue"}[rng.IntN(3)]
			object := watchtest.Object(fmt.Sprintf("%s@%d", name, version), "color", color)
			if plan := w.Put(object); !equal(plan.Old, model[k]) || !plan.New.Equal(object) {
				t.Fatalf("Put(%s) = %s > %s; model has %s",
					watchtest.Text(object), watchtest.Text(plan.Old), watchtest.Text(plan.New),
					watchtest.Text(model[k]))
			}
			model[k], colors[k] = object, color
		}

		if version%50 == 0 {
			compare(t, s, model, colors)
		}
	}
	compare(t, s, model, colors)
}

func equal(a, b *wire.Object) bool { return a == b || a != nil && b != nil && a.Equal(b) }

func compare(t *testing.T, s *Store, model map[watch.Key]*wire.Object, colors map[watch.Key]string) {
	t.Helper()
	want := map[string][]string{}
	for k, o := range model {
		text := watchtest.Text(o)
		want["all"] = append(want["all"], text)
		want["color "+colors[k]] = append(want["color "+colors[k]], text)
		want["namespace ns"] = append(want["namespace ns"], text)
		// byVersionDigit fails for the digits 8 and 9.
		if rv := o.ResourceVersion(); rv[len(rv)-1] < '8' {
			want["digit "+rv[len(rv)-1:]] = append(want["digit "+rv[len(rv)-1:]], text)
			want["digit all"] = append(want["digit all"], text)
		} else {
			want["digit "+Unindexed] = append(want["digit "+Unindexed], text)
		}
	}

	got := map[string][]string{}
	for _, o := range s.Snapshot() {
		got["all"] = append(got["all"], watchtest.Text(o))
	}
	for _, index := range []string{"namespace", "color", "digit"} {
		for _, value := range values(s, index) {
			got[index+" "+value] = names(s, index, value)
		}
	}

	for _, m := range []map[string][]string{want, got} {
		for _, list := range m {
			slices.Sort(list)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("(-model +store)\n%s", diff)
	}
}

func TestIndexed_findsAValueThatMovesToAnotherIndex(t *testing.T) {
	s, w := New(Options{Indexes: map[string]IndexFunc{"first": Label("first"), "second": Label("second")}})
	w.Put(watchtest.Object("a@1", "first", "x"))
	w.Put(watchtest.Object("a@2", "second", "x"))

	if got := names(s, "first", "x"); len(got) != 0 {
		t.Errorf("the old index has %v", got)
	}
	if got := names(s, "second", "x"); !slices.Equal(got, []string{"a@2"}) {
		t.Errorf("the new index has %v", got)
	}
}
