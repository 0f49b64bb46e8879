package cached

import (
	"cmp"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/watch"
)

// find returns the objects that match, each once, and the first error of an index.
func (k *Kind) find(r Reader, q *reads.Query) (found []*wire.Object, failure error) {
	if len(k.Informers) == 1 {
		return findIn(k.Informers[0], q)
	}

	// The informers of one scope get and drop a namespace one after the other. So a list of
	// all namespaces takes only those that each of them has had throughout, or it would
	// show a part of a namespace as if that were all. A mapping prefers any object to none.
	needsWholeNamespaces := q.Namespace == "" && !r.Read.AsIs
	var snapshots []scopeSnapshot
	if needsWholeNamespaces {
		snapshots = k.snapshotScopes(snapshots)
	}
	results := make([][]*wire.Object, len(k.Informers))
	for at, i := range k.Informers {
		objects, err := findIn(i, q)
		results[at] = objects
		failure = cmp.Or(failure, err)
	}
	if needsWholeNamespaces {
		snapshots = k.snapshotScopes(snapshots)
	}

	for at, i := range k.Informers {
		for _, s := range snapshots {
			if s.rule == i.Rule() {
				results[at] = slices.DeleteFunc(results[at], s.lacks)
			}
		}
	}
	return newestOfEach(slices.Concat(results...)), failure
}

// scopeSnapshot holds the namespaces that an informer had at one moment.
type scopeSnapshot struct {
	rule     factory.Rule
	readable *informer.ReadableParts
}

func (s scopeSnapshot) lacks(o *wire.Object) bool { return !s.readable.Has(o.Key().Namespace) }

// snapshotScopes appends a snapshot for each informer whose namespaces can change, unless
// it has not changed since an earlier one.
func (k *Kind) snapshotScopes(snapshots []scopeSnapshot) []scopeSnapshot {
	for _, i := range k.Informers {
		s := scopeSnapshot{rule: i.Rule(), readable: i.Informer.ReadableParts()}
		if s.readable != nil && !slices.Contains(snapshots, s) {
			snapshots = append(snapshots, s)
		}
	}
	return snapshots
}

// findIn is find for one informer.
func findIn(i *factory.Shared, q *reads.Query) (found []*wire.Object, failure error) {
	for object := range q.Candidates(i) {
		if q.MatchesMetadata(object) {
			found = append(found, object)
		}
	}

	// An index lacks the objects for which its function has failed. Check them
	// one by one, which may fail again.
	for _, f := range q.Fields {
		for object := range i.Informer.Store().Unindexed(f.Index.ID) {
			matches, err := q.Matches(object)
			failure = cmp.Or(failure, err)
			if matches {
				found = append(found, object)
			}
		}
	}

	// An object may be missing from several indexes.
	if len(q.Fields) > 1 {
		found = newestOfEach(found)
	}
	return found, failure
}

// newestOfEach keeps only the newest object of each key, in place.
func newestOfEach(objects []*wire.Object) []*wire.Object {
	positions := make(map[watch.Key]int, len(objects))
	distinct := objects[:0]
	for _, object := range objects {
		switch at, isDuplicate := positions[object.Key()]; {
		case !isDuplicate:
			positions[object.Key()] = len(distinct)
			distinct = append(distinct, object)
		case isNewer(object, distinct[at]):
			distinct[at] = object
		}
	}
	return distinct
}
