package controller_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// The response to a write can show the Secret "child" with a parent that the watch
// has not delivered yet.

var childKey = hark.Key{Namespace: "default", Name: "child"}

// family is a controller of one ConfigMap, whose reconcile calls a step of the test.
type family struct {
	rig.Rig
	t          *testing.T
	controller *hark.Controller[corev1.ConfigMap]
	step       func(context.Context, *hark.Cache) (result string, err error)
	results    rig.Lines
	log        rig.Starts
}

func testFamily(t *testing.T, o hark.ManagerOptions, test func(*family)) {
	synctest.Test(t, func(t *testing.T) {
		f := &family{Rig: rigWithConfigMaps(t, "a"), t: t}
		child := rig.Secret("default", "child", "")
		child.Finalizers = []string{"a.example/a"}
		rig.Must(t, f.Create(t.Context(), child))

		reconcile := func(ctx context.Context, c *hark.Cache, k hark.Key) error {
			if f.step == nil || k != rig.KeyA {
				return nil
			}
			result, err := f.step(ctx, c)
			if err == nil {
				f.results.Add(result)
			}
			return err
		}
		o.Logger = f.log.Logger()

		// No event of a Secret queues the key, so each step runs once.
		secrets := rig.Cached[corev1.Secret]()
		f.controller = hark.New(f.ManagerWith(o), rig.Calling(new(rig.Lines), reconcile, secrets))
		rig.Start(t, f.controller)
		rig.Settle(time.Minute)
		test(f)
	})
}

// run reconciles with a step, and checks the results of its successes after a time.
func (f *family) run(step func(context.Context, *hark.Cache) (string, error), after time.Duration, want string) {
	f.t.Helper()
	f.step = step
	rig.Must(f.t, f.controller.Enqueue(rig.KeyA, 0))
	rig.Settle(after)
	f.results.Want(f.t, want)
}

// adopt lets another writer create a parent and name it in the child.
func (f *family) adopt() {
	rig.Must(f.t, f.Create(f.t.Context(), rig.Secret("default", "parent", "")))
	child := rig.Secret("default", "child", "")
	rig.Must(f.t, f.Change(f.t.Context(), child, func() { child.Labels["parent"] = "parent" }))
}

func (f *family) delayWatch(delay time.Duration) (lift func()) {
	return f.Inject(harktest.Fault{Resource: "secrets", EventDelay: delay})
}

func getParent(ctx context.Context, c *hark.Cache) (string, error) {
	child, err := hark.Get[corev1.Secret](ctx, c, childKey)
	if err != nil || child.Labels["parent"] == "" {
		return "single", err
	}
	_, err = hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: "default", Name: child.Labels["parent"]})
	if apierrors.IsNotFound(err) {
		return "orphan", nil
	}
	return "adopted", err
}

func listFamily(ctx context.Context, c *hark.Cache) (string, error) {
	secrets, err := hark.List[corev1.Secret](ctx, c)
	switch {
	case slices.ContainsFunc(secrets, func(s *corev1.Secret) bool { return s.Name == "parent" }):
		return "adopted", err
	case slices.ContainsFunc(secrets, func(s *corev1.Secret) bool { return s.Labels["parent"] != "" }):
		return "orphan", err
	}
	return "single", err
}

func forEachFamilyReader(t *testing.T, test func(*testing.T, func(context.Context, *hark.Cache) (string, error))) {
	t.Run("Get", func(t *testing.T) { test(t, getParent) })
	t.Run("List", func(t *testing.T) { test(t, listFamily) })
}

func (f *family) secrets() corev1client.SecretInterface {
	return f.Clientset().CoreV1().Secrets("default")
}

// patching returns a write of the child. Its body may have a %d for a new number.
func patching(t types.PatchType, format string) func(*family) error {
	return func(f *family) error {
		body := []byte(strings.ReplaceAll(format, "%d", fmt.Sprint(time.Now().UnixNano())))
		o := metav1.PatchOptions{FieldManager: "test"}
		return rig.ErrorOf(f.secrets().Patch(f.t.Context(), "child", t, body, o))
	}
}

var stampChild = patching(types.MergePatchType, `{"metadata":{"annotations":{"seen":"%d"}}}`)

