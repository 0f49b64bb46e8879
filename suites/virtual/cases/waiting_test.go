package cases

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

func (w *world) shared() *factory.Factory {
	return factory.New(w.Client, rig.Quiet)
}

// acquire uses an informer of a factory until release is called, or the test ends.
func (w *world) acquire(set *factory.Factory, kind kube.Kind) (i *factory.Shared, release func()) {
	i = set.Acquire(kind, listwatch.Options{}, factory.Rule{})
	i.Start()
	release = sync.OnceFunc(i.Release)
	w.t.Cleanup(release)
	return i, release
}

// use is acquire until the test ends.
func (w *world) use(set *factory.Factory, kind kube.Kind) *factory.Shared {
	i, _ := w.acquire(set, kind)
	return i
}

// within returns a context with a timeout.
func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// The server rejects twenty requests. The error of WaitSync has the reason, other informers do not
// wait, and the informer recovers without a restart.
func TestCase12_ForbiddenIsAStateWithAReason(t *testing.T) {
	refusals := map[string]harktest.Fault{
		"forbidden": {
			Code:    403,
			Message: `configmaps is forbidden: User "u" cannot list resource "configmaps" in API group "" at the cluster scope`,
		},
		"unauthorized": {Code: 401, Message: "the token has expired"},
	}
	playAll(t, bothOf, refusals, func(t *testing.T, w *world, fault harktest.Fault) {
		w.create("a=1")
		fault.Resource, fault.Times = "configmaps", 20
		w.Inject(fault)

		set := w.shared()
		refused, fine := w.use(set, w.kind), w.use(set, w.resolve("secrets"))
		rig.Must(t, fine.Informer.WaitSync(within(t, time.Second)))

		err := refused.Informer.WaitSync(within(t, 30*time.Second))
		known, ok := errors.AsType[*watcherr.Error](err)
		if !ok || known.Code != fault.Code || !errors.Is(err, context.DeadlineExceeded) ||
			!strings.Contains(err.Error(), fault.Message) {
			t.Errorf("WaitSync = %v; want the deadline and the reason", err)
		}

		// Each of the 20 refusals is followed by a backoff of at most 36 s.
		rig.Must(t, refused.Informer.WaitSync(within(t, 20*36*time.Second)))
		rig.Settle(time.Second)
		if s := refused.Informer.Status().Reflector; s.Reason != nil || s.Phase != reflector.PhaseWatching ||
			refused.Informer.Store().Len() == 0 {
			t.Errorf("status %+v; want no failure", s)
		}
		checkPauses(t, w, 30*time.Second)
	})
}

// checkPauses checks that the pauses between the rejected requests grow up to a limit.
func checkPauses(t *testing.T, w *world, bound time.Duration) {
	t.Helper()
	var last time.Time
	var all []time.Duration
	for _, r := range w.Requests() {
		if r.Resource != "configmaps" {
			continue
		}
		if !last.IsZero() {
			all = append(all, r.Start.Sub(last))
		}
		last = r.Start
	}

	if len(all) < 20 {
		t.Fatalf("pauses %v; want 20 or more", all)
	}
	// Jitter varies each pause by up to 20 %.
	if longest := slices.Max(all); longest < bound*8/10 || longest > bound*12/10 {
		t.Errorf("the longest pause is %s; want about %s", longest, bound)
	}
}

// The permission is removed during a watch, and granted again an hour later.
func TestCase12_PermissionIsLostAndGivenAgain(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		w.create("a=1")
		i := w.start(informer.Options{})
		rig.Settle(time.Second)

		lift := w.Inject(harktest.Fault{Resource: "configmaps", Code: 403})
		w.CloseWatches()
		rig.Settle(time.Hour)
		w.set("a=2")
		w.Compact()

		if s := status(i); !s.Synced || s.Phase != reflector.PhaseWaiting ||
			s.Reason.Type != watcherr.Forbidden {
			t.Errorf("status %+v; want waiting, because it is forbidden", s)
		}
		if retry := status(i).Retry; !retry.After(time.Now()) {
			t.Errorf("the next try is at %v; want a time to come", retry)
		}
		expect(t, "store, kept meanwhile", content(i), "a=1")

		lift()
		rig.Settle(2 * time.Minute)
		expect(t, "store", content(i), "a=2")
	})
}

