package reads

import (
	"context"
	"fmt"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/watch"
)

// For a kind that is read on demand, the informer knows only which objects
// exist, and in which versions. Complete fetches their content, and keeps it for
// the reads that have asked for it. For example:
//
//	a reads a Secret at version 5   it is fetched and kept
//	b reads it too                  no request is needed
//	the informer gets version 6     the content is dropped
//
// The content is also dropped when neither a nor b reads the Secret any more.

// Source is an informer of a kind that may be read on demand.
type Source struct {
	*informer.Informer
	// Content has the informer's selection, and fetches its objects. It is nil if
	// the informer has them whole.
	Content *listwatch.Source
}

// state is the newest state of an object in the informers of a kind.
type state struct {
	object   *wire.Object // nil if no informer has one
	informer *Source
}

// needsFetch reports whether the content must be fetched from the server. That
// depends on the informer and not on the object, because a metadata store may
// also hold the whole response to a write.
func (s state) needsFetch() bool { return s.informer.Content != nil }

// newestState returns the newest state of an object in any of the informers.
// Among equally new states, it prefers one that needs no request.
func newestState(informers []*Source, name watch.Key) (newest state) {
	for _, i := range informers {
		object, exists := i.Store().Get(name)
		next := state{object: object, informer: i}
		switch {
		case !exists:
		case newest.object == nil, newest.object.Version().Older(object.Version()):
			newest = next
		case !next.needsFetch() && !object.Version().Older(newest.object.Version()):
			newest = next
		}
	}
	return newest
}

// fetched is the content of an object.
type fetched struct {
	object *wire.Object
	// asked is the version that the informer had before the request. The server
	// may have sent a later one.
	asked wire.Version
}

// answers reports whether the content is known to be at least as new as a
// stored object, which may be nil. It only tests for equality, because versions
// that are not numbers have no order.
func (f fetched) answers(stored *wire.Object) bool {
	if stored == nil {
		return false
	}
	return stored.Version() == f.asked || stored.Version() == f.object.Version()
}

// kept is fetched content that stays in memory while some read needs it.
type kept struct {
	fetched
	reads map[*read]bool // never empty; Kind.retainedBy has the other direction
}

// Complete returns the whole objects with the given names, leaving out those
// that do not exist. What it fetches is kept while a key depends on the
// record's read. After an error the result is incomplete.
//
// q is the query that found the names, or nil for a Get. A fetched object may
// be newer than the cached one, and so may no longer match q.
func (k *Kind) Complete(
	ctx context.Context, record Record, names []watch.Key, q *Query,
) ([]*wire.Object, error) {
	return k.completeFrom(ctx, k.options.Informers, record, names, q)
}

// completeFrom is Complete for some of the kind's informers.
func (k *Kind) completeFrom(
	ctx context.Context, informers []*Source, record Record, names []watch.Key, q *Query,
) ([]*wire.Object, error) {
	// First take what is in memory, and note which informer lacks the rest.
	var whole []*wire.Object
	lacking := map[*Source][]*wire.Object{}
	for _, name := range names {
		s := newestState(informers, name)
		if s.object == nil {
			continue
		}
		if !s.needsFetch() {
			whole = append(whole, s.object)
		} else if object := k.retainKept(record, s.object); object != nil {
			whole = append(whole, object)
		} else {
			lacking[s.informer] = append(lacking[s.informer], s.object)
		}
	}

	// Then fetch the rest, informer by informer.
	for at, i := range informers {
		var missing []watch.Key
		var err error
		whole, missing, err = k.appendFetched(ctx, whole, record, planFetches(i, lacking[i], q))
		if err != nil {
			return whole, fmt.Errorf("fetch on demand: %w", err)
		}
		if len(missing) == 0 {
			continue
		}

		// An object that has left this selection may still be in another one.
		others := slices.Concat(informers[:at], informers[at+1:])
		found, err := k.completeFrom(ctx, others, record, missing, q)
		whole = append(whole, found...)
		if err != nil {
			return whole, err
		}
	}
	return whole, nil
}

// appendFetched carries out the plans of one informer, and appends the objects to
// whole. missing names those that the server did not send, because they are gone
// or have left the informer's selection.
func (k *Kind) appendFetched(
	ctx context.Context, whole []*wire.Object, record Record, plans []plan,
) (_ []*wire.Object, missing []watch.Key, _ error) {
	for _, p := range plans {
		objects, err := k.fetchShared(ctx, record, p)
		if err != nil {
			return whole, nil, err
		}
		for _, identity := range p.wanted {
			if object := objects[identity.Key()]; object != nil {
				whole = append(whole, object)
			} else {
				missing = append(missing, identity.Key())
			}
		}
	}
	return whole, missing, nil
}

// retainKept returns the kept content of a stored object, and retains it for
// the record's read. It returns nil if there is none, or if it is outdated.
func (k *Kind) retainKept(record Record, stored *wire.Object) *wire.Object {
	k.tracker.mu.Lock()
	defer k.tracker.mu.Unlock()
	entry := k.kept[stored.Key()]
	if entry == nil || !entry.answers(stored) {
		return nil
	}

	// Outside of a running reconcile, the tracker may not have the read, so
	// nothing would release the content.
	if record.run.isOpen() {
		k.retain(record.read, entry)
	}
	return entry.object
}

// keep keeps content for a read, unless it is outdated already. It looks at
// the stores under the lock, so a later change finds the entry in DropOutdated.
func (k *Kind) keep(record Record, content fetched) {
	name := content.object.Key()
	k.tracker.mu.Lock()
	defer k.tracker.mu.Unlock()

	stored := newestState(k.options.Informers, name).object
	if !record.run.isOpen() || !content.answers(stored) {
		return
	}

	entry := k.kept[name]
	if entry == nil || !entry.answers(stored) {
		k.drop(name)
		entry = &kept{fetched: content, reads: map[*read]bool{}}
		k.kept[name] = entry
	}
	k.retain(record.read, entry)
}

// DropOutdated frees the content of an object unless it is current. Call it for
// each event.
func (k *Kind) DropOutdated(name watch.Key) {
	k.tracker.mu.Lock()
	defer k.tracker.mu.Unlock()
	entry := k.kept[name]
	if entry != nil && !entry.answers(newestState(k.options.Informers, name).object) {
		k.drop(name)
	}
}

// retain keeps an entry for a read. The caller holds Tracker.mu, as for drop and
// release.
func (k *Kind) retain(r *read, entry *kept) {
	entry.reads[r] = true
	if k.retainedBy[r] == nil {
		k.retainedBy[r] = map[*kept]bool{}
	}
	k.retainedBy[r][entry] = true
}

// drop removes the entry of a key, if it has one.
func (k *Kind) drop(name watch.Key) {
	entry := k.kept[name]
	if entry == nil {
		return
	}
	for r := range entry.reads {
		delete(k.retainedBy[r], entry)
	}
	delete(k.kept, name)
}

// release removes the entries that only this read has retained.
func (k *Kind) release(r *read) {
	for entry := range k.retainedBy[r] {
		delete(entry.reads, r)
		if len(entry.reads) == 0 {
			delete(k.kept, entry.object.Key())
		}
	}
	delete(k.retainedBy, r)
}
