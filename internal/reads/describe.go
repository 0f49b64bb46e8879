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

// Of returns what a key reads, sorted. A nil *Tracker has no reads.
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

	var shown []telemetry.Read
	for _, r := range reads {
		shown = append(shown, r.describe())
	}
	slices.SortFunc(shown, compareReads)
	return shown
}

func compareReads(a, b telemetry.Read) int {
	return cmp.Or(
		cmp.Compare(a.Kind.GVK.Kind, b.Kind.GVK.Kind),
		a.Key.Compare(b.Key),
		cmp.Compare(a.Selector, b.Selector),
	)
}

// MissingObjects returns the keys that depend on an object which does not
// exist, each with one such Get. It asks the stores when it is called, so
// reconciles pay nothing for it. A nil *Tracker has none.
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
		shown := r.describe()
		if !shown.IsEmpty {
			continue
		}

		// If a key misses several objects, show the first in sorted order, so that
		// the result does not depend on the order of the map.
		for _, k := range t.keysOf([]*read{r}) {
			if other, has := missing[k.Key]; !has || compareReads(shown, other) < 0 {
				missing[k.Key] = shown
			}
		}
	}
	return missing
}

// describe returns a read as observers see it. It may call index functions, so
// the caller must not hold Tracker.mu.
func (r *read) describe() telemetry.Read {
	shown := telemetry.Read{Kind: r.kind.options.Kind}
	if r.list != nil {
		shown.List = true
		shown.Key.Namespace = r.list.Namespace
		shown.Selector = r.list.terms(shown.Kind)
		shown.IsEmpty = r.kind.options.Stores.ListsNothing(r.list.Query)
		return shown
	}

	namespace, name, _ := strings.Cut(r.name, "/")
	shown.Key = watch.Key{Namespace: namespace, Name: name}
	shown.IsEmpty = r.kind.options.Stores.Lacks(shown.Key)
	return shown
}

// Stores tell observers whether a read would find nothing now. The answer is
// false if that is not known.
type Stores interface {
	Lacks(watch.Key) bool
	ListsNothing(*Query) bool
}

// factoryStores implements Stores for the shared informers of one kind.
type factoryStores []*factory.Shared

// Lacks reports whether no store has an object, and one knows that it is absent.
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

// ListsNothing reports whether the stores know that no object matches a query.
func (s factoryStores) ListsNothing(q *Query) bool {
	for _, i := range s {
		ofNamespace := informer.Read{Key: watch.Key{Namespace: q.Namespace}}
		if errors.Is(i.Informer.Check(ofNamespace), watch.ErrNotSynced) {
			return false
		}
		for object := range q.Candidates(i) {
			if matches, err := q.Matches(object); matches || err != nil {
				return false
			}
		}
	}
	return true
}
