package harkctrl_test

// The oracle judges what the cache has shown in a random run, by comparing it
// with the server's history. To add a rule, add a function to oracleRules, and
// a bug that breaks it to suites/virtual/mutants.

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/testing/must"
)

var oracleRules = []struct {
	name  string
	check func(*oracle, *transcript) error
}{
	{"each deletion comes once", eachHandler((*oracle).checkDeletions)},
	{"an update is a change, a requested resync or a relist", eachHandler((*oracle).checkUpdates)},
	{"the events of a key follow its history", eachHandler((*oracle).checkOrderOfKeys)},
	{"no ended state comes after its successor", eachHandler((*oracle).checkOrderOfWatches)},
	{"a list shows a state that the server had", (*oracle).checkSnapshots},
	{"no read goes back", (*oracle).checkOrderOfReads},
	{"reads show own writes", (*oracle).checkOwnWrites},
	{"handlers learn what reads have shown", (*oracle).checkShownStates},
	{"reads and handlers catch up", (*oracle).checkLastStates},
	{"one version has one pointer", (*oracle).checkPointers},
}

// state is what all forms show of one version of an object. The zero value
// stands for an absence.
type state struct {
	version       uint64
	uid           types.UID
	color, size   string
	isTerminating bool
}

func stateOf(o client.Object) state {
	return state{
		version:       must.Get(strconv.ParseUint(o.GetResourceVersion(), 10, 64)),
		uid:           o.GetUID(),
		color:         o.GetLabels()["color"],
		size:          o.GetLabels()["size"],
		isTerminating: o.GetDeletionTimestamp() != nil,
	}
}

func (s state) exists() bool { return s != state{} }

func (s state) String() string {
	if !s.exists() {
		return "absent"
	}
	return fmt.Sprintf("%.4s@%d", s.uid, s.version)
}

// period is the range of the server's versions in which a key had a state. It
// includes from, but not until.
type period struct {
	state       state
	from, until uint64
}

func (p period) String() string { return fmt.Sprintf("%d:%v", p.from, p.state) }

// round describes one fault, with the writes during it and the recovery.
type round struct {
	// hasOwnWrites says that the cache may be ahead of its watches, which relaxes two
	// rules. It is never set by default (difference: read-your-writes).
	hasOwnWrites bool
	hasRelist    bool
}

// transcript has all that the informers of one form have shown.
type transcript struct {
	form     form
	reads    []reading
	handlers []*handlerLog // the first was added before any read
	// written has the newest version of each key that reads must show, because
	// this process has written it.
	written map[client.ObjectKey]uint64
	// held has the shared objects that handlers and readers have kept.
	held []client.Object
	// stoppedIn is nil while the informers run.
	stoppedIn *round
}

// reading is the result of a Get or a List.
type reading struct {
	round   *round
	reader  string             // the reads of one reader do not overlap
	keys    []client.ObjectKey // that it has asked for
	color   string             // that it has asked for, or "" for all
	states  map[client.ObjectKey]state
	written map[client.ObjectKey]uint64 // transcript.written before the read
}

// fits reports whether the read would have been right about a key in a period.
func (r reading) fits(key client.ObjectKey, p period) bool {
	if r.color != "" && r.color != p.state.color {
		return !r.states[key].exists()
	}
	return r.states[key] == p.state
}

// handlerLog has the events of one handler.
type handlerLog struct {
	added  time.Time
	resync time.Duration // 0 if it has asked for none
	events []delivery
	last   map[client.ObjectKey]state // the result of the events
}

// delivery is one call of a handler.
type delivery struct {
	round    *round
	key      client.ObjectKey
	known    state // what the earlier events have left
	old, now state
	// changesTypeMeta is set if old and now differ in that field. As in client-go,
	// a typed custom resource has its kind from a list, but not from a watch.
	changesTypeMeta bool
}

func (d delivery) String() string { return fmt.Sprintf("%v %v>%v", d.key, d.old, d.now) }

