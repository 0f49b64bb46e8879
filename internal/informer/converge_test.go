package informer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

// TestInformer_makesStoreAndHandlersConvergeUnderFaults runs informers with a
// server that changes, compacts and fails at random. In the end each store must
// equal the server, and the events of each handler must lead to the store's
// content. No handler may get an older version of an object.
//
// suites/virtual/soak checks the same over HTTP, but harktest can repeat only the recent
// events of one watch. This server repeats any event of its history, such as the
// creation of an object that was deleted long ago.
func TestInformer_makesStoreAndHandlersConvergeUnderFaults(t *testing.T) {
	for _, streaming := range []bool{true, false} {
		t.Run(fmt.Sprint("streaming ", streaming), func(t *testing.T) {
			seed := randtest.Seed(t)
			synctest.Test(t, func(t *testing.T) { converge(t, seed, streaming) })
		})
	}
}

func converge(t *testing.T, seed uint64, streaming bool) {
	rng := rand.New(rand.NewPCG(seed, 1))
	server := watchtest.NewServer(rand.New(rand.NewPCG(seed, 2)))
	server.SetFaults(60)
	i := New(server, Options{Reflector: reflector.Options{
		NoStreaming: !streaming, PageSize: 5, MaxBackoff: 2 * time.Second,
	}})

	folds := []*fold{{t: t}, {t: t, pause: time.Second}, {t: t}}
	handle(t, i, folds[0].handle, HandlerOptions{Name: "every", MaxPending: 1000})
	handle(t, i, folds[1].handle, HandlerOptions{MaxPending: -1, Name: "slow", Resync: time.Minute})
	run(t, i)

	for n := range 20_000 {
		server.Mutate(30)
		if rng.IntN(3) == 0 {
			time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
		}
		if n == 10_000 {
			handle(t, i, folds[2].handle, HandlerOptions{Name: "late", MaxPending: 3})
		}
	}

	// Give the informer and its handlers ample time to catch up without faults.
	server.SetFaults(0)
	time.Sleep(time.Hour)

	want := server.Content()
	expect(t, "store", content(i.Store()), want)
	for n, f := range folds {
		expect(t, fmt.Sprintf("fold of handler %d", n), f.content(), want)
	}
	t.Logf("faults %v\nreflector %+v", server.Faults(), i.Status().Reflector.Counts)
}

// fold is a handler that applies its events to a map and checks each of them.
type fold struct {
	t     *testing.T
	pause time.Duration

	mu      sync.Mutex
	objects map[watch.Key]*wire.Object
	highest map[string]uint64 // by UID
}

func (f *fold) handle(e Event) {
	time.Sleep(f.pause)

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.objects == nil {
		f.objects, f.highest = map[watch.Key]*wire.Object{}, map[string]uint64{}
	}

	before := f.objects[e.Key]
	switch {
	case e.Type == watch.EventAdded && before != nil,
		e.Type == watch.EventModified && (before == nil || !before.Equal(e.Old)),
		e.Type == watch.EventDeleted && (before == nil || before.UID() != e.Old.UID()):
		f.t.Errorf("%s %s > %s, previous state: %s",
			e.Type, watchtest.Text(e.Old), watchtest.Text(e.New), watchtest.Text(before))
	}

	if e.New == nil {
		delete(f.objects, e.Key)
		return
	}

	version := e.New.Version().Number()
	if version < f.highest[e.New.UID()] {
		f.t.Errorf("%s went back from version %d", watchtest.Text(e.New), f.highest[e.New.UID()])
	}
	f.objects[e.Key], f.highest[e.New.UID()] = e.New, version
}

func (f *fold) content() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []string
	for _, o := range f.objects {
		out = append(out, watchtest.Text(o))
	}
	slices.Sort(out)
	return out
}
