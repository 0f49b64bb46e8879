package reads

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// This file describes the recorded reads for the dashboard and the metrics. It
// plays no part in deciding which keys are requeued.

// Of returns the reads on which a key of the controller depends, sorted by
// compareReads. A nil *Tracker has no reads.
func (t *Tracker) Of(k watch.Key) []telemetry.Read {
	if t == nil {
		return nil
	}

	var reads []*read
	t.mu.Lock()
	if r := t.readers.At(t.keyOf(k)); r != nil {
		for _, d := range r.dependencies {
			reads = append(reads, d.read)
		}
	}
	t.mu.Unlock()

	// describe may call the user's code, so it runs after the lock is released.
	var described []telemetry.Read
	for _, r := range reads {
		described = append(described, r.describe())
	}
	slices.SortFunc(described, compareReads)
	return described
}

// compareReads orders reads by kind, then by namespace and name, and then by
// selector.
func compareReads(a, b telemetry.Read) int {
	return cmp.Or(
		cmp.Compare(a.Kind.GVK.Kind, b.Kind.GVK.Kind),
		a.Key.Compare(b.Key),
		cmp.Compare(a.Selector, b.Selector),
	)
}

// MissingObjects returns the keys whose reconciles have tried to get an object
// that does not exist now. It maps each key to the Get of one such object.
// Empty lists do not count. It asks the informers' stores when it is called, so
// reconciles pay nothing for it. A nil *Tracker returns nil.
func (t *Tracker) MissingObjects() map[watch.Key]telemetry.Read {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	reads := slices.Collect(maps.Values(t.reads))
	t.mu.Unlock()

	missing := map[watch.Key]telemetry.Read{}
	for _, r := range reads {
		if r.list != nil {
			continue
		}
		described := r.describe()
		if !described.IsEmpty {
			continue
		}

		// If a key misses several objects, show the first in sorted order, so that
		// the result does not depend on the order of the map.
		for _, k := range t.keysOf([]*read{r}) {
			if other, has := missing[k.Key]; !has || compareReads(described, other) < 0 {
				missing[k.Key] = described
			}
		}
	}
	return missing
}

// describe returns a read as observers see it. It may call index functions, so
// the caller must not hold Tracker.mu.
func (r *read) describe() telemetry.Read {
	described := telemetry.Read{Kind: r.kind.options.Kind}
	if r.list != nil {
		described.IsList = true
		described.Key.Namespace = r.list.Namespace
		described.Selector = r.list.describeTerms(described.Kind)
		described.IsEmpty = r.kind.options.Stores.ListsNothing(r.list.Query)
		return described
	}

	namespace, name, _ := strings.Cut(r.name, "/")
	described.Key = watch.Key{Namespace: namespace, Name: name}
	described.IsEmpty = r.kind.options.Stores.Lacks(described.Key)
	return described
}

// Stores are the caches from which a Kind is read. They tell observers whether
// a read would find nothing now.
type Stores interface {
	// Lacks reports whether the object with a name is known not to exist. It is
	// false if the caches cannot tell, for example before they have synced.
	Lacks(watch.Key) bool

	// ListsNothing reports whether no cached object matches a query. It is false if
	// the caches have not synced.
	ListsNothing(*Query) bool
}

// factoryStores implements Stores for the shared informers of one kind.
type factoryStores []*factory.Shared

// Lacks reports whether no informer returns the object, and at least one
// answers NotFound. The others may not know, for example because they watch
// other namespaces.
func (s factoryStores) Lacks(name watch.Key) (isAbsent bool) {
	for _, i := range s {
		_, err := i.Get(context.Background(), informer.Read{Key: name})
		if err == nil {
			return false
		}
		isAbsent = isAbsent || apierrors.IsNotFound(err)
	}
	return isAbsent
}

// ListsNothing reports whether all informers have synced the query's namespace,
// and none has an object that matches.
func (s factoryStores) ListsNothing(q *Query) bool {
	for _, i := range s {
		ofNamespace := informer.Read{Key: watch.Key{Namespace: q.Namespace}}
		if errors.Is(i.Informer.Check(ofNamespace), watch.ErrNotSynced) {
			return false
		}
		for object := range q.Candidates(i) {
			matches, err := q.Matches(object)
			if err != nil {
				return false // an index function has failed, so the object may match
			}
			if matches {
				return false
			}
		}
	}
	return true
}
