package integration

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/internal/testing/writetest"
)

func TestOwnWrites_areReadAtOnce(t *testing.T) {
	for name, contentType := range map[string]string{
		"json":     runtime.ContentTypeJSON,
		"protobuf": runtime.ContentTypeProtobuf,
	} {
		t.Run(name, func(t *testing.T) {
			server := harktest.StartWith(t, harktest.Options{TrackManagedFields: true})
			writetest.Run(t, server.Config(), writetest.Options{
				ContentType: contentType,
				Namespace:   name,
				Eviction:    true,
			})
		})
	}
}

// The field selector "source" names a struct, but the server compares its value
// with source.component.
func TestOwnWrites_areReadUnderASelectorThatNamesAnObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Hour})
		c := hark.New(w.Manager(), hark.Options[corev1.Event]{
			FieldSelector: "source=kubelet",
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Event) (hark.Result, error) {
				return hark.Result{}, nil
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		event := &corev1.Event{
			Name:           "a",
			InvolvedObject: corev1.ObjectReference{Namespace: "default"},
			Source:         corev1.EventSource{Component: "kubelet"},
		}
		rig.Must(t, rig.ErrorOf(w.Clientset().CoreV1().Events("default").
			Create(t.Context(), event, metav1.CreateOptions{})))
		rig.Must(t, rig.ErrorOf(hark.Get[corev1.Event](t.Context(), c.Cache(), rig.KeyA)))
	})
}

// The server takes the options of a deletion from its URL only if it has no body.
func TestOwnWrites_includeADeletionWhoseDryRunTheServerIgnores(t *testing.T) {
	for body, isDeleted := range map[string]bool{"": false, "{}": true} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
			c := hark.New(w.Manager(), rig.Idle)
			rig.Start(t, c)
			rig.Settle(time.Second)

			w.Inject(harktest.Fault{Resource: "configmaps", EventDelay: time.Minute})
			request := w.Clientset().CoreV1().RESTClient().Delete().
				Namespace("default").Resource("configmaps").Name("a").Param("dryRun", "All")
			if body != "" {
				request.SetHeader("Content-Type", "application/json").Body([]byte(body))
			}
			rig.Must(t, request.Do(t.Context()).Error())

			_, err := hark.Get[corev1.ConfigMap](t.Context(), c.Cache(), rig.KeyA)
			rig.WantEqual(t, apierrors.IsNotFound(w.Get(t.Context(), rig.ConfigMap("a"))), isDeleted)
			rig.WantEqual(t, apierrors.IsNotFound(err), isDeleted)
		})
	}
}
