package mvcc

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/watch"
)

// model is a simple implementation that copies the whole state for each version.
type model struct {
	states []map[watch.Key]string // by version
	events []string               // by version, from 1
}

func (m *model) newest() map[watch.Key]string { return m.states[len(m.states)-1] }

func (m *model) commit(k watch.Key, text string, remove bool) {
	next := maps.Clone(m.newest())
	_, existed := next[k]
	kind := "created"
	switch {
	case remove:
		delete(next, k)
		kind = "deleted"
	case existed:
		kind = "updated"
	}

	version := len(m.states)
	if !remove {
		next[k] = fmt.Sprintf("%s@%d", text, version)
	}
	m.states = append(m.states, next)
	m.events = append(m.events, fmt.Sprintf("%s %s@%d", kind, k, version))
}

func (m *model) list(version int, namespace string, after watch.Key) []string {
	var keys []watch.Key
	for k := range m.states[version] {
		if (namespace == "" || k.Namespace == namespace) && compareKeys(k, after) > 0 {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, compareKeys)

	lines := make([]string, len(keys))
	for i, k := range keys {
		lines[i] = k.String() + "=" + m.states[version][k]
	}
	return lines
}

func listed(s Snapshot[*value], namespace string, after watch.Key) []string {
	lines := []string{}
	for r := range s.All(namespace, after) {
		lines = append(lines, fmt.Sprintf("%s=%s@%d", r.Key, r.Value.text, r.Version))
	}
	return lines
}

func eventLine(e Event[*value]) string {
	kind := map[EventType]string{Created: "created", Updated: "updated", Deleted: "deleted"}[e.Type]
	return fmt.Sprintf("%s %s@%d", kind, e.Current.Key, e.Version())
}

func TestStore_agreesWithAModel(t *testing.T) {
	randtest.Run(t, 20, func(t *testing.T, seed uint64) {
		compareWithModel(t, rand.New(rand.NewPCG(seed, 0)))
	})
}

func compareWithModel(t *testing.T, random *rand.Rand) {
	const history = 40
	s := New[*value](Options{History: history})
	m := &model{states: []map[watch.Key]string{{}}}
	randomKey := func() watch.Key {
		return watch.Key{
			Namespace: []string{"a", "a-b", "b", ""}[random.IntN(4)],
			Name:      fmt.Sprint(random.IntN(12)),
		}
	}

	for step := range 400 {
		k, text := randomKey(), fmt.Sprint(step)
		record := s.Get("r", k)
		_, exists := m.newest()[k]
		if (record != nil) != exists {
			t.Fatalf("step %d: Get(%s) = %v; model has it: %v", step, k, record, exists)
		}

		remove := exists && random.IntN(3) == 0
		if _, err := s.Commit(Change[*value]{
			Resource: "r",
			Key:      k,
			Expect:   record.version(),
			Value:    &value{text: text},
			Delete:   remove,
		}); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		m.commit(k, text, remove)

		compareReads(t, s, m, random, randomKey(), history)
	}
}

// compareReads compares a list and a watch from a random version with the model.
// A version that has left the history must be refused.
func compareReads(t *testing.T, s *Store[*value], m *model, random *rand.Rand, after watch.Key, history int) {
	t.Helper()
	version := random.IntN(len(m.states))
	namespace := []string{"", "a", "a-b", "b"}[random.IntN(4)]
	snapshot, err := s.SnapshotAt("r", uint64(version))
	floor := len(m.events) - history
	if gone := version < floor; gone != (err != nil) {
		t.Fatalf("At(%d) with floor %d: %v", version, floor, err)
	}
	if err != nil {
		return
	}

	got, want := listed(snapshot, namespace, after), m.list(version, namespace, after)
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Fatalf("At(%d) of %q after %s:\ngot  %v\nwant %v", version, namespace, after, got, want)
	}
	if n := snapshot.CountAfter(namespace, after); n != len(want) {
		t.Fatalf("CountAfter(%q, %s) = %d; want %d", namespace, after, n, len(want))
	}

	if got, want := s.Count("r", snapshot, namespace), len(m.list(version, namespace, watch.Key{})); got != want {
		t.Fatalf("Count(%q) at %d = %d; want %d", namespace, version, got, want)
	}
	for r := range snapshot.All("", watch.Key{}) {
		hasOtherName := func(other *Record[*value]) bool { return other.Key.Name != r.Key.Name }
		want := slices.DeleteFunc(slices.Collect(snapshot.All(namespace, after)), hasOtherName)
		if got := slices.Collect(snapshot.Named(r.Key.Name, namespace, after)); !slices.Equal(got, want) {
			t.Fatalf("Named(%q, %q, %s) has %d records; want %d", r.Key.Name, namespace, after, len(got), len(want))
		}
	}

	cursor, err := s.Watch("r", uint64(version), 0)
	if err != nil {
		t.Fatal(err)
	}
	var events []string
	for {
		batch, err := cursor.Poll(1 + random.IntN(5))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range batch.Events {
			events = append(events, eventLine(e))
		}
		if batch.Wake != nil {
			break
		}
	}
	if !slices.Equal(events, m.events[version:]) {
		t.Fatalf("watch from %d:\ngot  %v\nwant %v", version, events, m.events[version:])
	}
}

func TestStore_showsOneOrderToConcurrentWritersAndWatchers(t *testing.T) {
	s := New[*value](Options{})
	const writers, each = 4, 500

	// The writers share seven keys, so they conflict and have to retry.
	var wait sync.WaitGroup
	for w := range writers {
		wait.Go(func() {
			for i := range each {
				k := watch.Key{Name: fmt.Sprint((w + i) % 7)}
				for {
					record := s.Get("r", k)
					_, err := s.Commit(Change[*value]{
						Resource: "r",
						Key:      k,
						Expect:   record.version(),
						Value:    &value{},
					})
					if err == nil {
						break
					}
					if !errors.Is(err, ErrConflict) {
						t.Error(err)
						return
					}
				}
			}
		})
	}

	// Each watcher must see every version, in order and without a gap.
	for range 3 {
		cursor, err := s.Watch("r", 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		wait.Go(func() {
			var last uint64
			for last < writers*each {
				batch, err := cursor.Poll(64)
				if err != nil {
					t.Error(err)
					return
				}

				for _, e := range batch.Events {
					if cmp.Compare(e.Version(), last+1) != 0 {
						t.Errorf("event %d follows %d", e.Version(), last)
						return
					}
					last = e.Version()
				}

				if batch.Wake != nil && last < writers*each {
					<-batch.Wake
				}
			}
		})
	}

	wait.Wait()
}
