package harktest

import (
	"cmp"
	"testing"
	"time"
)

// Report is the result of Check.
type Report struct {
	// Plans is the number of faults that were injected. Each fault has a subtest,
	// which plays the scenario again. Skipped subtests do not count.
	Plans int
	// Alarms are the defects that were found, including those of Scenario.Accept.
	Alarms []Alarm
	// Notes are the observations that do not fail the test, as they are logged.
	Notes []string
	// Evidence says what the controller did without a fault: at its start,
	// and in each step.
	Evidence []string
}

// Alarm is a defect that Check found.
type Alarm struct {
	// Name is the first symptom of the defect, such as "missing
	// secrets/default/tls".
	Name string
	// Symptoms holds the texts by which Scenario.Accept can accept the defect.
	// Each is a symptom followed by the family of faults that caused it, such as
	// "missing secrets/default/tls after a crash".
	Symptoms []string
	// Plan is the name of the first subtest that showed it. It is "" if the
	// defect needs no fault.
	Plan string
	// Text is the report of that subtest.
	Text string
}

// Check tests a controller under crashes, failed requests and stale caches. It
// works for controllers on Hark, controller-runtime and client-go. See
// https://github.com/gocampus/hark/blob/main/docs/guide/check.md.
//
// It first plays the scenario without a fault, on a Server with a simulated
// cluster and in virtual time. Then it plays it again for each fault, as a
// subtest, and compares the results. These alarms fail the test:
//
//   - missing: An object of the run without a fault does not exist.
//   - surplus: An extra object is left over, or a child was created again while its
//     owner was being deleted in the foreground.
//   - kept: An object was not replaced, such as a pod whose configuration has changed.
//   - differs: A status, the finalizers or the state of Scenario.Outside differ, or a
//     field still has its old value because an update was lost.
//   - overwritten: After a conflict, the controller has undone the other client's change.
//   - restless: The controller never stops writing.
//   - failing: Even without a fault, the controller keeps returning errors after the
//     steps have created all their objects, or its cleanup never succeeds.
//   - forbidden: The controller's roles do not allow a request: see Scenario.User.
//   - panic: The controller has panicked, even if its library has recovered.
//   - invariant: Scenario.Invariant has returned an error.
//
// The test also fails if the controller changes nothing without a fault, or cannot
// run in virtual time.
//
// To avoid false alarms, Check reports a difference only if it is still there
// after 15 minutes of virtual time, and shows up again in at least four more
// runs. Any other difference is logged as a note, together with what the
// controller has done in each step. A controller that makes the same mistake
// with and without a fault passes. So does one that needs to see every version of an
// object: what it misses while it is down is only a note.
//
// A panic that neither the controller's library nor utilruntime.HandleCrash
// recovers from ends the test program. Do not call Check in a testing/synctest
// bubble. Calls of Check run one at a time, because they take over the handlers
// of k8s.io/apimachinery/pkg/util/runtime. A simulated crash leaves goroutines behind,
// so do not use goleak in the same package. A client that installs CRDs must set its
// ContentType to "application/json".
//
// # The faults
//
// The name of each subtest includes one of these faults. Each is listed with a
// typical bug that it finds:
//
//   - crash-before, crash-after: The controller crashes just before or after a
//     write, and restarts. A buggy one never makes the second of two writes.
//   - refuse: A write or an uncached read fails with status 500. A buggy controller
//     ignores the error, or takes it for "not found".
//   - conflict: Another client annotates an object just before the controller writes
//     it with a resourceVersion. A buggy one ignores the conflict, or overwrites the
//     other change.
//   - lose-response: The server applies a write, but the controller gets a timeout.
//     A buggy retry creates a second child.
//   - next-step-before: The user takes the next step just before a write, with or
//     without a delayed watch. A buggy controller gives two objects the same address.
//   - early-deletion: The user deletes an object during its first reconciles. A buggy
//     controller creates an external resource before it adds its finalizer.
//   - late-watch: The events of one kind arrive 3 seconds late. A buggy controller
//     trusts its stale cache, and creates a second child.
//   - broken-watch: A watch is down for 20 seconds, and the controller has to relist.
//     A buggy handler ignores DeletedFinalStateUnknown.
//   - down, down-for-two-steps: The controller does not run during one or two steps.
//     Without a finalizer, it skips a cleanup.
//   - foreground-deletion: The user deletes an owner with --cascade=foreground. A
//     buggy controller recreates the children that are being deleted. A deletion that
//     orphans the children, such as Server.Delete of a Job without a policy, is left
//     as it is.
//
// # What is compared
//
// After each step, Check compares the objects with those of a run without a fault.
// It ignores Events, Leases and the order of items in lists. Secrets are compared,
// but reports hide their values.
//
// Generated names, UIDs, timestamps and random values differ in every run, so Check
// compares only how they are used. For example, it notices whether a step changes a
// generated password, and whether two copies of it still match.
func Check(t *testing.T, s Scenario) Report {
	t.Helper()
	if err := s.validate(); err != nil {
		t.Fatalf("harktest: %v", err)
	}
	s.Settle = cmp.Or(s.Settle, time.Minute)
	s.JobDuration = cmp.Or(s.JobDuration, defaultJobDuration)

	prepareResolver()
	restoreHandlers := takeOverHandlers()
	defer restoreHandlers()
	restoreGC := collectLessOften()
	defer restoreGC()

	c := newChecker(&s, &checkState{verdicts: newVerdicts(&s)})

	// A run without a fault shows which requests the controller sends, and thus
	// which faults there are to try.
	reference := c.playWithoutFaults(t)
	if reference == nil {
		return c.report // the test has already failed
	}

	c.tryAll(t, "" /* prefix */, plansOf(&s, reference, c.baseline))

	// An object may also be deleted while the controller still works on its
	// creation. Shortened scenarios bring these two steps together.
	for _, steps := range earlyDeletions(&s, reference) {
		c.tryEarlyDeletion(t, steps)
	}

	c.reportPermissions(t)
	c.summarize(t)
	return c.report
}
