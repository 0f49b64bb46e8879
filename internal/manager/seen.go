package manager

import (
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/apply"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/watch"
)

// seenChildren remembers what one reconcile has seen of the kinds of its children,
// because it may compute their configurations from that: see apply.Seen. It is safe for
// concurrent use. Outside of a reconcile it is nil, and then notes nothing.
type seenChildren struct {
	mu      sync.Mutex
	objects map[seenKey]seenChild
	lists   map[*watchedKind][]*reads.Query

	// firstListed has the result of the first list of each kind, sorted by key. Copying it
	// into objects would slow down every such list, although few are followed by a write.
	firstListed map[*watchedKind][]*wire.Object
}

type seenKey struct {
	kind *watchedKind
	key  watch.Key
}

type seenChild struct {
	// object is the state that the reconcile has last applied, or else has first read. It
	// is nil for "not found".
	object *wire.Object

	isOnlyListed bool
}

// noteGet must be called with the result of each read by name. A failure counts as "not
// found", because the reconcile may take it for that.
func (s *seenChildren) noteGet(watched *watchedKind, key watch.Key, found *wire.Object) {
	if s == nil || len(watched.forms) == 0 {
		return
	}

	at := seenKey{watched, key}
	s.mu.Lock()
	defer s.mu.Unlock()
	if first, ok := s.find(at); ok {
		found = first.object
	}
	s.set(at, seenChild{object: found})
}

// noteList must be called with the result of each list, which must be sorted by key, and
// must not change afterwards.
func (s *seenChildren) noteList(q *Query, found []*wire.Object) {
	if s == nil || len(q.kind.forms) == 0 {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lists == nil {
		s.lists = map[*watchedKind][]*reads.Query{}
		s.firstListed = map[*watchedKind][]*wire.Object{}
	}
	s.lists[q.kind] = append(s.lists[q.kind], new(q.terms))
	if len(s.lists[q.kind]) == 1 {
		s.firstListed[q.kind] = found
		return
	}

	for _, object := range found {
		at := seenKey{q.kind, object.Key()}
		if _, ok := s.find(at); !ok {
			s.set(at, seenChild{object: object, isOnlyListed: true})
		}
	}
}

// noteWithheld must be called with the objects that a read has found, but has not returned,
// for example because one could not be decoded. They count as "not found" too.
func (s *seenChildren) noteWithheld(watched *watchedKind, objects ...*wire.Object) {
	if s == nil || len(watched.forms) == 0 {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, object := range objects {
		s.set(seenKey{watched, object.Key()}, seenChild{})
	}
}

// noteApplied replaces what the reconcile has read of a child by the result of its write.
func (s *seenChildren) noteApplied(watched *watchedKind, applied *wire.Object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, form := range watched.forms {
		at := seenKey{form, applied.Key()}
		if _, ok := s.find(at); ok || form == watched {
			s.set(at, seenChild{object: applied})
		}
	}
}

// find returns what the reconcile has seen of a child, if anything. s.mu must be held.
func (s *seenChildren) find(at seenKey) (child seenChild, isSeen bool) {
	if child, ok := s.objects[at]; ok {
		return child, true
	}

	listed := s.firstListed[at.kind]
	i, isListed := slices.BinarySearchFunc(listed, at.key, func(o *wire.Object, key watch.Key) int {
		return o.Key().Compare(key)
	})
	if !isListed {
		return seenChild{}, false
	}
	return seenChild{object: listed[i], isOnlyListed: true}, true
}

func (s *seenChildren) set(at seenKey, child seenChild) {
	if s.objects == nil {
		s.objects = map[seenKey]seenChild{}
	}
	s.objects[at] = child
}

// of returns what the reconcile has seen of a child. cached is its state in the
// cache, or nil.
func (s *seenChildren) of(watched *watchedKind, config *apply.Config, cached *wire.Object) apply.Seen {
	seen := apply.Seen{SelectedLabels: watched.selectedLabels()}
	isListed, isGot := false, false

	s.mu.Lock()
	for _, form := range watched.forms {
		isListed = isListed || len(s.lists[form]) > 0
		if child, ok := s.find(seenKey{form, config.Key}); ok {
			seen.Reads = append(seen.Reads, apply.Read{Child: child.object, GoType: form.goType})
			isGot = isGot || !child.isOnlyListed
		}
	}
	lists := s.lists[watched]
	s.mu.Unlock()

	seen.IsOnlyListed = isListed && !isGot
	if len(seen.Reads) == 0 && len(lists) > 0 && wouldList(watched, lists, config, cached) {
		seen.Reads = []apply.Read{{GoType: watched.goType}}
	}
	return seen
}

// hasRead reports whether the reconcile has got a child from a read or from Apply.
func (s *seenChildren) hasRead(watched *watchedKind, child *wire.Object) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(watched.forms, func(form *watchedKind) bool {
		seen, _ := s.find(seenKey{form, child.Key()})
		return seen.object != nil
	})
}

// hasMissed reports whether the reconcile has looked for a cached child, by its name or by a
// list that would return it now, and has not found it.
func (s *seenChildren) hasMissed(watched *watchedKind, child *wire.Object) bool {
	isMissed := false
	for _, form := range watched.forms {
		s.mu.Lock()
		seen, isSeen := s.find(seenKey{form, child.Key()})
		lists := s.lists[form]
		s.mu.Unlock()
		if seen.object != nil && !seen.object.HasOtherUID(child) {
			return false
		}

		// The watch of another Go type may never have the child.
		hasLooked := isSeen || wouldList(form, lists, nil, child)
		isMissed = isMissed || hasLooked && form.selects(child)
	}
	return isMissed
}

// wouldList reports whether a child belongs into the result of one of some lists, so
// that its absence there says "not found". config is needed only if cached is nil.
func wouldList(watched *watchedKind, lists []*reads.Query, config *apply.Config, cached *wire.Object) bool {
	if cached != nil {
		return slices.ContainsFunc(lists, func(q *reads.Query) bool {
			matches, _ := q.Matches(cached) // the list has reported the error of an index
			return matches
		})
	}

	// Only the configuration says what the child looks like. An index needs more, so it
	// counts as matching.
	metadata := map[string]any{"metadata": config.Fields()["metadata"]}
	child, err := codec.Encode(&unstructured.Unstructured{Object: metadata})
	return err == nil && watched.selects(child) &&
		slices.ContainsFunc(lists, func(q *reads.Query) bool { return q.MatchesMetadata(child) })
}

// selectedLabels returns the names in the label selectors of all forms of the kind.
func (k *watchedKind) selectedLabels() (names []string) {
	for _, form := range k.forms {
		for _, w := range form.watches {
			requirements, _ := labels.ParseToRequirements(w.LabelSelector) // its informer has checked it
			for _, r := range requirements {
				names = append(names, r.Key())
			}
		}
	}
	return names
}
