package harkctrl

import (
	"context"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// This file implements WrapOptions.Reads. For example, if Secrets are tracked,
// and the reconcile of web/app gets the Secret web/token:
//
//  1. The cache finds the run in the context of Get, and calls recordGet.
//  2. On the first such read, follow adds a handler to the informer of Secrets.
//  3. The Wrapper's reads.Tracker notes that web/app has read web/token.
//  4. When web/token changes, the handler asks the tracker for its readers, and
//     adds web/app to the controller's queue.

// run is one call of a wrapped Reconciler. The cache finds it in the context of
// a read. A nil *run records nothing.
type run struct {
	wrapper *Wrapper
	key     watch.Key          // the object that is reconciled
	reads   reads.Run          // identifies the run to the tracker
	secrets *telemetry.Secrets // nil unless an observer may show the error
}

// runKey is the context key of a *run.
type runKey struct{}

// runOf returns the run of a context, or nil.
func runOf(ctx context.Context) *run {
	r, _ := ctx.Value(runKey{}).(*run)
	return r
}

// noteRead is called with the objects that a read returns. It remembers the
// Secrets among them, and calls followDeletion if the reconciled object was
// read from an informer other than that of For.
func (r *run) noteRead(i *dropin.SharedIndexInformer, objects ...*wire.Object) {
	if r == nil {
		return
	}

	// The run's error must not show the values of Secrets.
	if r.secrets != nil {
		r.secrets.Add(new(i.Kind()), objects...)
	}

	w := r.wrapper
	isOwn := func(o *wire.Object) bool { return o.Key() == r.key }
	isOwnKind := i.Kind().GVK.GroupKind() == w.kind.GroupKind()
	hasOwnObject := isOwnKind && slices.ContainsFunc(objects, isOwn)
	if hasOwnObject && !slices.Contains(w.primaryInformers(), i) {
		w.followDeletion(i, r.key)
	}
}

// followDeletion arranges for a key to be reconciled when its object leaves i,
// which holds the kind of For in another form: typed, unstructured or metadata.
// It does nothing unless the reads of that kind are tracked.
//
// The two informers have separate watches. If i lags behind, the reconcile for a
// deletion still finds the object there, and must be repeated. The tracker
// cannot see to that, because it forgets the key as soon as the informer of For
// loses the object.
func (w *Wrapper) followDeletion(i *dropin.SharedIndexInformer, name watch.Key) {
	w.mu.Lock()
	tracked := w.followed[i]
	w.mu.Unlock()
	if tracked == nil {
		return
	}

	// The handler may have seen the deletion since the read. Register first and
	// look afterwards, so that either the handler or this check queues the key.
	tracked.ownReaders.Store(name, nil)
	if _, exists := i.Core().Store().Get(name); !exists {
		w.requeueOwnReader(tracked, name)
	}
}

// requeueOwnReader queues a key if followDeletion has registered it, and removes
// the registration.
func (w *Wrapper) requeueOwnReader(t *trackedInformer, name watch.Key) {
	if _, hasRead := t.ownReaders.LoadAndDelete(name); hasRead {
		w.enqueue(name)
	}
}

// recordGet makes the run depend on an object. It must be called before the
// read, so that no change is lost. The informer may be nil. The result is zero
// if the read is not tracked.
func (r *run) recordGet(
	c *harkCache, i *dropin.SharedIndexInformer, key client.ObjectKey,
) reads.Record {
	tracked := r.track(c, i)
	if tracked == nil {
		return reads.Record{}
	}

	// The reconciled object itself is not tracked, because the predicates of For
	// decide which of its changes matter.
	name := nameIn(i, key)
	isOwnObject := name == r.key && slices.Contains(r.wrapper.primaryInformers(), i)
	if isOwnObject {
		return reads.Record{}
	}
	return tracked.reads.RecordGet(r.reads, name)
}

// recordList is like recordGet, for a list.
func (r *run) recordList(
	c *harkCache, i *dropin.SharedIndexInformer, o *client.ListOptions,
) reads.Record {
	tracked := r.track(c, i)
	if tracked == nil {
		return reads.Record{}
	}
	return tracked.reads.RecordList(r.reads, tracked.queryOf(o))
}

// nameIn returns the key under which an informer stores an object. Like
// controller-runtime, it ignores the namespace for a cluster-scoped kind.
func nameIn(i *dropin.SharedIndexInformer, key client.ObjectKey) watch.Key {
	if !i.Selection().Namespaced() {
		key.Namespace = ""
	}
	return watch.Key(key)
}

// track returns the trackedInformer for i, and creates it at the first read. It
// returns nil unless the reads of the informer's kind are tracked.
func (r *run) track(c *harkCache, i *dropin.SharedIndexInformer) *trackedInformer {
	if r == nil || i == nil {
		return nil
	}
	w := r.wrapper
	if w.tracking[i.Kind().GVK.GroupKind()] == untracked {
		return nil
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.followed[i] == nil {
		w.forgetStoppedInformers()
		w.followed[i] = w.follow(c, i)
	}
	return w.followed[i]
}

// forgetStoppedInformers drops the informers that the cache has removed. The
// caller holds mu.
func (w *Wrapper) forgetStoppedInformers() {
	for i, tracked := range w.followed {
		if i.IsStopped() {
			tracked.removeHandler()
			delete(w.followed, i)
		}
	}
}

// trackedInformer is an informer whose changes reconcile their readers. It
// implements reads.Stores.
type trackedInformer struct {
	informer      *dropin.SharedIndexInformer
	reads         *reads.Kind
	removeHandler func()

	// indexes maps the name of a field to its *reads.Index.
	indexes sync.Map

	// ownReaders is the set of the watch.Keys that followDeletion has registered.
	// A key stays until its object leaves the informer.
	ownReaders sync.Map
}

// follow adds a handler to an informer that queues the readers of each changed
// object.
func (w *Wrapper) follow(c *harkCache, i *dropin.SharedIndexInformer) *trackedInformer {
	t := &trackedInformer{informer: i}
	content := listwatch.New(c.client, i.Kind(), contentOptions(i))
	t.reads = w.tracker.AddKind(reads.KindOptions{
		Kind:      new(i.Kind()),
		Stores:    t,
		Informers: []*reads.Source{{Informer: i.Core(), Content: content}},
	})

	enqueue := func(readers []resourcekey.Key) {
		for _, reader := range readers {
			w.enqueue(reader.Key)
		}
	}
	// Reads show the process's own writes ahead of the watch. After a long outage,
	// no event may follow for such a state, so its readers cannot be looked up.
	enqueueAll := func() { enqueue(w.tracker.AllReaders()) }

	t.removeHandler = w.addHandler(i, enqueueAll, func(e informer.Event) {
		// Initial events describe what the informer held when this handler was
		// added. Every tracked read comes after that, so none can have missed them.
		if e.Cause == watch.CauseInitial {
			return
		}

		t.reads.DropOutdated(e.Key)
		readers, _ := t.reads.Readers(e) // the informer has logged the failure of an index
		w.observed.Load().noteReaders(i, e, readers)
		enqueue(readers)

		if e.Type == watch.EventDeleted {
			w.requeueOwnReader(t, e.Key)
		}
	})
	return t
}

// queryOf translates the options of a list for the tracker.
func (t *trackedInformer) queryOf(o *client.ListOptions) *reads.Query {
	q := &reads.Query{Namespace: o.Namespace}
	if o.LabelSelector != nil {
		q.Selectors = []labels.Selector{o.LabelSelector}
	}
	if o.FieldSelector != nil {
		for _, r := range o.FieldSelector.Requirements() {
			q.Fields = append(q.Fields, reads.Field{Index: t.indexOf(r.Field), Value: r.Value})
		}
	}
	return q
}

// indexOf returns the tracker's index for a field. It always returns the same
// pointer for a field, because the tracker compares indexes by identity.
func (t *trackedInformer) indexOf(field string) *reads.Index {
	valuesOf := func(object *wire.Object) (values []string, err error) {
		// The stock index has each value under a prefix for all namespaces, and
		// again under the object's own. A Query tests the namespace separately.
		prefixed, err := t.informer.IndexValues(fieldIndexPrefix+field, object)
		for _, value := range prefixed {
			if plain, isForAll := strings.CutPrefix(value, allNamespaces+"/"); isForAll {
				values = append(values, plain)
			}
		}
		return values, err
	}

	index, _ := t.indexes.LoadOrStore(field, &reads.Index{Name: field, Values: valuesOf})
	return index.(*reads.Index)
}

// Lacks implements reads.Stores.
func (t *trackedInformer) Lacks(name watch.Key) bool { return t.informer.Get(name) == nil }

// ListsNothing implements reads.Stores.
func (t *trackedInformer) ListsNothing(q *reads.Query) bool {
	// A mere namespace is always supported.
	terms, _ := termsOf(&client.ListOptions{Namespace: q.Namespace})
	for _, f := range q.Fields {
		terms = append(terms, fieldTerm(q.Namespace, f.Index.Name, f.Value))
	}

	found, err := t.informer.Select(terms, nil, 0)
	return err == nil && !slices.ContainsFunc(found, q.MatchesMetadata)
}
