// Package webhook validates Pools. config/webhook registers it with the API
// server.
package webhook

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	examplev1 "github.com/gocampus/hark/controllerruntime/example/internal/api/v1"
)

// SetupWithManager adds the webhook to the manager's server.
func SetupWithManager(mgr ctrl.Manager) error {
	return ctrl.NewWebhookManagedBy(mgr, &examplev1.Pool{}).
		WithValidator(poolValidator{Reader: mgr.GetClient()}).
		Complete()
}

// poolValidator rejects a Pool whose Secret has no token. It only warns of a
// missing Secret, which may be applied after the Pool.
type poolValidator struct{ client.Reader }

// ValidateCreate implements admission.Validator.
func (v poolValidator) ValidateCreate(
	ctx context.Context, pool *examplev1.Pool,
) (admission.Warnings, error) {
	var secret corev1.Secret
	key := client.ObjectKey{Namespace: pool.Namespace, Name: pool.Spec.SecretName}
	err := v.Get(ctx, key, &secret)

	switch {
	case apierrors.IsNotFound(err):
		return admission.Warnings{fmt.Sprintf("the Secret %s does not exist yet", key.Name)}, nil
	case err != nil:
		return nil, err
	case len(secret.Data[examplev1.TokenKey]) == 0:
		return nil, fmt.Errorf("the Secret %s has no key %q", secret.Name, examplev1.TokenKey)
	}
	return nil, nil
}

// ValidateUpdate implements admission.Validator. It checks the Secret only if
// the update names another one, so that a Secret that has lost its token does
// not block unrelated changes to the Pool.
func (v poolValidator) ValidateUpdate(
	ctx context.Context, old, pool *examplev1.Pool,
) (admission.Warnings, error) {
	if pool.Spec.SecretName == old.Spec.SecretName {
		return nil, nil
	}
	return v.ValidateCreate(ctx, pool)
}

// ValidateDelete implements admission.Validator.
func (poolValidator) ValidateDelete(context.Context, *examplev1.Pool) (admission.Warnings, error) {
	return nil, nil
}
