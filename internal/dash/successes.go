package dash

import (
	"hash/maphash"
	"maps"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/watch"
)

// keySet is a set of keys that takes about 20 bytes for each, whatever the length of
// their names, because it holds only their hashes.
type keySet sets.Set[uint64]

var keySeed = maphash.MakeSeed()

func hashKey(k watch.Key) uint64 { return maphash.Comparable(keySeed, k) }

func (s keySet) has(k watch.Key) bool {
	_, found := s[hashKey(k)]
	return found
}

func (s keySet) add(k watch.Key) { s[hashKey(k)] = sets.Empty{} }

// successes remembers the keys whose last run has succeeded. The histories know
// that only of a few thousand keys, but no object may be shown as done without it.
// recorder.mu guards it.
type successes struct {
	// current receives the new successes. While pruneSuccesses runs, earlier holds
	// those from before its start, and otherwise it is nil.
	current, earlier keySet
	// pruneAt is the size at which pruneSuccesses next has something to gain.
	pruneAt int
}

// record notes the result of a key's run.
func (s *successes) record(k watch.Key, hasSucceeded bool) {
	delete(s.earlier, hashKey(k))
	if hasSucceeded {
		s.current.add(k)
	} else {
		delete(s.current, hashKey(k))
	}
}

// all returns a copy of the keys.
func (s *successes) all() keySet {
	all := maps.Clone(s.current)
	maps.Copy(all, s.earlier)
	return all
}

// pruneSuccesses forgets the successes of objects that have left the cache without a
// run, for example with their namespace. It has to visit all objects, so it does
// nothing until the set has doubled. The caller must not hold mu.
func (r *recorder) pruneSuccesses() {
	s := &r.successes

	// A run may succeed for an object that the list below lacks, so start a new set.
	r.mu.Lock()
	if len(s.current) <= s.pruneAt {
		r.mu.Unlock()
		return
	}
	s.earlier = s.current
	s.current = keySet{}
	r.mu.Unlock()

	existing := keySet{}
	for k := range r.controller.Objects {
		existing.add(k)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for hash := range s.earlier {
		if _, exists := existing[hash]; exists {
			s.current[hash] = sets.Empty{}
		}
	}
	s.earlier = nil
	s.pruneAt = 2 * len(s.current)
}
