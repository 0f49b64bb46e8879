package service

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
	"uuid"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/watch"
)

// This file lets tests put objects into the store directly, without most rules
// of the API. This is called loading. A loaded object keeps the status, UID and
// timestamps that Create would discard.

// ifExists says what to do if a loaded object exists already.
type ifExists int

const (
	failIfExists ifExists = iota
	replaceIfExists
)

// Load stores obj under the namespace and name of the target, and takes
// ownership of it. It checks only that the metadata is well-formed and that the
// name fits into a URL, and for a CRD that it can be served. It fills in
// defaults and missing metadata, and creates the namespace if necessary.
//
// If the object exists, Load returns an AlreadyExists error. The exception is
// an existing namespace, which Load replaces.
func (s *Service) Load(t Target, obj runtime.Object) error {
	mode := failIfExists
	if _, isNamespace := obj.(*corev1.Namespace); isNamespace {
		// The server may have created it, at its start or for an earlier object.
		mode = replaceIfExists
	}

	err := s.tryLoad(t, obj, mode)
	if errors.Is(err, mvcc.ErrConflict) {
		return apierrors.NewAlreadyExists(t.Kind.StorageKind().Resource(), t.Name)
	}
	return err
}

// LoadOrReplace is like Load, but replaces an existing object.
func (s *Service) LoadOrReplace(t Target, obj runtime.Object) error {
	for {
		// Each attempt needs a copy, because tryLoad takes ownership of its object.
		err := s.tryLoad(t, obj.DeepCopyObject(), replaceIfExists)
		if !errors.Is(err, mvcc.ErrConflict) {
			return err
		}
	}
}

// LoadAsEdit is like LoadOrReplace, but treats obj as the next state of the stored object,
// unless it has another UID. So it keeps the server's metadata, counts a change of the spec
// as a generation, and stores nothing if nothing has changed.
func (s *Service) LoadAsEdit(t Target, obj runtime.Object) error {
	m := metadataOf(obj)
	record := s.currentRecord(t)
	if record == nil || m.GetUID() != "" && m.GetUID() != record.Value.Meta().GetUID() {
		return s.LoadOrReplace(t, obj)
	}

	old := record.Value.ConvertTo(t.Kind)
	m.SetUID(old.Meta().GetUID())
	m.SetCreationTimestamp(old.Meta().GetCreationTimestamp())
	m.SetResourceVersion(old.Meta().GetResourceVersion())
	m.SetManagedFields(old.Meta().GetManagedFields())
	m.SetGeneration(max(m.GetGeneration(), old.Meta().GetGeneration()))
	fillMissingFields(t.Kind, obj)

	if isNoOpUpdate(old, object.New(t.Kind, obj.DeepCopyObject())) {
		return nil
	}
	if t.Kind.Generation && specChanged(t.Kind, obj, old.Object()) {
		m.SetGeneration(max(m.GetGeneration(), old.Meta().GetGeneration()+1))
	}
	return s.LoadOrReplace(t, obj)
}

// tryLoad makes one attempt to load an object. With failIfExists, it returns
// mvcc.ErrConflict if the object exists. With replaceIfExists, it returns that
// error if another request has written the object in the meantime.
func (s *Service) tryLoad(t Target, obj runtime.Object, mode ifExists) error {
	if err := object.CheckMeta(obj); err != nil {
		return err
	}
	toStorageKind(t.Kind, obj)
	t.Kind = t.Kind.StorageKind()

	m, err := meta.Accessor(obj)
	if err != nil {
		return err
	}
	if err := checkAddressable(m.GetName()); err != nil {
		return err
	}
	if err := checkServable(t, obj); err != nil {
		return err
	}
	m.SetNamespace(t.Namespace)
	if err := s.ensureNamespace(t); err != nil {
		return err
	}

	fillMissingFields(t.Kind, obj)
	return s.commitPacked(t, obj, mode)
}

// checkAddressable rejects a name that could not appear in the path of a URL.
func checkAddressable(name string) error {
	if name == "" {
		return errors.New("metadata.name is required")
	}
	if problems := content.IsPathSegmentName(name); len(problems) > 0 {
		return fmt.Errorf("metadata.name: %q %s", name, strings.Join(problems, ", "))
	}
	return nil
}

// CheckKnownFields returns an error if an object of a kind without a Go type has an
// unknown field in its metadata, in its spec if it is a CRD, or anywhere if its CRD has a
// schema.
func CheckKnownFields(t Target, fields map[string]any) error {
	if t.Kind.Schema != nil {
		if err := t.Kind.Prune(&unstructured.Unstructured{Object: runtime.DeepCopyJSON(fields)}); err != nil {
			return err
		}
	}

	checked := map[string]any{"metadata": fields["metadata"]}
	if t.Kind.StorageName() == crdStorage {
		checked["spec"] = fields["spec"]
	}
	return runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(checked, &definition{}, true)
}

// checkServable rejects a CRD whose kind would not be served as it says. It
// accepts all other objects.
func checkServable(t Target, obj runtime.Object) error {
	if t.Kind.StorageName() != crdStorage {
		return nil
	}
	d, err := readDefinition(obj)
	if err != nil {
		return err
	}
	return d.validateServable().ToAggregate()
}

// ensureNamespace creates the target's namespace if it is needed and missing.
func (s *Service) ensureNamespace(t Target) error {
	if !t.Kind.Namespaced || s.store.Get("namespaces", watch.Key{Name: t.Namespace}) != nil {
		return nil
	}

	err := s.CreateNamespaces(t.Namespace)
	if apierrors.IsAlreadyExists(err) {
		return nil // another request was faster
	}
	return err
}

// commitPacked stores a loaded object and then packs it, because a test may
// load very many. Of a packed object, only the metadata and the protobuf
// encoding stay in memory. Kinds without that encoding are stored as usual. See
// object.Version.
func (s *Service) commitPacked(t Target, obj runtime.Object, mode ifExists) error {
	version := object.New(t.Kind, obj)
	version.PrepareForPack()

	// If Expect stays 0, the commit fails for an object that exists.
	c := storeChange{Resource: t.Kind.StorageName(), Key: t.Key(), Value: version}
	if existing := s.store.Get(c.Resource, c.Key); existing != nil && mode == replaceIfExists {
		c.Expect = existing.Version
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
		record := s.currentRecord(t)
		if record == nil {
			return nil
		}
		if _, err := s.commitRemoval(t, record); !errors.Is(err, mvcc.ErrConflict) {
			return err
		}
	}
}

// fillMissingFields sets the fields that clients expect in a stored object,
// where obj lacks them: the server's metadata, a pod's phase, and the defaults.
func fillMissingFields(k *kind.Kind, obj runtime.Object) {
	m := metadataOf(obj)
	if m.GetUID() == "" {
		m.SetUID(types.UID(uuid.New().String()))
	}
	if created := m.GetCreationTimestamp(); created.IsZero() {
		m.SetCreationTimestamp(timestamp(time.Now()))
	}
	if k.Generation && m.GetGeneration() == 0 {
		m.SetGeneration(1)
	}

	if pod, ok := obj.(*corev1.Pod); ok {
		pod.Status.Phase = cmp.Or(pod.Status.Phase, corev1.PodPending)
	}
	applyDefaults(k, obj)
}
