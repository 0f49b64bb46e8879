package dash

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

func reconcileOf(name any, outcome workqueue.Outcome, err error) *telemetry.Reconcile {
	return &telemetry.Reconcile{Attempt: workqueue.Attempt[watch.Key]{
		Item:    watch.Key{Name: fmt.Sprint(name)},
		Outcome: outcome,
		Err:     err,
	}}
}

// The controller knows none of these keys, so all that the dashboard shows
// comes from its own records.
func TestDashboard_limitsItsMemoryAndKeepsRecording(t *testing.T) {
	randtest.SkipIfShort(t)
	d := New(Options{})
	hooks, before := d.Attach(&many{}), heaptest.Live()

	const keys = 3 * maxFailed
	for i := range keys {
		o := watchtest.Object(fmt.Sprintf("o%d@1", i), "filling", strings.Repeat("x", 4000))
		r := reconcileOf("", workqueue.Parked, errors.New("no"))
		r.Item.Name = o.Key().Name
		r.Causes = []telemetry.Cause{{
			Reason: telemetry.ReasonWatch,
			Kind:   &kube.Kind{},
			Key:    o.Key(),
			Type:   watch.EventAdded,
			New:    o,
		}}
		hooks.Ended(t.Context(), r)
	}
	for i := range keys {
		hooks.Ended(t.Context(), reconcileOf(i, workqueue.Succeeded, nil))
	}

	if used := heaptest.Live() - before; used > 30<<20 {
		t.Errorf("%d MiB; want 30 at most", used>>20)
	}

	for prefix, want := range map[string]string{"many/-/o": abandoned, "many/-/": done} {
		if k, err := d.keyDetails(fmt.Sprint(prefix, keys-1)); err != nil ||
			k.State != want || len(k.Runs) != 1 {
			t.Errorf("%+v, %v; want a key that is %s, with its run", k, err, want)
		}
	}
}

// If a key fails with the same long error again and again, the dashboard keeps
// the text only once.
func TestDashboard_keepsLittleOfErrors(t *testing.T) {
	const keys = 1000
	hooks, before := New(Options{}).Attach(&many{}), heaptest.Live()
	for i := range keys * maxRuns {
		err := &workqueue.PanicError{Value: strings.Repeat("x", maxError), Stack: make([]byte, 10_000)}
		hooks.Ended(t.Context(), reconcileOf(i%keys, workqueue.Retried, err))
	}

	if each := (heaptest.Live() - before) / keys; each > 3*maxError {
		t.Errorf("a failing key takes %d bytes; want %d at most", each, 3*maxError)
	}
	runtime.KeepAlive(hooks)
}

func TestDashboard_ignoresSkippedRuns(t *testing.T) {
	d := New(Options{})
	hooks, r := d.Attach(&many{}), reconcileOf("a", workqueue.Skipped, workqueue.ErrSkipped)
	hooks.Ended(hooks.Started(t.Context(), r), r)

	s := d.stateDocument()
	if c := s.Controllers[0].Counts; len(s.Runs) > 0 || c.Queued+c.Runs+c.Failures > 0 {
		t.Errorf("runs %+v, counts %+v; want none", s.Runs, c)
	}
}

// countedMessage counts how often it is searched for Secrets.
type countedMessage struct{ searches int }

func (m *countedMessage) String() string {
	m.searches++
	return "hidden"
}

func TestDashboard_searchesAnErrorForSecretsOnlyToShowIt(t *testing.T) {
	d := New(Options{})
	var message countedMessage
	d.Attach(&many{}).Ended(t.Context(), reconcileOf("a", workqueue.Retried, &redact.Error{
		Cause:   errors.New("swordfish"),
		Message: func() fmt.Stringer { return &message },
	}))

	if message.searches > 0 {
		t.Error("the worker has searched the error")
	}
	if shown := d.stateDocument().Runs[0].Error; shown != "hidden" {
		t.Errorf("the dashboard shows %q", shown)
	}
}
