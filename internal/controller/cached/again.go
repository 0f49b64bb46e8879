package cached

import (
	"context"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/watch"
)

// A list can find out only from its result that it may lack an object: the result
// has the response to a patch, which may be ahead of the watch, or an object may
// have been moving between two informers. The list then waits, and looks again.

// notePatches tells the informers of the responses to patches that a reconcile has
// found, and returns true if there are any.
func (k *Kind) notePatches(r Reader, found []*wire.Object) (hasAny bool) {
	if r.Read.Seen == nil {
		return false
	}
	for _, object := range found {
		if !object.IsPatchResponse() {
			continue
		}
		hasAny = true
		for _, i := range k.Informers {
			i.Informer.NoteRead(r.Read.Seen, object)
		}
	}
	return hasAny
}

// findAgain waits for what may have been missing from first, and returns a better
// result.
//
// Others go on patching and moving objects meanwhile, so waiting for those too might
// never end. But a list may show any state since its beginning, so these objects
// get an earlier state instead.
func (k *Kind) findAgain(
	ctx context.Context, r Reader, q *reads.Query, first []*wire.Object,
) ([]*wire.Object, error) {
	removals := k.Moves.count()
	end, err := k.beginRead(ctx, r, q.Namespace)
	if err != nil {
		return nil, err
	}
	defer end()
	second, _ := k.find(q) // the caller has the error of an index already

	earlier := make(map[watch.Key]*wire.Object, len(first))
	for _, object := range first {
		earlier[object.Key()] = object
	}

	found := second[:0]
	for _, object := range second {
		key := object.Key()
		if r.Read.Seen != nil && object.IsPatchResponse() {
			object = k.stateBeforePatch(q, key, earlier[key])
		}
		if object != nil {
			found = append(found, object)
		}
		delete(earlier, key)
	}

	if k.Moves.hasAnySince(ctx, r, removals) {
		for _, object := range earlier {
			found = append(found, object)
		}
	}
	return found, nil
}

// stateBeforePatch returns the newest state of a key that a watch has delivered, or
// that the list has found at first, which may be nil. It returns nil if that state
// does not match.
func (k *Kind) stateBeforePatch(q *reads.Query, key watch.Key, first *wire.Object) *wire.Object {
	newest := first
	for _, i := range k.Informers {
		if stored := i.Informer.Store().GetStored(key); stored != nil && isNewer(stored, newest) {
			newest = stored
		}
	}
	if newest == nil {
		return nil
	}

	// An object for which an index fails is left out, as in find.
	if matches, _ := q.Matches(newest); !matches {
		return nil
	}
	return newest
}
