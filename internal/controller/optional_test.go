package controller_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// readingWidgets returns options for a controller that reads an optional kind,
// adds the outcome to seen, and then parks the key.
func readingWidgets(seen *rig.Lines) hark.Options[corev1.ConfigMap] {
	widgets := hark.Reads[rig.Widget]().Optional().OfKind(rig.WidgetGVK)
	return hark.Options[corev1.ConfigMap]{
		Watches: []hark.Watch{widgets},
		Reconcile: func(
			ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
		) (hark.Result, error) {
			found, err := hark.Get[rig.Widget](ctx, c, k)
			switch {
			case apierrors.IsNotFound(err):
				seen.Add("not found")
			case errors.Is(err, hark.ErrKindMissing):
				seen.Add("missing")
			case errors.Is(err, hark.ErrNotSynced):
				seen.Add("unknown")
			case err != nil:
				seen.Add(err.Error())
			default:
				seen.Add(fmt.Sprint("size ", found.Spec.Size))
			}
			return hark.Result{}, hark.Permanent(errors.New("parked"))
		},
	}
}

func TestOptional_followsAKindThatComesAndGoes(t *testing.T) {
	for scope, namespace := range map[string]string{"Namespaced": "default", "Cluster": ""} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

			var seen rig.Lines
			rig.Start(t, hark.New(w.Manager("default"), readingWidgets(&seen)))
			rig.Settle(time.Second)
			seen.Want(t, "missing")

			for range 2 {
				rig.Settle(time.Hour)
				seen.Want(t, "")

				definition := rig.WidgetDefinition(scope)
				rig.Must(t, w.Create(t.Context(), definition))
				rig.Settle(longestBackoff)
				seen.Want(t, "not found")

				object := rig.NewWidget("a", int64(1))
				object.SetNamespace(namespace)
				rig.Must(t, w.Create(t.Context(), object))
				rig.Settle(time.Minute)
				seen.Want(t, "size 1")

				rig.Must(t, w.Delete(t.Context(), object))
				rig.Settle(time.Minute)
				seen.Want(t, "not found")

				rig.Must(t, w.Delete(t.Context(), definition))
				rig.Settle(2 * time.Second)
				seen.Want(t, "missing")
			}
		})
	}
}

// The pauses between requeues of all keys do not apply here, only the
// informer's backoff. Whatever the jitter, its second retry comes between 1 s
// and 3 s after the kind has gone.
func TestOptional_followsAKindThatReturnsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager("default"), readingWidgets(&seen)))
		rig.Settle(time.Second)
		seen.Want(t, "missing")

		for range 4 {
			definition := rig.WidgetDefinition("Namespaced")
			rig.Must(t, w.Create(t.Context(), definition))
			rig.Settle(2 * time.Second)
			seen.Want(t, "not found")

			rig.Settle(8 * time.Second) // the longest pause before a fourth relist
			rig.Must(t, w.Delete(t.Context(), definition))
			rig.Settle(time.Second)
			seen.Want(t, "missing")
		}
	})
}

func TestOptional_tellsAForbiddenKindFromAMissingOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		grant := w.Inject(harktest.Fault{Resource: "widgetry", Code: 403})

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager("default"), readingWidgets(&seen)))
		rig.Settle(time.Hour)
		seen.Want(t, "missing")

		rig.Must(t, w.Create(t.Context(), rig.WidgetDefinition("Namespaced")))
		rig.Must(t, w.Create(t.Context(), rig.NewWidget("a", int64(1))))
		rig.Settle(longestBackoff)
		seen.Want(t, "unknown")

		// The list queues all keys a moment before the cache stops being stale. A
		// reconcile that reads in between gets "not yet" once more, and is repeated.
		grant()
		rig.Settle(time.Minute)
		seen.WantLast(t, "size 1")

		w.Inject(harktest.Fault{Resource: "widgetry", Code: 403})
		w.CloseWatches()
		rig.Settle(time.Minute)
		seen.Want(t, "unknown")
	})
}

