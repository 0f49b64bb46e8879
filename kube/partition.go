package kube

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math/bits"

	"github.com/gocampus/hark/watch"
)

// namespaceHashRange selects the namespaces whose hash is in a range. API servers with KEP-5866 use the
// same hash, and send only objects of these namespaces. Other servers ignore the parameter and
// send all objects. Therefore the client always filters again.
type namespaceHashRange struct {
	first, last uint64 // hashes
}

// newNamespaceRange returns one of n partitions, or nil for n = 0.
func newNamespaceRange(i, n int) (*namespaceHashRange, error) {
	switch {
	case n == 0 && i == 0:
		return nil, nil
	case n < 1 || i < 0 || i >= n:
		return nil, errors.New("kube: Options.Partition must be from 0 to Options.Partitions-1")
	}
	begin := func(i int) uint64 { // i/n of all hashes
		quotient, _ := bits.Div64(uint64(i), 0, uint64(n))
		return quotient
	}
	s := &namespaceHashRange{begin(i), ^uint64(0)}
	if i+1 < n {
		s.last = begin(i+1) - 1
	}
	return s, nil
}

// selector returns the range as the API's parameter shardSelector.
func (s *namespaceHashRange) selector() string {
	end := "0x10000000000000000"
	if s.last != ^uint64(0) {
		end = fmt.Sprintf("0x%016x", s.last+1)
	}
	return fmt.Sprintf("shardRange(object.metadata.namespace, '0x%016x', '%s')", s.first, end)
}

func (s *namespaceHashRange) has(namespace string) bool {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(namespace))
	h := hash.Sum64()
	return s.first <= h && h <= s.last
}

// partitionFilteredWatch leaves out the objects of other partitions.
type partitionFilteredWatch struct {
	watch.Stream
	partition *namespaceHashRange
	initial   bool // the initial events have not ended
}

// Next implements watch.Stream. A change of another partition becomes a bookmark, because the
// watch has got that far. The initial events have no order, so they are left out.
func (s *partitionFilteredWatch) Next() (watch.Event, error) {
	for {
		event, err := s.Stream.Next()
		if err != nil || event.Object == nil || s.partition.has(event.Object.Key().Namespace) {
			s.initial = s.initial && !event.InitialEventsEnd
			return event, err
		}
		if !s.initial {
			version := event.Object.ResourceVersion()
			return watch.Event{Type: watch.EventBookmark, ResourceVersion: version, More: event.More}, nil
		}
	}
}

// partitionFilteredList leaves out the objects of other partitions.
type partitionFilteredList struct {
	watch.ListStream
	partition *namespaceHashRange
}

// Next implements watch.ListStream.
func (l partitionFilteredList) Next() (*watch.Object, error) {
	for {
		object, err := l.ListStream.Next()
		if err != nil || l.partition.has(object.Key().Namespace) {
			return object, err
		}
	}
}
