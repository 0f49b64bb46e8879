package kube

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// stableKinds can be watched on every server since Kubernetes 1.25. As in
// client-go, they need no discovery. Each API version has its namespaced and
// its cluster-scoped kinds, separated by spaces.
var stableKinds = map[string]struct{ namespaced, cluster string }{
	"v1": {
		"ConfigMap Endpoints Event LimitRange PersistentVolumeClaim Pod PodTemplate " +
			"ReplicationController ResourceQuota Secret Service ServiceAccount",
		"Namespace Node PersistentVolume",
	},
	"admissionregistration.k8s.io/v1": {
		"",
		"MutatingWebhookConfiguration ValidatingWebhookConfiguration",
	},
	"apps/v1": {
		"ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet",
		"",
	},
	"autoscaling/v1":               {"HorizontalPodAutoscaler", ""},
	"autoscaling/v2":               {"HorizontalPodAutoscaler", ""},
	"batch/v1":                     {"CronJob Job", ""},
	"certificates.k8s.io/v1":       {"", "CertificateSigningRequest"},
	"coordination.k8s.io/v1":       {"Lease", ""},
	"discovery.k8s.io/v1":          {"EndpointSlice", ""},
	"events.k8s.io/v1":             {"Event", ""},
	"networking.k8s.io/v1":         {"Ingress NetworkPolicy", "IngressClass"},
	"node.k8s.io/v1":               {"", "RuntimeClass"},
	"policy/v1":                    {"PodDisruptionBudget", ""},
	"rbac.authorization.k8s.io/v1": {"Role RoleBinding", "ClusterRole ClusterRoleBinding"},
	"scheduling.k8s.io/v1":         {"", "PriorityClass"},
	"storage.k8s.io/v1": {
		"CSIStorageCapacity",
		"CSIDriver CSINode StorageClass VolumeAttachment",
	},
}

// lookupBuiltInKind returns one of stableKinds.
func lookupBuiltInKind(gvk schema.GroupVersionKind) (Kind, bool) {
	kinds := stableKinds[gvk.GroupVersion().String()]
	namespaced := slices.Contains(strings.Fields(kinds.namespaced), gvk.Kind)
	if !namespaced && !slices.Contains(strings.Fields(kinds.cluster), gvk.Kind) {
		return Kind{}, false
	}

	plural, singular := meta.UnsafeGuessKindToResource(gvk)
	return Kind{
		GVR:        plural,
		GVK:        gvk,
		Singular:   singular.Resource,
		Namespaced: namespaced,
		Protobuf:   true,
		Watchable:  true,
	}, true
}