// childWrites change the child through the controller's client.
var childWrites = map[string]func(*family) error{
	"merge patch":     stampChild,
	"strategic patch": patching(types.StrategicMergePatchType, `{"metadata":{"finalizers":["a.example/f%d"]}}`),
	"JSON patch":      patching(types.JSONPatchType, `[{"op":"add","path":"/metadata/finalizers/-","value":"a.example/b"}]`),
	"apply":           patching(types.ApplyPatchType, `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"child"},"data":{"k":"dg=="}}`),
	"deletion": func(f *family) error {
		o := metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationForeground)}
		return f.secrets().Delete(f.t.Context(), "child", o)
	},
	"live get and update": func(f *family) error {
		child, err := f.secrets().Get(f.t.Context(), "child", metav1.GetOptions{})
		if err != nil {
			return err
		}
		child.Labels["updated"] = "yes"
		return rig.ErrorOf(f.secrets().Update(f.t.Context(), child, metav1.UpdateOptions{}))
	},
	"patch in JSON": func(f *family) error {
		api := dynamic.NewForConfigOrDie(f.Client.Config()).Resource(corev1.SchemeGroupVersion.WithResource("secrets"))
		body := []byte(`{"data":{"k":"dg=="}}`)
		return rig.ErrorOf(api.Namespace("default").Patch(f.t.Context(), "child", types.MergePatchType, body, metav1.PatchOptions{}))
	},
}

// took makes a write, and returns how long it has taken.
func (f *family) took(write func(*family) error) time.Duration {
	f.t.Helper()
	start := time.Now()
	rig.Must(f.t, write(f))
	return time.Since(start)
}

func TestWrite_showsNoFalseOrphanAndSendsNoRequest(t *testing.T) {
	forEachFamilyReader(t, func(t *testing.T, read func(context.Context, *hark.Cache) (string, error)) {
		for name, write := range childWrites {
			t.Run(name, func(t *testing.T) {
				testFamily(t, hark.ManagerOptions{}, func(f *family) {
					f.delayWatch(time.Second)
					f.adopt()
					rig.WantEqual(f.t, f.took(write), time.Second)
					f.run(read, 0, "adopted")
					rig.WantEqual(f.t, rig.CountRequests(f.Rig, rig.IsSmallList), 0)
				})
			})
		}
	})
}

func TestWrite_delaysNothingIfItShowsOnlyItsOwnChange(t *testing.T) {
	for name, write := range childWrites {
		t.Run(name, func(t *testing.T) {
			testFamily(t, hark.ManagerOptions{}, func(f *family) {
				f.delayWatch(time.Minute)
				rig.Must(f.t, f.Create(f.t.Context(), rig.Secret("default", "unrelated", "")))
				rig.WantEqual(f.t, f.took(write)+f.took(stampChild), 0)
				f.run(listFamily, 0, "single")
				rig.WantEqual(f.t, len(f.log.Logged("WARN")), 0)
			})
		})
	}
}

func TestWrite_waitsForTheOtherChangeAndNotForItsOwn(t *testing.T) {
	for name, write := range childWrites {
		t.Run(name, func(t *testing.T) {
			testFamily(t, hark.ManagerOptions{}, func(f *family) {
				f.delayWatch(time.Second)
				f.adopt()
				time.Sleep(800 * time.Millisecond)
				rig.WantEqual(f.t, f.took(write), 200*time.Millisecond)
			})
		})
	}
}

func TestWrite_waitsForAConcurrentOwnWriteAndNotForTheWatch(t *testing.T) {
	testFamily(t, hark.ManagerOptions{}, func(f *family) {
		f.delayWatch(time.Minute)
		f.Inject(harktest.Fault{Verb: "patch", Times: 1, BytesPerSecond: 2000})
		go func() { _ = childWrites["patch in JSON"](f) }()
		time.Sleep(time.Millisecond)

		if took := f.took(stampChild); took == 0 || took > time.Second {
			f.t.Errorf("the write took %v; want it to end with the slow response of the first", took)
		}
	})
}

func TestWrite_stopsWaitingForALateWatchAndSaysSo(t *testing.T) {
	testFamily(t, hark.ManagerOptions{}, func(f *family) {
		f.delayWatch(time.Hour)
		changeAndWrite := func() time.Duration {
			child := rig.Secret("default", "child", "")
			rig.Must(f.t, f.Change(f.t.Context(), child, func() { child.Labels["n"] += "1" }))
			return f.took(stampChild)
		}

		rig.WantEqual(f.t, changeAndWrite(), 2*time.Second)
		time.Sleep(39 * time.Second)
		rig.WantEqual(f.t, changeAndWrite(), 0)
		rig.WantEqual(f.t, len(f.log.Logged("out of order")), 1)

		time.Sleep(time.Second)
		rig.WantEqual(f.t, changeAndWrite(), 2*time.Second)
	})
}

func TestWrite_doesNotWaitForAFailingWatch(t *testing.T) {
	testFamily(t, hark.ManagerOptions{}, func(f *family) {
		breakWatches(f.Rig, harktest.Fault{Resource: "secrets", Code: http.StatusServiceUnavailable})
		rig.Settle(time.Second)
		f.adopt()
		rig.WantEqual(f.t, f.took(stampChild), 0)
	})
}

