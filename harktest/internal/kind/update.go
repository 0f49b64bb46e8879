package kind

// The API has special rules for updates of these kinds. The keys are results of
// Kind.StorageName.
var (
	createdByUpdate = map[string]bool{
		"endpoints":                              true,
		"events":                                 true,
		"limitranges":                            true,
		"services":                               true,
		"leases.coordination.k8s.io":             true,
		"runtimeclasses.node.k8s.io":             true,
		"clusterroles.rbac.authorization.k8s.io": true,
		"clusterrolebindings.rbac.authorization.k8s.io": true,
		"roles.rbac.authorization.k8s.io":               true,
		"rolebindings.rbac.authorization.k8s.io":        true,
	}
	updatedByVersion = map[string]bool{
		"leases.coordination.k8s.io":                                     true,
		"runtimeclasses.node.k8s.io":                                     true,
		"poddisruptionbudgets.policy":                                    true,
		"clustertrustbundles.certificates.k8s.io":                        true,
		"podcertificaterequests.certificates.k8s.io":                     true,
		"csidrivers.storage.k8s.io":                                      true,
		"csinodes.storage.k8s.io":                                        true,
		"csistoragecapacities.storage.k8s.io":                            true,
		"volumeattachments.storage.k8s.io":                               true,
		"storageversionmigrations.storagemigration.k8s.io":               true,
		"customresourcedefinitions.apiextensions.k8s.io":                 true,
		"apiservices.apiregistration.k8s.io":                             true,
		"mutatingadmissionpolicies.admissionregistration.k8s.io":         true,
		"mutatingadmissionpolicybindings.admissionregistration.k8s.io":   true,
		"mutatingwebhookconfigurations.admissionregistration.k8s.io":     true,
		"validatingadmissionpolicies.admissionregistration.k8s.io":       true,
		"validatingadmissionpolicybindings.admissionregistration.k8s.io": true,
		"validatingwebhookconfigurations.admissionregistration.k8s.io":   true,
	}
)

// CreatedByUpdate reports whether an update creates a missing object.
func (k *Kind) CreatedByUpdate() bool { return createdByUpdate[k.StorageName()] }

// UpdateNeedsVersion reports whether an update must contain a resourceVersion.
func (k *Kind) UpdateNeedsVersion() bool {
	return k.StorageKind().Custom || updatedByVersion[k.StorageName()]
}
