package dash

import (
	"slices"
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
	fleet := d.surveyInformers(now)
	informers, ids := fleet.sums()
	// The lists start out empty rather than nil, so that they are encoded as []
	// and not as null.
	s := dashapi.Status{
		Schema:      dashapi.Schema,
		Time:        now,
		Program:     d.options.Program,
		Started:     d.started,
		Server:      d.versionOf(fleet.hosts),
		Actions:     []string{},
		Attention:   []dashapi.Attention{},
		Informers:   informers,
		Controllers: []dashapi.Controller{},
		Runs:        []dashapi.Run{},
	}
	if fleet.hosts.IsFleet() {
		s.Clusters = len(fleet.hosts)
	}
	if d.options.Actions {
		s.Actions = append(s.Actions, "requeue")
	}

	for _, r := range controllers {
		doc := r.controllerDocument(now, ids)
		if fleet.hosts.IsFleet() {
			doc.Host = r.controller.Status().Host
		}
		s.Controllers = append(s.Controllers, doc)
		s.Runs = append(s.Runs, r.lastRunDocuments()...)
	}
	slices.SortStableFunc(s.Runs, func(a, b dashapi.Run) int { return b.Ended.Compare(a.Ended) })
	s.Runs = s.Runs[:min(len(s.Runs), maxLastRuns)]

	// The problems are derived from the informers and controllers above.
	var ofInformers []dashapi.Attention
	if fleet.hosts.IsFleet() {
		ofInformers = clusterProblems(fleet, &s, ids)
	} else {
		ofInformers = informerProblems(s.Informers, s.Controllers, now)
	}
	s.Attention, s.Notices = findProblems(&s, ofInformers, controllers)
	s.Notices = append(s.Notices, d.unobservedNotices(fleet.caches, s.Controllers)...)
	s.Moves = lastMoves(controllers)
	s.Load = d.loadDocument()
	return s
}

// controllerDocument returns the complete document of a controller. It starts
// from the cached snapshot, and adds the current totals, the event handlers,
// the rates and the state. ids comes from survey.sums.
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