func TestWrite_leavesItsCallerHalfOfItsTime(t *testing.T) {
	testFamily(t, hark.ManagerOptions{}, func(f *family) {
		f.delayWatch(time.Minute)
		f.adopt()
		rig.WantEqual(f.t, f.took(func(f *family) error {
			ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
			defer cancel()
			body := []byte(`{"data":{"k":"dg=="}}`)
			return rig.ErrorOf(f.secrets().Patch(ctx, "child", types.MergePatchType, body, metav1.PatchOptions{}))
		}), 500*time.Millisecond)
	})
}

func TestWrite_tellsItsOwnRemovalsInAnApplyFromThoseOfOthers(t *testing.T) {
	const head = `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"child"`
	withFields := patching(types.ApplyPatchType, head+`,"labels":{"a":"b"},"finalizers":["a.example/b"]},"data":{"k":"dg=="}}`)
	without := patching(types.ApplyPatchType, head+`}}`)
	testFamily(t, hark.ManagerOptions{}, func(f *family) {
		f.delayWatch(time.Second)
		rig.WantEqual(f.t, f.took(withFields)+f.took(without)+f.took(withFields), 0)

		child := rig.Secret("default", "child", "")
		rig.Must(f.t, f.Change(f.t.Context(), child, func() { delete(child.Labels, "team") }))
		rig.WantEqual(f.t, f.took(without), time.Second)
	})
}

func TestWrite_doesNotWaitIfItBringsAnObjectIntoTheSelection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &family{Rig: rigWithConfigMaps(t, "a"), t: t}
		rig.Must(t, f.Create(t.Context(), rig.Secret("default", "child", "")))
		selected := hark.Reads[corev1.Secret]().WithLabelSelector("cached=yes")
		rig.StartCalling(t, f.Rig, func(context.Context, *hark.Cache, hark.Key) error { return nil }, selected)
		rig.Settle(time.Minute)

		f.delayWatch(time.Second)
		rig.WantEqual(t, f.took(patching(types.MergePatchType, `{"metadata":{"labels":{"cached":"yes"}}}`)), 0)
	})
}

// testWithTimeout runs a test while a controller with a Timeout of 10 s reconciles the
// ConfigMap "a". f.results gets that name for each call of work that has ended in time.
func testWithTimeout(t *testing.T, lag time.Duration, work func(context.Context, *family), test func(*family)) {
	synctest.Test(t, func(t *testing.T) {
		f := &family{Rig: rigWithConfigMaps(t), t: t}
		rig.Must(t, f.Create(t.Context(), rig.Secret("default", "child", "")))

		o := rig.Calling(&f.results, func(ctx context.Context, _ *hark.Cache, _ hark.Key) error {
			work(ctx, f)
			return ctx.Err()
		}, rig.Cached[corev1.Secret]())
		o.Timeout = 10 * time.Second
		rig.Start(t, hark.New(f.ManagerWith(hark.ManagerOptions{Logger: f.log.Logger()}), o))
		rig.Settle(time.Minute)

		f.delayWatch(lag)
		rig.Must(t, f.Create(t.Context(), rig.ConfigMap("a")))
		test(f)
	})
}

// patchAfterAnotherWriter makes a write that has to wait for the watch.
func (f *family) patchAfterAnotherWriter(ctx context.Context, name string) {
	secret := rig.Secret("default", name, "")
	rig.Must(f.t, f.Change(ctx, secret, func() { secret.Labels["n"] = secret.ResourceVersion }))
	body := []byte(`{"data":{"k":"dg=="}}`)
	rig.Must(f.t, rig.ErrorOf(f.secrets().Patch(ctx, name, types.MergePatchType, body, metav1.PatchOptions{})))
}

// writingAndWorking returns a reconcile with twenty writes that wait, and other work.
func writingAndWorking(workTime time.Duration) func(context.Context, *family) {
	return func(ctx context.Context, f *family) {
		for range 20 {
			f.patchAfterAnotherWriter(ctx, "child")
		}
		time.Sleep(workTime)
	}
}

func TestWrite_letsAReconcileWithManyWritesMeetItsTimeout(t *testing.T) {
	testWithTimeout(t, time.Second, writingAndWorking(7*time.Second), func(f *family) {
		rig.Settle(10 * time.Second)
		f.results.Want(f.t, "a")
	})
}

func TestWrite_sparesTheRetryOfAReconcileThatHasSpentItsBudget(t *testing.T) {
	// The first reconcile waits for 2.5 s, and so misses its Timeout.
	testWithTimeout(t, time.Second, writingAndWorking(8*time.Second), func(f *family) {
		rig.Settle(11 * time.Second)
		f.results.Want(f.t, "")
		rig.Settle(8 * time.Second)
		f.results.Want(f.t, "a")
	})
}

