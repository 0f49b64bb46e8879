package dash

import (
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
)

// controllersAndInformers returns the controllers and informers, in the order in which they were
// added.
func (d *Dashboard) controllersAndInformers() ([]*recorder, []*standaloneInformer) {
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
		Schema: dashapi.Schema, Time: now, Program: d.options.Program, Started: d.started,
		Actions: []string{}, Attention: []dashapi.Attention{}, Informers: informers, Controllers: []dashapi.Controller{}, Runs: []dashapi.Run{},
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
	s.Attention = d.findProblems(&s, controllers)
	s.Load = d.loadDocument()
	return s
}

// informerID returns a text that is different for each informer.
func informerID(s *dashapi.Informer) string {
	return s.Resource + " " + s.Version + " " + s.Scope + " " + s.Content
}

// informerList returns each informer once, also if several controllers use it. ids
// has the IDs by identity.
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
		s := informerDocument(l.status())
		s.Handlers = []dashapi.Handler{} // these handlers belong to no controller
		add(s, l.samples.all())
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
	return list, ids
}

// status completes the status of a controller. ids are those of informers, by identity.
func (r *recorder) status(now time.Time, ids map[string]string) dashapi.Controller {
	v := r.snapshot()
	c := v.status
	c.Counts = r.totals(c.Keys.Queued)
	informers := r.informers()
	if c.State == notStarted && len(informers) > 0 && len(c.Leases) == 0 {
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
		elapsed := now.Sub(before.time)
		c.PerSecond = dashapi.Rates{
			Queued:   rate(c.Counts.Queued, before.counts.Queued, elapsed),
			Runs:     rate(c.Counts.Runs, before.counts.Runs, elapsed),
			Failures: rate(c.Counts.Failures, before.counts.Failures, elapsed),
		}
	}
	r.mu.Lock()
	c.LastHandled = r.handled
	stopped := r.stopped
	r.mu.Unlock()
	switch {
	case stopped:
		c.State = "stopped"
	case c.State != "":
	case c.Keys.Running+c.Keys.Queued == 0:
		c.State = "idle"
	case isFallingBehind(samples, &c, now):
		c.State = "behind"
	default:
		c.State = "keeping-up"
	}
	return c
}

// window is the time for which behind compares the numbers of queued keys and
// runs.
const window = 5 * time.Minute

// isFallingBehind reports whether a controller is too slow: the oldest key has waited for more
// than ten seconds, and more keys were queued than run in the window. A key that has
// waited for longer than the window is enough, too.
func isFallingBehind(list []sample, c *dashapi.Controller, now time.Time) bool {
	waited := now.Sub(c.OldestQueued)
	switch {
	case c.OldestQueued.IsZero() || waited <= 10*time.Second || len(list) == 0:
		return false
	case waited > window:
		return true
	}
	var before dashapi.ControllerCounts // of a controller that is younger than the window
	if i := len(list) - int(window/step); i > 0 {
		before = list[i].counts
	}
	return c.Counts.Queued+before.Runs > c.Counts.Runs+before.Queued
}

// countKey counts a key in its state.
func countKey(c *dashapi.KeyCounts, k *keyEntry) {
	if k.isRetried() {
		c.Failing++
	}
	switch k.State {
	case running:
		c.Running++
	case queued:
		c.Queued++
	case retrying:
		c.Retrying++
	case parked:
		c.Parked++
	case scheduled:
		c.Scheduled++
	case waiting:
		c.Waiting++
	case done:
		c.Done++
	case skipped:
		c.Skipped++
	case elsewhere:
		c.Elsewhere++
	}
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
