package reads

import (
	"cmp"
	"hash/maphash"
	"maps"
	"math"
	"slices"

	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Kind records the reads of one kind of object, and finds the keys of the
// controller that an event of that kind concerns. A reconcile calls RecordGet
// or RecordList before it reads, and the event handler calls Readers. RecordGet
// and RecordList may be called on a nil *Kind, and then record nothing.
type Kind struct {
	tracker *Tracker
	options KindOptions
	id      hash // distinguishes its reads from those of other kinds

	// Tracker.mu guards the fields below.

	// listIndex holds the recorded lists by index key, which is the hash of a
	// property that a list requires: see query.go. No slice is empty.
	listIndex map[hash][]*indexEntry

	// listIndexPeak is the largest length of listIndex since that map was made.
	listIndexPeak int

	// indexUsers counts, for each of the user's indexes, the Query.Fields of the
	// recorded lists that refer to it. An unused index has no element, so that
	// events do not have to evaluate it.
	indexUsers map[*Index]int

	// kept holds the objects that Complete has fetched from the server, and that a
	// read still needs: see demand.go.
	kept map[watch.Key]*keptContent

	// retainedBy holds, for each read, the elements of kept that it needs. It is
	// the inverse of keptContent.reads.
	retainedBy map[*read]map[*keptContent]bool

	// requests holds the fetches that further reconciles may join: see fetch.go.
	requests map[requestID]*request
}

// KindOptions describe a Kind.
type KindOptions struct {
	// Kind and Stores serve only to describe the reads to observers.
	Kind   *kube.Kind
	Stores Stores

	// Informers are those in which Complete looks for objects.
	Informers []*Source
	// MetadataOnly says that Complete fetches only the metadata of objects.
	MetadataOnly bool
}

// OptionsFor returns the options for the informers of a factory.
func OptionsFor(kind *kube.Kind, informers []*factory.Shared, metadataOnly bool) KindOptions {
	o := KindOptions{Kind: kind, Stores: factoryStores(informers), MetadataOnly: metadataOnly}
	for _, i := range informers {
		added := &Source{Informer: i.Informer}

		// Such an informer knows only which objects exist, so their content has to
		// be fetched.
		if i.Source.Options().IdentityOnly {
			added.Content = i.Source
		}
		o.Informers = append(o.Informers, added)
	}
	return o
}

// objectID returns the id of the read that gets an object.
func (k *Kind) objectID(name watch.Key) hash { return k.id + hash(maphash.Comparable(seed, name)) }

// RecordGet makes the key of a reconcile depend on an object, which may be
// missing. Call it before the read.
func (k *Kind) RecordGet(run Run, name watch.Key) Record {
	if k == nil || run.reader == nil {
		return Record{}
	}
	id := k.objectID(name)
	return k.tracker.record(run, id, func() *read {
		return &read{id: id, kind: k, name: name.Namespace + "/" + name.Name}
	})
}

// RecordList makes the key of a reconcile depend on the objects that match a
// query, now or later. Call it before the read.
func (k *Kind) RecordList(run Run, q *Query) Record {
	if k == nil || run.reader == nil {
		return Record{}
	}
	q = q.widened()
	id := q.id(k.id)
	return k.tracker.record(run, id, func() *read { return k.addList(id, q.clone()) })
}

// leastUsed returns the choice of index keys that has the fewest lists. It asks
// listsUnder only once for each key, because there may be thousands of choices.
func leastUsed(choices [][]hash, listsUnder func(indexKey hash) int) (best []hash) {
	fewest := math.MaxInt
	for _, choice := range choices {
		lists := 0
		for _, indexKey := range choice {
			lists += listsUnder(indexKey)
		}
		if lists < fewest {
			best = choice
			fewest = lists
		}
	}
	return best
}

// addList returns the read for a new query, and adds it to listIndex. The caller
// holds Tracker.mu.
//
// A query can often be indexed in several ways, and addList chooses the index
// keys that have the fewest lists so far. Suppose that a thousand reconciles list
// app=web,instance=N, each with its own N. Under app=web, every event would have
// to test all those queries. Under instance=N, it tests one.
func (k *Kind) addList(id hash, q *Query) *read {
	listsUnder := func(indexKey hash) int { return len(k.listIndex[indexKey]) }
	indexKeys := leastUsed(q.indexKeyChoices(k.id), listsUnder)

	r := &read{id: id, kind: k}
	r.list = &list{Query: q, querySize: q.size(), indexEntries: make([]indexEntry, len(indexKeys))}
	for i, indexKey := range indexKeys {
		r.list.indexEntries[i] = indexEntry{
			read:     r,
			indexKey: indexKey,
			position: len(k.listIndex[indexKey]),
		}
		k.listIndex[indexKey] = append(k.listIndex[indexKey], &r.list.indexEntries[i])
	}
	k.listIndexPeak = max(k.listIndexPeak, len(k.listIndex))

	for _, f := range q.Fields {
		k.indexUsers[f.Index]++
	}
	return r
}

// removeRead forgets a read that has lost its last dependency. The caller holds
// Tracker.mu.
func (k *Kind) removeRead(r *read) {
	k.release(r)
	if r.list == nil {
		return
	}

	for i := range r.list.indexEntries {
		k.removeIndexEntry(&r.list.indexEntries[i])
	}
	k.shrinkListIndex()

	for _, f := range r.list.Fields {
		k.indexUsers[f.Index]--
		if k.indexUsers[f.Index] == 0 {
			delete(k.indexUsers, f.Index)
		}
	}
}

// removeIndexEntry removes an entry from listIndex, by moving the last entry of
// its index key into its place. The caller holds Tracker.mu.
func (k *Kind) removeIndexEntry(entry *indexEntry) {
	all := k.listIndex[entry.indexKey]
	last := len(all) - 1
	if last == 0 {
		delete(k.listIndex, entry.indexKey)
		return
	}

	all[last].position = entry.position
	all[entry.position] = all[last]
	all[last] = nil
	k.listIndex[entry.indexKey] = all[:last]
}

// shrinkListIndex copies a large listIndex that has lost most of its keys, because
// a Go map never becomes smaller. The caller holds Tracker.mu.
func (k *Kind) shrinkListIndex() {
	const small = 1024
	if k.listIndexPeak > small && len(k.listIndex) < k.listIndexPeak/4 {
		k.listIndex = maps.Collect(maps.All(k.listIndex))
		k.listIndexPeak = len(k.listIndex)
	}
}

// Readers returns the keys that depend on the object of an event, sorted. If an
// index function fails, it returns that error, and the keys may be incomplete.
func (k *Kind) Readers(e informer.Event) ([]resourcekey.Key, error) {
	before, after, err := k.propertiesOfEvent(e)

	// A list is affected if the object was in it, or is in it now.
	oldLists := k.listsWith(before)
	newLists := k.listsWith(after)
	return k.tracker.keysOf(slices.Concat(oldLists, newLists, k.getsOf(e.Key))), err
}

// Getters is like Readers, but ignores lists, and so needs only the object's name.
func (k *Kind) Getters(name watch.Key) []resourcekey.Key { return k.tracker.keysOf(k.getsOf(name)) }

// getsOf returns the read that gets an object, if a key has made it.
func (k *Kind) getsOf(name watch.Key) []*read {
	k.tracker.mu.Lock()
	defer k.tracker.mu.Unlock()
	if r := k.tracker.reads[k.objectID(name)]; r != nil {
		return []*read{r}
	}
	return nil
}

// ReadersOfChangedLists is like Readers, but only for the lists that the object
// enters or leaves. It is for an update that readers cannot see in the object
// itself, because they cache only fields that have not changed.
func (k *Kind) ReadersOfChangedLists(e informer.Event) ([]resourcekey.Key, error) {
	before, after, err := k.propertiesOfEvent(e)
	if before.equal(after) {
		return nil, err
	}

	left := slices.DeleteFunc(k.listsWith(before), func(r *read) bool {
		return after.matches(r.list.Query)
	})
	entered := slices.DeleteFunc(k.listsWith(after), func(r *read) bool {
		return before.matches(r.list.Query)
	})
	return k.tracker.keysOf(slices.Concat(left, entered)), err
}

// keysOf returns the keys that depend on any of the reads, sorted and without
// duplicates. A read that has been removed meanwhile has no keys.
func (t *Tracker) keysOf(reads []*read) []resourcekey.Key {
	var keys []resourcekey.Key
	t.mu.Lock()
	for _, r := range reads {
		for d := r.first; d != nil; d = d.next {
			keys = append(keys, resourcekey.Key{Resource: t.resource, Key: d.reader.key})
		}
	}
	t.mu.Unlock()

	slices.SortFunc(keys, resourcekey.Compare)
	return slices.Compact(keys)
}

// propertiesOfEvent returns the properties of the old and the new object. Each
// is nil if the event has no such object, and both are nil if listIndex is
// empty. The error is that of an index function.
//
// Only the indexes that are in use now are evaluated. That is enough, because a
// list that is recorded later already sees the change in the store.
func (k *Kind) propertiesOfEvent(e informer.Event) (before, after *properties, err error) {
	t := k.tracker
	t.mu.Lock()
	hasLists := len(k.listIndex) > 0
	indexes := slices.Collect(maps.Keys(k.indexUsers))
	t.mu.Unlock()
	if !hasLists {
		return nil, nil, nil
	}

	// Index functions are the user's code, so they run without the lock.
	before, oldErr := propertiesOf(e.Old, indexes)
	after, newErr := propertiesOf(e.New, indexes)
	return before, after, cmp.Or(oldErr, newErr)
}

// listsWith returns the recorded lists whose queries match an object with the
// properties p. It returns none if p is nil.
func (k *Kind) listsWith(p *properties) []*read {
	if p == nil {
		return nil
	}

	indexKeys := p.indexKeys(k.id)
	var candidates []*read
	k.tracker.mu.Lock()
	for _, indexKey := range indexKeys {
		for _, entry := range k.listIndex[indexKey] {
			candidates = append(candidates, entry.read)
		}
	}
	k.tracker.mu.Unlock()

	// An index key stands for only one term of a query, so test the others too.
	// That needs no lock, because a recorded query does not change.
	return slices.DeleteFunc(candidates, func(r *read) bool { return !p.matches(r.list.Query) })
}
