package controller_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// The response to a patch can show the Secret "child" with a parent that the watch
// has not delivered yet.

var (
	childKey      = hark.Key{Namespace: "default", Name: "child"}
	twoNamespaces = informer.NamedNamespaces("default", "other")
)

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
		createTenant(t, f.Rig, "other", false)
		rig.Must(t, f.Create(t.Context(), rig.Secret("default", "child", "")))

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

		// No event of a Secret queues the key, so only the end of its wait can.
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

// patch changes a Secret through the controller's client.
func (f *family) patch(name string) *corev1.Secret {
	body := fmt.Appendf(nil, `{"metadata":{"annotations":{"seen":"%v"}}}`, time.Now().UnixNano())
	secret, err := f.Clientset().CoreV1().Secrets("default").Patch(
		f.t.Context(), name, types.MergePatchType, body, metav1.PatchOptions{})
	if err != nil {
		f.t.Error(err)
	}
	return secret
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

func getAbsent(ctx context.Context, c *hark.Cache, namespace string) (string, error) {
	_, err := hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: namespace, Name: "absent"})
	if apierrors.IsNotFound(err) {
		return "absent", nil
	}
	return "", err
}

func forEachFamilyReader(t *testing.T, test func(*testing.T, func(context.Context, *hark.Cache) (string, error))) {
	t.Run("Get", func(t *testing.T) { test(t, getParent) })
	t.Run("List", func(t *testing.T) { test(t, listFamily) })
}

func TestPatch_showsNoFalseOrphanAndSendsNoRequest(t *testing.T) {
	forEachFamilyReader(t, func(t *testing.T, read func(context.Context, *hark.Cache) (string, error)) {
		for _, delay := range []time.Duration{100 * time.Millisecond, 3 * time.Second, time.Minute} {
			testFamily(t, hark.ManagerOptions{}, func(f *family) {
				f.delayWatch(delay)
				f.adopt()
				f.patch("child")
				f.run(read, delay+time.Millisecond, "adopted")
				rig.WantEqual(t, rig.CountRequests(f.Rig, rig.IsSmallList), 0)
			})
		}
	})
}

func TestPatch_stillCountsAfterAnUpdateThatBuildsOnIt(t *testing.T) {
	testFamily(t, hark.ManagerOptions{Cache: hark.CacheOptions{DropManagedFields: true}}, func(f *family) {
		f.delayWatch(time.Second)
		f.adopt()
		child := f.patch("child")
		child.Labels["updated"] = "yes"
		rig.Must(t, rig.ErrorOf(f.Clientset().CoreV1().Secrets("default").Update(f.t.Context(), child, metav1.UpdateOptions{})))
		f.run(getParent, 2*time.Second, "adopted")
	})
}

func TestPatch_delaysOnlyReadsThatDependOnAnAbsence(t *testing.T) {
	testFamily(t, hark.ManagerOptions{Namespaces: twoNamespaces}, func(f *family) {
		f.delayWatch(time.Minute)
		f.patch("child")

		// These read the patched object, but then nothing that its watch lacks.
		f.run(getParent, 0, "single")
		f.run(func(ctx context.Context, c *hark.Cache) (string, error) {
			_, err := getParent(ctx, c)
			result, absentErr := getAbsent(ctx, c, "other")
			return result, errors.Join(err, absentErr, rig.ErrorOf(hark.List[corev1.ConfigMap](ctx, c)))
		}, 0, "absent")

		// This one does not read it.
		f.run(func(ctx context.Context, c *hark.Cache) (string, error) { return getAbsent(ctx, c, "default") }, 0, "absent")
	})
}

func TestOwnWrites_otherThanPatchesDelayNoList(t *testing.T) {
	testFamily(t, hark.ManagerOptions{}, func(f *family) {
		f.delayWatch(time.Minute)
		ctx, api := f.t.Context(), f.Clientset().CoreV1().Secrets("default")
		secret, err := api.Create(ctx, rig.Secret("default", "new", ""), metav1.CreateOptions{})
		rig.Must(f.t, err)
		secret.Labels["updated"] = "yes"
		rig.Must(f.t, rig.ErrorOf(api.Update(ctx, secret, metav1.UpdateOptions{})))
		rig.Must(f.t, api.Delete(ctx, "child", metav1.DeleteOptions{}))
		f.run(listFamily, 0, "single")
	})
}

// Each try patches again, so waiting for the watch alone would never end.
func TestPatch_letsAReconcileFinishThatPatchesAndLists(t *testing.T) {
	for delay, limit := range map[time.Duration]time.Duration{
		0:                0,
		time.Second:      2 * time.Second,
		20 * time.Second: 2 * time.Minute,
	} {
		testFamily(t, hark.ManagerOptions{}, func(f *family) {
			if delay > 0 {
				f.delayWatch(delay)
			}
			hasFinished := false
			f.run(func(ctx context.Context, c *hark.Cache) (string, error) {
				if hasFinished {
					return "", hark.Permanent(rig.ErrBroken)
				}
				f.patch("child")
				result, err := listFamily(ctx, c)
				hasFinished = err == nil
				return result, err
			}, limit, "single")
		})
	}
}

func TestPatch_letsAListEndWhileOthersGoOnPatching(t *testing.T) {
	testFamily(t, hark.ManagerOptions{}, func(f *family) {
		f.delayWatch(100 * time.Millisecond)
		f.patch("child")
		time.AfterFunc(50*time.Millisecond, func() {
			f.adopt()
			f.patch("child")
		})
		f.run(listFamily, 100*time.Millisecond, "single")
	})
}

func TestPatch_endsItsWaitAfterARestore(t *testing.T) {
	testFamily(t, hark.ManagerOptions{}, func(f *family) {
		// The restore is noticed only if the watch is ahead of the restored server.
		for i := range 50 {
			rig.Must(f.t, f.Put(rig.Secret("other", "filler", fmt.Sprint(i))))
		}
		rig.Settle(time.Second)

		lift := f.delayWatch(time.Hour)
		f.adopt()
		f.patch("child")
		f.run(getParent, time.Second, "")

		// Only an outage makes the informers check for a restore at once.
		up := f.GoDown()
		f.Restart(harktest.RestartOptions{Renumber: true, StartVersion: 1})
		lift()
		rig.Settle(30 * time.Second)
		rig.Must(f.t, up())
		rig.Settle(2 * time.Minute)
		f.results.WantLast(f.t, "adopted")
	})
}

func TestPatch_endsItsWaitIfTheCacheMayBeStale(t *testing.T) {
	testFamily(t, hark.ManagerOptions{Cache: hark.CacheOptions{AllowStale: true}}, func(f *family) {
		breakWatches(f.Rig, harktest.Fault{Resource: "secrets", Code: http.StatusServiceUnavailable})
		f.patch("child")
		f.run(listFamily, time.Minute, "single")
	})
}
