package keystate

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// model states the rules of a Table in the plainest way. It has a collection for
// each fact, no index, and never has to decide whether a key is idle.
type model struct {
	running map[Key]int
	awaited map[Key][]Channel
	refused map[Key]bool

	waiting map[Key]map[Channel]workqueue.AddOptions
	watched map[Channel]bool
	events  map[Key][]Expectation[string]

	refusedSince map[Key]time.Time
	waitEnds     map[Key][]time.Time

	unfinished, dropped, woken map[Key]bool
	parked                     []Key

	ends        []Key // the key of each reconcile that has ended
	droppedEnds int
}

func newModel() *model {
	return &model{
		running:      map[Key]int{},
		awaited:      map[Key][]Channel{},
		refused:      map[Key]bool{},
		waiting:      map[Key]map[Channel]workqueue.AddOptions{},
		watched:      map[Channel]bool{},
		events:       map[Key][]Expectation[string]{},
		refusedSince: map[Key]time.Time{},
		waitEnds:     map[Key][]time.Time{},
		unfinished:   map[Key]bool{},
		dropped:      map[Key]bool{},
		woken:        map[Key]bool{},
	}
}

func (m *model) begin(k Key, reconcile int, now time.Time) History[string] {
	if ends := m.waitEnds[k]; len(ends) > 0 && now.Sub(ends[len(ends)-1]) >= 2*time.Minute {
		delete(m.waitEnds, k)
	}
	history := History[string]{Waits: len(m.waitEnds[k]), RefusedSince: m.refusedSince[k]}

	// Of the events of one object in one cache, the newest counts. Among equals, that is the last.
	slices.SortStableFunc(m.events[k], func(a, b Expectation[string]) int {
		return cmp.Compare(a.MinVersion, b.MinVersion)
	})
	newest := map[string]Expectation[string]{}
	for _, e := range m.events[k] {
		newest[e.Cache+"/"+e.Write.Key.Namespace+"/"+e.Write.Key.Name] = e
	}
	history.Expected = slices.SortedFunc(maps.Values(newest), compareEvents)

	m.running[k] = reconcile
	delete(m.events, k)
	delete(m.waiting, k)
	delete(m.woken, k)
	return history
}

func compareEvents(a, b Expectation[string]) int {
	return cmp.Or(cmp.Compare(a.Cache, b.Cache), a.Write.Key.Compare(b.Write.Key))
}

func (m *model) end(k Key, e Ending, now time.Time) {
	if !m.refused[k] || (!e.HasWorkLeft && !e.HadObject) {
		delete(m.refusedSince, k)
	} else if _, wasRefused := m.refusedSince[k]; !wasRefused {
		m.refusedSince[k] = now
	}

	m.waitEnds[k] = append(m.waitEnds[k], now)
	if !e.IsWaiting {
		delete(m.waitEnds, k)
	}

	delete(m.unfinished, k)
	if e.HasWorkLeft && e.IsAbsent {
		m.unfinished[k] = true
		m.parked = slices.DeleteFunc(m.parked, func(other Key) bool { return other == k })
	}

	m.ends = append(m.ends, k)
	delete(m.running, k)
	delete(m.awaited, k)
	delete(m.refused, k)
}

func (m *model) endWait(done Channel) (waiters map[Key]workqueue.AddOptions) {
	if m.watched[done] {
		waiters = map[Key]workqueue.AddOptions{}
	}
	for k := range m.waiting {
		if o, waits := m.waiting[k][done]; waits {
			waiters[k] = o
			delete(m.waiting, k)
		}
	}
	delete(m.watched, done)
	return waiters
}

func (m *model) forget(k Key) {
	delete(m.waiting, k)
	delete(m.events, k)
	delete(m.refusedSince, k)
	delete(m.waitEnds, k)
	delete(m.unfinished, k)
	delete(m.dropped, k)
	delete(m.woken, k)
}

func (m *model) park(k Key) (evicted []Key) {
	for {
		bytes, longest := 0, 0
		for i, other := range m.parked {
			bytes += len(other.Namespace) + len(other.Name)
			if len(other.Name) > len(m.parked[longest].Name) {
				longest = i
			}
		}
		at := longest
		if bytes <= trialBytes {
			if len(m.parked) < trialKeys {
				m.parked = append(m.parked, k)
				return evicted
			}
			at = 0
		}

		victim := m.parked[at]
		m.parked = slices.Delete(m.parked, at, at+1)
		if m.unfinished[victim] && !m.woken[victim] && m.running[victim] == 0 {
			delete(m.unfinished, victim)
			delete(m.refusedSince, victim)
			evicted = append(evicted, victim)
		}
	}
}

func (m *model) keys() []Key {
	return sorted(
		keysOf(m.running), keysOf(m.waiting), keysOf(m.events), keysOf(m.refusedSince),
		keysOf(m.waitEnds), keysOf(m.unfinished), keysOf(m.dropped),
	)
}

func keysOf[V any](m map[Key]V) []Key { return slices.Collect(maps.Keys(m)) }

// sorted returns the union of some lists, or nil.
func sorted(lists ...[]Key) []Key {
	return slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(lists...)), resourcekey.Compare))
}

// namespace is a resourcekey.Part.
type namespace string

func (n namespace) Has(k Key) bool            { return k.Namespace == string(n) }
func (n namespace) Namespace() (string, bool) { return string(n), true }

func keyOf(namespace, name string) Key {
	return Key{Resource: "pods", Namespace: namespace, Name: name}
}

// The limits of the parked keys in a trial.
const (
	trialKeys  = 3
	trialBytes = 12
)

