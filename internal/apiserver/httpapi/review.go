package httpapi

import (
	"net/http"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/service"
)

// userName is the name under which reviews and injected errors refer to the
// client. The server does not tell users apart.
const userName = "harktest-admin"

// serveCreateOnly answers a POST of a kind that supports only the verb create,
// and whose objects are never stored. One such kind is Binding, which assigns a
// pod to a node. The others are reviews, such as SelfSubjectAccessReview. A
// review is a question, and the server answers it by returning the object with
// its status filled in.
//
// The server has no authorization, so every access review says "allowed". A
// test that needs a forbidden request injects a harktest.Fault with the code
// 403.
func (h *Handler) serveCreateOnly(
	w http.ResponseWriter, r *http.Request, target service.Target, obj runtime.Object,
) error {
	switch obj := obj.(type) {
	case *authenticationv1.SelfSubjectReview:
		obj.Status.UserInfo = authenticationv1.UserInfo{
			Username: userName,
			Groups:   []string{"system:masters", "system:authenticated"},
		}
	case *authenticationv1.TokenReview:
		obj.Status.Error = "invalid bearer token" // the server issues no tokens
	case *authorizationv1.SelfSubjectAccessReview:
		obj.Status = authorizationv1.SubjectAccessReviewStatus{Allowed: true}
	case *authorizationv1.LocalSubjectAccessReview:
		obj.Status = authorizationv1.SubjectAccessReviewStatus{Allowed: true}
	case *authorizationv1.SubjectAccessReview:
		obj.Status = authorizationv1.SubjectAccessReviewStatus{Allowed: true}
	case *authorizationv1.SelfSubjectRulesReview:
		all := []string{"*"}
		obj.Status = authorizationv1.SubjectRulesReviewStatus{
			ResourceRules: []authorizationv1.ResourceRule{
				{Verbs: all, APIGroups: all, Resources: all},
			},
			NonResourceRules: []authorizationv1.NonResourceRule{{Verbs: all, NonResourceURLs: all}},
		}
	case *corev1.Binding:
		// This has the same effect as a request to the pod's binding subresource.
		pods := h.service.Kinds().ByResource(corev1.SchemeGroupVersion.WithResource("pods"))
		pod := service.Target{
			Kind:      pods,
			Namespace: target.Namespace,
			Name:      obj.Name,
			Author:    target.Author,
		}
		return h.bindPod(w, r, pod, obj)
	}

	return h.writeObject(w, r, http.StatusCreated, target.Kind.GVK, obj)
}
