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

// The entries in a ConfigMap's data that reconcileSettings reads.
const (
	needsField   = "needs"   // the name of another ConfigMap
	workersField = "workers" // a number
)

// runFailingController gives the dashboard some failures to show. It creates
// three ConfigMaps, and runs a controller for ConfigMaps until ctx ends. One of
// the three is fine, one needs an object that does not exist, and one has an
// invalid value, which no retry can fix.
func (p *player) runFailingController(ctx context.Context) error {
	for name, data := range map[string]map[string]string{
		"catalog":  {workersField: "2"},
		"checkout": {needsField: "payment-gateway"},
		"invoices": {workersField: "three"},
	} {
		// The user can already reach the server, and may have taken the name.
		err := p.createConfigMap(ctx, name, data)
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
	}

	manager := p.newManager(namespace, telemetry.Public(p.options.Dash))
	hark.New(manager, hark.Options[corev1.ConfigMap]{
		Name:      "check-settings",
		Reconcile: p.reconcileSettings,
		Queue:     hark.QueueOptions{Backoff: workqueue.Backoff{Base: time.Second, Max: time.Minute}},

		// A key runs as soon as the ConfigMap that it needs is created or deleted.
		Watches: []hark.Watch{hark.Reads[corev1.ConfigMap]()},

		// The terminal counts the runs of other workers for these two keys. This
		// controller's runs on the dashboard would seem to contradict it.
		FieldSelector: "metadata.name!=" + burstName + ",metadata.name!=" + flakyName,
	})
	return manager.Run(ctx)
}

// reconcileSettings checks the entries needsField and workersField of a
// ConfigMap, if it has them. A missing dependency may still appear, so it is an
// ordinary error, which is retried. An invalid number is a permanent error, so
// the key is not tried again until the ConfigMap changes.
func (p *player) reconcileSettings(
	ctx context.Context, c *hark.Cache, k hark.Key, settings *corev1.ConfigMap,
) (hark.Result, error) {
	if settings == nil {
		// The ConfigMap was deleted, so there is nothing to check.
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
