package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
)

// In a random history a busy worker or a fault can explain any delay. So a
// probe measures times and requests before the history begins: the controller
// is at rest, reconciles take no time, and one key follows a script.

var (
	probed      = id{parents, namespaces[0], "n0"}
	bystander   = id{parents, namespaces[0], "other"}
	probedChild = id{children, probed.namespace, probed.name}
	probedInput = id{inputs, probed.namespace, probed.name}

	probes = []func(*probe){
		(*probe).requeue, (*probe).loop, (*probe).flap,
		(*probe).failAndWrite, (*probe).loseResponse, (*probe).failWatch,
	}
	childProbes = []func(*probe){(*probe).stepByChild, (*probe).loseResponseOfChild, (*probe).overtake}
)

// paceRest is how long a key pauses after combination.PaceBurst reconciles that
// its own changes have caused.
const paceRest = time.Second

// script says what the next reconciles of the probed key do. history.mu guards it.
type script struct {
	runs    int // that are left
	outcome string
	lasts   time.Duration // after its reads
	// write is the sort of write that each reconcile makes, or "" for none. It
	// changes the parent, or probedChild if writesChild is set.
	write         string
	writesChild   bool
	losesResponse bool
	responseDelay time.Duration

	calls []*reconcile // that have followed the script
	// hasWarned is set when the log says that a reconcile goes on without a write.
	hasWarned bool
}

// begin returns the outcome of a reconcile, and how long it lasts.
func (s *script) begin(call *reconcile) (outcome string, lasts time.Duration) {
	if call.parent.id != probed || s.runs == 0 {
		return succeeded, 0
	}

	s.runs--
	s.calls = append(s.calls, call)
	return s.outcome, s.lasts
}

func (s *script) writesOf(call *reconcile, related []state) []*ownWrite {
	if s.write == "" || !slices.Contains(s.calls, call) {
		return nil
	}

	object := call.parent
	if s.writesChild {
		object = related[slices.IndexFunc(related, func(o state) bool { return o.id == probedChild })]
	}

	w := &ownWrite{
		sort:          s.write,
		from:          object,
		to:            object,
		losesResponse: s.losesResponse,
		responseDelay: s.responseDelay,
	}
	flip(&w.to)
	return []*ownWrite{w}
}

// probe is one measurement.
type probe struct {
	*scenario
	worker *replica // that has the probed key
	// latency is the time that the user's filters and observers and Debounce may
	// put between a change and its reconcile.
	latency time.Duration
	// smallRequests is the number of requests for single objects that Hark may
	// send. It may send no others. A negative number turns the check off.
	smallRequests int
}

// probe runs one probe for each kind that the controller reads, unless requeues
// of all keys or moving shards would disturb it.
func (s *scenario) probe() {
	sharesShards := s.Shards > 1 && s.Replicas > 1
	mayRequeueAll := s.Resync > 0 || s.FailingMapping && s.Writes
	if mayRequeueAll || sharesShards || !s.inScope(probed.namespace) {
		return
	}

	if s.Mapping != "" {
		s.measure((*probe).changeInputAfterRead, probedInput)
	}
	if hasSlowFilter := slices.Contains(s.Filters, children) && s.MappingTime > 0; s.Owns && !hasSlowFilter {
		s.measure(pick(s.random, childProbes...), probedChild)
	}
	s.measure(pick(s.random, probes...))
	s.probeLiveness()

	// Renewing Leases for ten hours would take too long.
	if s.Shards == 0 && s.random.oneIn(8) {
		s.measure((*probe).resync)
	}
}

// measure relates some objects to the probed key, waits for rest, and runs a probe.
func (s *scenario) measure(run func(*probe), related ...id) {
	// Unless they are calm, reconciles might delete the related objects.
	s.locked(func() { s.calm = true })
	for _, i := range append([]id{probed, bystander}, related...) {
		s.edit(i, func(o *state) {
			flip(o) // another writer's change resets the pace
			o.excluded = false
			o.target = i.name
		})
	}

	s.rest()
	if s.hasFailed() {
		return
	}

	// A patch that adds the finalizer during the probe would count as a needless
	// request.
	if s.Needed && !(s.hasFinalizerNow(probed) && s.hasFinalizerNow(bystander)) {
		return
	}

	p := &probe{scenario: s, latency: s.Debounce + 2*s.HookTime}
	if slices.Contains(s.Filters, parents) {
		p.latency += 2 * s.MappingTime
	}

	var sent int
	s.locked(func() {
		s.logf("a probe begins")
		p.worker = s.live[slices.IndexFunc(s.live, func(r *replica) bool {
			return r.name == s.termOf(probed).holder
		})]
		s.script = &script{}
		sent = len(s.sent)
	})

	run(p)

	s.locked(func() {
		s.logf("the probe ends")
		s.script = nil
		p.checkSent(s.sent[sent:])
	})
}

func (s *scenario) hasFinalizerNow(i id) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hasFinalizer(s.newest(i))
}

