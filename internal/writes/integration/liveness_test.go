package integration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/metadata"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// missedWrite is a part of the warning about a read that goes on without a write.
const missedWrite = "may miss a write"

var (
	refusedLists = harktest.Fault{Verb: "list", Code: http.StatusTooManyRequests}
	slowLists    = harktest.Fault{Verb: "list", Delay: 20 * time.Second}
)

func lateWatch(resource string, lag time.Duration) harktest.Fault {
	return harktest.Fault{Verb: "watch", Resource: resource, EventDelay: lag}
}

// stamp sets the label "stamp" by a write whose response has only the metadata.
func stamp(ctx context.Context, w rig.Rig, resource, name string, value any) error {
	client, err := metadata.NewForConfigAndClient(w.Client.Config(), w.Client.HTTP())
	if err != nil {
		return err
	}

	api := client.Resource(corev1.SchemeGroupVersion.WithResource(resource)).Namespace("default")
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{"stamp":"%v"}}}`, value)
	return rig.ErrorOf(api.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{}))
}

func TestPendingWrite_letsAReconcileFinishThatWritesAndReads(t *testing.T) {
	const second = time.Second
	for name, test := range map[string]struct {
		lag                     time.Duration
		lists                   *harktest.Fault
		losesResponse, hidesErr bool

		within    time.Duration
		maxWrites int32
		mayMiss   bool
	}{
		"late watch":      {lag: 6 * second, within: 6 * second, maxWrites: 2},
		"later watch":     {lag: 90 * second, within: 90 * second, maxWrites: 2},
		"silent watch":    {lag: time.Hour, within: 6 * time.Minute, maxWrites: 2},
		"unwrapped error": {lag: 6 * second, hidesErr: true, within: second, maxWrites: 2},
		"refused lists":   {lag: second, lists: &refusedLists, within: 2 * second, maxWrites: 2},
		"late watch, refused lists": {
			lag: 30 * second, lists: &refusedLists, within: 65 * second, maxWrites: 3, mayMiss: true,
		},
		"late watch, slow lists": {
			lag: 30 * second, lists: &slowLists, within: 55 * second, maxWrites: 3, mayMiss: true,
		},
		"lost responses, refused lists": {
			losesResponse: true, lists: &refusedLists, within: 45 * second, maxWrites: 2, mayMiss: true,
		},
	} {
		run := func(t *testing.T) {
			w := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
				if test.losesResponse && r.Method == http.MethodPatch {
					return flaky.Refuse(r, http.StatusGatewayTimeout, "Timeout"), nil
				}
				return next.RoundTrip(r)
			})
			rig.CreatePod(t, w, "default", "a")

			var writes atomic.Int32
			writeAndRead := func(ctx context.Context, c *hark.Cache, k hark.Key) error {
				value := fmt.Sprint(writes.Add(1))
				_ = stamp(ctx, w, "pods", k.Name, value) // The read checks the result.
				pods, err := hark.List[corev1.Pod](ctx, c)
				if err == nil && !test.mayMiss && pods[0].Labels["stamp"] != value {
					t.Errorf("read %v after write %s", pods[0].Labels, value)
				}
				if err != nil && test.hidesErr {
					return errors.New("cannot list")
				}
				return err
			}

			var s rig.Starts
			var done rig.Lines
			options := rig.Calling(&done, writeAndRead, hark.Owns[corev1.Pod]())
			rig.Start(t, hark.New(rig.LoggingManager(w, s.Logger()), options))
			rig.Settle(time.Second)

			if test.lag > 0 {
				w.Inject(lateWatch("pods", test.lag))
			}
			if test.lists != nil {
				w.Inject(*test.lists)
			}
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
			rig.Settle(test.within)
			done.Want(t, "a")

			rig.Settle(2 * time.Minute)
			if n := writes.Load(); n > test.maxWrites {
				t.Errorf("%d writes; want at most %d", n, test.maxWrites)
			}
			if hasWarned := len(s.Logged(missedWrite)) > 0; hasWarned != test.mayMiss {
				t.Errorf("the log has %q; want a warning: %t", s.Logged("WARN"), test.mayMiss)
			}
		}
		t.Run(name, func(t *testing.T) { synctest.Test(t, run) })
	}
}

// The second eviction of a Pod causes no event, and no list can confirm it.
// One of the drainers reads from the cache that is meant for other goroutines.
func TestPendingWrite_letsManyDrainersFinishBesideHealthyKeys(t *testing.T) {
	const drainers = 40
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var drained atomic.Int32
		var healthy rig.Lines
		var controller *hark.Controller[corev1.ConfigMap]
		drain := func(ctx context.Context, c *hark.Cache, k hark.Key) error {
			if k.Name == "healthy" {
				healthy.Add(k.Name)
				return nil
			}
			if k.Name == "p0" {
				c = controller.Cache()
			}

			err := errors.Join(rig.Evict(ctx, w, k.Namespace, k.Name), rig.ListPods(ctx, c))
			if err == nil {
				drained.Add(1)
			}
			return err
		}

		for i := range drainers {
			rig.CreatePod(t, w, "default", fmt.Sprint("p", i))
			rig.Must(t, rig.Evict(t.Context(), w, "default", fmt.Sprint("p", i)))
		}
		controller = hark.New(w.Manager(), rig.Calling(new(rig.Lines), drain, hark.Owns[corev1.Pod]()))
		rig.Start(t, controller)
		rig.Settle(time.Second)

		w.Inject(refusedLists)
		rig.CreateMany(t, w, "default", "p", drainers)
		for i := range 20 {
			changed := rig.ConfigMap("healthy", "round", fmt.Sprint(i))
			changed.UID = "healthy" // a new UID would give two events
			rig.Must(t, w.Put(changed))
			rig.Settle(10 * time.Second)
			healthy.Want(t, "healthy")
		}
		if n := drained.Load(); n != drainers {
			t.Errorf("%d of %d drainers have finished", n, drainers)
		}
	})
}

func TestPendingWrite_ofAnotherGoroutineStarvesNoReader(t *testing.T) {
	for _, lag := range []time.Duration{1500 * time.Millisecond, 70 * time.Second} {
		for _, refusesLists := range []bool{false, true} {
			t.Run(fmt.Sprint(lag, " ", refusesLists), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { readBesideHeartbeat(t, lag, refusesLists) })
			})
		}
	}
}

// readBesideHeartbeat writes to an object once a second from outside the
// controller. The watch lags by more than that, so it never has the newest
// write. The object must be reconciled all the same.
func readBesideHeartbeat(t *testing.T, lag time.Duration, refusesLists bool) {
	w := rig.New(t)
	var done rig.Lines
	options := rig.Calling(&done, func(context.Context, *hark.Cache, hark.Key) error { return nil })
	options.Finalizer = hark.Finalizer[corev1.ConfigMap]{Name: "example.com/x", Cleanup: rig.DoNothing}
	rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
	c := hark.New(w.Manager(), options)
	rig.Start(t, c)
	rig.Settle(time.Second)
	done.DropRepeats()
	done.Want(t, "a")

	w.Inject(lateWatch("configmaps", lag))
	if refusesLists {
		w.Inject(refusedLists)
	}
	for beat := range 120 {
		rig.Must(t, stamp(t.Context(), w, "configmaps", "a", beat))
		rig.Settle(time.Second)
	}
	done.DropRepeats()
	done.Want(t, "a")

	if !refusesLists {
		rig.Must(t, stamp(t.Context(), w, "configmaps", "a", "last"))
		read, err := hark.Get[corev1.ConfigMap](t.Context(), c.Cache(), rig.KeyA)
		if err != nil || read.Labels["stamp"] != "last" {
			t.Errorf("Get = %v, %v; want the last write", read, err)
		}
	}
}

// A Secret keeps changing. Its events come from a watch of the metadata, and
// the watch of whole Secrets is late and reconciles nothing.
func TestPendingWrite_ofAnotherFormStarvesNoReader(t *testing.T) {
	for _, refusesLists := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			late := flaky.New(flaky.Options{WatchLag: func() time.Duration { return 20 * time.Second }})
			w := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
				isOfMetadata := strings.Contains(r.Header.Get("Accept"), "as=")
				if strings.HasSuffix(r.URL.Path, "/secrets") && !isOfMetadata {
					next = late.Wrap(next)
				}
				return next.RoundTrip(r)
			})

			var team atomic.Value
			read := func(ctx context.Context, c *hark.Cache, _ hark.Key) error {
				secrets, err := hark.List[corev1.Secret](ctx, c)
				if len(secrets) > 0 {
					team.Store(secrets[0].Labels["team"])
				}
				return err
			}

			toA := func(*hark.Cache, *metav1.PartialObjectMetadata) []hark.Key { return []hark.Key{rig.KeyA} }
			ofMetadata := rig.Watches(toA).OfKind(corev1.SchemeGroupVersion.WithKind("Secret"))
			rig.StartCalling(t, w, read, ofMetadata, hark.Owns[corev1.Secret]())
			if refusesLists {
				w.Inject(refusedLists)
			}

			last := ""
			for i := 0; team.Load() == nil; i++ {
				if i == 60 {
					t.Fatal("no reconcile has finished in a minute")
				}
				last = fmt.Sprint(i)
				rig.Must(t, w.Put(rig.Secret("default", "s", last)))
				rig.Settle(time.Second)
			}

			rig.Settle(time.Minute)
			if team.Load() != last {
				t.Errorf("the last reconcile has read %v; want %s", team.Load(), last)
			}
		})
	}
}
