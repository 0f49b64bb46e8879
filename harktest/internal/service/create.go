package service

import (
	"errors"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilrand "k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/internal/key"
)

// WriteOptions are the common options of all writes.
type WriteOptions struct {
	// Manager becomes the owner of the fields that a write sets.
	Manager string
	// DryRun computes the result and stores nothing.
	DryRun bool
	// Force takes over fields of an apply that other managers own.
	Force bool
	// Warn sends a warning to the client. It may be nil.
	Warn func(warning string)

	// tracked is set once the object has its defaults and managedFields, or needs
	// none. defaultAndTrack then leaves it alone.
	tracked bool
}

func (o WriteOptions) warn(warnings ...string) {
	for _, warning := range warnings {
		if o.Warn != nil {
			o.Warn(warning)
		}
	}
}

// generateAttempts is the number of generated names that the API tries for an
// object.
const generateAttempts = 8

// Create stores a new object of the target's kind. The service takes ownership of
// obj. The target's name may be empty.
func (s *Service) Create(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	if err := object.CheckMeta(obj); err != nil {
		return nil, BadRequest("%v", err)
	}
	m, err := meta.Accessor(obj)
	if err != nil {
		return nil, BadRequest("%v", err)
	}
	deduplicateOwners(m, o)

	if m.GetGenerateName() == "" {
		return s.tryCreate(t, obj, o)
	}

	// Each attempt gets a copy, because it writes the generated name into the
	// object. If the client chose the name, another attempt cannot help.
	generated := m.GetName() == ""
	for attempt := 1; ; attempt++ {
		version, err := s.tryCreate(t, obj.DeepCopyObject(), o)
		if !apierrors.IsAlreadyExists(err) {
			return version, err
		}
		if !generated || attempt == generateAttempts {
			return nil, apierrors.NewGenerateNameConflict(t.Kind.Resource(), conflictingName(err), 1)
		}
	}
}

// CreateNamespaces creates namespaces with these names. They have no
// managedFields: creating the first field manager of a process would take
// longer than the rest of the start.
func (s *Service) CreateNamespaces(names ...string) error {
	for _, name := range names {
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
		t := Target{Kind: s.kinds.ByObject(namespace)}
		if _, err := s.Create(t, namespace, WriteOptions{tracked: true}); err != nil {
			return err
		}
	}
	return nil
}

// conflictingName returns the name that an AlreadyExists error is about.
func conflictingName(err error) string {
	status, _ := errors.AsType[*apierrors.StatusError](err)
	return status.ErrStatus.Details.Name
}

// tryCreate is Create with one attempt at a name.
func (s *Service) tryCreate(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	if err := s.setAndAdmitNamespace(t, metadataOf(obj)); err != nil {
		return nil, err
	}
	clearSystemMetadata(metadataOf(obj))
	// The client owns the fields that it sends and their defaults, not the fields
	// that the server adds later.
	obj, err := s.defaultAndTrack(t, nil, obj, o)
	if err != nil {
		return nil, err
	}

	setSystemMetadata(t.Kind, metadataOf(obj))

	// Nodes keep their status, because a kubelet sends it with the new node.
	if t.Kind.Status && t.Kind.StorageName() != "nodes" {
		clearStatus(obj)
	}
	if err := prepareForCreate(t, obj); err != nil {
		return nil, err
	}
	s.beforeStore(obj, nil)

	if err := validateCreate(t, obj); err != nil {
		return nil, err
	}
	return s.commitNew(t, obj, o)
}

// commitNew stores a prepared object. Its key must be free.
func (s *Service) commitNew(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	version, err := toStoredVersion(t.Kind, obj)
	if err != nil {
		return nil, err
	}
	t.Name = version.Meta().GetName()
	if err := checkEncodable(version); err != nil {
		return nil, err
	}

	if o.DryRun {
		if s.store.Get(t.Kind.StorageName(), t.Key()) != nil {
			return nil, s.alreadyExistsError(t)
		}
		return version, nil
	}

	if v := version.Meta().GetResourceVersion(); v != "" && v != "0" {
		return nil, errors.New("resourceVersion should not be set on objects to be created")
	}

	err = s.commit(t, storeChange{Resource: t.Kind.StorageName(), Key: t.Key(), Value: version})
	if errors.Is(err, mvcc.ErrConflict) {
		return nil, s.alreadyExistsError(t)
	}
	if err != nil {
		return nil, err
	}
	return version, nil
}

