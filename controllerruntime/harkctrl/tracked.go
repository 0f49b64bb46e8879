package harkctrl

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// This file implements WrapOptions.Reads: an object is reconciled again when
// something that its reconcile has read changes. Such reads, and their kinds,
// are called "tracked". For example, if Secrets are tracked, and the reconcile
// of web/app gets the Secret web/token:
//
//  1. The cache finds the reconcileCall in the context of Get, and calls recordGet.
//  2. On the first such read, startTracking adds a handler to the informer of
//     Secrets.
//  3. The Wrapper's reads.Tracker notes that web/app has read web/token.
//  4. When web/token changes, the handler asks the tracker for its readers, and
//     adds web/app to the controller's queue.

// reconcileCall is one call of the Reconciler of a Wrapper. The cache finds it
// in the context of a read. Any other read has a nil *reconcileCall, whose
// methods record nothing.
type reconcileCall struct {
	wrapper *Wrapper
	key     watch.Key // the object that is reconciled
	reads   reads.Run // identifies the call to the Wrapper's tracker

	// secrets collects the Secrets that the call reads or writes, so that their
	// values can be removed from its error before the dashboard shows it. It is nil
	// unless the manager has observers.
	secrets *telemetry.Secrets

	// writtenVersion is the resourceVersion of the call's last write to its own
	// object. It stays 0 unless the manager has observers.
	writtenVersion atomic.Uint64
}

// callKey is the context key of a *reconcileCall.
type callKey struct{}

// callOf returns the reconcileCall in a context, or nil.
func callOf(ctx context.Context) *reconcileCall {
	call, _ := ctx.Value(callKey{}).(*reconcileCall)
	return call
}

// noteRead is called with the objects that a read from i returns, whether or
// not their kind is tracked. It adds any Secrets among them to call.secrets. If
// they include the reconciled object, and i is not an informer of
// WrapOptions.For, it also calls requeueOnDeletion.
func (call *reconcileCall) noteRead(i *dropin.SharedIndexInformer, objects ...*wire.Object) {
	if call == nil {
		return
	}

	if call.secrets != nil {
		call.secrets.Add(new(i.Kind()), objects...)
	}

	w := call.wrapper
	isOwn := func(o *wire.Object) bool { return o.Key() == call.key }
	isOwnKind := i.Kind().GVK.GroupKind() == w.kind.GroupKind()
	hasOwnObject := isOwnKind && slices.ContainsFunc(objects, isOwn)
	if hasOwnObject && !slices.Contains(w.primaryInformers(), i) {
		w.requeueOnDeletion(i, call.key)
	}
}

// requeueOnDeletion arranges for an object to be reconciled again when it
// leaves the informer i. It does nothing unless the reads of the kind are
// tracked.
//
// It is for a Reconciler that reads its own object in another form than that of
// WrapOptions.For, for example unstructured instead of typed. The two forms
// have separate informers and watches. If i lags behind, the reconcile for a
// deletion still finds the object in i, and so must be repeated. The tracker
// cannot arrange that, because it forgets a key as soon as the informer of For
// loses the object.
func (w *Wrapper) requeueOnDeletion(i *dropin.SharedIndexInformer, name watch.Key) {
	w.mu.Lock()
	tracked := w.trackedInformers[i]
	w.mu.Unlock()
	if tracked == nil {
		return
	}

	// The handler may have seen the deletion since the read. Register first and
	// look afterwards, so that either the handler or this check queues the key.
	tracked.awaitingDeletion.Store(name, nil)
	if _, exists := i.Core().Store().Get(name); !exists {
		w.requeueIfAwaitingDeletion(tracked, name)
	}
}

// requeueIfAwaitingDeletion queues a key if requeueOnDeletion has registered it, and removes
// the registration.
func (w *Wrapper) requeueIfAwaitingDeletion(t *trackedInformer, name watch.Key) {
	if _, hasRead := t.awaitingDeletion.LoadAndDelete(name); hasRead {
		w.enqueue(name)
	}
}

// recordGet makes the reconciled object depend on the object with this key. It
// must be called before the read, so that no change is lost in between. The
// informer may be nil. The result identifies the read to the tracker, and is
// zero if the read is not tracked.
func (call *reconcileCall) recordGet(
	c *harkCache, i *dropin.SharedIndexInformer, key client.ObjectKey,
) reads.Record {
	tracked := call.track(c, i)
	if tracked == nil {
		return reads.Record{}
	}

	// The reconciled object itself is not tracked, because the predicates of the
	// controller's own watch decide which of its changes cause a reconcile.
	name := storeKey(i, key)
	isOwnObject := name == call.key && slices.Contains(call.wrapper.primaryInformers(), i)
	if isOwnObject {
		return reads.Record{}
	}
	return tracked.reads.RecordGet(call.reads, name)
}

