package tour

import (
	"context"
	"errors"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/workqueue"
)

// The fields of a ConfigMap that reconcileSettings reads.
const (
	needsField   = "needs"   // the name of another ConfigMap
	workersField = "workers" // a number
)

// runFailingController runs a controller with failing keys for the dashboard.
// One key needs an object that does not exist, and one has an invalid value,
// which no retry can fix.
func (p *player) runFailingController(ctx context.Context) error {
	for name, data := range map[string]map[string]string{
		"catalog":  {workersField: "2"},
		"checkout": {needsField: "payment-gateway"},
		"invoices": {workersField: "three"},
	} {
		if err := p.createConfigMap(ctx, name, data); err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
	}

	manager := p.newManager(namespace, telemetry.Public(p.options.Dash))
	hark.New(manager, hark.Options[corev1.ConfigMap]{
		Name:      "check-settings",
		Reconcile: p.reconcileSettings,
		Queue:     hark.QueueOptions{Backoff: workqueue.Backoff{Base: time.Second, Max: time.Minute}},
	})
	return manager.Run(ctx)
}

// reconcileSettings checks a ConfigMap. A missing dependency is retried, whereas
// an invalid number is a permanent error.
func (p *player) reconcileSettings(
	ctx context.Context, c *hark.Cache, k hark.Key, settings *corev1.ConfigMap,
) (hark.Result, error) {
	if settings == nil {
		return hark.Result{}, nil
	}

	if needed := settings.Data[needsField]; needed != "" {
		_, err := hark.Get[corev1.ConfigMap](ctx, c, hark.Key{Namespace: k.Namespace, Name: needed})
		if apierrors.IsNotFound(err) {
			message := p.options.Lang.Say(text.DemoMissingConfigMap,
				"key", k.String(), "name", strconv.Quote(needed))
			return hark.Result{}, errors.New(message)
		}
		if err != nil {
			return hark.Result{}, err
		}
	}

	if workers := settings.Data[workersField]; workers != "" {
		if _, err := strconv.Atoi(workers); err != nil {
			message := p.options.Lang.Say(text.DemoNotANumber,
				"field", workersField, "value", strconv.Quote(workers))
			return hark.Result{}, hark.Permanent(errors.New(message))
		}
	}
	return hark.Result{}, nil
}
