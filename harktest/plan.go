package harktest

import (
	"fmt"
	"regexp"
	"strings"
)

// A plan says which fault Check injects in one run, and where: for example, "in
// step 2, crash after the first update of the Secret tls". Each plan becomes a
// subtest. The zero plan has no fault.
type plan struct {
	fault faultType
	step  int // 0 is the start of the controller
	// request is set for the faults of a single request, and is otherwise zero.
	request requestID
	// watchedResource is the resource whose watch is affected by lateWatch or
	// brokenWatch. If it is set with lostResponse or overtaken, its watch is late
	// in addition to that fault. It is "" in all other plans.
	watchedResource string
}

// faultType says what goes wrong in a plan.
type faultType uint8

const (
	noFault faultType = iota

	// The faults of a single request.
	refused      // it fails without reaching the server
	conflict     // another client changes the object first
	lostResponse // it takes effect, but seems to time out
	crashBefore  // the process crashes before it is sent
	crashAfter   // the process crashes before the response arrives
	overtaken    // the next step comes first

	// The faults of the watches of a resource.
	lateWatch   // all events are delayed
	brokenWatch // events are lost, and the controller must list again

	// The faults of a step.
	downForOneStep  // the process is down during it
	downForTwoSteps // the process is also down during the next one
	foreground      // it deletes with the propagation policy Foreground
)

// faultNames holds the names of the faults in the names of subtests.
var faultNames = []string{
	noFault:         "none",
	refused:         "refuse",
	conflict:        "conflict",
	lostResponse:    "lose-response",
	crashBefore:     "crash-before",
	crashAfter:      "crash-after",
	overtaken:       "next-step-before",
	lateWatch:       "late-watch",
	brokenWatch:     "broken-watch",
	downForOneStep:  "down",
	downForTwoSteps: "down-for-two-steps",
	foreground:      "foreground-deletion",
}

// requestID identifies a request within a step, so that it can be found again in
// another run: for example, the second update of the Secret "tls".
type requestID struct {
	verb     string
	resource string // with its subresource: "sites.example.com/status"
	name     string // "" counts the requests for any name
	nth      int    // from 1
}

func (id requestID) isRead() bool { return id.verb == "get" || id.verb == "list" }

// mainResource returns the resource without its subresource.
func (id requestID) mainResource() string {
	resource, _, _ := strings.Cut(id.resource, "/")
	return resource
}

func (id requestID) String() string {
	text := strings.TrimSpace(id.verb + " " + id.resource + " " + id.name)
	if id.nth == 1 {
		return fmt.Sprintf("%q", text)
	}
	return fmt.Sprintf("%q number %d", text, id.nth)
}

var notInTestName = regexp.MustCompile(`[^A-Za-z0-9]+`)

// name returns the name of the plan's subtest, such as
// "step-2-crash-after-update-secrets-tls-1". It needs no quoting in the pattern
// of go test -run.
func (p plan) name() string {
	words := []any{"step", p.step, faultNames[p.fault]}
	if p.fault == lateWatch {
		// A late watch lasts for the whole run, so its name has no step.
		words = words[2:]
	}

	hasRequest := p.request != requestID{}
	if hasRequest {
		words = append(words, p.request.verb, p.request.resource, p.request.name, p.request.nth)
	}
	if hasRequest && p.watchedResource != "" {
		// The late watch is that of the request's resource, which is named already.
		words = append(words, faultNames[lateWatch])
	} else {
		words = append(words, p.watchedResource)
	}

	// Unlike Sprint, Sprintln puts a space between any two operands.
	return strings.Trim(notInTestName.ReplaceAllString(fmt.Sprintln(words...), "-"), "-")
}

// describe returns the fault in a sentence.
func (p plan) describe(s *Scenario) string {
	in := "In " + s.describeStep(p.step) + ", "
	switch p.fault {
	case refused:
		return in + fmt.Sprintf("the server refuses %v once, with the status 500.", p.request)
	case conflict:
		return in + fmt.Sprintf("another client adds an annotation to the object just before %v.",
			p.request)
	case lostResponse:
		return in + fmt.Sprintf("the server carries out %v, but answers with a timeout.", p.request)
	case crashBefore:
		return in + fmt.Sprintf("the process crashes just before %v, and starts again %v later.",
			p.request, restartDelay)
	case crashAfter:
		return in + fmt.Sprintf("the process crashes just after %v, and starts again %v later.",
			p.request, restartDelay)
	case overtaken:
		return in + fmt.Sprintf("the user goes on with %s just before %v.",
			s.describeStep(p.step+1), p.request)
	case lateWatch:
		return fmt.Sprintf("The watch of %s is %v late, so the controller's cache is stale.",
			p.watchedResource, watchDelay)
	case brokenWatch:
		return in + fmt.Sprintf("the watch of %s is broken for %v. "+
			"The controller then lists again, and sees only the newest state.",
			p.watchedResource, watchOutage)
	case downForOneStep:
		return fmt.Sprintf("The process is down during %s, and starts %v later.",
			s.describeStep(p.step), restartDelay)
	case downForTwoSteps:
		return fmt.Sprintf("The process is down during %s and %s, "+
			"so it sees only the result of both.",
			s.describeStep(p.step), s.describeStep(p.step+1))
	case foreground:
		return in + "the deletion is in the foreground, " +
			"as by kubectl delete --cascade=foreground. " +
			"The owner stays until its children are gone."
	}
	return "This is an ordinary run, without a fault."
}

// skipsStep reports whether the next step begins before the controller has
// finished its work on the plan's step.
func (p plan) skipsStep() bool { return p.fault == overtaken || p.fault == downForTwoSteps }

// delaysWatch reports whether the watch of the plan's resource is late in all steps.
func (p plan) delaysWatch() bool { return p.watchedResource != "" && p.fault != brokenWatch }

// hidesStates reports whether the fault may hide an intermediate state of an
// object from the controller, although the controller sees that state in a run
// without the fault.
func (p plan) hidesStates() bool { return p.skipsStep() || p.fault == brokenWatch }

// family returns the name of the family of a run's fault. Faults that look
// alike to a controller share a family. A symptom is reported, and can be
// accepted, once for each family.
//
// A plan that combines a late watch with another fault counts as a stale cache.
func (r *trial) family() string {
	p := r.plan
	switch {
	case r.startsLate:
		// Such a run has no plan, but its controller misses the earlier steps.
		return "after a missed step"
	case p.skipsStep() && !p.delaysWatch():
		return "after a missed step"
	case p.fault == noFault:
		return "without a fault"
	case p.watchedResource != "":
		return "with a stale cache"
	case p.fault == foreground:
		return "in a foreground deletion"
	case p.request.isRead():
		return "after a failed read"
	case p.fault == refused, p.fault == conflict, p.fault == lostResponse:
		return "after a failed write"
	}
	return "after a crash"
}

// describeFault returns the fault of a run in a sentence or two.
func (r *trial) describeFault() string {
	if r.startsLate {
		return "The controller starts only after " + r.scenario.describeStep(r.lastStep) + "."
	}
	text := r.plan.describe(r.scenario)
	if r.plan.delaysWatch() && r.plan.fault != lateWatch {
		text += fmt.Sprintf(" The watch of %s is %v late.", r.plan.watchedResource, watchDelay)
	}
	return text
}