// randomKeys are few, so that operations meet.
var randomKeys = []Key{
	keyOf("a", "x"),
	keyOf("b", "y"),
	keyOf("a", "z"),
	keyOf("a", "longer"),
	keyOf("b", "longest"),
}

// trial applies the same random operations to a table and to the model.
type trial struct {
	t        *testing.T
	random   *rand.Rand
	table    *Table[int, string]
	model    *model
	channels []Channel
	now      time.Time
	step     int // also the number of a reconcile that begins

	mark      Mark
	modelMark int
}

func (r *trial) want(what string, got, want any) {
	r.t.Helper()
	if !reflect.DeepEqual(got, want) {
		r.t.Fatalf("step %d: %s is %v; want %v", r.step, what, got, want)
	}
}

func (r *trial) flip() bool { return r.random.IntN(2) == 0 }

func (r *trial) beginOrEnd(k Key) {
	if r.model.running[k] == 0 {
		got := r.table.Begin(k, r.step, r.now)
		slices.SortFunc(got.Expected, compareEvents)
		r.want("the history", got, r.model.begin(k, r.step, r.now))
		return
	}

	e := Ending{HasWorkLeft: r.random.IntN(4) > 0, HadObject: r.flip(), IsAbsent: r.random.IntN(4) > 0}
	e.IsWaiting = e.HasWorkLeft && r.flip()
	r.table.End(k, e, r.now)
	r.model.end(k, e, r.now)
	if r.model.unfinished[k] && !e.IsWaiting && r.random.IntN(4) > 0 {
		r.want("the evicted keys", r.table.Park(k), r.model.park(k))
	}
}

func (r *trial) noteRead(k Key, done Channel) {
	// Some reads come from a reconcile that has ended.
	reconcile, isRefusal := r.model.running[k], r.flip()
	if reconcile == 0 || r.random.IntN(4) == 0 {
		r.table.NoteRead(k, -1, done, isRefusal)
		return
	}

	r.table.NoteRead(k, reconcile, done, isRefusal)
	if !slices.Contains(r.model.awaited[k], done) {
		r.model.awaited[k] = append(r.model.awaited[k], done)
	}
	r.model.refused[k] = r.model.refused[k] || isRefusal
}

func (r *trial) addWait(k Key, done Channel) {
	o := workqueue.AddOptions{Lane: fmt.Sprint(r.step)}
	r.want("whether the channel is new", r.table.AddWait(k, done, o), !r.model.watched[done])
	r.model.watched[done] = true
	if r.model.waiting[k] == nil {
		r.model.waiting[k] = map[Channel]workqueue.AddOptions{}
	}
	r.model.waiting[k][done] = o
}

func (r *trial) expect(k Key) {
	changed := watch.Key{Namespace: fmt.Sprint(r.flip()), Name: fmt.Sprint(r.flip())}
	e := Expectation[string]{
		Cache:      fmt.Sprint(r.flip()),
		Write:      informer.PendingWrite{Key: changed, Writer: r.step},
		MinVersion: r.random.Uint64N(3),
	}
	r.table.Expect(k, e)
	r.model.events[k] = append(r.model.events[k], e)
}

// dropRecent uses the mark of its previous call, so that later reconciles exist.
func (r *trial) dropRecent() {
	r.model.droppedEnds = r.modelMark
	r.want("whether recent keys remain", r.table.DropRecentUpTo(r.mark), len(r.model.ends) > r.modelMark)
	r.mark = r.table.Mark()
	r.modelMark = len(r.model.ends)
}

func (r *trial) applyOperation() {
	k := randomKeys[r.random.IntN(len(randomKeys))]
	done := r.channels[r.random.IntN(len(r.channels))]

	switch r.random.IntN(24) {
	case 0, 1, 2, 3:
		r.noteRead(k, done)
	case 4:
		r.addWait(k, done)
	case 5:
		r.want("the waiters", r.table.EndWait(done), r.model.endWait(done))
	case 6:
		for range 1 + r.random.IntN(3) {
			r.expect(k)
		}
	case 7:
		r.table.Forget(k)
		r.model.forget(k)
	case 8:
		r.table.MarkDropped(k)
		r.model.dropped[k] = true
	case 9:
		r.want("whether the key was dropped", r.table.TakeDropped(k), r.model.dropped[k])
		delete(r.model.dropped, k)
	case 10:
		r.table.Wake(k)
		r.model.woken[k] = true
	case 11:
		r.dropRecent()
	case 12, 13:
		r.now = r.now.Add(time.Duration(1+r.random.IntN(3)) * 30 * time.Second)
	default:
		r.beginOrEnd(k)
	}
}

func (r *trial) compare() {
	m := r.model
	r.want("the keys", sorted(r.table.Keys()), m.keys())
	r.want("the running keys", maps.Collect(r.table.AllRunning()), m.running)
	r.want("the recent keys", sorted(r.table.RunningAndRecent()), sorted(keysOf(m.running), m.ends[m.droppedEnds:]))

	for _, k := range randomKeys {
		reconcile, isRunning := r.table.Running(k)
		r.want("the running reconcile", reconcile, m.running[k])
		r.want("whether the key runs", isRunning, m.running[k] != 0)
		r.want("what it awaits", r.table.Awaited(k), m.awaited[k])
	}

	got := slices.Concat(r.table.WithoutObject(namespace("a")), r.table.WithoutObject(namespace("b")))
	r.want("the keys without an object", got, sorted(keysOf(m.unfinished), keysOf(m.dropped)))
}
