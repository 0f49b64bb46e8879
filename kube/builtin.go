package kube

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// stableKinds lists the built-in kinds that can be watched on every server
// since Kubernetes 1.25. Client.KindFor answers from this table without asking
// the server, just as the typed clients of client-go need no discovery. Each
// API version has its namespaced and its cluster-scoped kinds, separated by
// spaces.
var stableKinds = map[string]struct{ namespaced, cluster string }{
	"v1": {
		namespaced: "ConfigMap Endpoints Event LimitRange PersistentVolumeClaim Pod PodTemplate " +
			"ReplicationController ResourceQuota Secret Service ServiceAccount",
		cluster: "Namespace Node PersistentVolume",
	},
	"admissionregistration.k8s.io/v1": {
		cluster: "MutatingWebhookConfiguration ValidatingWebhookConfiguration",
	},
	"apps/v1": {
		namespaced: "ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet",
	},
	"autoscaling/v1":         {namespaced: "HorizontalPodAutoscaler"},
	"autoscaling/v2":         {namespaced: "HorizontalPodAutoscaler"},
	"batch/v1":               {namespaced: "CronJob Job"},
	"certificates.k8s.io/v1": {cluster: "CertificateSigningRequest"},
	"coordination.k8s.io/v1": {namespaced: "Lease"},
	"discovery.k8s.io/v1":    {namespaced: "EndpointSlice"},
	"events.k8s.io/v1":       {namespaced: "Event"},
	"networking.k8s.io/v1": {
		namespaced: "Ingress NetworkPolicy",
		cluster:    "IngressClass",
	},
	"node.k8s.io/v1": {cluster: "RuntimeClass"},
	"policy/v1":      {namespaced: "PodDisruptionBudget"},
	"rbac.authorization.k8s.io/v1": {
		namespaced: "Role RoleBinding",
		cluster:    "ClusterRole ClusterRoleBinding",
	},
	"scheduling.k8s.io/v1": {cluster: "PriorityClass"},
	"storage.k8s.io/v1": {
		namespaced: "CSIStorageCapacity",
		cluster:    "CSIDriver CSINode StorageClass VolumeAttachment",
	},
}

// lookupBuiltInKind returns the Kind for gvk, if it is one of stableKinds.
func lookupBuiltInKind(gvk schema.GroupVersionKind) (Kind, bool) {
	kinds := stableKinds[gvk.GroupVersion().String()]
	namespaced := slices.Contains(strings.Fields(kinds.namespaced), gvk.Kind)
	if !namespaced && !slices.Contains(strings.Fields(kinds.cluster), gvk.Kind) {
		return Kind{}, false
	}

	// The guess is right for all kinds in the table.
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
