package httpapi

import (
	"net/http"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/service"
)

// userName is the user of all requests.
const userName = "harktest-admin"

// serveReview answers the kinds that can only be created, such as
// SelfSubjectAccessReview. Everything is allowed. Use a Fault to test a denial.
func (h *Handler) serveReview(
	w http.ResponseWriter, r *http.Request, t service.Target, obj runtime.Object,
) error {
	switch o := obj.(type) {
	case *authenticationv1.SelfSubjectReview:
		o.Status.UserInfo = authenticationv1.UserInfo{
			Username: userName,
			Groups:   []string{"system:masters", "system:authenticated"},
		}
	case *authenticationv1.TokenReview:
		o.Status.Error = "invalid bearer token" // the server issues no tokens
	case *authorizationv1.SelfSubjectAccessReview:
		o.Status = authorizationv1.SubjectAccessReviewStatus{Allowed: true}
	case *authorizationv1.LocalSubjectAccessReview:
		o.Status = authorizationv1.SubjectAccessReviewStatus{Allowed: true}
	case *authorizationv1.SubjectAccessReview:
		o.Status = authorizationv1.SubjectAccessReviewStatus{Allowed: true}
	case *authorizationv1.SelfSubjectRulesReview:
		all := []string{"*"}
		o.Status = authorizationv1.SubjectRulesReviewStatus{
			ResourceRules: []authorizationv1.ResourceRule{
				{Verbs: all, APIGroups: all, Resources: all},
			},
			NonResourceRules: []authorizationv1.NonResourceRule{{Verbs: all, NonResourceURLs: all}},
		}
	case *corev1.Binding:
		// This has the same effect as a request to the pod's binding subresource.
		pods := h.service.Kinds().ByResource(corev1.SchemeGroupVersion.WithResource("pods"))
		return h.bindPod(
			w, r,
			service.Target{Kind: pods, Namespace: t.Namespace, Name: o.Name, Author: t.Author}, o)
	}

	return h.writeObject(w, r, http.StatusCreated, t.Kind.GVK, obj)
}
