package dash

import (
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
)

// This file builds the overview, which the page receives once a second: all
// controllers and informers, their last runs, and their problems.

// controllersAndInformers returns the controllers and informers, in the order
// in which they were added.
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
	s.Server, _ = d.server.Load().(string)
	if d.options.Actions {
		s.Actions = append(s.Actions, "requeue")
	}

	for _, r := range controllers {
		s.Controllers = append(s.Controllers, r.status(now, ids))
		s.Runs = append(s.Runs, r.lastRuns()...)
	}
	slices.SortStableFunc(s.Runs, func(a, b dashapi.Run) int { return b.Ended.Compare(a.Ended) })
	s.Runs = s.Runs[:min(len(s.Runs), maxLastRuns)]

	s.Attention, s.Notices = findProblems(&s, controllers)
	s.Notices = append(s.Notices, d.unobservedNotices(s.Controllers)...)
	s.Moves = lastMoves(controllers)
	s.Load = d.loadDocument()
	return s
}

// informerID returns the key by which the dashboard tells informers apart. Those
// with the same kind, selection and content count as one. It is not the shorter
// dashapi.Informer.ID that users see.
func informerID(s *dashapi.Informer) string {
	return s.Resource + " " + s.Version + " " + s.Scope + " " + s.Content
}

// informerList returns each informer once, even if several controllers use it.
// ids maps the result of informerID to the ID that users see.
func (d *Dashboard) informerList(now time.Time) (list []dashapi.Informer, ids map[string]string) {
	controllers, informers := d.controllersAndInformers()
	list = []dashapi.Informer{}
	ids = map[string]string{}
	add := func(s dashapi.Informer, samples []sample) {
		identity := informerID(&s)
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
		for _, s := range r.informers() {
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

// qualifyInformerIDs extends the IDs, in both list and ids, by what tells the
// informers apart: the scope if several share a resource, and the content.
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
			ids[informerID(s)] = s.ID
		}
	}
}

// status returns the complete document of a controller. ids comes from informerList.
func (r *recorder) status(now time.Time, ids map[string]string) dashapi.Controller {
	snap := r.snapshot()
	doc := snap.status
	doc.Counts = r.totals(doc.Keys.Queued)

	// Until the controller starts, the objects of its own kind count as queued.
	// Their informer is the first one. That does not hold with Leases, where
	// other processes may get the objects, nor if another library decides what to
	// queue.
	informers := r.informers()
	queuesAllObjects := len(doc.Leases) == 0 && !doc.ForeignQueue
	if doc.State == notStarted && len(informers) > 0 && queuesAllObjects {
		doc.Keys.Queued = max(doc.Keys.Queued, informers[0].Objects)
	}

	doc.Handlers = []dashapi.Handler{}
	for _, i := range informers {
		h := sumHandlers(&i, snap.handlerName)
		h.Informer = ids[informerID(&i)]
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
	hasStopped := r.stopped
	r.mu.Unlock()
	switch {
	case hasStopped:
		doc.State = stopped
	case doc.State == "":
		// The snapshot found nothing that keeps the controller from working.
		doc.State = workState(snap, &doc, trendOf(samples, &doc, now))
	}
	return doc
}

// sumHandlers adds up those event handlers of an informer that have a given name.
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

// lastRuns returns the last runs of all keys.
func (r *recorder) lastRuns() []dashapi.Run {
	r.mu.Lock()
	last := slices.Clone(r.last)
	r.mu.Unlock()

	var runs []dashapi.Run
	for _, run := range last {
		runs = append(runs, r.runDocument(run))
	}
	return runs
}
