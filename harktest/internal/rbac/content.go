package rbac

import (
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file has the kinds for which the server asks its authorizer a second time, about
// what is written. Roles and bindings are in grant.go, and owner references in owners.go.

// AnyOf holds permissions of which one is enough. The first is the one to recommend.
type AnyOf []Permission

// NeededForContent returns what a write needs besides the permission for its request. It
// only reads from api.
func NeededForContent(api *service.Service, w Write) []AnyOf {
	switch next := w.New.Object().(type) {
	case *certificatesv1.CertificateSigningRequest:
		old := oldOf[certificatesv1.CertificateSigningRequest](w)
		if w.Subresource == "approval" {
			return onSigner("approve", next.Spec.SignerName)
		}
		if w.Subresource == "status" && !equality.Semantic.DeepEqual(old.Status, next.Status) {
			return onSigner("sign", next.Spec.SignerName)
		}
	case *certificatesv1.PodCertificateRequest:
		old := oldOf[certificatesv1.PodCertificateRequest](w)
		if w.Subresource == "status" && !equality.Semantic.DeepEqual(old.Status, next.Status) {
			return onSigner("sign", next.Spec.SignerName)
		}
	case *certificatesv1.ClusterTrustBundle:
		if next.Spec.SignerName != "" && w.ChangesContent() {
			return onSigner("attest", next.Spec.SignerName)
		}

	case *resourcev1.ResourceClaim:
		if w.Subresource == "status" {
			return neededForClaim(w.Verb, oldOf[resourcev1.ResourceClaim](w), next)
		}

	case *admissionv1.ValidatingAdmissionPolicy, *admissionv1.MutatingAdmissionPolicy:
		return neededForPolicy(api.Kinds(), w)
	case *admissionv1.ValidatingAdmissionPolicyBinding:
		policy := &admissionv1.ValidatingAdmissionPolicy{}
		return neededForParam(api, policy, next.Spec.PolicyName, next.Spec.ParamRef)
	case *admissionv1.MutatingAdmissionPolicyBinding:
		policy := &admissionv1.MutatingAdmissionPolicy{}
		return neededForParam(api, policy, next.Spec.PolicyName, next.Spec.ParamRef)
	}
	return nil
}

// onSigner returns the permission for a signer, which a rule may also give for all
// signers of a domain.
func onSigner(verb, signer string) []AnyOf {
	exact := Permission{Verb: verb, Group: certificatesv1.GroupName, Resource: "signers", Name: signer}

	domain, _, _ := strings.Cut(signer, "/")
	wildcard := exact
	wildcard.Name = domain + "/*"
	return []AnyOf{{exact, wildcard}}
}

// neededForClaim returns what a change of a ResourceClaim's status needs since
// Kubernetes 1.36.
func neededForClaim(verb string, old, next *resourcev1.ResourceClaim) (needed []AnyOf) {
	keepsBinding := equality.Semantic.DeepEqual(old.Status.Allocation, next.Status.Allocation) &&
		equality.Semantic.DeepEqual(old.Status.ReservedFor, next.Status.ReservedFor)
	if !keepsBinding {
		binding := Permission{Verb: verb, Group: resourcev1.GroupName, Resource: "resourceclaims/binding"}
		needed = append(needed, AnyOf{binding})
	}

	// A claim loses the status of its devices together with its allocation.
	if next.Status.Allocation == nil {
		return needed
	}

	for _, device := range slices.Concat(old.Status.Devices, next.Status.Devices) {
		isSame := func(d resourcev1.AllocatedDeviceStatus) bool { return equality.Semantic.DeepEqual(d, device) }
		if slices.ContainsFunc(old.Status.Devices, isSame) && slices.ContainsFunc(next.Status.Devices, isSame) {
			continue
		}

		// The second verb is enough for a driver that runs on the claim's node. A test does
		// not say where its controller runs, so it gets the benefit of the doubt.
		anywhere := Permission{
			Verb: resourcev1.VerbPrefixArbitraryNode + verb, Group: resourcev1.GroupName,
			Resource: "resourceclaims/driver", Namespace: next.Namespace, Name: device.Driver,
		}
		onNode := anywhere
		onNode.Verb = resourcev1.VerbPrefixAssociatedNode + verb
		needed = append(needed, AnyOf{anywhere, onNode})
	}
	return needed
}

// neededForPolicy returns what an admission policy needs if it gets a new kind of
// parameters: its author must be able to read all of them.
func neededForPolicy(kinds *kind.Registry, w Write) []AnyOf {
	params := paramKindOf(kinds, w.New.Object())
	if params == nil || w.Old != nil && paramKindOf(kinds, w.Old.Object()) == params {
		return nil
	}
	return []AnyOf{{{Verb: "get", Group: params.GVK.Group, Resource: params.Plural, Name: "*"}}}
}

// neededForParam returns what the binding of an admission policy needs to refer to its
// parameters. policyType is an empty object of the policy's kind. It returns nothing if
// the policy does not exist, because a test need not load it.
func neededForParam(api *service.Service, policyType runtime.Object, name string, ref *admissionv1.ParamRef) []AnyOf {
	policy, err := api.Get(service.Target{Kind: api.Kinds().ByObject(policyType), Name: name})
	if err != nil || ref == nil {
		return nil
	}
	params := paramKindOf(api.Kinds(), policy.Object())
	if params == nil {
		return nil
	}

	read := Permission{
		Verb: "get", Group: params.GVK.Group, Resource: params.Plural, Namespace: ref.Namespace, Name: ref.Name,
	}
	if ref.Name == "" {
		read.Verb = "list"
	}
	return []AnyOf{{read}}
}

// paramKindOf returns the kind of an admission policy's parameters, or nil if it has none
// or kinds lacks it.
func paramKindOf(kinds *kind.Registry, policy runtime.Object) *kind.Kind {
	var params *admissionv1.ParamKind
	switch policy := policy.(type) {
	case *admissionv1.ValidatingAdmissionPolicy:
		params = policy.Spec.ParamKind
	case *admissionv1.MutatingAdmissionPolicy:
		params = policy.Spec.ParamKind
	}

	if params == nil {
		return nil
	}
	return kinds.ByKind(schema.FromAPIVersionAndKind(params.APIVersion, params.Kind))
}
