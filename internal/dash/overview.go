package dash

import (
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
)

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
	s.Runs = s.Runs[:min(len(s.Runs), maxLast)]

	s.Attention, s.Notices = findProblems(&s, controllers)
	s.Notices = append(s.Notices, d.unobservedNotices(s.Controllers)...)
	s.Moves = lastMoves(controllers)
	s.Load = d.loadDocument()
	return s
}

// informerID returns a text that is different for each informer.
func informerID(s *dashapi.Informer) string {
	return s.Resource + " " + s.Version + " " + s.Scope + " " + s.Content
}

// informerList returns each informer once, even if several controllers use it.
// ids maps the result of informerID to the ID that users see.
func (d *Dashboard) informerList(now time.Time) (list []dashapi.Informer, ids map[string]string) {
	controllers, informers := d.controllersAndInformers()
	list = []dashapi.Informer{}
	ids = map[string]string{}
	ofResource := map[string]int{}
	add := func(s dashapi.Informer, samples []sample) {
		identity := informerID(&s)
		if ids[identity] != "" {
			return
		}
		ids[identity] = s.ID
		ofResource[s.Resource]++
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
	for _, l := range informers {
		for _, i := range l.status().Informers {
			s := informerDocument(i)
			s.Handlers = []dashapi.Handler{} // these handlers belong to no controller
			add(s, l.samples.all())
		}
	}

	// Only now is it known which informers share a resource, and so need their
	// scope in the ID.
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
	return list, ids
}

// status returns the complete document of a controller. ids comes from informerList.
func (r *recorder) status(now time.Time, ids map[string]string) dashapi.Controller {
	v := r.snapshot()
	c := v.status
	c.Counts = r.totals(c.Keys.Queued)

	// Until the controller starts, the objects of its own kind count as queued.
	// Their informer is the first one.
	informers := r.informers()
	queuesAllObjects := len(c.Leases) == 0 && !c.ForeignQueue
	if c.State == notStarted && len(informers) > 0 && queuesAllObjects {
		c.Keys.Queued = max(c.Keys.Queued, informers[0].Objects)
	}

	c.Handlers = []dashapi.Handler{}
	for _, i := range informers {
		h := dashapi.Handler{Informer: ids[informerID(&i)], Synced: i.Synced}
		for _, other := range i.Handlers {
			if other.Controller == v.handlers {
				h.Pending += other.Pending
				h.Delivered += other.Delivered
				h.Panics += other.Panics
			}
		}
		c.Handlers = append(c.Handlers, h)
		if c.State == notStarted && !i.Synced {
			c.WaitsFor = append(c.WaitsFor, h.Informer)
		}
	}

	samples := r.samples.all()
	c.History = history(samples)
	if before, ok := rateBaseline(samples, now); ok {
		c.PerSecond = ratesBetween(before.counts, c.Counts, now.Sub(before.time))
	}

	r.mu.Lock()
	c.LastHandled = r.handled
	hasStopped := r.stopped
	r.mu.Unlock()
	switch {
	case hasStopped:
		c.State = stopped
	case c.State == "":
		c.State = workState(v, &c, trendOf(samples, &c, now))
	}
	return c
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
