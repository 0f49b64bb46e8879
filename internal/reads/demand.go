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

// Caching all Secrets takes much memory, although a controller may read only a
// few. So a kind can be watched "on demand": its informer knows only which
// objects exist, and in which versions. Complete fetches their content from the
// server, and keeps it for the reads that have asked for it. For example, with
// two keys a and b:
//
//	a reads a Secret at version 5   it is fetched and kept
//	b reads it too                  no request is needed
//	the informer gets version 6     the content is dropped
//
// The content is also dropped when neither a nor b reads the Secret any more.

// Source is an informer of a kind that may be read on demand.
type Source struct {
	*informer.Informer
	// Content is used to fetch the objects that the informer selects. It is nil
	// if the informer caches whole objects, so that nothing has to be fetched.
	Content *listwatch.Source
}

// state is an object as one of the informers of a kind has it. The zero value
// means that no informer has the object.
type state struct {
	object   *wire.Object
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
		if !exists {
			continue
		}

		next := state{object: object, informer: i}
		switch {
		case newest.object == nil, newest.object.Version().Older(object.Version()):
			newest = next
		case object.Version().Older(newest.object.Version()):
			// This informer is behind.
		case !next.needsFetch():
			// Neither state is older, and this one saves a request.
			newest = next
		}
	}
	return newest
}

// keptContent is an element of Kind.kept: an object with its content, as the server
// has sent it. It stays in memory until it is outdated, or no read retains it any more.
type keptContent struct {
	object *wire.Object

	// asked is the version that the informer had before the request. The server
	// may have sent a later one.
	asked wire.Version

	// reads holds the reads that retain the object, and is not empty while the
	// object is in Kind.kept. Kind.retainedBy has the other direction.
	reads map[*read]bool
}

// isCurrentFor reports whether the content is known to be at least as new as
// the object that an informer has stored. It is false if stored is nil, which
// means that the object is gone. It only tests versions for equality, because
// versions that are not numbers have no order.
func (c *keptContent) isCurrentFor(stored *wire.Object) bool {
	if stored == nil {
		return false
	}
	return stored.Version() == c.asked || stored.Version() == c.object.Version()
}

// Complete returns the whole objects with the given names, leaving out those
// that do not exist. It fetches the objects that are not in memory, and so may
// block. If the record's Run is still open, they are kept for as long as a key
// depends on the record's read. After an error the result is incomplete.
//
// q is the query that has found the names. It is nil for a Get, which has a
// single name. A fetched object may be newer than the cached one, so the caller
// must check that it still matches q.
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
		} else if object := k.reuseKept(record, s.object); object != nil {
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

// appendFetched sends the requests that are planned for one informer, and
// appends the objects to whole. missing names the objects that the server did
// not send, because they are gone, or no longer match the informer's selection
// or the query's labels.
func (k *Kind) appendFetched(
	ctx context.Context, whole []*wire.Object, record Record, plans []plan,
) (_ []*wire.Object, missing []watch.Key, _ error) {
	for _, p := range plans {
		objects, err := k.fetchShared(ctx, record, p)
		if err != nil {
			return whole, nil, err
		}
		for _, wanted := range p.wanted {
			if object := objects[wanted.Key()]; object != nil {
				whole = append(whole, object)
			} else {
				missing = append(missing, wanted.Key())
			}
		}
	}
	return whole, missing, nil
}

// reuseKept returns the kept content for an object that an informer has stored,
// or nil if there is none or it is outdated. If the record's Run is open, its
// read retains the content from now on.
func (k *Kind) reuseKept(record Record, stored *wire.Object) *wire.Object {
	k.tracker.mu.Lock()
	defer k.tracker.mu.Unlock()
	entry := k.kept[stored.Key()]
	if entry == nil || !entry.isCurrentFor(stored) {
		return nil
	}

	// Once the Run is closed, the tracker may have removed the read already.
	// Nothing would then release the content, so it is not retained.
	if record.run.isOpen() {
		k.retain(record.read, entry)
	}
	return entry.object
}

// keep adds fetched content to Kind.kept, and lets the record's read retain it.
// It does nothing if the record's Run is not open, or the content is outdated
// already.
func (k *Kind) keep(record Record, content *keptContent) {
	name := content.object.Key()
	k.tracker.mu.Lock()
	defer k.tracker.mu.Unlock()

	// Without an open Run, nothing would release the content.
	if !record.run.isOpen() {
		return
	}

	// The stores are read under the lock, which DropOutdated takes too. So a change
	// of the object is either seen here, or its event finds the new entry.
	stored := newestState(k.options.Informers, name).object
	if !content.isCurrentFor(stored) {
		return
	}

	// Another reconcile may have kept current content meanwhile. That entry stays,
	// together with the reads that retain it.
	entry := k.kept[name]
	if entry == nil || !entry.isCurrentFor(stored) {
		k.drop(name)
		entry = content
		k.kept[name] = entry
	}
	k.retain(record.read, entry)
}

// DropOutdated frees the kept content of an object that has changed or is gone.
// The handler of the kind's informers must call it for each change.
func (k *Kind) DropOutdated(name watch.Key) {
	k.tracker.mu.Lock()
	defer k.tracker.mu.Unlock()
	entry := k.kept[name]
	if entry != nil && !entry.isCurrentFor(newestState(k.options.Informers, name).object) {
		k.drop(name)
	}
}

// retain notes that a read needs an entry. The caller holds Tracker.mu.
func (k *Kind) retain(r *read, entry *keptContent) {
	entry.reads[r] = true
	if k.retainedBy[r] == nil {
		k.retainedBy[r] = map[*keptContent]bool{}
	}
	k.retainedBy[r][entry] = true

	if r.list != nil {
		r.list.mostRetained = max(r.list.mostRetained, len(k.retainedBy[r]))
	}
}

// drop removes the kept content of an object, however many reads retain it. The
// caller holds Tracker.mu.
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

// release undoes all calls of retain for a read, and removes the entries that
// no other read retains. The caller holds Tracker.mu.
func (k *Kind) release(r *read) {
	for entry := range k.retainedBy[r] {
		delete(entry.reads, r)
		if len(entry.reads) == 0 {
			delete(k.kept, entry.object.Key())
		}
	}
	delete(k.retainedBy, r)
}
