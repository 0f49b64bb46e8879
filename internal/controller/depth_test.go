package controller_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// specView has the deep part of a widget.
type specView struct {
	kube.View[unstructured.Unstructured]
	Spec any `json:"spec"`
}

func TestController_reconcilesObjectsOfTheGreatestDepth(t *testing.T) {
	randtest.SkipIfShort(t)
	for _, noStreaming := range []bool{false, true} {
		o := harktest.Options{InMemory: true, NoStreamingLists: noStreaming}
		for name, test := range map[string]func(*testing.T, harktest.Options){
			"whole":    reconcileDeepWidgets[unstructured.Unstructured],
			"metadata": reconcileDeepWidgets[metav1.PartialObjectMetadata],
			"view":     reconcileDeepWidgets[specView],
		} {
			t.Run(fmt.Sprint(name, ",noStreaming=", noStreaming), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, o) })
			})
		}
	}
}

// reconcileDeepWidgets reconciles two widgets that are nested 10,000 levels
// deep, the most that an API server accepts. One arrives in the list, and the
// other in the watch. Both also come back in the responses to the finalizer's
// patches.
func reconcileDeepWidgets[T any](t *testing.T, o harktest.Options) {
	w := rig.NewWith(t, o)
	rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: rig.WidgetGVK}))
	create := func(name string) {
		object := rig.NewWidget(name, nil)
		object.Object["spec"] = "innermost"
		for range 9999 {
			object.Object["spec"] = []any{object.Object["spec"]}
		}
		rig.Must(t, w.Create(t.Context(), object))
	}

	create("listed")

	seen := make(chan string, 100)
	record := func(_ context.Context, _ *hark.Cache, k hark.Key, object *T) (hark.Result, error) {
		if object != nil {
			seen <- k.Name
		}
		return hark.Result{}, nil
	}
	rig.Start(t, hark.New(w.Manager(), hark.Options[T]{
		GVK:       rig.WidgetGVK,
		Finalizer: hark.Finalizer[T]{Name: rig.Finalizer, Cleanup: record},
		Reconcile: record,
	}))
	time.Sleep(time.Second)

	create("watched")
	time.Sleep(time.Second)

	var names []string
	for len(seen) > 0 {
		names = append(names, <-seen)
	}
	if !slices.Equal(slices.Compact(names), []string{"listed", "watched"}) {
		t.Errorf("reconciled %v; want both widgets", names)
	}
}
