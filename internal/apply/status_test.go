package apply_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/applytest"
	"github.com/gocampus/hark/internal/testing/rig"
)

var gadgetKind = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Gadget"}

type gadget struct {
	metav1.ObjectMeta `json:"metadata"`
	Status            struct {
		Ready bool `json:"ready"`
	} `json:"status"`
}

func newGadget() *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(gadgetKind)
	u.SetNamespace("default")
	u.SetName("a")
	return u
}

// startIdle returns the cache of a controller that does nothing.
func startIdle[T any](t *testing.T, w rig.Rig, gvk schema.GroupVersionKind) *hark.Cache {
	nothing := func(context.Context, *hark.Cache, hark.Key, *T) (hark.Result, error) { return hark.Result{}, nil }
	c := hark.New(w.Manager(), hark.Options[T]{GVK: gvk, Reconcile: nothing})
	rig.Start(t, c)
	rig.Settle(time.Second)
	return c.Cache()
}

func testGadget(t *testing.T, test func(*testing.T, rig.Rig, *hark.Cache, *gadget)) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, rig.ErrorOf(w.Load(strings.NewReader(applytest.Definition))))
		rig.Must(t, w.Create(t.Context(), newGadget()))
		c := startIdle[gadget](t, w, gadgetKind)
		g, err := hark.Get[gadget](t.Context(), c, rig.KeyA)
		rig.Must(t, err)
		test(t, w, c, g)
	})
}

func updates(w rig.Rig) int {
	return rig.CountRequests(w, func(r harktest.Request) bool { return r.Verb == "update" })
}

func statusOnServer(t *testing.T, w rig.Rig) any {
	stored := newGadget()
	rig.Must(t, w.Get(t.Context(), stored))
	return stored.Object["status"]
}

func TestUpdateStatus_writesEachDifferenceOnce(t *testing.T) {
	testGadget(t, func(t *testing.T, w rig.Rig, c *hark.Cache, g *gadget) {
		w.Inject(harktest.Fault{Resource: "gadgets", EventDelay: time.Minute})

		// The first status has only zero values, but differs from none.
		for at, isReady := range []bool{false, true, false} {
			g.Status.Ready = isReady
			for range 2 {
				rig.Must(t, hark.UpdateStatus(t.Context(), c, g))
			}
			rig.WantEqual[any](t, statusOnServer(t, w), map[string]any{"ready": isReady})
			rig.WantEqual(t, updates(w), at+1)
		}
	})
}

// Such a status comes from a default in the CRD, from another controller, or from a
// version of the operator that did not have the field.
func TestUpdateStatus_writesAZeroValueThatTheStoredStatusLacks(t *testing.T) {
	testGadget(t, func(t *testing.T, w rig.Rig, c *hark.Cache, _ *gadget) {
		stored := newGadget()
		rig.Must(t, w.Get(t.Context(), stored))
		stored.Object["status"] = map[string]any{}
		rig.Must(t, w.UpdateStatus(t.Context(), stored))
		rig.Settle(time.Second)

		g, err := hark.Get[gadget](t.Context(), c, rig.KeyA)
		rig.Must(t, err)
		for range 2 {
			rig.Must(t, hark.UpdateStatus(t.Context(), c, g))
		}
		rig.WantEqual[any](t, statusOnServer(t, w), map[string]any{"ready": false})
		rig.WantEqual(t, updates(w), 1)
	})
}

func TestUpdateStatus_leavesANewerObjectOfTheSameNameAlone(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Hour} {
		testGadget(t, func(t *testing.T, w rig.Rig, c *hark.Cache, g *gadget) {
			w.Inject(harktest.Fault{Resource: "gadgets", EventDelay: time.Minute})
			rig.Must(t, w.Delete(t.Context(), newGadget()))
			rig.Must(t, w.Create(t.Context(), newGadget()))
			rig.Settle(pause)

			g.Status.Ready = true
			if err := hark.UpdateStatus(t.Context(), c, g); !apierrors.IsConflict(err) {
				t.Errorf("UpdateStatus has returned %v; want a conflict", err)
			}
			rig.WantEqual(t, statusOnServer(t, w), nil)
		})
	}
}