// oracle knows what has really happened.
type oracle struct {
	// watches has the keys of each watch of a form.
	watches [][]client.ObjectKey
	// history has all periods of each key, beginning with an absence. An object
	// that the cache does not select counts as absent.
	history map[client.ObjectKey][]period
	// removals has the version at which each deleted object was removed.
	removals map[types.UID]uint64
	// lists counts the lists of the kind that the server has answered, in all watches.
	lists int
}

// record begins a new period of a key.
func (o *oracle) record(key client.ObjectKey, s state, version uint64) {
	periods := o.history[key]
	if len(periods) > 0 {
		periods[len(periods)-1].until = version
	}
	o.history[key] = append(periods, period{state: s, from: version, until: math.MaxUint64})
}

func (o *oracle) current(key client.ObjectKey) period {
	return o.history[key][len(o.history[key])-1]
}

func indexOfState(periods []period, s state) int {
	return slices.IndexFunc(periods, func(p period) bool { return p.state == s })
}

func eachHandler(check func(*oracle, *handlerLog) error) func(*oracle, *transcript) error {
	return func(o *oracle, t *transcript) error {
		for n, h := range t.handlers {
			if err := check(o, h); err != nil {
				return fmt.Errorf("handler %d: %w\nevents: %v", n, err, h.events)
			}
		}
		return nil
	}
}

func (*oracle) checkDeletions(h *handlerLog) error {
	for _, e := range h.events {
		if !e.now.exists() && e.old.uid != e.known.uid {
			return fmt.Errorf("it has %v, and gets the deletion %v", e.known, e)
		}

		if isAddition := !e.old.exists(); isAddition && e.known.exists() {
			return fmt.Errorf("it gets %v without the deletion of %v", e, e.known)
		}
	}
	return nil
}

func (o *oracle) checkUpdates(h *handlerLog) error {
	requested := o.lists
	if h.resync > 0 {
		// controller-runtime shortens the period by up to a tenth.
		requested += 1 + int(time.Since(h.added)/(h.resync*9/10))
	}

	resyncs := map[client.ObjectKey]int{}
	for _, e := range h.events {
		if e.now.exists() && e.old != e.known {
			return fmt.Errorf("it has %v, and gets %v", e.known, e)
		}
		if e.old == e.now && !e.changesTypeMeta {
			resyncs[e.key]++
		}
		if resyncs[e.key] > requested {
			return fmt.Errorf("it gets %v, but there were only %d resyncs and lists", e, requested)
		}
	}
	return nil
}

func (o *oracle) checkOrderOfKeys(h *handlerLog) error {
	reached := map[client.ObjectKey]int{}
	for _, e := range h.events {
		steps := indexOfState(o.history[e.key][reached[e.key]:], e.now)
		if steps < 0 {
			return fmt.Errorf("%v goes back, or has never happened", e)
		}
		reached[e.key] += steps
	}
	return nil
}

// checkOrderOfWatches protects a handler that keeps objects by something that a
// later object can take over, such as an IP address.
func (o *oracle) checkOrderOfWatches(h *handlerLog) error {
	addedIn := map[types.UID]*round{}
	for _, keys := range o.watches {
		var newest delivery
		for _, e := range h.events {
			if !slices.Contains(keys, e.key) {
				continue
			}
			if !e.old.exists() {
				addedIn[e.now.uid] = e.round
			}

			// If a relist replays an object's whole life, the cache cannot
			// always know when that has ended.
			mayBeReplayed := e.round.hasOwnWrites && e.round.hasRelist && addedIn[e.old.uid] == e.round
			if mayBeReplayed && !e.now.exists() {
				continue
			}

			if end, isKnown := o.endOf(e); isKnown && end <= newest.now.version {
				return fmt.Errorf("%v has ended at %d, but comes after %v", e, end, newest)
			}
			if e.now.version > newest.now.version {
				newest = e
			}
		}
	}
	return nil
}

// endOf returns the version at which the object of an event became outdated.
func (o *oracle) endOf(e delivery) (version uint64, isKnown bool) {
	if !e.now.exists() {
		version, isKnown = o.removals[e.old.uid]
		return version, isKnown
	}

	n := indexOfState(o.history[e.key], e.now)
	if n < 0 {
		return 0, false
	}
	return o.history[e.key][n].until, true
}

