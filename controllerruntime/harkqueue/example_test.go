package harkqueue_test

import (
	"fmt"
	"strings"

	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkqueue"
)

func ExampleNew() {
	var mgr ctrl.Manager       // your manager
	var r reconcile.Reconciler // your reconciler

	err := ctrl.NewControllerManagedBy(mgr).For(&corev1.ConfigMap{}).
		WithOptions(controller.Options{NewQueue: harkqueue.New}).
		Complete(r)
	if err != nil {
		fmt.Println(err)
	}
}

// Tenants take turns, however many namespaces they have. All retries together are limited to 10 a second.
func ExampleWith() {
	options := controller.Options{NewQueue: harkqueue.With(harkqueue.Options[ctrl.Request]{
		Lane: func(r ctrl.Request) string {
			tenant, _, _ := strings.Cut(r.Namespace, "-")
			return tenant
		},
		RetryLimit: rate.NewLimiter(10, 100),
	})}

	// The controller does the following.
	q := options.NewQueue("example", workqueue.DefaultTypedItemBasedRateLimiter[ctrl.Request]())
	defer q.ShutDown()
	for _, namespace := range []string{"big-dev", "big-test", "big-prod", "small-prod"} {
		q.Add(request(namespace + "/web"))
	}
	for range 4 {
		r, _ := q.Get()
		fmt.Println(r)
	}
	// Output:
	// big-dev/web
	// small-prod/web
	// big-test/web
	// big-prod/web
}
