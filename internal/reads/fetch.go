package reads

import (
	"context"
	"errors"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/watch"
)

// This file fetches objects for Kind.Complete, if their informer knows only
// that they exist: see demand.go. It plans the requests, and lets concurrent
// reconciles that want the same objects share one. Even a single object is
// fetched by a list, which needs no permission beyond those of the informer.

// plan is one list request, for the content of some objects of an informer.
type plan struct {
	informer *Source

	// target narrows the informer's selection to one object, or to a namespace if
	// it has no name. The zero key does not narrow it.
	target watch.Key

	// labelSelector narrows the selection further, unless it is "".
	labelSelector string

	// wanted holds the objects to fetch as the informer has them, which is without
	// their content. Any other objects in the response are discarded.
	wanted []*wire.Object
}

const (
	// fewObjects is the largest number of objects that are always fetched one by
	// one.
	fewObjects = 8

	// maxListedPerWanted is how many objects a list may return for each one that is
	// wanted. Beyond that, the objects are fetched one by one. The server cannot
	// select by owner, so the list for ten children may return a whole namespace.
	maxListedPerWanted = 50
)

// planFetches returns the requests for some objects of an informer. q is the
// query that has found them. It may be nil if there are at most fewObjects.
//
// For example, 20 wanted objects take one list if that would return at most
// 1,000 objects, and otherwise 20 requests.
func planFetches(i *Source, wanted []*wire.Object, q *Query) (plans []plan) {
	if len(wanted) <= fewObjects {
		return planOneByOne(i, wanted)
	}
	if q.Namespace != "" || i.Scope().IsAll() {
		return planFetchesIn(i, wanted, q)
	}

	// The query is for all namespaces, but the informer caches only some. A list of
	// all namespaces may be forbidden, or much larger than needed, so plan each
	// namespace by itself.
	byNamespace := map[string][]*wire.Object{}
	for _, object := range wanted {
		namespace := object.Key().Namespace
		byNamespace[namespace] = append(byNamespace[namespace], object)
	}
	for namespace, objects := range byNamespace {
		narrow := *q
		narrow.Namespace = namespace
		plans = append(plans, planFetchesIn(i, objects, &narrow)...)
	}
	return plans
}

// planFetchesIn returns a single list of q.Namespace, which may be "" for all
// namespaces, if that is worthwhile. Otherwise it plans a request for each object.
func planFetchesIn(i *Source, wanted []*wire.Object, q *Query) []plan {
	q = q.widened()
	if len(wanted) <= fewObjects || countListed(i, q) > maxListedPerWanted*len(wanted) {
		return planOneByOne(i, wanted)
	}

	var selectors []string
	for _, selector := range q.Selectors {
		if !selector.Empty() {
			selectors = append(selectors, selector.String())
		}
	}
	return []plan{{
		informer:      i,
		target:        watch.Key{Namespace: q.Namespace},
		labelSelector: strings.Join(selectors, ","),
		wanted:        wanted,
	}}
}

// planOneByOne returns a request for each object.
func planOneByOne(i *Source, wanted []*wire.Object) (plans []plan) {
	for at, object := range wanted {
		plans = append(plans, plan{informer: i, target: object.Key(), wanted: wanted[at : at+1]})
	}
	return plans
}

// countListed predicts from the informer's store how many objects the server
// would send for a query. The server can apply only the namespace and the
// labels.
func countListed(i *Source, q *Query) (count int) {
	candidates := i.Store().All()
	if q.Namespace != "" {
		candidates = i.Store().Indexed(informer.NamespaceIndex, q.Namespace)
	}
	byLabels := Query{Selectors: q.Selectors}
	for object := range candidates {
		if byLabels.MatchesMetadata(object) {
			count++
		}
	}
	return count
}

// requestID is equal for plans that can share a request. It covers the versions
// of the wanted objects, because a request in flight may return an older state
// than the informer has received since.
type requestID struct {
	informer *Source
	wanted   hash
}

func (p *plan) id() requestID {
	id := requestID{informer: p.informer, wanted: hash(0).with(p.labelSelector)}
	for _, object := range p.wanted {
		// The hashes are added up, so that the order of the objects does not
		// matter.
		id.wanted += hash(0).with(object.String())
	}
	return id
}

// request is a plan that is being carried out by a goroutine of its own.
// Kind.requests has it until it fails, or its last waiter has left.
type request struct {
	// waiters counts the calls of fetchShared that are between join and leave.
	// Tracker.mu guards it.
	waiters int

	cancel context.CancelFunc

	// done is closed when objects and err hold the result of Kind.fetch. They do
	// not change after that.
	done    chan struct{}
	objects map[watch.Key]*wire.Object
	err     error
}

