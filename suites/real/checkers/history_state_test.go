//go:build unix

package checkers

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"

	"github.com/gocampus/hark"
)

// objectID identifies a name within a resource, which several objects may have
// one after another. It is the same in all versions of the API.
type objectID struct {
	resource string
	key      hark.Key
}

func (id objectID) String() string { return id.resource + " " + id.key.String() }

// phase says how far the deletion of an object has come.
type phase int

const (
	living      phase = iota
	terminating       // a finalizer or a grace period keeps the object
	released          // nothing keeps the object, so the same request removes it
	gone              // only in the history
)

func (p phase) String() string { return [...]string{"living", "terminating", "released", "gone"}[p] }

// state is what the checker compares of one version of an object.
type state struct {
	name       string
	uid        types.UID
	version    uint64 // 0 in a view
	token      string // a label that names the last write of the labels
	data       string // "" unless this is a ConfigMap with its content
	isSelected bool   // has the label of selectedOnly
	isBound    bool   // is a Pod with a node
	phase      phase
}

// selectedOnly is the label selector of some caches and lists.
const selectedOnly = "selected=true"

// document has the fields that the checker needs of an object, a list or a
// Status.
type document struct {
	Metadata metav1.ObjectMeta
	Data     struct{ Token string }
	Spec     struct{ NodeName string }
	Items    []document
	Details  struct{ UID types.UID }
}

// documentOf converts any Go type of an object, a list or a Status.
func documentOf(object any) document {
	var d document
	if err := json.Unmarshal(toJSON(object), &d); err != nil {
		panic(err)
	}
	return d
}

func stateOf(object any) *state { return documentOf(object).state() }

func (d document) state() *state {
	m := d.Metadata
	version, _ := strconv.ParseUint(m.ResourceVersion, 10, 64) // a view has none
	s := &state{
		name:       m.Name,
		uid:        m.UID,
		version:    version,
		token:      m.Labels["token"],
		data:       d.Data.Token,
		isSelected: m.Labels["selected"] == "true",
		isBound:    d.Spec.NodeName != "",
	}

	hasGracePeriod := m.DeletionGracePeriodSeconds != nil && *m.DeletionGracePeriodSeconds > 0
	switch {
	case m.DeletionTimestamp == nil:
		s.phase = living
	case hasGracePeriod || len(m.Finalizers) > 0:
		s.phase = terminating
	default:
		s.phase = released
	}
	return s
}

// shows reports whether s, which is from a cache and may lack fields, agrees
// with a state of the server.
func (s *state) shows(stored *state) bool {
	isSameWrite := s.uid == stored.uid && s.token == stored.token
	versionAgrees := s.version == 0 || s.version == stored.version
	dataAgrees := s.data == "" || s.data == stored.data
	return isSameWrite && versionAgrees && dataAgrees
}

func (s *state) String() string {
	if s == nil {
		return "nothing"
	}
	return fmt.Sprintf("{uid %.8s, version %d, token %s, selected %t, bound %t, %s}",
		s.uid, s.version, s.token, s.isSelected, s.isBound, s.phase)
}

// history has all states that the server has stored. It is safe for concurrent
// use.
type history struct {
	mu     sync.Mutex
	states map[objectID][]*state // the oldest first
}

// recordHistory watches resources with client-go until the test ends. A gap in
// a watch fails the test.
func (c *checker) recordHistory(resources []resource) *history {
	h := &history{states: map[objectID][]*state{}}
	for _, r := range resources {
		objects := c.admin.objects(r, "")
		list, err := objects.List(c.t.Context(), metav1.ListOptions{})
		c.must(err)

		watcher, err := watchtools.NewRetryWatcherWithContext(c.t.Context(),
			list.GetResourceVersion(), &cache.ListWatch{WatchFuncWithContext: objects.Watch})
		c.must(err)
		c.runUntilCleanup(func(context.Context) error { return h.record(r, watcher) })
	}
	return h
}

func (h *history) record(r resource, watcher watch.Interface) error {
	defer watcher.Stop()
	for event := range watcher.ResultChan() {
		if event.Type == watch.Error {
			return fmt.Errorf("the history of %s has a gap: %v", r.Resource, event.Object)
		}

		s := stateOf(event.Object)
		if event.Type == watch.Deleted {
			s.phase = gone
		}

		id := objectID{r.Resource, keyOf(event.Object.(metav1.Object))}
		h.mu.Lock()
		h.states[id] = append(h.states[id], s)
		h.mu.Unlock()
	}
	return nil
}

func (h *history) of(id objectID) []*state {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.states[id]
}