func TestWrite_chargesOverlappingWaitsOnce(t *testing.T) {
	const lag = 100 * time.Millisecond
	patchInParallel := func(ctx context.Context, f *family) {
		var patches sync.WaitGroup
		for n := range 99 {
			name := fmt.Sprint("secret-", n)
			rig.Must(f.t, f.Create(ctx, rig.Secret("default", name, "")))
			patches.Go(func() { f.patchAfterAnotherWriter(ctx, name) })
		}
		patches.Wait()
		f.patchAfterAnotherWriter(ctx, "child")
	}

	testWithTimeout(t, lag, patchInParallel, func(f *family) {
		rig.Settle(2 * lag)
		f.results.Want(f.t, "a")
		rig.WantEqual(f.t, len(f.log.Logged("the watch is late")), 0)

		// Other writes still wait for the parent, so no reader sees an orphan.
		f.adopt()
		rig.WantEqual(f.t, f.took(stampChild), lag)
	})
}

func TestWrite_doesNotWaitForAChangeThatTheCacheLeavesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &family{Rig: rigWithConfigMaps(t, "a"), t: t}
		child := rig.Secret("default", "child", "")
		rig.Must(t, f.Create(t.Context(), child))
		metadata := hark.Reads[metav1.PartialObjectMetadata]().OfKind(corev1.SchemeGroupVersion.WithKind("Secret"))
		rig.StartCalling(t, f.Rig, func(context.Context, *hark.Cache, hark.Key) error { return nil }, metadata)
		rig.Settle(time.Minute)

		f.delayWatch(time.Second)
		rig.Must(t, f.Change(t.Context(), child, func() { child.Data = map[string][]byte{"k": {1}} }))
		rig.WantEqual(t, f.took(stampChild), 0)
		f.adopt()
		rig.WantEqual(t, f.took(stampChild), time.Second)
	})
}

// startListAndPatch starts a controller of ConfigMaps whose watch is late. Each reconcile lists
// the kind, and then patches its object with the result of note, unless it has that already.
func startListAndPatch(
	t *testing.T, objects int, fault harktest.Fault, note func(listErr error) string, result hark.Result,
) (w rig.Rig, starts *rig.Starts) {
	w, starts = rig.New(t), new(rig.Starts)
	for n := range objects {
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap(fmt.Sprint("m", n))))
	}
	fault.Resource, fault.Verb = "configmaps", "watch"

	api := w.Clientset().CoreV1().ConfigMaps("default")
	c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
			starts.Add(k)
			_, err := hark.List[corev1.ConfigMap](ctx, c)
			if text := note(err); m.Data["note"] != text {
				body := fmt.Appendf(nil, `{"data":{"note":%q}}`, text)
				err = errors.Join(err, rig.ErrorOf(api.Patch(ctx, k.Name, types.MergePatchType, body, metav1.PatchOptions{})))
			}
			return result, err
		},
	})
	w.Inject(fault)
	rig.Start(t, c)
	<-c.Synced()
	return w, starts
}

func countPatches(w rig.Rig) int {
	return rig.CountRequests(w, func(r harktest.Request) bool { return r.Verb == "patch" })
}

func TestList_isNotRefusedAfterAPatch(t *testing.T) {
	lastError := func(err error) string { return fmt.Sprint("error: ", err) }

	t.Run("statuses settle", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, _ := startListAndPatch(t, 3, harktest.Fault{EventDelay: 300 * time.Millisecond}, lastError, hark.Result{})
			rig.Settle(2 * time.Minute)
			rig.WantEqual(t, countPatches(w), 3)
		})
	})
	t.Run("many objects do not wait for each other", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			onlySuccess := func(err error) string {
				if err != nil {
					return ""
				}
				return "listed"
			}
			w, _ := startListAndPatch(t, 200, harktest.Fault{EventDelay: time.Second}, onlySuccess, hark.Result{})
			rig.Settle(750 * time.Millisecond)
			rig.WantEqual(t, countPatches(w), 200)
		})
	})
	t.Run("a poller keeps its period", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			heartbeat := func(error) string { return time.Now().String() }
			poll := hark.Result{RequeueAfter: 5 * time.Second}
			_, starts := startListAndPatch(t, 1, harktest.Fault{AfterEvents: 2, DropEvents: 1000}, heartbeat, poll)
			rig.Settle(10 * time.Minute)

			_, times := starts.Take()
			times = append(times, time.Now())
			for i := range times[1:] {
				if gap := times[i+1].Sub(times[i]); gap > 5*time.Second {
					t.Fatalf("reconcile %d follows after %v; want 5s", i+1, gap)
				}
			}
		})
	})
}