// runStatusWriter runs a controller whose Reconcile calls before, writes the status, and
// returns the errors of both. It returns the log.
func runStatusWriter(t *testing.T, w rig.Rig, before func() error) *rig.Starts {
	reconcile := func(ctx context.Context, c *hark.Cache, _ hark.Key, g *gadget) (hark.Result, error) {
		if g == nil {
			return hark.Result{}, nil
		}
		other := before()
		g.Status.Ready = true
		err := hark.UpdateStatus(ctx, c, g)
		if !apierrors.IsNotFound(err) {
			t.Errorf("UpdateStatus has returned %v; want NotFound", err)
		}
		return hark.Result{}, errors.Join(other, err)
	}

	log := new(rig.Starts)
	rig.Must(t, w.Create(t.Context(), newGadget()))
	rig.Start(t, hark.New(rig.LoggingManager(w, log.Logger()), hark.Options[gadget]{GVK: gadgetKind, Reconcile: reconcile}))
	rig.Settle(time.Minute)
	return log
}

func TestUpdateStatus_logsNoErrorForAnObjectThatHasJustBeenDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, rig.ErrorOf(w.Load(strings.NewReader(applytest.Definition))))
		log := runStatusWriter(t, w, func() error {
			_ = w.Delete(t.Context(), newGadget()) // a retry may come before the event
			return nil
		})

		if len(log.Logged("ERROR")) > 0 || len(log.Logged("overtaken by a deletion")) == 0 {
			t.Errorf("the log is %q; want only a note of the deletion", log.String())
		}
	})
}

func TestUpdateStatus_hidesNoOtherFailureBehindADeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, rig.ErrorOf(w.Load(strings.NewReader(applytest.Definition))))
		log := runStatusWriter(t, w, func() error { return errors.Join(w.Delete(t.Context(), newGadget()), rig.ErrBroken) })

		if len(log.Logged("ERROR")) == 0 {
			t.Errorf("the log is %q; want an error", log.String())
		}
	})
}

func TestUpdateStatus_namesAMissingSubresource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: gadgetKind, NoStatus: true}))
		log := runStatusWriter(t, w, func() error { return nil })

		if failures := log.Logged("ERROR"); len(failures) == 0 || !strings.Contains(failures[0], "add subresources.status") {
			t.Errorf("the log is %q; want an error that names the subresource", log.String())
		}
	})
}

func TestUpdateStatus_refusesAnObjectWithoutPreconditions(t *testing.T) {
	testGadget(t, func(t *testing.T, w rig.Rig, c *hark.Cache, g *gadget) {
		g.ResourceVersion = ""
		rig.WantError(t, hark.UpdateStatus(t.Context(), c, g), "no resourceVersion")
		rig.WantError(t, hark.UpdateStatus[gadget](t.Context(), c, nil), "is nil")
		rig.WantEqual(t, updates(w), 0)
	})
}

func TestUpdateStatus_comparesTimesAsTheServerStoresThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreatePod(t, w, "default", "a")
		c := startIdle[corev1.Pod](t, w, schema.GroupVersionKind{})
		pod, err := hark.Get[corev1.Pod](t.Context(), c, rig.KeyA)
		rig.Must(t, err)

		pod.Status.StartTime = &metav1.Time{Time: time.Now().Add(time.Millisecond)}
		for range 2 {
			rig.Must(t, hark.UpdateStatus(t.Context(), c, pod))
			rig.Settle(time.Second)
		}
		rig.WantEqual(t, updates(w), 1)
	})
}

func TestUpdateStatus_refusesAPartOfAnObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startIdle[metav1.PartialObjectMetadata](t, rig.New(t), corev1.SchemeGroupVersion.WithKind("Pod"))
		rig.WantError(t, hark.UpdateStatus(t.Context(), c, &metav1.PartialObjectMetadata{}), "not a whole object")
	})
}