func (o *oracle) checkSnapshots(t *transcript) error {
	for _, r := range t.reads {
		if r.round.hasOwnWrites || len(r.keys) == 1 {
			continue
		}
		for _, keys := range o.watches {
			if !o.fitsAtOnce(r, keys, 0, math.MaxUint64) {
				return fmt.Errorf("%s lists %v for the color %q", r.reader, r.states, r.color)
			}
		}
	}
	return nil
}

// fitsAtOnce reports whether a range has a version at which a read would have
// been right about all keys.
func (o *oracle) fitsAtOnce(r reading, keys []client.ObjectKey, from, until uint64) bool {
	if len(keys) == 0 || from >= until {
		return from < until
	}
	return slices.ContainsFunc(o.history[keys[0]], func(p period) bool {
		return r.fits(keys[0], p) && o.fitsAtOnce(r, keys[1:], max(from, p.from), min(until, p.until))
	})
}

func (o *oracle) checkOrderOfReads(t *transcript) error {
	for key, periods := range o.history {
		reached := map[string]int{} // by reader
		for _, r := range t.reads {
			if !slices.Contains(r.keys, key) {
				continue
			}

			left := periods[reached[r.reader]:]
			steps := slices.IndexFunc(left, func(p period) bool { return r.fits(key, p) })
			if steps < 0 {
				return fmt.Errorf("%s reads %v as %v after %v", r.reader, key, r.states[key], left[0])
			}
			reached[r.reader] += steps
		}
	}
	return nil
}

func (o *oracle) checkOwnWrites(t *transcript) error {
	for _, r := range t.reads {
		for _, key := range r.keys {
			if !o.fitsAtOnce(r, []client.ObjectKey{key}, r.written[key], math.MaxUint64) {
				return fmt.Errorf("%s reads %v as %v after writing %d",
					r.reader, key, r.states[key], r.written[key])
			}
		}
	}
	return nil
}

// checkShownStates allows no gaps, because a round has too few writes to reach
// the limit beyond which the cache forgets the older states of a key.
func (o *oracle) checkShownStates(t *transcript) error {
	for key := range o.history {
		handled := t.handlers[0].statesOf(key)
		reached := map[string]int{} // by reader
		for _, r := range t.reads {
			showsKey := r.color == "" && slices.Contains(r.keys, key)
			if !showsKey || r.round == t.stoppedIn {
				continue
			}

			shown := r.states[key]
			steps := slices.Index(handled[reached[r.reader]:], shown)
			if steps < 0 {
				return fmt.Errorf("%s reads %v as %v, but the handler gets %v", r.reader, key, shown, handled)
			}
			reached[r.reader] += steps
		}
	}
	return nil
}

// statesOf returns the states of a key that a handler has seen, in their order.
func (h *handlerLog) statesOf(key client.ObjectKey) []state {
	states := []state{{}}
	for _, e := range h.events {
		if e.key == key {
			states = append(states, e.old, e.now)
		}
	}
	return slices.Compact(states)
}

// checkLastStates expects that the last read was a list of all objects.
func (o *oracle) checkLastStates(t *transcript) error {
	if t.stoppedIn != nil {
		return nil
	}

	for key := range o.history {
		want := o.current(key).state
		if got := t.reads[len(t.reads)-1].states[key]; got != want {
			return fmt.Errorf("the cache has %v as %v, want %v", key, got, want)
		}
		for n, h := range t.handlers {
			if h.last[key] != want {
				return fmt.Errorf("handler %d has %v as %v, want %v", n, key, h.last[key], want)
			}
		}
	}
	return nil
}

func (*oracle) checkPointers(t *transcript) error {
	first := map[state]client.Object{}
	for _, o := range t.held {
		// One version may come with two contents: see delivery.changesTypeMeta.
		earlier := first[stateOf(o)]
		if earlier != o && reflect.DeepEqual(earlier, o) {
			return fmt.Errorf("%v has the pointers %p and %p", stateOf(o), earlier, o)
		}
		if earlier == nil {
			first[stateOf(o)] = o
		}
	}
	return nil
}
