package decoded

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Values has the decoded values of one kind in one Go type. It keeps two groups:
//
//   - The values of objects that are read repeatedly without a copy, until they are idle for one or two idlePeriods.
//   - The last few others, so that the indexes, the handlers and the reconcile of one event share a decoding.
//
// The zero value is ready to use. It is safe for concurrent use, and must not be copied. Its objects must not be borrowed.
type Values struct {
	mu sync.RWMutex
	// read has the keys of recent calls of Read. A sweep is due unless it is nil.
	read map[watch.Key]*readKey
	// recent is weak, so a kind without events has none.
	recent weak.Pointer[recentValues]
}

const (
	idlePeriod = time.Minute
	// fewKeys are kept from their first Read. Further ones are kept from their second, because most controllers read each
	// object once when they start.
	fewKeys = 32
	// maxRecentBytes limits the encoded size of the recent objects. The newest one may be larger.
	maxRecentBytes = 256 << 10
)

// readKey is a key that was read without a copy.
type readKey struct {
	isIdle atomic.Bool // set by a sweep, and cleared by a Read
	// These are zero unless a value is kept. The cleanup drops the value when its object has been freed.
	value   any
	object  weak.Pointer[watch.Object]
	cleanup runtime.Cleanup
}

type recentValues struct {
	byObject map[*watch.Object]*recentValue
	byAge    []*watch.Object // the oldest first; it also has those that Take has removed
	bytes    int             // of byAge
}

type recentValue struct {
	value   any
	readers atomic.Int32 // grows only under Values.mu
}

// DecodeFunc returns a new value for an object.
type DecodeFunc func(*watch.Object) (any, error)

// Read returns a shared value for a read without a copy. The error is that of decode.
func (v *Values) Read(object *watch.Object, decode DecodeFunc) (any, error) {
	v.mu.RLock()
	value, k := v.kept(object)
	v.mu.RUnlock()
	if value != nil {
		if k.isIdle.Load() { // concurrent readers would compete for a write
			k.isIdle.Store(false)
		}
		return value, nil
	}
	value, _, err := v.Borrow(object, decode)
	if err != nil {
		return nil, err
	}
	return v.noteRead(object, value), nil
}

// Borrow returns a shared value, without counting a read. If all borrowers call release, Take may give it away. The
// error is that of decode.
func (v *Values) Borrow(object *watch.Object, decode DecodeFunc) (value any, release func(), err error) {
	v.mu.RLock()
	value, release = v.borrowKnown(object)
	v.mu.RUnlock()
	if value != nil {
		return value, release, nil
	}
	fresh, err := decode(object)
	if err != nil {
		return nil, nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if value, release := v.borrowKnown(object); value != nil {
		return value, release, nil
	}
	value, release = v.addRecent(object, fresh).borrow()
	return value, release, nil
}

// Peek returns a shared value if that needs no decoding, or nil.
func (v *Values) Peek(object *watch.Object) any {
	v.mu.RLock()
	defer v.mu.RUnlock()
	value, _ := v.borrowKnown(object)
	return value
}

// Take returns a recent value that nobody else has, or nil. The caller may modify it.
func (v *Values) Take(object *watch.Object) any {
	v.mu.Lock()
	defer v.mu.Unlock()
	recent := v.recent.Value()
	if recent == nil {
		return nil
	}
	r := recent.byObject[object]
	if r == nil || r.readers.Load() > 0 {
		return nil
	}
	delete(recent.byObject, object)
	return r.value
}

// kept returns the value that is kept for an object, or nil. The caller holds mu, as for borrowKnown and addRecent.
func (v *Values) kept(object *watch.Object) (any, *readKey) {
	if k := v.read[object.Key()]; k != nil && k.object.Value() == object {
		return k.value, k
	}
	return nil, nil
}

func (v *Values) borrowKnown(object *watch.Object) (value any, release func()) {
	if value, _ := v.kept(object); value != nil {
		return value, func() {}
	}
	if recent := v.recent.Value(); recent != nil && recent.byObject[object] != nil {
		return recent.byObject[object].borrow()
	}
	return nil, nil
}

func (r *recentValue) borrow() (value any, release func()) {
	r.readers.Add(1)
	return r.value, func() { r.readers.Add(-1) }
}

func (v *Values) addRecent(object *watch.Object, value any) *recentValue {
	recent := v.recent.Value()
	if recent == nil {
		recent = &recentValues{byObject: map[*watch.Object]*recentValue{}}
		v.recent = weak.Make(recent)
	}
	for recent.bytes > maxRecentBytes {
		oldest := recent.byAge[0]
		recent.byAge[0] = nil
		recent.byAge = recent.byAge[1:]
		recent.bytes -= (*wire.Object)(oldest).Size()
		delete(recent.byObject, oldest)
	}
	added := &recentValue{value: value}
	recent.byObject[object] = added
	recent.byAge = append(recent.byAge, object)
	recent.bytes += (*wire.Object)(object).Size()
	return added
}

// noteRead keeps a value if its key is read repeatedly. It returns the value that readers share.
func (v *Values) noteRead(object *watch.Object, value any) any {
	v.mu.Lock()
	defer v.mu.Unlock()
	if first, _ := v.kept(object); first != nil {
		return first
	}
	if v.read == nil {
		v.read = map[watch.Key]*readKey{}
		time.AfterFunc(idlePeriod, v.sweep)
	}
	earlier := v.read[object.Key()]
	if earlier != nil {
		earlier.cleanup.Stop()
	}
	k := new(readKey)
	v.read[object.Key()] = k
	if earlier != nil || len(v.read) <= fewKeys {
		k.value = value
		k.object = weak.Make(object)
		k.cleanup = runtime.AddCleanup(object, v.dropValue, k)
	}
	return value
}

func (v *Values) dropValue(k *readKey) {
	v.mu.Lock()
	defer v.mu.Unlock()
	k.value = nil
}

// sweep forgets the keys that nobody has read since the last sweep.
func (v *Values) sweep() {
	v.mu.Lock()
	defer v.mu.Unlock()
	left := map[watch.Key]*readKey{} // a Go map never becomes smaller
	for name, k := range v.read {
		if wasIdle := k.isIdle.Swap(true); wasIdle {
			k.cleanup.Stop()
		} else {
			left[name] = k
		}
	}
	v.read = nil
	if len(left) > 0 {
		v.read = left
		time.AfterFunc(idlePeriod, v.sweep)
	}
}
