package standalone

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/gocampus/hark/internal/controller/keystatus"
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

// itemOf returns the item of a key. It finds idle items only if they are keys
// or strings.
func itemOf[T comparable](k watch.Key, pool *workqueue.Pool[T]) (T, bool) {
	if item, ok := any(k).(T); ok {
		return item, true
	}

	for item := range keystatus.All(pool) {
		if keyOf(item) == k {
			return item, true
		}
	}

	// The pool does not hold the item, but a string can be restored from its key.
	text, err := url.PathUnescape(k.String())
	item, ok := any(text).(T)
	return item, ok && err == nil
}

func withKey[T comparable](a workqueue.Attempt[T]) workqueue.Attempt[watch.Key] {
	return workqueue.Attempt[watch.Key]{
		Item:     keyOf(a.Item),
		Class:    a.Class,
		Lane:     a.Lane,
		Waited:   a.Waited,
		Started:  a.Started,
		Duration: a.Duration,
		Tries:    a.Tries,
		Failures: a.Failures,
		Result:   a.Result,
		Err:      a.Err,
		Outcome:  a.Outcome,
		Next:     a.Next,
		Loop:     a.Loop,
	}
}
