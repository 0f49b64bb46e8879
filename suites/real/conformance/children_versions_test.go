package conformance

import (
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/testing/rig"
)

// These tests are about a child whose managedFields name a version that its CRD has dropped.

const threeFields = `spec: {type: object, properties: {
	size: {type: integer, minimum: 1}, zone: {type: string}, note: {type: string}}}`

// withTwoVersions returns the same household twice, for the versions v1 and v1beta1.
func withTwoVersions(t *testing.T) (present, former *household) {
	present = newCustomHousehold(t, realConfig(t), threeFields)
	present.define(threeFields, crdVersion{name: "v1beta1", isServed: true})

	former = new(*present)
	former.kind.APIVersion += "beta1"
	rig.Must(t, eventually(t, func() bool {
		return former.admin.Create(t.Context(), former.manifest(""), client.DryRunAll) == nil
	}))
	return present, former
}

// wantEntries compares the version and the fields of each entry that a manager has.
func (h *household) wantEntries(manager string, want ...string) {
	h.t.Helper()
	var entries []string
	for _, e := range h.child().GetManagedFields() {
		if _, version, _ := strings.Cut(e.APIVersion, "/"); e.Manager == manager {
			entries = append(entries, version+" "+string(e.FieldsV1.GetRawBytes()))
		}
	}
	slices.Sort(entries)
	rig.WantEqual(h.t, entries, want)
}

func TestApply_outlivesTheVersionOfAnotherWriter(t *testing.T) {
	h, former := withTwoVersions(t)
	o := h.onHark()
	o.write("spec: {size: 1}")
	former.edit("spec: {zone: a}")
	h.edit("spec: {note: b}")

	h.define(threeFields)
	o.write("spec: {size: 2}")
	h.want("{.spec}", `{"note":"b","size":2,"zone":"a"}`)
	h.wantEntries("admin", `v1 {"f:spec":{"f:note":{},"f:zone":{}}}`)
	o.wantSettled("spec: {size: 2}")
}

func TestApply_outlivesItsOwnVersion(t *testing.T) {
	h, former := withTwoVersions(t)
	former.onHark().write("metadata: {labels: {dropped: a}}\nspec: {size: 1, zone: a, note: a}")

	// In the new version, zone may be the name of another writer's field, so it must stay.
	h.define(threeFields)
	o := h.onHark()
	o.write("spec: {size: 2, note: a}")
	h.want("{.metadata.labels.dropped}{.spec}", `{"note":"a","size":2,"zone":"a"}`)

	o.write("spec: {size: 2}")
	h.want("{.spec}", `{"size":2,"zone":"a"}`)
	o.wantSettled("spec: {size: 2}")
}

func TestApply_leavesTheEntryOfAVersionThatIsOnlyNotServed(t *testing.T) {
	h, former := withTwoVersions(t)
	o := h.onHark()
	o.write("spec: {size: 1}")
	former.edit("spec: {zone: a}")

	h.define(threeFields, crdVersion{name: "v1beta1"})
	rig.WantEqual(t, apierrors.IsInvalid(o.try("spec: {size: 0}")), true)
	o.write("spec: {size: 2}")
	h.wantEntries("admin", `v1beta1 {"f:spec":{"f:zone":{}}}`)
}
