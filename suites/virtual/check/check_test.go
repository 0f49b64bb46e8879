// Package check_test shows that harktest.Check works for a controller that uses only controller-runtime.
package check_test

import (
	"context"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/gocampus/hark/harktest"
)

// reconciler copies each ConfigMap into a Secret, with its annotations, and then marks it as copied.
type reconciler struct {
	client.Client
	// isCareless plants a bug: only a reconcile that creates the Secret makes the map for the mark.
	isCareless bool
}

func (r *reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	var source corev1.ConfigMap
	if err := r.Get(ctx, request.NamespacedName, &source); err != nil || source.DeletionTimestamp != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	secret := &corev1.Secret{Namespace: source.Namespace, Name: source.Name}
	done, err := ctrl.CreateOrUpdate(ctx, r.Client, secret, func() error {
		secret.Annotations = source.Annotations
		secret.Data = map[string][]byte{"color": []byte(source.Data["color"])}
		return ctrl.SetControllerReference(&source, secret, r.Scheme())
	})
	if err != nil || source.Annotations["copied"] != "" {
		return ctrl.Result{}, err
	}
	if source.Annotations == nil && (done == "created" || !r.isCareless) {
		source.Annotations = map[string]string{}
	}
	source.Annotations["copied"] = "true"
	return ctrl.Result{}, r.Update(ctx, &source)
}

func scenario(isCareless bool) harktest.Scenario {
	app := &corev1.ConfigMap{Namespace: "default", Name: "app", Data: map[string]string{"color": "red"}}
	return harktest.Scenario{
		Controller: func(ctx context.Context, cfg *rest.Config) error {
			mgr, err := ctrl.NewManager(cfg, ctrl.Options{
				Metrics:    metricsserver.Options{BindAddress: "0"},
				Controller: config.Controller{SkipNameValidation: new(true)},
				Logger:     klog.FromContext(ctx),
			})
			if err != nil {
				return err
			}
			r := &reconciler{Client: mgr.GetClient(), isCareless: isCareless}
			err = ctrl.NewControllerManagedBy(mgr).For(&corev1.ConfigMap{}).Owns(&corev1.Secret{}).Complete(r)
			if err != nil {
				return err
			}
			return mgr.Start(ctx)
		},
		Steps: []harktest.Step{
			harktest.CreateStep(app),
			harktest.ChangeStep("paint it blue", app, func(c *corev1.ConfigMap) { c.Data["color"] = "blue" }),
			harktest.DeleteStep(app),
		},
	}
}

func TestCheck_passesACorrectController(t *testing.T) {
	if report := harktest.Check(t, scenario(false)); report.Plans < 20 {
		t.Errorf("%d faults were injected; want at least 20", report.Plans)
	}
}

func TestCheck_reportsAPanicThatTheControllerRecoversFrom(t *testing.T) {
	s := scenario(true)
	s.Accept = []string{"panic in *", "differs * metadata.annotations.copied *"}
	alarms := harktest.Check(t, s).Alarms
	if len(alarms) == 0 || alarms[0].Plan == "" {
		t.Fatalf("the alarms are %+v; want one, which needs a fault", alarms)
	}
	for _, want := range []string{"assignment to entry in nil map", "(*reconciler).Reconcile"} {
		if !strings.Contains(alarms[0].Text, want) {
			t.Errorf("the report lacks %q:\n%s", want, alarms[0].Text)
		}
	}
}
