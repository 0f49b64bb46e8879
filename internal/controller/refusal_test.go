package controller_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// swallowing is a controller whose callback ignores the error of a list of Secrets.
type swallowing struct {
	rig.Rig
	options hark.Options[corev1.ConfigMap]
	secrets hark.Watch
	list    func(context.Context, *hark.Cache) error
	manager hark.ManagerOptions

	log     rig.Starts
	results rig.Lines // "refused" or "answered", for each call
	trigger func()    // causes one call
}

func (s *swallowing) work(ctx context.Context, c *hark.Cache) {
	if errors.Is(s.list(ctx, c), hark.ErrNotSynced) {
		s.results.Add("refused")
	} else {
		s.results.Add("answered")
	}
}

// start starts the controller while Secrets are forbidden.
func (s *swallowing) start(t *testing.T) (c *hark.Controller[corev1.ConfigMap], allow func()) {
	allow = s.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusForbidden})
	s.options.Watches = append(s.options.Watches, s.secrets)
	s.manager.Logger = s.log.Logger()
	c = hark.New(s.ManagerWith(s.manager), s.options)
	rig.Start(t, c)
	rig.Settle(time.Minute)
	return c, allow
}

// forEachFinalCallback runs a test for each callback that no change of an object
// would repeat.
func forEachFinalCallback(t *testing.T, test func(*testing.T, *swallowing)) {
	for _, callback := range []string{"Cleanup", "deleted object", "mapping"} {
		t.Run(callback, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &swallowing{Rig: rigWithConfigMaps(t, "a"), options: rig.Idle}
				s.secrets = hark.Reads[corev1.Secret]()
				s.list = func(ctx context.Context, c *hark.Cache) error {
					return rig.ErrorOf(hark.List[corev1.Secret](ctx, c))
				}
				s.trigger = func() { rig.Must(t, s.Delete(t.Context(), rig.ConfigMap("a"))) }

				onDeletion := func(
					ctx context.Context, c *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
				) (hark.Result, error) {
					if m == nil || m.DeletionTimestamp != nil {
						s.work(ctx, c)
					}
					return hark.Result{}, nil
				}
				switch callback {
				case "Cleanup":
					s.options.Finalizer = hark.Finalizer[corev1.ConfigMap]{Name: rig.Finalizer, Cleanup: onDeletion}
				case "deleted object":
					s.options.Reconcile = onDeletion
				default:
					s.trigger = func() { rig.CreatePod(t, s.Rig, "default", "p") }
					s.options.Watches = []hark.Watch{hark.Watches(
						func(ctx context.Context, c *hark.Cache, _ *corev1.Pod) ([]hark.Key, error) {
							s.work(ctx, c)
							return nil, nil
						})}
				}
				test(t, s)
			})
		})
	}
}

// wantRepetition checks that the work is repeated once the cache can answer.
func (s *swallowing) wantRepetition(t *testing.T, allow func()) {
	t.Helper()
	s.trigger()
	rig.Settle(time.Minute)
	s.results.WantLast(t, "refused")

	allow()
	rig.Settle(3 * time.Minute)
	s.results.WantLast(t, "answered")
	rig.Settle(time.Hour)
	s.results.Want(t, "")
}

func TestIgnoredRefusal_repeatsTheWork(t *testing.T) {
	forEachFinalCallback(t, func(t *testing.T, s *swallowing) {
		_, allow := s.start(t)
		s.wantRepetition(t, allow)
	})
}

func TestIgnoredRefusal_countsForTheControllersCache(t *testing.T) {
	forEachFinalCallback(t, func(t *testing.T, s *swallowing) {
		c, allow := s.start(t)
		list := s.list
		s.list = func(ctx context.Context, _ *hark.Cache) error { return list(ctx, c.Cache()) }
		s.wantRepetition(t, allow)
	})
}

