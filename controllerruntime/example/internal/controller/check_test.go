package controller

import (
	"bytes"
	"context"
	"errors"
	"os"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/gocampus/hark/clientgo"
	examplev1 "github.com/gocampus/hark/controllerruntime/example/internal/api/v1"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
)

func TestReconcile_survivesFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the operator once for each fault")
	}

	secret := &corev1.Secret{Namespace: "default", Name: "account"}
	pool := &examplev1.Pool{
		Namespace: "default", Name: "mail",
		Spec: examplev1.PoolSpec{Replicas: 2, Image: "example.com/worker:1", SecretName: secret.Name},
	}
	harktest.Check(t, harktest.Scenario{
		Setup:      loadCRD,
		Controller: runManager,
		Steps: []harktest.Step{
			harktest.CreateStep(pool),
			harktest.CreateStep(secret),
			harktest.ChangeStep("change the token", secret, func(s *corev1.Secret) { s.StringData = map[string]string{examplev1.TokenKey: "new"} }),
			harktest.ChangeStep("scale to 1", pool, func(p *examplev1.Pool) { p.Spec.Replicas = 1 }),
			harktest.DeleteStep(pool),
		},
	})
}

func loadCRD(s *harktest.Server) error {
	crd, err := os.ReadFile("../../config/crd/pools.yaml")
	if err != nil {
		return err
	}
	_, err = s.Load(bytes.NewReader(crd))
	return err
}

// runManager is main without the servers, because a socket would stop virtual time.
func runManager(ctx context.Context, cfg *rest.Config) error {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), examplev1.AddToScheme(scheme)); err != nil {
		return err
	}
	mgr, err := harkctrl.NewManager(clientgo.ReadYourWrites(cfg), ctrl.Options{
		Scheme:     scheme,
		Metrics:    metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
		Logger:     klog.FromContext(ctx),
	})
	if err != nil {
		return err
	}
	reconciler := &PoolReconciler{Client: mgr.GetClient(), Recorder: mgr.GetEventRecorder("pool-operator")}
	if err := reconciler.SetupWithManager(mgr); err != nil {
		return err
	}
	return mgr.Start(ctx)
}
