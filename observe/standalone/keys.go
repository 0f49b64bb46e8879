package standalone

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/gocampus/hark/internal/controller/keystatus"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// escaper removes the slashes from a text. url.PathUnescape restores them.
var escaper = strings.NewReplacer("%", "%25", "/", "%2F")

// keyOf returns the key of an item. Its parts have no slash.
func keyOf[T comparable](item T) watch.Key {
	if k, ok := any(item).(watch.Key); ok {
		return k
	}
	text := fmt.Sprint(item)
	if parts := strings.Split(text, "/"); len(parts) == 2 && !slices.Contains(parts, "") {
		return watch.Key{Namespace: escaper.Replace(parts[0]), Name: escaper.Replace(parts[1])}
	}
	return watch.Key{Name: escaper.Replace(text)}
}

// itemOf returns the item of a key. It finds idle items only if they are keys or strings.
func itemOf[T comparable](k watch.Key, pool *workqueue.Pool[T]) (T, bool) {
	if item, ok := any(k).(T); ok {
		return item, true
	}
	for item := range keystatus.All(pool) {
		if keyOf(item) == k {
			return item, true
		}
	}
	text, err := url.PathUnescape(k.String())
	item, ok := any(text).(T)
	return item, ok && err == nil
}

func withKey[T comparable](a workqueue.Attempt[T]) workqueue.Attempt[watch.Key] {
	return workqueue.Attempt[watch.Key]{
		Item: keyOf(a.Item), Class: a.Class, Lane: a.Lane, Waited: a.Waited, Started: a.Started, Duration: a.Duration,
		Tries: a.Tries, Failures: a.Failures, Result: a.Result, Err: a.Err, Outcome: a.Outcome, Next: a.Next, Loop: a.Loop,
	}
}

// versions finds the cause of a run. The program's handlers do not say why they add an item, so it compares the
// object with that of the previous run.
type versions struct {
	informers *informers

	// mu is also held while the store is read for last. So no entry outlasts the deletion of its object.
	mu   sync.Mutex
	last map[watch.Key]version // at most one for each object in the store
}

// version is the object of a key's previous run, or that of the first list.
type version struct {
	object *watch.Object
	hasRun bool
}

func (v *versions) rememberFirstList() {
	if len(v.informers.all) == 0 {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for object := range v.informers.all[0].Store().All() {
		v.last[object.Key()] = version{object: object}
	}
}

func (v *versions) forget(k watch.Key) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if _, isBack := v.informers.Object(k); !isBack {
		delete(v.last, k)
	}
}

// advance returns the object for a run that begins, or nil, and the cause of the run without its times.
func (v *versions) advance(k watch.Key) (*watch.Object, observe.Cause) {
	v.mu.Lock()
	defer v.mu.Unlock()
	object, exists := v.informers.Object(k)
	if !exists {
		return nil, observe.Cause{Reason: observe.ReasonProgram}
	}
	before := v.last[k]
	v.last[object.Key()] = version{object: object, hasRun: true}

	cause := observe.Cause{Reason: observe.ReasonWatch, Kind: v.informers.kind(), Key: k, Type: watch.EventAdded, New: object}
	switch {
	case before.object == nil:
	case before.object.ResourceVersion() != object.ResourceVersion():
		cause.Type = watch.EventModified
		cause.Old = before.object
	case !before.hasRun:
		cause.Reason = observe.ReasonInitial
	default:
		cause = observe.Cause{Reason: observe.ReasonProgram}
	}
	return object, cause
}