func (p *probe) checkSent(sent []sentRequest) {
	isLarge := func(r sentRequest) bool { return !r.isSmall }
	if p.smallRequests >= 0 && (len(sent) > p.smallRequests || slices.ContainsFunc(sent, isLarge)) {
		p.violations.add("needless request", "%v; want at most %d small ones", sent, p.smallRequests)
	}
}

func (p *probe) fail(kind, format string, args ...any) {
	p.locked(func() { p.violations.add(kind, format, args...) })
}

// play lets the probed key follow a script to its end, and returns those
// reconciles. It returns nil after a violation.
func (p *probe) play(s script) (calls []*reconcile) {
	p.locked(func() { p.script = &s })
	p.enqueueAt(p.worker, probed, 0)

	for start := p.now(); p.now()-start < 3*time.Minute; {
		time.Sleep(10 * time.Millisecond)
		p.locked(func() {
			if s.runs == 0 && s.calls[len(s.calls)-1].outcome != running {
				calls = s.calls
			}
		})
		if calls != nil {
			return calls
		}
	}

	p.locked(func() { p.violations.add("key stops", "%d reconciles are missing after %v", s.runs, s.calls) })
	return nil
}

// pausesOf returns the times between reconciles.
func pausesOf(calls []*reconcile) (pauses []time.Duration) {
	for n := 1; n < len(calls); n++ {
		pauses = append(pauses, calls[n].at-calls[n-1].ended)
	}
	return pauses
}

// expectReconcile waits for the latency. By then, a reconcile of the newest
// state must have begun, no earlier than since, and must have succeeded.
func (p *probe) expectReconcile(i id, since time.Duration, violation string) {
	time.Sleep(p.latency + time.Millisecond)
	p.locked(func() {
		if last := p.lastReconcile(i); last.at < since || last.outcome != succeeded ||
			last.parent != p.newest(i) {
			p.violations.add(violation, "at %v the last reconcile of %v is %v", p.now(), p.newest(i), last)
		}
	})
}

// expectPromptChange changes an object as another writer, and demands a
// reconcile within the latency.
func (p *probe) expectPromptChange(i id, violation string) {
	since := p.now()
	p.edit(i, flip)
	p.expectReconcile(i, since, violation)
}

// requeue demands that RequeueAfter is exact, however often it is repeated.
func (p *probe) requeue() {
	for _, pause := range pausesOf(p.play(script{runs: p.PaceBurst + 3, outcome: requeued})) {
		if want := requeueTime + p.HookTime; pause != want {
			p.fail("RequeueAfter is not exact", "%v, want %v", pause, want)
		}
	}
}

// loop demands that a key that keeps waking itself rests after PaceBurst
// reconciles, and that another writer's change ends the rest.
func (p *probe) loop() {
	pauses := pausesOf(p.play(script{
		runs:    p.PaceBurst + 3,
		outcome: succeeded,
		write:   pick(p.random, patches...),
	}))

	for n, pause := range pauses {
		switch {
		case n < p.PaceBurst && pause > p.latency:
			p.fail("honest steps are slowed", "the pauses are %v", pauses)
		case n >= p.PaceBurst && pause < paceRest:
			p.fail("hot loop", "the pauses are %v", pauses)
		}
	}

	p.expectPromptChange(probed, "another writer is slowed")
}

// flap demands that the pace does not count the changes of another writer.
func (p *probe) flap() {
	for range p.PaceBurst + 3 {
		p.expectPromptChange(probed, "another writer is slowed")
	}
}

// failAndWrite demands that a key that patches its object and fails runs at
// most twice as often as its backoff says.
func (p *probe) failAndWrite() {
	const runs = 10
	if p.MaxTries > 0 || pick(p.random, false, true) {
		p.parkAndWrite()
		return
	}

	calls := p.play(script{runs: runs, outcome: failed, write: pick(p.random, patches...)})

	// least is the backoff between half as many reconciles.
	var least time.Duration
	for n := range runs/2 - 1 {
		least += min(firstBackoff<<n, maxBackoff)
	}
	if calls != nil && calls[runs-1].at-calls[0].at < least {
		p.fail("own change defeats the backoff", "the pauses are %v", pausesOf(calls))
	}
}

// parkAndWrite demands that a parked key that patches its object goes on,
// because each patch may hide a change of another writer. But its third
// reconcile waits for a minute.
func (p *probe) parkAndWrite() {
	calls := p.play(script{runs: 3, outcome: parked, write: pick(p.random, patches...)})
	if calls != nil && calls[2].at-calls[1].ended < time.Minute {
		p.fail("own change defeats the backoff", "the pauses of a parked key are %v", pausesOf(calls))
	}
}

// loseResponse loses the response to a write, and for a while refuses the
// requests by which Hark asks for its result. They must respect Retry-After.
// Only the written object may wait, and no longer than it must.
func (p *probe) loseResponse() {
	const refusals = 3
	if p.MaxTries == 1 { // the lost response is a failure
		return
	}

	p.smallRequests = refusals + 1

	// The fault ends halfway between the last refusal and the next request.
	p.worker.link.inject(throttled, "", p.HookTime+p.Debounce+refusals*flaky.RetryAfter-flaky.RetryAfter/2)
	calls := p.play(script{runs: 1, outcome: failed, write: pick(p.random, patches...), losesResponse: true})
	if calls == nil {
		return
	}

	known := calls[0].ended + refusals*flaky.RetryAfter
	time.Sleep(flaky.RetryAfter + flaky.RetryAfter/2) // the probed key no longer needs the worker
	p.expectPromptChange(bystander, "pending write holds up another key")

	time.Sleep(known - p.now())
	p.expectReconcile(probed, known, "late end of a wait")
}

