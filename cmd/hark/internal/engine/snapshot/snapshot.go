package snapshot

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/watch"
)

// snapshot holds the resourceVersions from a consistent list of metadata.
// Before a run, the barrier compares the cache with a snapshot, so that the
// program sees what its previous run wrote. One snapshot serves all keys whose
// runs ended before the list began.
//
// For example, a list at version 20 compares with the cache like this:
//
//	object  cached  listed  the run gets
//	a       12      12      the cached object
//	b       13      18      the server's, because the cache is behind
//	c       -       19      the server's, because the cache lacks it
//	d       14      -       nothing, once a fetch confirms that it is gone
//	e       21      15      the cached object, which is newer than the list
type snapshot struct {
	after RunNumber     // this run and all earlier ones had ended when the list began
	done  chan struct{} // closed when the fields below are final

	err     error                      // of the list; if it is set, groups is incomplete
	version uint64                     // of the list; 0 if that is no integer
	groups  map[string][]objectVersion // by Reader.groupOf, each sorted by name
}

// objectVersion is what a snapshot keeps of one object.
type objectVersion struct {
	key     watch.Key
	version string
}

func compareName(o objectVersion, name string) int { return strings.Compare(o.key.Name, name) }

// listed returns the objects of a group. The caller must not modify the result.
func (snap *snapshot) listed(group Group) (found []objectVersion) {
	all := snap.groups[group.Value]
	if group.Names == nil {
		return all
	}

	for name := range group.Names {
		at, _ := slices.BinarySearchFunc(all, name, compareName)
		for ; at < len(all) && all[at].key.Name == name; at++ {
			found = append(found, all[at])
		}
	}
	return found
}

// confirms reports whether an object is as new as the snapshot. listedVersion
// is its version in the snapshot, or "" if the snapshot lacks the object.
func (snap *snapshot) confirms(o *wire.Object, listedVersion string) bool {
	if listedVersion != "" && listedVersion == o.ResourceVersion() {
		return true
	}

	// An object that was written after the list is new enough too. That can only
	// be told if the versions are integers; otherwise their numbers are 0.
	return snap.version > 0 && o.Version().Number() > snap.version
}

// serves reports whether a snapshot is new enough for a barrier, and has not
// failed.
func (snap *snapshot) serves(b Barrier) bool {
	// A list that is still running serves too, because the caller can wait for
	// it. err must not be read before it is done.
	hasFailed := chans.IsClosed(snap.done) && snap.err != nil
	return snap.after >= b.Previous && !hasFailed
}

// snapshots holds the newest snapshots of a source.
type snapshots struct {
	mu sync.Mutex // guards the fields below

	// byNamespace holds the newest snapshot of each namespace, and that of the
	// whole source under "". A new snapshot of the whole source covers every
	// namespace, so it replaces all entries.
	byNamespace map[string]*snapshot

	// narrowLists counts the lists of a single object or namespace. It starts
	// again at 0 when planList widens a list, or a list covers the whole source
	// anyway.
	narrowLists int
}

// findOrAdd returns a snapshot that covers a target and is new enough for a
// barrier. If there is none, it adds an empty one and sets isNew. The caller
// must then call fillSnapshot for toList, which may be wider than target,
// because other runs may be waiting for the snapshot. i is the source's
// informer.
func (all *snapshots) findOrAdd(
	b Barrier, target watch.Key, i *informer.Informer,
) (snap *snapshot, toList watch.Key, isNew bool) {
	all.mu.Lock()
	defer all.mu.Unlock()

	// A snapshot of the whole source will do, and so will one of the namespace.
	for _, namespace := range []string{"", target.Namespace} {
		if snap := all.byNamespace[namespace]; snap != nil && snap.serves(b) {
			return snap, watch.Key{}, false
		}
	}

	snap = &snapshot{
		after:  b.Newest,
		done:   make(chan struct{}),
		groups: map[string][]objectVersion{},
	}
	toList = all.planList(target, i)
	all.store(snap, toList)
	return snap, toList, true
}

// ObjectsPerList expresses the overhead of a list request in objects: it costs
// about as much as the metadata of this many.
const ObjectsPerList = 100

// planList counts a new list, and returns the target that it should cover. The
// caller holds mu.
//
// That is usually the given target. But once the narrow lists have together
// cost as much as one list of the whole source, the next one is widened. It
// serves many keys, so a long queue needs few requests.
func (all *snapshots) planList(target watch.Key, i *informer.Informer) watch.Key {
	all.narrowLists++
	if all.narrowLists*ObjectsPerList < i.Store().Len() {
		return target
	}

	all.narrowLists = 0
	if i.Scope().IsAll() {
		return watch.Key{}
	}

	// A list of all namespaces may be forbidden, or be much larger than the
	// scope, so widen the list only to the target's namespace. It replaces no
	// other snapshots, so those of former namespaces are dropped here.
	maps.DeleteFunc(all.byNamespace, func(namespace string, _ *snapshot) bool {
		return !i.InScope(namespace)
	})
	return watch.Key{Namespace: target.Namespace}
}

// store keeps the snapshot of a target for other keys, unless it covers only
// one object. The caller holds mu.
func (all *snapshots) store(snap *snapshot, target watch.Key) {
	switch {
	case target == (watch.Key{}):
		all.narrowLists = 0
		all.byNamespace = map[string]*snapshot{"": snap}
	case target.Name == "":
		if all.byNamespace == nil {
			all.byNamespace = map[string]*snapshot{}
		}
		all.byNamespace[strings.Clone(target.Namespace)] = snap
	}
}
