package server

import (
	"context"
	"time"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/user"
)

// establishEarlier dates the condition Established of a definition two seconds back. The server
// delays the creation of objects until the condition has that age, so that other servers see it.
type establishEarlier struct{ *admission.Handler }

// Admit implements admission.MutationInterface.
func (establishEarlier) Admit(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	crd, ok := a.GetObject().(*apiextensions.CustomResourceDefinition)
	if ok && apiextensions.IsCRDConditionTrue(crd, apiextensions.Established) {
		at := &apiextensions.FindCRDCondition(crd, apiextensions.Established).LastTransitionTime
		if time.Since(at.Time) < 2*time.Second {
			at.Time = at.Add(-2 * time.Second)
		}
	}
	return nil
}

// skipOwnWrites admits the APIServices that the server registers itself. Its start would otherwise
// wait for the admission plugins, which check their readiness only every 100 ms.
type skipOwnWrites struct{ admission.Interface }

// Admit implements admission.MutationInterface.
func (s skipOwnWrites) Admit(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	if a.GetUserInfo().GetName() == user.APIServerUser {
		return nil
	}
	return s.Interface.(admission.MutationInterface).Admit(ctx, a, o)
}

// Validate implements admission.ValidationInterface.
func (s skipOwnWrites) Validate(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	if a.GetUserInfo().GetName() == user.APIServerUser {
		return nil
	}
	return s.Interface.(admission.ValidationInterface).Validate(ctx, a, o)
}
