package dash

import (
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
)

// This file builds the overview, which the page receives once a second: all
// controllers and informers, the last runs (reconciles), and the problems.

// controllersAndInformers returns copies of d.controllers and d.informers,
// which the caller can use without holding mu.
func (d *Dashboard) controllersAndInformers() ([]*recorder, []*informerSet) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.controllers), slices.Clone(d.informers)
}

// stateDocument returns the document of /api/state.
func (d *Dashboard) stateDocument() dashapi.Status {
	now := time.Now()
	controllers, _ := d.controllersAndInformers()
	informers, ids := d.informerList(now)
	// The lists start out empty rather than nil, so that they are encoded as []
	// and not as null.
	s := dashapi.Status{
		Schema:      dashapi.Schema,
		Time:        now,
		Program:     d.options.Program,
		Started:     d.started,
		Actions:     []string{},
		Attention:   []dashapi.Attention{},
		Informers:   informers,
		Controllers: []dashapi.Controller{},
		Runs:        []dashapi.Run{},
	}
	s.Server, _ = d.server.Load().(string) // "" until the server has answered
	if d.options.Actions {
		s.Actions = append(s.Actions, "requeue")
	}

	for _, r := range controllers {
		s.Controllers = append(s.Controllers, r.controllerDocument(now, ids))
		s.Runs = append(s.Runs, r.lastRunDocuments()...)
	}
	slices.SortStableFunc(s.Runs, func(a, b dashapi.Run) int { return b.Ended.Compare(a.Ended) })
	s.Runs = s.Runs[:min(len(s.Runs), maxLastRuns)]

	// The problems are derived from the informers and controllers above.
	s.Attention, s.Notices = findProblems(&s, controllers)
	s.Notices = append(s.Notices, d.unobservedNotices(s.Controllers)...)
	s.Moves = lastMoves(controllers)
	s.Load = d.loadDocument()
	return s
}

// informerIdentity returns the string by which the dashboard tells informers
// apart. Informers with the same resource, version, selection and content count
// as one. The identity is internal, and users see the shorter
// dashapi.Informer.ID instead.
func informerIdentity(s *dashapi.Informer) string {
	return s.Resource + " " + s.Version + " " + s.Scope + " " + s.Content
}

// informerList returns the document of each informer once, even if several
// controllers use it. ids maps each informerIdentity to the ID that users see.
func (d *Dashboard) informerList(now time.Time) (list []dashapi.Informer, ids map[string]string) {
	controllers, informers := d.controllersAndInformers()
	list = []dashapi.Informer{}
	ids = map[string]string{}
	add := func(s dashapi.Informer, samples []sample) {
		identity := informerIdentity(&s)
		if ids[identity] != "" {
			return
		}
		ids[identity] = s.ID
		if before, ok := rateBaseline(samples, now); ok {
			s.EventsPerSecond = rate(s.Counts.Events, before.events[identity], now.Sub(before.time))
		}
		list = append(list, s)
	}

	for _, r := range controllers {
		samples := r.samples.all()
		for _, s := range r.informerDocuments() {
			add(s, samples)
		}
	}
	for _, set := range informers {
		for _, i := range set.status().Informers {
			s := informerDocument(i)
			s.Handlers = []dashapi.Handler{} // these handlers belong to no controller
			add(s, set.samples.all())
		}
	}

	qualifyInformerIDs(list, ids)
	return list, ids
}

// qualifyInformerIDs extends the IDs in both list and ids, so that users can
// tell the informers of one resource apart. It appends the selection (Scope) if
// several informers have the same resource, and the Content if an informer does
// not cache whole objects. For example, "pods" may become "pods (namespace
// shop, metadata only)".
func qualifyInformerIDs(list []dashapi.Informer, ids map[string]string) {
	ofResource := map[string]int{}
	for _, s := range list {
		ofResource[s.Resource]++
	}

	for i := range list {
		s := &list[i]
		var details []string
		if ofResource[s.Resource] > 1 {
			details = append(details, s.Scope)
		}
		if s.Content != "" {
			details = append(details, s.Content)
		}
		if len(details) > 0 {
			s.ID += " (" + strings.Join(details, ", ") + ")"
			ids[informerIdentity(s)] = s.ID
		}
	}
}

// controllerDocument returns the complete document of a controller. It starts
// from the cached snapshot, and adds the current totals, the event handlers,
// the rates and the state. ids comes from informerList.
func (r *recorder) controllerDocument(now time.Time, ids map[string]string) dashapi.Controller {
	snap := r.snapshot()
	if !snap.isStopping && r.isStopping() {
		// The snapshot of a long queue may be reused for longer than the stop takes.
		r.invalidateSnapshot()
		snap = r.snapshot()
	}
	doc := snap.status
	doc.Counts = r.totals(doc.Keys.Queued)

	// Before a controller starts, its queue may not hold its objects yet,
	// although each of them is going to be reconciled. So count them as queued.
	// The informer of the controller's own kind is the first one. This does not
	// apply with leader election, where other processes may get the objects, nor
	// if another library decides what to queue.
	informers := r.informerDocuments()
	queuesAllObjects := len(doc.Leases) == 0 && !doc.ForeignQueue
	if doc.State == notStarted && len(informers) > 0 && queuesAllObjects {
		doc.Keys.Queued = max(doc.Keys.Queued, informers[0].Objects)
	}

	doc.Handlers = []dashapi.Handler{}
	for _, i := range informers {
		h := sumHandlers(&i, snap.handlerName)
		h.Informer = ids[informerIdentity(&i)]
		doc.Handlers = append(doc.Handlers, h)
		if doc.State == notStarted && !i.Synced {
			doc.WaitsFor = append(doc.WaitsFor, h.Informer)
		}
	}

	samples := r.samples.all()
	doc.History = chartOf(samples)
	if before, ok := rateBaseline(samples, now); ok {
		doc.PerSecond = ratesBetween(before.counts, doc.Counts, now.Sub(before.time))
	}

	r.mu.Lock()
	doc.LastHandled = r.lastHandled
	r.mu.Unlock()

	switch {
	case r.hasFinished():
		doc.State = stopped
	case snap.isStopping:
		doc.State = stopping
	case doc.State == "":
		// The snapshot found nothing that keeps the controller from working.
		doc.State = workState(snap, &doc, trendOf(samples, &doc, now))
	}
	return doc
}

// sumHandlers adds up the event handlers that the named controller has on an
// informer. Synced is taken from the informer itself.
func sumHandlers(i *dashapi.Informer, name string) dashapi.Handler {
	h := dashapi.Handler{Synced: i.Synced}
	for _, other := range i.Handlers {
		if other.Controller == name {
			h.Pending += other.Pending
			h.Delivered += other.Delivered
			h.Panics += other.Panics
		}
	}
	return h
}

// lastRunDocuments returns the last runs of all keys of the controller, the
// newest last.
func (r *recorder) lastRunDocuments() []dashapi.Run {
	r.mu.Lock()
	last := slices.Clone(r.last)
	r.mu.Unlock()

	// runDocument takes mu itself, and may be slow.
	var runs []dashapi.Run
	for _, run := range last {
		runs = append(runs, r.runDocument(run))
	}
	return runs
}
