package service

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/internal/key"
)

// Load stores an object unchecked, after setting defaults and the metadata that
// every object has. An existing namespace is replaced, because the server creates
// namespaces itself.
func (s *Service) Load(t Target, obj runtime.Object) error {
	_, isNamespace := obj.(*corev1.Namespace)
	err := s.seedObject(t, obj, isNamespace)
	if errors.Is(err, mvcc.ErrConflict) {
		return apierrors.NewAlreadyExists(t.Kind.StorageKind().Resource(), t.Name)
	}
	return err
}

// LoadOrReplace is like Load, but replaces an existing object.
func (s *Service) LoadOrReplace(t Target, obj runtime.Object) error {
	for {
		const replace = true
		err := s.seedObject(t, obj.DeepCopyObject(), replace)
		if !errors.Is(err, mvcc.ErrConflict) {
			return err
		}
	}
}

// seedObject stores an object under the next resourceVersion. It returns
// mvcc.ErrConflict if the object exists or, when replace is set, if another
// request has changed it in the meantime.
func (s *Service) seedObject(t Target, obj runtime.Object, replace bool) error {
	if err := object.CheckMeta(obj); err != nil {
		return err
	}
	obj, err := toStorageKind(t.Kind, obj)
	if err != nil {
		return err
	}
	t.Kind = t.Kind.StorageKind()

	m, err := meta.Accessor(obj)
	if err != nil {
		return err
	}
	if m.GetName() == "" {
		return errors.New("metadata.name is required")
	}
	if wrong := content.IsPathSegmentName(m.GetName()); len(wrong) > 0 {
		return fmt.Errorf("metadata.name: %q %s", m.GetName(), strings.Join(wrong, ", "))
	}

	m.SetNamespace(t.Namespace)
	if t.Kind.Namespaced && s.store.Get("namespaces", key.Key{Name: t.Namespace}) == nil {
		if err := s.CreateNamespaces(t.Namespace); err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
	}

	fillRequiredMetadata(t.Kind, m, obj)
	version := object.New(t.Kind, obj)
	version.PrepareForPack()
	c := storeChange{Resource: t.Kind.StorageName(), Key: t.Key(), Value: version}
	if there := s.store.Get(c.Resource, c.Key); there != nil && replace {
		c.Expect = there.Version
	}
	if err := s.commit(t, c); err != nil {
		return err
	}

	// Packing encodes the object, so it must wait until the commit has set the
	// resourceVersion.
	version.Pack()
	return nil
}

// ForceRemove removes an object at once, despite finalizers and grace period.
// An object that does not exist is ignored.
func (s *Service) ForceRemove(t Target) error {
	t.Kind = t.Kind.StorageKind()
	for {
		there := s.store.Get(t.Kind.StorageName(), t.Key())
		if there == nil {
			return nil
		}
		if _, err := s.commitRemoval(t, there); !errors.Is(err, mvcc.ErrConflict) {
			return err
		}
	}
}

// fillRequiredMetadata sets the metadata that every stored object has.
func fillRequiredMetadata(k *kind.Kind, m metav1.Object, obj runtime.Object) {
	if m.GetUID() == "" {
		m.SetUID(uuid.NewUUID())
	}
	if created := m.GetCreationTimestamp(); created.IsZero() {
		m.SetCreationTimestamp(metav1.Time{Time: time.Now().UTC().Truncate(time.Second)})
	}
	if k.Generation && m.GetGeneration() == 0 {
		m.SetGeneration(1)
	}
	if pod, ok := obj.(*corev1.Pod); ok {
		pod.Status.Phase = cmp.Or(pod.Status.Phase, corev1.PodPending)
	}
	applyDefaults(k, obj)
}
