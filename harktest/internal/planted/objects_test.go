package planted

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
)

const namespace, clusterName = "default", "db"

var (
	customVersion = schema.GroupVersion{Group: "example.com", Version: "v1"}
	scheme        = newScheme()
)

func newScheme() *runtime.Scheme {
	s := runtime.NewScheme()
	utilruntime.Must(corev1.AddToScheme(s))
	utilruntime.Must(appsv1.AddToScheme(s))
	s.AddKnownTypes(customVersion, &Cluster{}, &ClusterList{}, &Certificate{})
	metav1.AddToGroupVersion(s, customVersion)
	return s
}

// Cluster is the custom resource of all operators. Each uses a few of its fields.
type Cluster struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              ClusterSpec   `json:"spec"`
	Status            ClusterStatus `json:"status"`
}

type ClusterSpec struct {
	Size              int32  `json:"size"`
	ReplicationFactor int32  `json:"replicationFactor,omitempty"`
	StorageGi         int64  `json:"storageGi,omitempty"`
	Config            string `json:"config,omitempty"`
	Arbiter           bool   `json:"arbiter,omitempty"`
	Proxy             bool   `json:"proxy,omitempty"`
}

type ClusterStatus struct {
	LastNodeStarted *metav1.Time `json:"lastNodeStarted,omitempty"`
	Decommission    string       `json:"decommission,omitempty"` // the phase
	LeavingPod      string       `json:"leavingPod,omitempty"`
	ConfigOutOfSync bool         `json:"configOutOfSync,omitempty"`
	JoinedNodes     []string     `json:"joinedNodes,omitempty"`
	MetadataCreated bool         `json:"metadataCreated,omitempty"`
}

func (c *Cluster) DeepCopyObject() runtime.Object {
	out := *c
	out.ObjectMeta = *c.ObjectMeta.DeepCopy()
	out.Status.LastNodeStarted = c.Status.LastNodeStarted.DeepCopy()
	out.Status.JoinedNodes = slices.Clone(c.Status.JoinedNodes)
	return &out
}

type ClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Cluster `json:"items"`
}

func (l *ClusterList) DeepCopyObject() runtime.Object {
	out := &ClusterList{TypeMeta: l.TypeMeta, ListMeta: *l.ListMeta.DeepCopy()}
	for _, c := range l.Items {
		out.Items = append(out.Items, *c.DeepCopyObject().(*Cluster))
	}
	return out
}

// Certificate asks cert-manager for a Secret with the same name.
type Certificate struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
}

func (c *Certificate) DeepCopyObject() runtime.Object {
	return &Certificate{c.TypeMeta, *c.ObjectMeta.DeepCopy()}
}

func named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

// child returns the metadata of an object that the cluster owns.
func (c *Cluster) child(name string) metav1.ObjectMeta {
	m := named(name)
	m.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(c, customVersion.WithKind("Cluster"))}
	return m
}

func (c *Cluster) secret(name string) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: c.child(name)}
}

func (c *Cluster) pod(name string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: c.child(name), Spec: podSpec()}
}

func podSpec() corev1.PodSpec {
	return corev1.PodSpec{Containers: []corev1.Container{{Name: "server", Image: "server"}}}
}

func podName(ordinal int32) string { return fmt.Sprintf("%s-%d", clusterName, ordinal) }

// statelessSet returns a StatefulSet without claims.
func (c *Cluster) statelessSet(name string, replicas int32) *appsv1.StatefulSet {
	labels := map[string]string{"app": name}
	return &appsv1.StatefulSet{ObjectMeta: c.child(name), Spec: appsv1.StatefulSetSpec{
		Replicas: &replicas,
		Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: podSpec()},
	}}
}

// servers returns the cluster's main StatefulSet. The claim of its pod db-0 is data-db-0.
func (c *Cluster) servers(replicas int32) *appsv1.StatefulSet {
	set := c.statelessSet(clusterName, replicas)
	set.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{
		Name: "data",
		Spec: corev1.PersistentVolumeClaimSpec{
			Resources: corev1.VolumeResourceRequirements{Requests: c.storage()},
		},
	}}
	return set
}

func (c *Cluster) storage() corev1.ResourceList {
	return corev1.ResourceList{
		corev1.ResourceStorage: *resource.NewQuantity(max(c.Spec.StorageGi, 1)<<30, resource.BinarySI),
	}
}

func claimOf(pod string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: named("data-" + pod)}
}

// deleteClaimsWhenScaled lets Kubernetes delete the claims of the pods that a scale-down removes.
func deleteClaimsWhenScaled(set *appsv1.StatefulSet) {
	set.Spec.PersistentVolumeClaimRetentionPolicy = &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{
		WhenScaled: "Delete",
	}
}

// applySet creates a StatefulSet, or changes its replicas.
func (o *operator) applySet(ctx context.Context, want *appsv1.StatefulSet) error {
	set, err := get[appsv1.StatefulSet](ctx, o, want.Name)
	switch {
	case err != nil:
		return err
	case set == nil:
		return o.create(ctx, want)
	case *set.Spec.Replicas == *want.Spec.Replicas:
		return nil
	}

	set.Spec.Replicas = want.Spec.Replicas
	return o.update(ctx, set)
}

// applyOptionalSet creates or deletes a StatefulSet of one pod.
func (o *operator) applyOptionalSet(ctx context.Context, c *Cluster, name string, enabled bool) error {
	if enabled {
		return o.applySet(ctx, c.statelessSet(name, 1))
	}

	set, err := get[appsv1.StatefulSet](ctx, o, name)
	if set == nil {
		return err
	}
	return o.delete(ctx, set, metav1.DeletePropagationBackground)
}
