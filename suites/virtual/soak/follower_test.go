package soak

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// follower is an informer with its selection and handlers.
type follower struct {
	name     string
	informer *informer.Informer
	selects  func(watch.Key, truth) bool
	folds    []*fold
}

// handle adds a handler that sleeps in each call.
func (f *follower) handle(
	t *testing.T, name string, pause time.Duration, strict bool, o informer.HandlerOptions,
) {
	fold := &fold{
		name:    f.name + " " + name,
		pause:   pause,
		strict:  strict,
		objects: map[watch.Key]*wire.Object{},
		highest: map[string]uint64{},
	}
	o.Name = name
	if _, err := f.informer.Handle(fold.handle, o); err != nil {
		t.Fatal(err)
	}
	f.folds = append(f.folds, fold)
}

// fold applies a handler's events to a map and checks each of them.
type fold struct {
	name   string
	pause  time.Duration
	strict bool // versions of an object must not decrease

	mu       sync.Mutex
	objects  map[watch.Key]*wire.Object
	highest  map[string]uint64 // by UID
	events   int
	problems []string
}

func (f *fold) handle(e informer.Event) {
	time.Sleep(f.pause)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.events++
	f.check(e)
	if e.New == nil {
		delete(f.objects, e.Key)
		return
	}
	f.objects[e.Key] = e.New
}

// check checks that an event follows from the previous ones.
func (f *fold) check(e informer.Event) {
	before := f.objects[e.Key]
	follows := false
	switch e.Type {
	case watch.EventAdded:
		follows = before == nil && e.Old == nil && e.New != nil
	case watch.EventModified:
		follows = before != nil && e.Old != nil && e.Old.Equal(before) && e.New.UID() == before.UID()
	case watch.EventDeleted:
		follows = before != nil && e.Old != nil && e.Old.UID() == before.UID()
	}
	if !follows {
		f.problem("%s %s > %s does not follow from %v", e.Type, e.Old, e.New, before)
	}

	if e.New == nil || !f.strict {
		return
	}
	version := e.New.Version().Number()
	if version < f.highest[e.New.UID()] {
		f.problem("%s went back from version %d", e.New, f.highest[e.New.UID()])
	}
	f.highest[e.New.UID()] = version
}

func (f *fold) problem(format string, arguments ...any) {
	f.problems = append(f.problems, fmt.Sprintf(format, arguments...))
}
