package input

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Fleet describes the objects of many clusters.
type Fleet struct {
	Clusters int
	// Contents are assigned to the clusters in turn. Each has one Set for each kind that
	// is cached.
	Contents [][]Set
}

// ContentOf returns the position in f.Contents for a cluster, counting from 0.
func (f Fleet) ContentOf(cluster int) int { return cluster % len(f.Contents) }

// deployment returns a Deployment whose rollout is complete.
func (w workload) deployment() *appsv1.Deployment {
	replicas := int32(w.replicas)
	quarter := new(intstr.FromString("25%"))
	d := &appsv1.Deployment{
		ObjectMeta: w.metadata(w.name, ""),
		Spec: appsv1.DeploymentSpec{
			Replicas: &replicas,
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": w.name}},
			Template: w.template,
			Strategy: appsv1.DeploymentStrategy{
				Type:          appsv1.RollingUpdateDeploymentStrategyType,
				RollingUpdate: &appsv1.RollingUpdateDeployment{MaxUnavailable: quarter, MaxSurge: quarter},
			},
			RevisionHistoryLimit:    new(int32(10)),
			ProgressDeadlineSeconds: new(int32(600)),
		},
		Status: appsv1.DeploymentStatus{
			ObservedGeneration: 1,
			Replicas:           replicas, UpdatedReplicas: replicas, ReadyReplicas: replicas, AvailableReplicas: replicas,
			Conditions: []appsv1.DeploymentCondition{{
				Type: appsv1.DeploymentAvailable, Status: corev1.ConditionTrue,
				LastUpdateTime: w.time(), LastTransitionTime: w.time(),
				Reason: "MinimumReplicasAvailable", Message: "Deployment has minimum availability.",
			}},
		},
	}
	d.OwnerReferences = nil
	return d
}

// service returns a Service with a cluster IP and one port.
func (w workload) service() *corev1.Service {
	address := fmt.Sprintf("10.96.%d.%d", w.IntN(256), w.IntN(256))
	s := &corev1.Service{
		ObjectMeta: w.metadata(w.name, ""),
		Spec: corev1.ServiceSpec{
			Type:     corev1.ServiceTypeClusterIP,
			Selector: map[string]string{"app": w.name},
			Ports: []corev1.ServicePort{{
				Name: "http", Protocol: corev1.ProtocolTCP, Port: 80, TargetPort: intstr.FromInt32(8080),
			}},
			ClusterIP:             address,
			ClusterIPs:            []string{address},
			IPFamilies:            []corev1.IPFamily{corev1.IPv4Protocol},
			IPFamilyPolicy:        new(corev1.IPFamilyPolicySingleStack),
			SessionAffinity:       corev1.ServiceAffinityNone,
			InternalTrafficPolicy: new(corev1.ServiceInternalTrafficPolicyCluster),
		},
	}
	s.OwnerReferences = nil
	return s
}