// failWatch lets the watch of a kind fail until its cache is stale. Reads must
// then fail, and the probed key must run as soon as they work again. With
// AllowStale nothing waits.
func (p *probe) failWatch() {
	if p.Shards > 0 { // the replica would give up its Lease
		return
	}

	p.smallRequests = -1
	kind := pick(p.random, p.kinds()...)
	isRefused := func() bool {
		_, err := p.worker.controller.cache().listIn(kind, probed.namespace)
		return isNotSynced(err)
	}

	p.inject(p.worker, broken, kind, staleAfter+10*time.Second)
	time.Sleep(staleAfter + 5*time.Second)
	if isRefused() == p.AllowStale {
		p.fail("wrong answer of a stale cache", "a read of %s is refused: %t", kind, p.AllowStale)
	}

	asked := p.now()
	p.enqueueAt(p.worker, probed, 0)
	if p.AllowStale {
		p.expectReconcile(probed, asked, "wait despite AllowStale")
		return
	}

	time.Sleep(time.Second)
	p.locked(func() {
		if last := p.lastReconcile(probed); last.at >= asked && last.outcome != waiting {
			p.violations.add("wrong answer of a stale cache", "%v", last)
		}
	})

	for isRefused() && p.now()-asked < patience {
		time.Sleep(250 * time.Millisecond)
	}
	p.expectReconcile(probed, asked, "late end of a wait")
}

// changeInputAfterRead demands that a key runs again if an input changes
// between its read and the end of the reconcile.
func (p *probe) changeInputAfterRead() {
	p.smallRequests = -1
	p.locked(func() { p.script = &script{runs: 1, outcome: succeeded, lasts: time.Second} })
	p.enqueueAt(p.worker, probed, 0)
	time.Sleep(p.latency + time.Millisecond)

	p.edit(probedInput, flip)
	p.rest()
}

// stepByChild demands that a key that changes a child and fails runs again at
// once, even if the event overtakes the response.
func (p *probe) stepByChild() {
	if p.MaxTries > 0 {
		return
	}

	p.smallRequests = -1
	delay := pick(p.random, 0, time.Millisecond)
	pauses := pausesOf(p.play(script{
		runs:          p.PaceBurst,
		outcome:       failed,
		write:         mergePatch,
		writesChild:   true,
		responseDelay: delay,
	}))
	if len(pauses) > 0 && slices.Max(pauses) > p.latency {
		p.fail("honest steps are slowed", "the pauses are %v", pauses)
	}
}

// loseResponseOfChild demands that another key can list the children while the
// result of a write to one is not known.
func (p *probe) loseResponseOfChild() {
	if p.OnDemand {
		return
	}

	p.smallRequests = -1
	p.worker.link.inject(throttled, "", 3*flaky.RetryAfter+p.latency)
	p.play(script{runs: 1, outcome: failed, write: mergePatch, writesChild: true, losesResponse: true})

	time.Sleep(flaky.RetryAfter)
	p.expectPromptChange(bystander, "pending write holds up another key")
	time.Sleep(4 * flaky.RetryAfter)
}

// overtake demands that a list has the earlier changes of other writers, if the response
// to a patch has shown a later one, although the watch is late.
func (p *probe) overtake() {
	const delay = time.Second
	p.smallRequests = 0
	p.recordFault(watchFault, delay, "the watches of %s are late", children)
	lift := p.server.Inject(harktest.Fault{Resource: children, EventDelay: delay})
	defer lift()

	sibling := id{children, probed.namespace, "sibling"}
	p.edit(sibling, func(o *state) {
		flip(o)
		o.excluded = false
		o.target = probed.name
	})

	// The patch would overwrite any change that a state can express.
	p.locked(func() {
		child := p.newest(probedChild).object()
		err := p.server.Change(context.Background(), child, func() { child.GetLabels()["follows"] = sibling.name })
		p.logf("label %v: %v", probedChild, err)
	})
	calls := p.play(script{runs: 1, outcome: succeeded, write: mergePatch, writesChild: true})
	time.Sleep(delay)

	p.locked(func() {
		earlier := p.newest(sibling)
		for _, call := range calls {
			if call.outcome == succeeded && !slices.Contains(call.related, earlier) {
				p.violations.add("patch overtakes an earlier change", "%v lacks %v", call, earlier)
			}
		}
	})
}

// defaultResync is how often each key is reconciled if Options.Resync is 0.
const defaultResync = 10 * time.Hour

// resync demands a reconcile without any change.
func (p *probe) resync() {
	p.smallRequests = -1
	since := p.now()
	time.Sleep(defaultResync + 10*time.Minute)
	p.expectReconcile(probed, since, "no resync")
}