// unanswered has faults that make a reflector wait.
var unanswered = map[string]harktest.Fault{
	"refused connections": {Refuse: true},
	"a Retry-After":       {Code: 429, RetryAfter: 4 * time.Minute},
	"the kind is missing": {Code: 404},
	"forbidden":           {Code: 403},
	"no answer":           {Silent: true},
	"a slow answer":       {BytesPerSecond: 1},
	"cut answers":         {CutAfterBytes: 1},
}

// No time passes between the end of the context and the return of Run.
func TestCase23_StopInterruptsEverythingAtOnce(t *testing.T) {
	playAll(t, bothOf, unanswered, func(t *testing.T, w *world, fault harktest.Fault) {
		for name := range 20 {
			w.create(fmt.Sprintf("m%d=1", name))
		}
		fault.Resource = "configmaps"
		w.Inject(fault)

		i := w.newInformer(informer.Options{})
		stop := rig.Start(t, i)
		rig.Settle(5*time.Minute + 7*time.Second)

		before := time.Now()
		stop()
		if passed := time.Since(before); passed != 0 {
			t.Errorf("Run returned after %s", passed)
		}
		if s := status(i); s.Phase != reflector.PhaseStopped {
			t.Errorf("phase %s; want stopped", s.Phase)
		}
	})
}

func TestCase29_OneBadKindDoesNotBlockItsSiblings(t *testing.T) {
	faults := map[string]harktest.Fault{
		"forbidden":      {Code: 403},
		"no such kind":   {Code: 404},
		"a server error": {Code: 500},
		"cut":            {CutAfterBytes: 20},
		"never answered": {Silent: true},
		"very slow":      {BytesPerSecond: 1},
		"refused":        {Refuse: true},
		"a Retry-After":  {Code: 429, RetryAfter: time.Hour},
	}
	playAll(t, bothOf, faults, func(t *testing.T, w *world, fault harktest.Fault) {
		w.create("a=1")
		rig.Must(t, w.Create(t.Context(), &corev1.Secret{
			Namespace: "default", Name: "s",
			Data: map[string][]byte{"s": make([]byte, 1000)},
		}))
		fault.Resource = "secrets"
		w.Inject(fault)

		set := w.shared()
		maps, bad, pods := w.use(set, w.kind), w.use(set, w.resolve("secrets")), w.use(set, w.resolve("pods"))
		rig.Must(t, maps.Informer.WaitSync(within(t, time.Second)))
		rig.Must(t, pods.Informer.WaitSync(within(t, time.Second)))

		w.set("a=2")
		synctest.Wait()
		if maps.Informer.Status().Reflector.ResourceVersion != w.rv() {
			t.Errorf("the good informer is at %s; want %s",
				maps.Informer.Status().Reflector.ResourceVersion, w.rv())
		}

		rig.Must(t, pods.Informer.WaitSync(within(t, time.Minute)))
		if bad.Informer.WaitSync(within(t, time.Minute)) == nil {
			t.Error("WaitSync of the bad kind = nil")
		}
		if bad.Informer.Status().Reflector.Synced {
			t.Error("the bad informer is synced")
		}
	})
}

func TestCase29_UnknownKindDoesNotBlockItsSiblings(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		set := w.shared()
		bad, good := w.use(set, widgetKind), w.use(set, w.kind)
		rig.Must(t, good.Informer.WaitSync(within(t, time.Second)))

		known, ok := errors.AsType[*watcherr.Error](bad.Informer.WaitSync(within(t, time.Minute)))
		if !ok || known.Type != watcherr.NotFound {
			t.Errorf("WaitSync of the unknown kind = %v; want NotFound", known)
		}
	})
}