// fetchShared carries out a plan, or waits for an equal request that is in
// flight. It keeps the objects for the record's read. The result is that of
// fetch, and must not be modified, because other waiters get the same map.
func (k *Kind) fetchShared(
	ctx context.Context, record Record, p plan,
) (map[watch.Key]*wire.Object, error) {
	id := p.id()
	r := k.join(ctx, id, p)

	// Leave only after the objects are kept, so that a later reconcile finds
	// either the request or its result.
	defer k.leave(id, r)
	select {
	case <-r.done:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if r.err != nil {
		return nil, r.err
	}

	for _, wanted := range p.wanted {
		if object := r.objects[wanted.Key()]; object != nil {
			k.keep(record, &keptContent{object: object, asked: wanted.Version(), reads: map[*read]bool{}})
		}
	}
	return r.objects, nil
}

// join adds a waiter to a request, and starts the request if necessary. The
// request inherits the values of ctx, but not its end, because other waiters
// may still need the result. It is canceled when its last waiter leaves.
func (k *Kind) join(ctx context.Context, id requestID, p plan) *request {
	k.tracker.mu.Lock()
	defer k.tracker.mu.Unlock()
	r := k.requests[id]
	if r == nil {
		r = &request{done: make(chan struct{})}
		ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
		k.requests[id] = r
		go k.runRequest(ctx, id, r, p)
	}

	r.waiters++
	return r
}

// runRequest sets the result of a request. A failed request is removed at once,
// so that the next reconcile tries again.
func (k *Kind) runRequest(ctx context.Context, id requestID, r *request, p plan) {
	defer close(r.done)
	r.objects, r.err = k.fetch(ctx, p)
	if r.err != nil {
		k.tracker.mu.Lock()
		defer k.tracker.mu.Unlock()
		k.removeRequest(id, r)
	}
}

// leave removes a waiter from a request. The last one cancels the request, and
// waits for its goroutine.
func (k *Kind) leave(id requestID, r *request) {
	k.tracker.mu.Lock()
	r.waiters--
	isLast := r.waiters == 0
	if isLast {
		k.removeRequest(id, r)
	}
	k.tracker.mu.Unlock()

	// Wait without the lock, because the goroutine takes it when the request fails.
	if isLast {
		r.cancel()
		<-r.done
	}
}

// removeRequest keeps later reconciles from joining r. The caller holds
// Tracker.mu.
func (k *Kind) removeRequest(id requestID, r *request) {
	// If r has failed, a new request may already have taken its place.
	if k.requests[id] == r {
		delete(k.requests, id)
	}
}

// fetch sends the request of a plan. The result has an entry for each wanted
// object, which is nil if the server has not sent it.
func (k *Kind) fetch(ctx context.Context, p plan) (map[watch.Key]*wire.Object, error) {
	objects := map[watch.Key]*wire.Object{}
	for _, wanted := range p.wanted {
		objects[wanted.Key()] = nil
	}

	// Ask for what the informer selects, narrowed by the plan, but with the content
	// of the objects.
	watched := p.informer.Content
	o := listwatch.Narrow(watched.Options(), p.target, p.labelSelector)
	o.IdentityOnly = false
	o.MetadataOnly = k.options.MetadataOnly
	narrowed := listwatch.New(watched.Client(), watched.Kind(), o)
	version, err := narrowed.Fetch(ctx, func(object *wire.Object) {
		if _, isWanted := objects[object.Key()]; isWanted {
			// Fetch's object is valid only during this call.
			object = object.Clone()
			objects[object.Key()] = object
		}
	})

	// A deleted object yields an empty list, so a NotFound error is about the
	// kind, or comes from a proxy. Keep only the text of the error, because
	// callers that recognize NotFound would conclude that the object does not
	// exist.
	if apierrors.IsNotFound(err) {
		err = errors.New(err.Error())
	}
	if err != nil {
		return nil, err
	}

	// assumeResult writes "identities", which are objects without their
	// content. That suits only an informer that stores its objects in the same
	// form.
	if watched.Options().IdentityOnly {
		if err := p.assumeResult(objects, version); err != nil {
			return nil, err
		}
	}
	return objects, nil
}

// assumeResult tells the informer's store about the objects that the server has
// in a different version, or no longer has. The store then shows that state
// until its watch catches up, as it does for the response to a write. Otherwise
// a later read could return an older state than this one has. version is the
// resourceVersion of the list.
func (p *plan) assumeResult(objects map[watch.Key]*wire.Object, version string) error {
	for _, asked := range p.wanted {
		object := objects[asked.Key()]
		switch {
		case object == nil && p.labelSelector != "":
			// The object may still exist, with other labels.
		case object == nil:
			p.informer.AssumeAbsence(asked.Key(), wire.ParseVersion(version).Number())
		case object.Version() != asked.Version():
			identity, err := listwatch.IdentityOf(object)
			if err != nil {
				return err
			}
			p.informer.Assume(identity)
		}
	}
	return nil
}
