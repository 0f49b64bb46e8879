package service

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"

	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/key"
)

// applyBuiltinAdmission changes a new object like the API's default admission plugins:
// TaintNodesByCondition, Priority, DefaultTolerationSeconds, RuntimeClass,
// DefaultStorageClass and StorageObjectInUseProtection.
func (s *Service) applyBuiltinAdmission(obj runtime.Object) error {
	switch o := obj.(type) {
	case *corev1.Node:
		taint := corev1.Taint{Key: corev1.TaintNodeNotReady, Effect: corev1.TaintEffectNoSchedule}
		if !slices.ContainsFunc(o.Spec.Taints, func(t corev1.Taint) bool { return t.MatchTaint(&taint) }) {
			o.Spec.Taints = append(o.Spec.Taints, taint)
		}
	case *corev1.Pod:
		err := s.setPriority(&o.Spec)
		if err == nil {
			addDefaultTolerations(o)
			err = s.applyRuntimeClass(&o.Spec)
		}
		if err != nil {
			return apierrors.NewForbidden(corev1.Resource("pods"), o.Name, err)
		}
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
	return nil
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

// setPriority gives a pod the priority of its class.
func (s *Service) setPriority(p *corev1.PodSpec) error {
	class, err := s.priorityClass(p.PriorityClassName)
	if err != nil {
		return err
	}
	if p.Priority != nil && *p.Priority != class.Value {
		return fmt.Errorf("the integer value of priority (%d) must not be provided in pod spec; priority admission controller computed %d from the given PriorityClass name", *p.Priority, class.Value)
	}
	policy := cmp.Or(class.PreemptionPolicy, new(corev1.PreemptLowerPriority))
	if p.PreemptionPolicy != nil && *p.PreemptionPolicy != *policy {
		return fmt.Errorf("the string value of PreemptionPolicy (%s) must not be provided in pod spec; priority admission controller computed %s from the given PriorityClass name", *p.PreemptionPolicy, *policy)
	}
	p.PriorityClassName, p.Priority, p.PreemptionPolicy = class.Name, new(class.Value), new(*policy)
	return nil
}

// priorityClass returns the class of a name or, for "", the default one. Without a
// default it is one without a name.
func (s *Service) priorityClass(name string) (*schedulingv1.PriorityClass, error) {
	standard := &schedulingv1.PriorityClass{}
	for class := range storedObjects[*schedulingv1.PriorityClass](s, "priorityclasses.scheduling.k8s.io") {
		if name != "" && class.Name == name {
			return class, nil
		}
		if class.GlobalDefault && (standard.Name == "" || class.Value < standard.Value) {
			standard = class
		}
	}
	if name == "" {
		return standard, nil
	}
	for i := range systemClasses { // these exist even if the server does not list them
		if systemClasses[i].Name == name {
			return &systemClasses[i], nil
		}
	}
	return nil, fmt.Errorf("no PriorityClass with name %s was found", name)
}

// applyRuntimeClass gives a pod the overhead, the node selector and the tolerations of its
// runtime class.
func (s *Service) applyRuntimeClass(p *corev1.PodSpec) error {
	class := &nodev1.RuntimeClass{}
	if p.RuntimeClassName != nil {
		record := s.store.Get("runtimeclasses.node.k8s.io", key.Key{Name: *p.RuntimeClassName})
		if record == nil {
			return fmt.Errorf("pod rejected: RuntimeClass %q not found", *p.RuntimeClassName)
		}
		class = record.Value.Copy().(*nodev1.RuntimeClass)
	}
	switch {
	case class.Overhead == nil && p.Overhead != nil:
		return errors.New("pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead")
	case class.Overhead != nil && p.Overhead != nil && !equality.Semantic.DeepEqual(class.Overhead.PodFixed, p.Overhead):
		return errors.New("pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead")
	case class.Overhead != nil:
		p.Overhead = class.Overhead.PodFixed
	}
	if class.Scheduling == nil {
		return nil
	}
	for name, value := range class.Scheduling.NodeSelector {
		if own, ok := p.NodeSelector[name]; ok && own != value {
			return fmt.Errorf("conflict: runtimeClass.scheduling.nodeSelector[%s] = %s; pod.spec.nodeSelector[%s] = %s", name, value, name, own)
		}
		if p.NodeSelector == nil {
			p.NodeSelector = map[string]string{}
		}
		p.NodeSelector[name] = value
	}
	for _, toleration := range class.Scheduling.Tolerations {
		if !slices.ContainsFunc(p.Tolerations, func(t corev1.Toleration) bool { return equality.Semantic.DeepEqual(t, toleration) }) {
			p.Tolerations = append(p.Tolerations, toleration)
		}
	}
	return nil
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

// admitClaimResize rejects a bigger request of a claim whose storage class does not
// allow it, like the admission plugin PersistentVolumeClaimResize.
func (s *Service) admitClaimResize(next, old runtime.Object) error {
	claim, ok := next.(*corev1.PersistentVolumeClaim)
	if !ok || claim.Spec.Resources.Requests.Storage().Cmp(*old.(*corev1.PersistentVolumeClaim).Spec.Resources.Requests.Storage()) <= 0 {
		return nil
	}
	for class := range storedObjects[*storagev1.StorageClass](s, "storageclasses.storage.k8s.io") {
		if claim.Spec.StorageClassName != nil && class.Name == *claim.Spec.StorageClassName && class.AllowVolumeExpansion != nil && *class.AllowVolumeExpansion {
			return nil
		}
	}
	return apierrors.NewForbidden(corev1.Resource("persistentvolumeclaims"), claim.Name,
		errors.New("only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize"))
}
