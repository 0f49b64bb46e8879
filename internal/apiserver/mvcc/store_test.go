package mvcc

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gocampus/hark/watch"
)

// value is a stored text with its version.
type value struct {
	text    string
	version uint64
}

func (v *value) SetResourceVersion(version uint64) { v.version = version }

func put(t *testing.T, s *Store[*value], name string, expect uint64, text string) uint64 {
	t.Helper()
	r, err := s.Commit(Change[*value]{
		Resource: "things",
		Key:      watch.Key{Name: name},
		Expect:   expect,
		Value:    &value{text: text},
	})
	if err != nil {
		t.Fatalf("Commit(%s): %v", name, err)
	}
	return r.Version
}

func remove(t *testing.T, s *Store[*value], name string, expect uint64) uint64 {
	t.Helper()
	r, err := s.Commit(Change[*value]{
		Resource: "things",
		Key:      watch.Key{Name: name},
		Expect:   expect,
		Value:    &value{},
		Delete:   true,
	})
	if err != nil {
		t.Fatalf("Commit of a deletion of %s: %v", name, err)
	}
	return r.Version
}

func names(s Snapshot[*value]) string {
	var list []string
	for r := range s.All("", watch.Key{}) {
		list = append(list, fmt.Sprintf("%s=%s@%d", r.Key, r.Value.text, r.Version))
	}
	return strings.Join(list, " ")
}

func TestCommit_refusesAnUnexpectedVersion(t *testing.T) {
	s := New[*value](Options{})
	first := put(t, s, "a", 0, "1")

	for _, c := range []Change[*value]{
		{Resource: "things", Key: watch.Key{Name: "a"}, Value: &value{}},
		{Resource: "things", Key: watch.Key{Name: "a"}, Expect: first + 1, Value: &value{}},
		{Resource: "things", Key: watch.Key{Name: "b"}, Expect: first, Value: &value{}},
		{Resource: "things", Key: watch.Key{Name: "b"}, Value: &value{}, Delete: true},
	} {
		if _, err := s.Commit(c); !errors.Is(err, ErrConflict) {
			t.Errorf("Commit(%+v) = %v; want ErrConflict", c, err)
		}
	}

	if got := s.Version(); got != first {
		t.Errorf("version after refused commits = %d; want %d", got, first)
	}
}

func TestCommit_usesOneSequenceOfVersionsForAllResources(t *testing.T) {
	s := New[*value](Options{Start: 100})
	for i, resource := range []string{"pods", "nodes", "pods"} {
		r, err := s.Commit(Change[*value]{
			Resource: resource,
			Key:      watch.Key{Name: fmt.Sprint(i)},
			Value:    &value{},
		})
		if err != nil || r.Version != 101+uint64(i) || r.Value.version != r.Version {
			t.Fatalf("Commit %d = %+v, %v; want version %d, stamped", i, r, err, 101+i)
		}
	}
}

func TestSnapshotAt_returnsOldStates(t *testing.T) {
	s := New[*value](Options{})
	v1 := put(t, s, "a", 0, "1")
	v2 := put(t, s, "b", 0, "1")
	v3 := put(t, s, "a", v1, "2")
	v4 := remove(t, s, "b", v2)

	for version, want := range map[uint64]string{
		0: "", v1: "a=1@1", v2: "a=1@1 b=1@2", v3: "a=2@3 b=1@2", v4: "a=2@3",
	} {
		snapshot, err := s.SnapshotAt("things", version)
		if err != nil || names(snapshot) != want {
			t.Errorf("SnapshotAt(%d) = %q, %v; want %q", version, names(snapshot), err, want)
		}
	}

	_, err := s.SnapshotAt("things", v4+1)
	if future, ok := errors.AsType[*FutureError](err); !ok || future.Current != v4 {
		t.Errorf("SnapshotAt of the future = %v; want FutureError", err)
	}
}

func TestHistory_isBounded(t *testing.T) {
	s := New[*value](Options{History: 3})
	version := put(t, s, "a", 0, "0")
	for i := range 9 {
		version = put(t, s, "a", version, fmt.Sprint(i+1))
	}

	for v := range uint64(11) {
		_, errAt := s.SnapshotAt("things", v)
		_, errWatch := s.Watch("things", v, 0)
		_, gone := errors.AsType[*CompactedError](errAt)
		_, goneWatch := errors.AsType[*CompactedError](errWatch)
		if want := v < 7; gone != want || goneWatch != want {
			t.Errorf("version %d of 10 with 3 kept: At %v, Watch %v; want an error: %v",
				v, errAt, errWatch, want)
		}
	}
}