// recordList is like recordGet, for a list.
func (call *reconcileCall) recordList(
	c *harkCache, i *dropin.SharedIndexInformer, o *client.ListOptions,
) reads.Record {
	tracked := call.track(c, i)
	if tracked == nil {
		return reads.Record{}
	}
	return tracked.reads.RecordList(call.reads, tracked.queryOf(o))
}

// storeKey returns the key under which an informer stores an object. Like
// controller-runtime, it ignores the namespace for a cluster-scoped kind.
func storeKey(i *dropin.SharedIndexInformer, key client.ObjectKey) watch.Key {
	if !i.Selection().Namespaced() {
		key.Namespace = ""
	}
	return watch.Key(key)
}

// track returns the trackedInformer for i, and creates it at the first read. It
// returns nil unless the reads of the informer's kind are tracked.
func (call *reconcileCall) track(c *harkCache, i *dropin.SharedIndexInformer) *trackedInformer {
	if call == nil || i == nil {
		return nil
	}
	w := call.wrapper
	if w.modeByKind[i.Kind().GVK.GroupKind()] == untracked {
		return nil
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.trackedInformers[i] == nil {
		w.forgetStoppedInformers()
		w.trackedInformers[i] = w.startTracking(c, i)
	}
	return w.trackedInformers[i]
}

// forgetStoppedInformers drops the informers that the cache has removed. The
// caller holds mu.
func (w *Wrapper) forgetStoppedInformers() {
	for i, tracked := range w.trackedInformers {
		if i.IsStopped() {
			tracked.removeHandler()
			delete(w.trackedInformers, i)
		}
	}
}

// trackedInformer is an informer of a tracked kind, with a handler that queues
// the readers of each changed object. It implements reads.Stores, through which
// the tracker looks at the informer's content.
type trackedInformer struct {
	informer      *dropin.SharedIndexInformer
	reads         *reads.Kind // the tracker's record of the reads from informer
	removeHandler func()      // removes the handler of startTracking

	// indexes maps the name of a field to its *reads.Index.
	indexes sync.Map

	// awaitingDeletion is the set of the watch.Keys that requeueOnDeletion has registered.
	// A key stays until its object leaves the informer.
	awaitingDeletion sync.Map
}

// startTracking registers an informer with the tracker, and adds a handler to
// it that queues the readers of each changed object. The caller holds mu.
func (w *Wrapper) startTracking(c *harkCache, i *dropin.SharedIndexInformer) *trackedInformer {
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

	// A reconcile may have read the result of a write before the watch delivered
	// it. If the watch then fails for a long time, no event may ever follow for
	// that state. Without an event, its readers cannot be looked up, so all are
	// queued.
	enqueueAll := func() { enqueue(w.tracker.AllReaders()) }

	t.removeHandler = w.addHandler(i, enqueueAll, func(e informer.Event) {
		// Initial events describe what the informer held when this handler was
		// added. Every tracked read comes after that, so none can have missed them.
		if e.Cause == watch.CauseInitial {
			return
		}

		// If the object was fetched on demand, free its content unless that is
		// current.
		t.reads.DropOutdated(e.Key)
		readers, _ := t.reads.Readers(e) // the PanicHandlers have seen the failure of an index
		w.observed.Load().noteReaders(i, e, readers)
		enqueue(readers)

		if e.Type == watch.EventDeleted {
			w.requeueIfAwaitingDeletion(t, e.Key)
		}
	})
	return t
}

// queryOf translates the options of a list for the tracker.
func (t *trackedInformer) queryOf(o *client.ListOptions) *reads.Query {
	q := &reads.Query{Namespace: o.Namespace}
	if selector := labelSelectorOf(o); selector != nil {
		q.Selectors = []labels.Selector{selector}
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
		// controller-runtime's index has each value twice: with a prefix for all
		// namespaces, and with the object's own namespace (see fieldTerm). The
		// tracker needs the plain value once, because a Query tests the namespace
		// separately.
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
	// termsOf supports any list that has only a namespace.
	terms, _ := termsOf(&client.ListOptions{Namespace: q.Namespace})
	for _, f := range q.Fields {
		terms = append(terms, fieldTerm(q.Namespace, f.Index.Name, f.Value))
	}

	found, err := t.informer.Select(terms, nil, dropin.NoLimit)
	return err == nil && !slices.ContainsFunc(found, q.MatchesMetadata)
}
