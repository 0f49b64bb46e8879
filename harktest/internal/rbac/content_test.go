package rbac

import (
	"slices"
	"strings"
	"testing"

	certificatesv1 "k8s.io/api/certificates/v1"
	resourcev1 "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// suites/real/conformance compares the other cases with a real server.
func TestNeededForContent_followsWhatHasChanged(t *testing.T) {
	pending := &certificatesv1.PodCertificateRequest{}
	pending.Spec.SignerName = "example.com/a"
	denied := pending.DeepCopy()
	denied.Status.Conditions = []metav1.Condition{{Type: "Denied", Status: metav1.ConditionTrue}}

	bundle := &certificatesv1.ClusterTrustBundle{}
	bundle.Spec.SignerName = "example.com/a"
	finalized := bundle.DeepCopy()
	finalized.Finalizers = []string{"example.com/keep"}

	claim := func(drivers ...string) *resourcev1.ResourceClaim {
		c := &resourcev1.ResourceClaim{}
		c.Status.Allocation = &resourcev1.AllocationResult{}
		for _, driver := range drivers {
			c.Status.Devices = append(c.Status.Devices, resourcev1.AllocatedDeviceStatus{Driver: driver})
		}
		return c
	}

	kinds := kind.NewRegistry()
	for name, c := range map[string]struct {
		subresource string
		old, next   runtime.Object
		want        []string // a part of the rule for each choice
	}{
		"a pod's request": {"status", pending, denied, []string{
			`[signers], verbs: [sign], resourceNames: ["example.com/a"]`,
			`[signers], verbs: [sign], resourceNames: ["example.com/*"]`,
		}},
		"the same request":        {"status", denied, denied, nil},
		"a finalizer of a bundle": {"", bundle, finalized, nil},
		"one device is removed": {"status", claim("a", "b"), claim("a"), []string{
			`[resourceclaims/driver], verbs: [arbitrary-node:update], resourceNames: ["b"]`,
			`[resourceclaims/driver], verbs: [associated-node:update], resourceNames: ["b"]`,
		}},
		"deallocation": {"status", claim("a"), &resourcev1.ResourceClaim{}, []string{
			`[resourceclaims/binding], verbs: [update]}`,
		}},
	} {
		k := kinds.ByObject(c.next)
		write := Write{Verb: "update", Subresource: c.subresource, Old: object.New(k, c.old), New: object.New(k, c.next)}

		var got []string
		for _, p := range slices.Concat(NeededForContent(nil, write)...) {
			got = append(got, strings.Join(FormatRules([]Permission{p}), " "))
		}
		if !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%s: got %q; want %q", name, got, c.want)
		}
	}
}