// alreadyExistsError returns the API's error for a taken name. It mentions when
// the old object is being deleted.
func (s *Service) alreadyExistsError(t Target) error {
	err := apierrors.NewAlreadyExists(t.Kind.Resource(), t.Name)
	record := s.store.Get(t.Kind.StorageName(), t.Key())
	if record != nil && record.Value.Meta().GetDeletionTimestamp() != nil {
		err.ErrStatus.Message = "object is being deleted: " + err.ErrStatus.Message
	}
	return err
}

// setAndAdmitNamespace gives a new object the namespace of the request, and
// checks that the namespace accepts new objects.
func (s *Service) setAndAdmitNamespace(t Target, m metav1.Object) error {
	if err := setOrCheckNamespace(t, m); err != nil {
		return err
	}
	if !t.Kind.Namespaced {
		return nil
	}
	return s.admitNamespace(t, m.GetName())
}

// admitNamespace rejects writes to a namespace that is missing or being deleted.
func (s *Service) admitNamespace(t Target, name string) error {
	record := s.store.Get("namespaces", key.Key{Name: t.Namespace})
	if record == nil {
		return apierrors.NewNotFound(schemaNamespaces, t.Namespace)
	}
	if record.Value.Meta().GetDeletionTimestamp() == nil {
		return nil
	}

	err := apierrors.NewForbidden(
		t.Kind.Resource(), name,
		errors.New("unable to create new content in namespace "+t.Namespace+
			" because it is being terminated"))
	err.ErrStatus.Details.Causes = append(err.ErrStatus.Details.Causes, metav1.StatusCause{
		Type:    "NamespaceTerminating",
		Message: "namespace " + t.Namespace + " is being terminated",
		Field:   "metadata.namespace",
	})
	return err
}

// setOrCheckNamespace sets the namespace of the request, and rejects an object
// with another one. Cluster-scoped objects lose their namespace.
func setOrCheckNamespace(t Target, m metav1.Object) error {
	if t.Kind.Namespaced && m.GetNamespace() != "" && m.GetNamespace() != t.Namespace {
		return BadRequest(
			"the namespace of the provided object does not match the namespace sent on the request")
	}
	m.SetNamespace(t.Namespace)
	return nil
}

// generatedLength is the length to which generateName is cut, so that the name
// with its suffix of five characters is a valid label.
const generatedLength = 58

// clearSystemMetadata removes the metadata that clients cannot set.
func clearSystemMetadata(m metav1.Object) {
	m.SetUID("")
	m.SetCreationTimestamp(metav1.Time{})
	m.SetDeletionTimestamp(nil)
	m.SetDeletionGracePeriodSeconds(nil)
	m.SetSelfLink("")
}

// deduplicateOwners removes repeated owner references, and warns the client.
func deduplicateOwners(m metav1.Object, o WriteOptions) {
	var unique []metav1.OwnerReference
	var repeated []string
	for _, ref := range m.GetOwnerReferences() {
		isSame := func(other metav1.OwnerReference) bool {
			return equality.Semantic.DeepEqual(ref, other)
		}
		if slices.ContainsFunc(unique, isSame) {
			repeated = append(repeated, string(ref.UID))
		} else {
			unique = append(unique, ref)
		}
	}
	if len(repeated) == 0 {
		return
	}
	m.SetOwnerReferences(unique)

	when := ""

	// A real server looks at the result of a patch only after its webhooks have
	// run, and its warning says so.
	if o.tracked {
		when = " after mutating admission happens"
	}
	o.warn(".metadata.ownerReferences contains duplicate entries" + when +
		"; API server dedups owner references in 1.20+, and may reject such " +
		"requests as early as 1.24; please fix your requests; duplicate UID(s) observed: " +
		strings.Join(repeated, ", "))
}

// setSystemMetadata sets the UID, creation time, generated name and generation
// of a new object.
func setSystemMetadata(k *kind.Kind, m metav1.Object) {
	m.SetUID(uuid.NewUUID())
	m.SetCreationTimestamp(metav1.Time{Time: time.Now().UTC().Truncate(time.Second)})
	if base := m.GetGenerateName(); base != "" && m.GetName() == "" {
		m.SetName(base[:min(len(base), generatedLength)] + utilrand.String(5))
	}
	if k.Generation {
		m.SetGeneration(1)
	}
}
