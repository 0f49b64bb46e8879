package controller

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	examplev1 "github.com/gocampus/hark/controllerruntime/example/internal/api/v1"
)

// This test has no manager, so it is the same with and without Hark.
func TestReconcile_followsTheSpecAndTheSecret(t *testing.T) {
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	scheme := runtime.NewScheme()
	check(corev1.AddToScheme(scheme))
	check(examplev1.AddToScheme(scheme))
	pool := &examplev1.Pool{
		Namespace: "default", Name: "mail", UID: "1",
		Spec: examplev1.PoolSpec{Replicas: 3, Image: "example.com/worker:1", SecretName: "account"},
	}
	c := fake.NewClientBuilder().WithScheme(scheme).WithObjects(pool).WithStatusSubresource(pool).Build()
	recorder := events.NewFakeRecorder(100)
	r := &PoolReconciler{Client: c, Recorder: recorder}

	reconcileAndExpect := func(want int) {
		t.Helper()
		key := client.ObjectKeyFromObject(pool)
		_, err := r.Reconcile(ctx, ctrl.Request{NamespacedName: key})
		check(err)
		check(c.Get(ctx, key, pool))
		var pods corev1.PodList
		check(c.List(ctx, &pods))
		if len(pods.Items) != want || int(pool.Status.Replicas) != want {
			t.Fatalf("there are %d pods, and the status is %+v; want %d", len(pods.Items), pool.Status, want)
		}
		for _, pod := range pods.Items {
			if got := pod.Labels[revisionLabel]; got != pool.Status.Revision {
				t.Errorf("%s has the revision %s; want %s", pod.Name, got, pool.Status.Revision)
			}
		}
	}

	reconcileAndExpect(0)
	if len(recorder.Events) != 1 || !strings.Contains(<-recorder.Events, "SecretMissing") {
		t.Error("no Event says that the Secret is missing")
	}

	secret := &corev1.Secret{Namespace: "default", Name: "account"}
	check(c.Create(ctx, secret))
	reconcileAndExpect(3)

	before := pool.Status.Revision
	secret.Data = map[string][]byte{examplev1.TokenKey: []byte("new")}
	check(c.Update(ctx, secret))
	reconcileAndExpect(3)
	if pool.Status.Revision == before {
		t.Error("a new token has not changed the revision")
	}

	pool.Spec.Replicas = 1
	check(c.Update(ctx, pool))
	reconcileAndExpect(1)
}
