package service

import (
	"cmp"
	"iter"
	"slices"

	corev1 "k8s.io/api/core/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/key"
)

// applyAdmissionDefaults sets the fields that these admission plugins of the API set in a new object:
// TaintNodesByCondition, Priority, DefaultTolerationSeconds, DefaultStorageClass and
// StorageObjectInUseProtection.
func (s *Service) applyAdmissionDefaults(obj runtime.Object) {
	switch o := obj.(type) {
	case *corev1.Node:
		taint := corev1.Taint{Key: corev1.TaintNodeNotReady, Effect: corev1.TaintEffectNoSchedule}
		if !slices.ContainsFunc(o.Spec.Taints, func(t corev1.Taint) bool { return t.MatchTaint(&taint) }) {
			o.Spec.Taints = append(o.Spec.Taints, taint)
		}
	case *corev1.Pod:
		s.setPriority(&o.Spec)
		addDefaultTolerations(o)
	case *corev1.PersistentVolume:
		addFinalizer(o, volumeFinalizer)
	case *storagev1.VolumeAttributesClass:
		addFinalizer(o, attributesFinalizer)
	case *corev1.PersistentVolumeClaim:
		addFinalizer(o, claimFinalizer)
		if _, old := o.Annotations[corev1.BetaStorageClassAnnotation]; !old && o.Spec.StorageClassName == nil {
			if class := s.defaultStorageClass(); class != nil {
				o.Spec.StorageClassName = &class.Name
			}
		}
	}
}

// addFinalizer adds a finalizer. The controller that removes it is not part of the server.
func addFinalizer(m metav1.Object, finalizer string) {
	if !slices.Contains(m.GetFinalizers(), finalizer) {
		m.SetFinalizers(append(m.GetFinalizers(), finalizer))
	}
}

// storedObjects returns the stored objects of a kind, which must not be changed.
func storedObjects[T runtime.Object](s *Service, storage string) iter.Seq[T] {
	return func(yield func(T) bool) {
		for record := range s.store.LatestSnapshot(storage).All("", key.Key{}) {
			if !yield(record.Value.Object().(T)) {
				return
			}
		}
	}
}

// systemPriorities has the values of the priority classes that a real server creates.
var systemPriorities = map[string]int32{"system-node-critical": 2_000_001_000, "system-cluster-critical": 2_000_000_000}

// setPriority gives a pod the priority of its class, or of the default class if it names none.
func (s *Service) setPriority(p *corev1.PodSpec) {
	class := &schedulingv1.PriorityClass{Value: systemPriorities[p.PriorityClassName]}
	for c := range storedObjects[*schedulingv1.PriorityClass](s, "priorityclasses.scheduling.k8s.io") {
		lowestDefault := c.GlobalDefault && (class.Name == "" || c.Value < class.Value)
		if c.Name == p.PriorityClassName || p.PriorityClassName == "" && lowestDefault {
			class = c
		}
	}
	setDefault(&p.PriorityClassName, class.Name)
	setDefaultPointer(&p.Priority, class.Value)
	setDefaultPointer(&p.PreemptionPolicy, *cmp.Or(class.PreemptionPolicy, new(corev1.PreemptLowerPriority)))
}

// defaultStorageClass returns the newest class that is marked as the default, or nil.
func (s *Service) defaultStorageClass() *storagev1.StorageClass {
	var newest *storagev1.StorageClass
	for class := range storedObjects[*storagev1.StorageClass](s, "storageclasses.storage.k8s.io") {
		if class.Annotations["storageclass.kubernetes.io/is-default-class"] != "true" && class.Annotations["storageclass.beta.kubernetes.io/is-default-class"] != "true" {
			continue
		}
		if newest == nil || newest.CreationTimestamp.Before(&class.CreationTimestamp) {
			newest = class // if several have the same second, the first name wins
		}
	}
	return newest
}

// Finalizers of claims that pods use, of volumes with a claim, and of classes in use.
const (
	claimFinalizer      = "kubernetes.io/pvc-protection"
	volumeFinalizer     = "kubernetes.io/pv-protection"
	attributesFinalizer = "kubernetes.io/vac-protection"
)

// notReadySeconds is how long pods stay on a node that is not ready.
const notReadySeconds = 300

// addDefaultTolerations lets a pod stay for notReadySeconds on a node that is not ready
// or unreachable, unless the pod has its own toleration.
func addDefaultTolerations(p *corev1.Pod) {
	for _, taint := range []string{corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable} {
		tolerated := slices.ContainsFunc(p.Spec.Tolerations, func(t corev1.Toleration) bool {
			return (t.Key == taint || t.Key == "") && (t.Effect == corev1.TaintEffectNoExecute || t.Effect == "")
		})
		if !tolerated {
			seconds := int64(notReadySeconds)
			p.Spec.Tolerations = append(p.Spec.Tolerations, corev1.Toleration{
				Key: taint, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: &seconds,
			})
		}
	}
}
