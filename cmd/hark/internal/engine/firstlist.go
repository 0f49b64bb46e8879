package engine

import (
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// listSorter stands between an informer and the mailboxes. It holds back the
// events of the first list, and delivers them in the order of
// controller.CompareNewestFirst, so that the program runs early for the objects
// that changed while no process was working. Later events pass straight
// through.
//
// Engine.TermBegins sorts the objects in the same way, but only those that have
// arrived when the controller begins to work. A listSorter is safe for
// concurrent use.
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

// release sorts and delivers the buffered events. Call it when the first list
// is complete. Further calls deliver nothing, but wait for the first one to
// end.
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
