package simulation

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/harktest"
)

// Once its cache has synced, controller-runtime never refuses a read. So it
// finishes each reconcile of these probes at the first try, and Hark must finish
// them too, before the fault is lifted.
//
// The deliberate exception is a cache whose watch fails. It becomes stale, and
// refuses reads for as long as that lasts: see probe.failWatch.

// waitLimit is the time after which a key goes on without its pending writes.
const waitLimit = 40 * time.Second

func (s *scenario) probeLiveness() {
	readsChildren := s.Owns && !s.OnDemand
	switch {
	case s.random.oneIn(4):
		s.measure((*probe).keepWritingBeside)
	case readsChildren && s.random.oneIn(2):
		s.measure((*probe).writeAndRead, probedChild)
	}
}

// writeAndRead lets each reconcile write a child, and then list the children.
func (p *probe) writeAndRead() {
	sort := pick(p.random, metadataPatch, scale)
	s := &script{runs: 100, outcome: succeeded, write: sort, writesChild: true}
	p.expectFinish(s, children, func() {})
}

// keepWritingBeside lets another goroutine of the process keep writing the parent.
func (p *probe) keepWritingBeside() {
	p.expectFinish(&script{runs: 100, outcome: succeeded}, parents, func() {
		w := &ownWrite{sort: metadataPatch}
		p.locked(func() { w.from = p.newest(probed) })
		w.to = w.from
		flip(&w.to)

		ctx := context.WithValue(context.Background(), ownWriteKey{}, w)
		if err := w.send(ctx, p.worker.controller.writer); err != nil {
			p.t.Error(err)
		}
	})
}

// expectFinish makes the watch of a kind late, and may refuse its lists too. It
// demands that a reconcile of a script succeeds, and calls meanwhile until then.
func (p *probe) expectFinish(s *script, kind string, meanwhile func()) {
	const step = 5 * time.Second
	lag := pick(p.random, 7*time.Second, 21*time.Second, 72*time.Second)
	refusesLists := p.random.oneIn(2)
	limit := lag + p.latency + 3*step

	p.smallRequests = -1
	p.locked(func() { p.script = s })
	lifts := []func(){p.server.Inject(harktest.Fault{Verb: "watch", Resource: kind, EventDelay: lag})}
	if refusesLists {
		refusal := harktest.Fault{Verb: "list", Resource: kind, Code: http.StatusTooManyRequests}
		lifts = append(lifts, p.server.Inject(refusal))
	}

	if refusesLists {
		limit += waitLimit
	}

	// The fault is not recorded as an incident, so that it excuses no violation.
	p.locked(func() { p.logf("%s are %v late, lists are refused: %t", kind, lag, refusesLists) })

	meanwhile()
	p.enqueueAt(p.worker, probed, 0)
	hasSucceeded := func(call *reconcile) bool { return call.outcome == succeeded }
	hasFinished := false
	for start := p.now(); !hasFinished && p.now()-start < limit; {
		time.Sleep(step)
		meanwhile()
		p.locked(func() { hasFinished = slices.ContainsFunc(s.calls, hasSucceeded) })
	}

	p.locked(func() {
		s.runs = 0
		switch {
		case !hasFinished:
			p.violations.add("wait renews itself", "no success in %v: %v", limit, s.calls)
		case s.hasWarned && !refusesLists:
			p.violations.add("write given up needlessly", "%v", s.calls)
		}
	})

	for _, lift := range lifts {
		lift()
	}
	time.Sleep(lag + step)
}

// noteMissedWrite is called with each message of the log, and sets
// script.hasWarned.
func (r *replica) noteMissedWrite(message string) {
	if !strings.Contains(message, "may miss a write") {
		return
	}

	r.locked(func() {
		if r.script != nil {
			r.script.hasWarned = true
		}
	})
}
