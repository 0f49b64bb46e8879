package main

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
)

// newExpiry returns a controller that deletes Secrets at the time in their
// annotation "expires", such as 2026-01-02T15:04:05Z.
func newExpiry(client *kube.Client, api kubernetes.Interface, observers ...observe.Observer) *hark.Controller[corev1.Secret] {
	return hark.New(client, hark.Options[corev1.Secret]{
		Name: "expiry", Observers: observers,
		Reconcile: func(ctx context.Context, _ *hark.Cache, k hark.Key, s *corev1.Secret) (hark.Result, error) {
			if s == nil || s.Annotations["expires"] == "" {
				return hark.Result{}, nil
			}
			expires, err := time.Parse(time.RFC3339, s.Annotations["expires"])
			if err != nil {
				return hark.Result{}, hark.Permanent(err) // parked until the Secret changes
			}
			if left := time.Until(expires); left > 0 {
				return hark.Result{RequeueAfter: left}, nil
			}
			err = api.CoreV1().Secrets(k.Namespace).Delete(ctx, k.Name, metav1.DeleteOptions{
				Preconditions: &metav1.Preconditions{UID: &s.UID}, // not another one of that name
			})
			if apierrors.IsNotFound(err) {
				err = nil
			}
			return hark.Result{}, err
		},
	})
}
