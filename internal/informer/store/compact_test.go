package store

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"unsafe"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/support/podgen"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// podObject returns pod number i of a generation, as read from a list.
func podObject(i, generation int) *wire.Object {
	return readPod(i, podgen.Options{Siblings: 10, Generation: generation}, wire.Protobuf)
}

// client-go needs 19.9 KB for one of these pods. The store may take a twentieth
// of that if a ReplicaSet has 50 pods, and a tenth if it has one.
func TestStore_keepsPodsSmall(t *testing.T) {
	randtest.SkipInRepetition(t)
	const n = 2000
	for siblings, most := range map[int]int{50: 19_900 / 20, 1: 19_900 / 10} {
		if got := heapOf(n, podgen.Options{Siblings: siblings}, wire.Protobuf) / n; got > most {
			t.Errorf("a pod of %d takes %d bytes; want at most %d", siblings, got, most)
		}
	}
}

// TestStore_keepsHeldVersionsReadableAfterItIsDropped reads objects after their newer versions, similar
// objects and the store were dropped.
func TestStore_keepsHeldVersionsReadableAfterItIsDropped(t *testing.T) {
	_, w := New(Options{})
	var held, want []*wire.Object
	for generation := range 6 {
		for i := range 60 {
			o := podObject(i, generation)
			plan := w.Put(o)
			held, want = append(held, plan.New), append(want, o)
			if plan.Old != nil {
				held, want = append(held, plan.Old), append(want, podObject(i, generation-1))
			}
		}
	}

	for i := range 60 {
		held, want = append(held, w.Delete(podObject(i, 0).Key())), append(want, podObject(i, 5))
	}

	w = nil
	for i, o := range held {
		if !bytes.Equal(o.AppendBytes(nil), want[i].AppendBytes(nil)) ||
			o.UID() != want[i].UID() || o.ResourceVersion() != want[i].ResourceVersion() {
			t.Fatalf("%s differs from %s", o, want[i])
		}
	}
}

// TestStore_keepsOneKeyForAllVersions checks that new versions share the key of the old one.
func TestStore_keepsOneKeyForAllVersions(t *testing.T) {
	_, w := New(Options{})
	for i := range 10 {
		w.Put(podObject(i, 0))
	}

	old := w.GetStored(podObject(1, 0).Key()).Key()
	if got := w.Put(podObject(1, 1)).New.Key(); got != old ||
		unsafe.StringData(got.Name) != unsafe.StringData(old.Name) {
		t.Errorf("the new version has its own copy of the key %s", got)
	}
}

// TestStore_isReadWhileItIsWritten is for the race detector. Each read must return a complete version.
func TestStore_isReadWhileItIsWritten(t *testing.T) {
	const pods, generations = 40, 5
	versions := map[string][]byte{}
	var all []*wire.Object
	for generation := range generations {
		for i := range pods {
			o := podObject(i, generation)
			versions[o.String()] = o.AppendBytes(nil)
			all = append(all, o)
		}
	}

	s, w := New(Options{Indexes: map[string]IndexFunc{"owner": Owner(), "app": Label("app")}})
	done := make(chan struct{})
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for last := false; !last; {
				select {
				case <-done:
					last = true
				default:
				}
				for _, o := range s.Snapshot() {
					if !bytes.Equal(o.AppendBytes(nil), versions[o.String()]) {
						t.Errorf("%s differs from the stored object", o)
					}
					app, _ := o.Label("app")
					if owner := o.Owner().Name; len(app) == 0 || owner[:len(app)] != app {
						t.Errorf("%s is an %q of %q", o, app, owner)
					}
				}
			}
		})
	}

	for _, o := range all {
		w.Put(o)
	}
	for i := range pods / 2 {
		w.Delete(all[i].Key())
	}
	close(done)
	readers.Wait()

	if s.Len() != pods/2 {
		t.Errorf("%d pods are left; want %d", s.Len(), pods/2)
	}
	// Ten pods share an owner, and twenty pods are left.
	if got := len(values(s, "owner")); got != 2 {
		t.Errorf("they have %d owners; want 2", got)
	}
}

// TestStore_returnsAssumedStatesOfCompactedObjects calls Assume, whose objects are not compacted.
func TestStore_returnsAssumedStatesOfCompactedObjects(t *testing.T) {
	s, w := New(Options{})
	w.Put(podObject(1, 0))
	w.Advance(podObject(1, 0).Version())

	response := podObject(1, 1)
	if !w.Assume(response) {
		t.Fatal("the response was not stored")
	}
	if got, _ := s.Get(response.Key()); !got.Equal(response) {
		t.Errorf("reads see %s; want %s", got, response)
	}

	plan := w.Put(podObject(1, 1))
	w.Advance(response.Version())
	if got, _ := s.Get(response.Key()); got != plan.New ||
		plan.Outcome != Stored || fmt.Sprint(plan.Old) == fmt.Sprint(plan.New) {
		t.Errorf("reads see %s after %v", got, plan)
	}
}
