package engine

import (
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// listSorter passes on the events of a source. It buffers those of the first
// list, and delivers them with the newest object first. That is needed because
// the controller only sorts the objects that it has when it begins to work.
// It is safe for concurrent use.
type listSorter struct {
	deliver func(informer.Event)

	// mu guards the fields below. It is held throughout release, so that no
	// later event overtakes the list.
	mu sync.Mutex

	// listed holds the initial events. It is nil once released is set.
	listed   []informer.Event
	released bool
}

// handle is the handler of the source.
func (s *listSorter) handle(event informer.Event) {
	if event.Cause == watch.CauseInitial {
		if buffered := s.buffer(event); buffered {
			return
		}
	}

	// Any other event means that the first list is complete.
	s.release()
	s.deliver(event)
}

// buffer keeps an event and returns true, unless the list has been released.
func (s *listSorter) buffer(event informer.Event) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.released {
		return false
	}
	s.listed = append(s.listed, event)
	return true
}

// release passes the buffered events on. Call it when the list is complete.
func (s *listSorter) release() {
	s.mu.Lock()
	defer s.mu.Unlock()

	slices.SortFunc(s.listed, func(a, b informer.Event) int {
		return controller.CompareNewestFirst(a.New, b.New)
	})
	for _, event := range s.listed {
		s.deliver(event)
	}

	s.listed = nil
	s.released = true
}
