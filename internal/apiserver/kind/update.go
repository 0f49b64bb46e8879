package kind

import "k8s.io/apimachinery/pkg/util/sets"

// For most built-in kinds, an update fails if the object is missing, and may
// omit the resourceVersion. This file lists the exceptions by Kind.StorageName.
// On a real server, the methods AllowCreateOnUpdate and AllowUnconditionalUpdate
// of each kind's storage strategy decide this.

// CreatedByUpdate reports whether an update creates a missing object.
func (k *Kind) CreatedByUpdate() bool { return createdByUpdate.Has(k.StorageName()) }

var createdByUpdate = sets.New(
	"endpoints",
	"events",
	"limitranges",
	"services",
	"leases.coordination.k8s.io",
	"runtimeclasses.node.k8s.io",
	"clusterroles.rbac.authorization.k8s.io",
	"clusterrolebindings.rbac.authorization.k8s.io",
	"roles.rbac.authorization.k8s.io",
	"rolebindings.rbac.authorization.k8s.io",
)

// UpdateNeedsVersion reports whether an update must contain a resourceVersion.
// That is so for all custom resources, and for the built-in kinds in
// updateNeedsVersion.
func (k *Kind) UpdateNeedsVersion() bool {
	return k.StorageKind().Custom || updateNeedsVersion.Has(k.StorageName())
}

var updateNeedsVersion = sets.New(
	"leases.coordination.k8s.io",
	"runtimeclasses.node.k8s.io",
	"poddisruptionbudgets.policy",
	"clustertrustbundles.certificates.k8s.io",
	"podcertificaterequests.certificates.k8s.io",
	"csidrivers.storage.k8s.io",
	"csinodes.storage.k8s.io",
	"csistoragecapacities.storage.k8s.io",
	"volumeattachments.storage.k8s.io",
	"storageversionmigrations.storagemigration.k8s.io",
	"customresourcedefinitions.apiextensions.k8s.io",
	"apiservices.apiregistration.k8s.io",
	"mutatingadmissionpolicies.admissionregistration.k8s.io",
	"mutatingadmissionpolicybindings.admissionregistration.k8s.io",
	"mutatingwebhookconfigurations.admissionregistration.k8s.io",
	"validatingadmissionpolicies.admissionregistration.k8s.io",
	"validatingadmissionpolicybindings.admissionregistration.k8s.io",
	"validatingwebhookconfigurations.admissionregistration.k8s.io",
)