func TestIgnoredRefusal_countsForAnInformer(t *testing.T) {
	forEachFinalCallback(t, func(t *testing.T, s *swallowing) {
		s.manager.Cache.Factory = informer.NewFactory(s.Client, informer.Options{Logger: rig.Quiet})
		secrets, err := informer.For[corev1.Secret](t.Context(), s.manager.Cache.Factory)
		rig.Must(t, err)
		s.list = func(ctx context.Context, _ *hark.Cache) error { return rig.ErrorOf(secrets.List(ctx, "", nil)) }

		_, allow := s.start(t)
		rig.Start(t, s.manager.Cache.Factory)
		rig.Settle(time.Second)
		s.wantRepetition(t, allow)
	})
}

// readFromAnother makes the callback read from a controller that has not started yet.
func (s *swallowing) readFromAnother() *hark.Controller[corev1.ConfigMap] {
	other := hark.New(s.Manager(), rig.Idle)
	s.list = func(ctx context.Context, _ *hark.Cache) error {
		return rig.ErrorOf(hark.List[corev1.ConfigMap](ctx, other.Cache()))
	}
	return other
}

func TestIgnoredRefusal_countsForAControllerThatHasNotStarted(t *testing.T) {
	forEachFinalCallback(t, func(t *testing.T, s *swallowing) {
		other := s.readFromAnother()
		s.start(t)
		s.wantRepetition(t, func() { rig.Start(t, other) })
	})
}

func TestIgnoredRefusal_isAcceptedIfThatControllerNeverStarts(t *testing.T) {
	forEachFinalCallback(t, func(t *testing.T, s *swallowing) {
		s.readFromAnother()

		// The first read starts the five minutes. If it were the key's, they would end
		// together with the key's longest wait, and each could cause a run.
		rig.WantEqual(t, errors.Is(s.list(t.Context(), nil), hark.ErrNotSynced), true)
		rig.Settle(time.Second)

		s.start(t)
		s.trigger()
		rig.Settle(10 * time.Minute)
		rig.WantEqual(t, len(s.log.Logged("counts as done")), 1)
	})
}

func TestIgnoredRefusal_isAcceptedAfterFiveMinutesOfTheFault(t *testing.T) {
	forEachFinalCallback(t, func(t *testing.T, s *swallowing) {
		s.start(t)
		s.trigger()
		rig.Settle(3*time.Minute + 50*time.Second)
		rig.WantEqual(t, len(s.log.Logged("counts as done")), 0)

		rig.Settle(5 * time.Minute)
		rig.WantEqual(t, len(s.log.Logged("counts as done")), 1)
		if m := rig.ConfigMap("a"); s.Get(t.Context(), m) == nil && m.DeletionTimestamp != nil {
			t.Error("the deletion hangs")
		}

		s.results.Clear()
		rig.Settle(time.Hour)
		s.results.Want(t, "")
	})
}

func TestIgnoredRefusal_isAcceptedAtOnceIfTheFaultIsOld(t *testing.T) {
	forEachFinalCallback(t, func(t *testing.T, s *swallowing) {
		s.start(t)
		rig.Settle(time.Hour)
		s.trigger()
		rig.Settle(time.Hour)
		s.results.Want(t, "refused")
	})
}

func TestIgnoredRefusal_neverCountsForAForbiddenOptionalKind(t *testing.T) {
	forEachFinalCallback(t, func(t *testing.T, s *swallowing) {
		s.secrets = s.secrets.Optional()
		s.start(t)
		s.trigger()
		rig.Settle(time.Hour)
		s.results.Want(t, "refused")
		rig.WantEqual(t, len(s.log.Logged("counts as done")), 0)
	})
}

func TestResync_comesEveryTenHoursUnlessItIsNegative(t *testing.T) {
	for resync, want := range map[time.Duration]int{0: 3, -1: 1} {
		synctest.Test(t, func(t *testing.T) {
			var starts rig.Starts
			rig.Start(t, hark.New(rigWithConfigMaps(t, "a").Manager(), hark.Options[corev1.ConfigMap]{
				Reconcile: starts.Taking(0, nil),
				Resync:    resync,
			}))
			rig.Settle(25 * time.Hour)
			names, _ := starts.Take()
			rig.WantEqual(t, len(names), want)
		})
	}
}
