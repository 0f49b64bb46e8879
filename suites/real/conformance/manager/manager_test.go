package manager

import (
	"context"
	"testing"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/log"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// ownedMap is a typical reconciler for controller-runtime. For each Deployment
// it creates an owned ConfigMap with its resourceVersion, and it sets a
// finalizer on the Deployment.
type ownedMap struct{ client.Client }

func (r *ownedMap) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	d := &appsv1.Deployment{}
	if err := r.Get(ctx, request.NamespacedName, d); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}

	const finalizer = "example.com/map"
	if !d.DeletionTimestamp.IsZero() {
		controllerutil.RemoveFinalizer(d, finalizer)
		return ctrl.Result{}, r.Update(ctx, d)
	}
	if controllerutil.AddFinalizer(d, finalizer) {
		return ctrl.Result{}, r.Update(ctx, d)
	}

	m := &corev1.ConfigMap{Namespace: d.Namespace, Name: d.Name}
	_, err := controllerutil.CreateOrUpdate(ctx, r.Client, m, func() error {
		m.Data = map[string]string{"generation": d.ResourceVersion}
		return controllerutil.SetControllerReference(d, m, r.Scheme())
	})
	return ctrl.Result{}, err
}

// The test uses the manager's cache, client, controller and finalizer, also
// after a restart of the server.
func TestHarktest_runsAControllerRuntimeManager(t *testing.T) {
	log.SetLogger(logr.Discard())
	server := harktest.Start(t)
	again := true // a second run in this process has a controller of the same name
	manager, err := ctrl.NewManager(server.Config(), ctrl.Options{
		Metrics:    metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: &again},
	})
	if err != nil {
		t.Fatal(err)
	}

	reconciler := &ownedMap{manager.GetClient()}
	err = ctrl.NewControllerManagedBy(manager).
		For(&appsv1.Deployment{}).Owns(&corev1.ConfigMap{}).Complete(reconciler)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- manager.Start(running) }()

	labels := map[string]string{"app": "web"}
	web := &appsv1.Deployment{
		Namespace: "default", Name: "web",
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{
					Containers: []corev1.Container{{Name: "web", Image: "nginx:1.27"}},
				},
			},
		},
	}
	rig.Must(t, server.Create(ctx, web))
	await(ctx, t, server, "web", func(m *corev1.ConfigMap) bool {
		return m != nil && len(m.OwnerReferences) == 1
	})

	// The controller creates a deleted ConfigMap again.
	rig.Must(t, server.Delete(ctx, rig.ConfigMap("web")))
	await(ctx, t, server, "web", func(m *corev1.ConfigMap) bool { return m != nil })

	// It still does so after the server has restarted without its history.
	server.Restart(harktest.RestartOptions{Forget: true})
	rig.Must(t, server.Delete(ctx, rig.ConfigMap("web")))
	await(ctx, t, server, "web", func(m *corev1.ConfigMap) bool { return m != nil })

	// The controller removes the finalizer, and the Deployment is deleted.
	rig.Must(t, server.Delete(ctx, web.DeepCopy()))
	for server.Get(ctx, web.DeepCopy()) == nil {
		if ctx.Err() != nil {
			t.Fatal("the Deployment still exists: its finalizer was not removed")
		}
		<-time.After(10 * time.Millisecond)
	}

	stop()
	if err := <-ended; err != nil {
		t.Errorf("the manager ended with %v", err)
	}
}

// await waits until ok returns true for a ConfigMap, which is nil if it does
// not exist.
func await(
	ctx context.Context, t *testing.T, server *harktest.Server, name string,
	ok func(*corev1.ConfigMap) bool,
) {
	t.Helper()
	for {
		m := rig.ConfigMap(name)
		if err := server.Get(ctx, m); err != nil {
			m = nil
		}
		if ok(m) {
			return
		}

		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("config map %s did not reach the expected state: %v", name, m)
		}
	}
}
