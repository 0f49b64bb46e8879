package telemetry_test

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
)

type reconcilePrinter struct{}

func (reconcilePrinter) Attach(telemetry.Controller) telemetry.Hooks {
	return telemetry.Hooks{Ended: func(_ context.Context, r *telemetry.Reconcile) {
		fmt.Printf("reconciled %s, error: %v\n", r.Item, r.Err)
	}}
}

// An observer learns of each reconcile of a controller.
func Example() {
	server, err := harktest.New(harktest.Options{}) // for a real cluster, see kube.LoadConfig
	if err != nil {
		panic(err)
	}
	defer server.Close()
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	settings := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "settings"}}
	if err := server.Create(ctx, settings); err != nil {
		panic(err)
	}

	manager := hark.NewManager(client, hark.ManagerOptions{Observers: []telemetry.Observer{reconcilePrinter{}}})
	controller := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Name: "example",
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			stop() // one reconcile is enough for the example
			return hark.Result{}, nil
		},
	})
	if err := controller.Run(ctx); err != nil {
		panic(err)
	}

	// Output:
	// reconciled default/settings, error: <nil>
}