func TestCompact_doesNotAffectOpenCursors(t *testing.T) {
	s := New[*value](Options{})
	v1 := put(t, s, "a", 0, "1")
	cursor, err := s.Watch("things", 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	v2 := put(t, s, "a", v1, "2")

	s.Compact(0)
	if _, err := s.SnapshotAt("things", v1); err == nil {
		t.Error("SnapshotAt of a compacted version succeeded")
	}
	if _, err := s.SnapshotAt("things", v2); err != nil {
		t.Errorf("SnapshotAt of the compaction's version: %v", err)
	}

	batch, err := cursor.Poll(10)
	if err != nil || len(batch.Events) != 2 {
		t.Errorf("Poll after the compaction = %d events, %v; want 2", len(batch.Events), err)
	}
}

func TestCursor_isOverrunWhenItIsSlow(t *testing.T) {
	s := New[*value](Options{})
	cursor, err := s.Watch("things", 0, 2)
	if err != nil {
		t.Fatal(err)
	}

	for i := range 3 {
		put(t, s, fmt.Sprint(i), 0, "")
	}
	if _, err := cursor.Poll(10); !errors.Is(err, ErrOverrun) {
		t.Errorf("Poll with 3 of 2 unread events = %v; want ErrOverrun", err)
	}
}

func TestCursor_wakesOnlyAtTheNextEventOfItsResource(t *testing.T) {
	s := New[*value](Options{})
	_, cursor := s.WatchNewest("things", 0)
	batch, err := cursor.Poll(10)
	if err != nil || batch.Wake == nil {
		t.Fatalf("Poll = %+v, %v; want a wake channel", batch, err)
	}

	if _, err := s.Commit(Change[*value]{
		Resource: "others",
		Key:      watch.Key{Name: "a"},
		Value:    &value{},
	}); err != nil {
		t.Fatal(err)
	}
	select {
	case <-batch.Wake:
		t.Error("another resource woke the cursor")
	default:
	}

	put(t, s, "a", 0, "")
	<-batch.Wake
}

func TestSimulateRestore_keepsTheOrderOfChanges(t *testing.T) {
	s := New[*value](Options{Start: 1000})
	va := put(t, s, "a", 0, "1")
	put(t, s, "b", 0, "1")
	put(t, s, "a", va, "2")
	_, cursor := s.WatchNewest("things", 0)

	// The objects get new versions after 5. b comes first, because a has changed
	// last.
	s.SimulateRestore(5, func(v *value) *value { return &value{text: v.text} })
	if got, want := names(s.LatestSnapshot("things")), "a=2@7 b=1@6"; got != want {
		t.Errorf("after SimulateRestore = %q; want %q", got, want)
	}

	if _, err := cursor.Poll(1); !errors.Is(err, ErrReset) {
		t.Errorf("Poll after SimulateRestore = %v; want ErrReset", err)
	}

	if _, err := s.Watch("things", 6, 0); err == nil {
		t.Error("a watch from before the last version succeeded after SimulateRestore")
	}
	if _, err := s.Watch("things", 7, 0); err != nil {
		t.Errorf("a watch from the newest version after SimulateRestore: %v", err)
	}
}

func TestCompareKeys_ordersKeysByTheirText(t *testing.T) {
	// "-" sorts before "/", and "0" after it. So comparing the namespaces first
	// would give another order than comparing the text.
	keys := []watch.Key{
		{Namespace: "a", Name: "z"},
		{Namespace: "a-b", Name: "a"},
		{Namespace: "a0", Name: "a"},
		{Namespace: "a", Name: "a"},
		{Namespace: "", Name: "n"},
		{Namespace: "b", Name: ""},
	}

	got, want := slices.Clone(keys), slices.Clone(keys)
	slices.SortFunc(got, compareKeys)
	slices.SortFunc(want, func(a, b watch.Key) int {
		return strings.Compare(a.Namespace+"/"+a.Name, b.Namespace+"/"+b.Name)
	})
	if !slices.Equal(got, want) {
		t.Errorf("sorted = %v; want %v", got, want)
	}
}

func TestCursor_isOverrunWhenItsEventsAreCompacted(t *testing.T) {
	s := New[*value](Options{History: 3})
	cursor, err := s.Watch("things", 0, 100) // the cursor's limit is higher than the history's
	if err != nil {
		t.Fatal(err)
	}

	for i := range 5 {
		put(t, s, fmt.Sprint(i), 0, "")
	}
	if _, err := cursor.Poll(10); !errors.Is(err, ErrOverrun) {
		t.Errorf("Poll after 5 events of which 3 are kept = %v; want ErrOverrun", err)
	}
}

func TestChanged_wakesAtAChangeOfAnyResource(t *testing.T) {
	s := New[*value](Options{})
	version, wake := s.Changed()
	select {
	case <-wake:
		t.Fatal("nothing has changed yet")
	default:
	}

	put(t, s, "a", 0, "")
	<-wake
	if after, _ := s.Changed(); after != version+1 {
		t.Errorf("version after a change = %d; want %d", after, version+1)
	}
}