func TestOptional_isCompleteForTheFirstReconcileAndShowsOwnWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Must(t, w.Create(t.Context(), rig.WidgetDefinition("Namespaced")))
		rig.Must(t, w.Create(t.Context(), rig.NewWidget("a", int64(1))))
		w.Inject(harktest.Fault{Resource: "widgetry", Delay: 3 * time.Second})

		var seen rig.Lines
		c := hark.New(w.Manager("default"), readingWidgets(&seen))
		rig.Start(t, c)
		rig.Settle(time.Minute)
		seen.Want(t, "size 1")

		w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
		api, err := dynamic.NewForConfigAndClient(w.Client.Config(), w.Client.HTTP())
		rig.Must(t, err)
		resource := schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "widgetry"}
		rig.Must(t, api.Resource(resource).Namespace("default").
			Delete(t.Context(), "a", metav1.DeleteOptions{}))
		if _, err := hark.Get[rig.Widget](t.Context(), c.Cache(), rig.KeyA); !apierrors.IsNotFound(err) {
			t.Errorf("Get after the deletion: %v", err)
		}
	})
}

// The objects of a source that syncs late are first mapped by a round of
// RequeueAll, so no event reports their errors.
func TestOptional_logsAMappingThatFailsForALateFirstList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		for _, name := range []string{"s", "t", "u"} {
			rig.Must(t, w.Create(t.Context(), rig.Secret("default", name, "a")))
		}
		lift := w.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusForbidden})

		var log rig.Starts
		failing := hark.Watches(func(context.Context, *hark.Cache, *corev1.Secret) ([]hark.Key, error) {
			return nil, errors.New("no team")
		})
		manager := w.ManagerWith(hark.ManagerOptions{Logger: log.Logger()})
		rig.Start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{failing.Optional()},
		}))
		rig.Settle(time.Minute)

		lift()
		rig.Settle(time.Hour)

		// One round follows the sync, and another one the change of availability.
		lines := log.Logged("no team")
		if len(lines) == 0 || len(lines) > 2 || !strings.Contains(lines[0], "(and 2 more)") {
			t.Errorf("logged %q; want one line for each round, which counts all three Secrets", lines)
		}
	})
}

func TestOptional_logsTheMappingOfAClusterScopedObjectThatCannotReadIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		nodeFor(t, w, "first", "a")
		w.Inject(harktest.Fault{Resource: "pods", Code: http.StatusForbidden})

		var log rig.Starts
		reading := hark.Watches(func(ctx context.Context, c *hark.Cache, _ *corev1.Node) ([]hark.Key, error) {
			return nil, rig.ListPods(ctx, c)
		})
		manager := w.ManagerWith(hark.ManagerOptions{Logger: log.Logger()})
		rig.Start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{hark.Reads[corev1.Pod]().Optional(), reading},
		}))
		rig.Settle(time.Minute)
		if len(log.Logged("Node first")) == 0 {
			t.Error("the mapping has failed at the start, but nothing was logged")
		}

		nodeFor(t, w, "second", "a")
		rig.Settle(time.Minute)
		if len(log.Logged("Node second")) == 0 {
			t.Error("the mapping has failed for an event, but nothing was logged")
		}
		if blaming := log.Logged("fix the function"); len(blaming) > 0 {
			t.Errorf("logged %q, although a permission is missing", blaming)
		}
	})
}

func TestOptional_keepsNoReplicaFromItsTerm(t *testing.T) {
	randtest.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var seen rig.Lines
		first := startReplica(t, w, 1, "", readingWidgets(&seen))
		startReplica(t, w, 1, "", readingWidgets(&seen))
		rig.Settle(time.Hour)
		seen.Want(t, "missing")

		rig.Must(t, first.stop())
		rig.Settle(time.Second)
		seen.Want(t, "missing")
	})
}

func TestWatches_beginsSoonAfterTheDefinitionOfARequiredKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var seen rig.Lines
		o := readingWidgets(&seen)
		o.Watches[0] = hark.Reads[rig.Widget]().OfKind(rig.WidgetGVK)
		rig.Start(t, hark.New(w.Manager("default"), o))
		rig.Settle(time.Hour)
		seen.Want(t, "")

		rig.Must(t, w.Create(t.Context(), rig.WidgetDefinition("Namespaced")))
		rig.Settle(longestBackoff)
		seen.Want(t, "not found")
	})
}
