package service

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/internal/key"
)

// servedDefinition holds the served kinds of one definition.
type servedDefinition struct {
	uid        types.UID
	generation int64
	names      definitionNames
	kinds      []*kind.Kind

	// terminating is set once the CRD is being deleted. No more objects may be
	// created from then on.
	terminating bool

	// purging is set between beginPurge and endPurge. It keeps each removal from
	// starting another purge.
	purging bool
}

// checkDefinitionActive rejects a new object whose definition is gone or being
// deleted. The caller holds s.publishing.
func (s *Service) checkDefinitionActive(t Target) error {
	d := s.defined[t.Kind.StorageName()]
	switch {
	case d == nil || d.uid != t.Kind.Definition:
		return GenericStatusError(http.StatusNotFound, "404 page not found")
	case d.terminating:
		return apierrors.NewForbidden(
			t.Kind.Resource(), t.Name,
			errors.New("create not allowed while custom resource definition is terminating"))
	}
	return nil
}

// commitDefinition stores a definition and updates the served kinds.
func (s *Service) commitDefinition(c storeChange) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()

	if c.Delete {
		if _, err := s.store.Commit(c); err != nil {
			return err
		}
		return s.updateServedKinds(c.Key.Name, nil, nil)
	}

	d, err := s.setAcceptedNames(c.Value)
	if err != nil {
		return err
	}
	if _, err := s.store.Commit(c); err != nil {
		return err
	}
	return s.updateServedKinds(c.Key.Name, d, c.Value)
}

// setAcceptedNames sets the accepted names of a definition that is about to be
// stored.
func (s *Service) setAcceptedNames(v *object.Version) (*definition, error) {
	d, err := readDefinition(v.Object())
	if err != nil {
		return nil, err
	}
	isStorage := func(v definitionVersion) bool { return v.Storage }
	if !slices.ContainsFunc(d.Spec.Versions, isStorage) {
		return nil, BadRequest("a definition needs a storage version")
	}
	if v.Meta().GetDeletionTimestamp() != nil {
		return d, nil
	}

	d.acceptNames(s.takenNames(d.Spec.Group, d.Metadata.Name))
	for _, k := range d.servedKinds() {
		if other := s.kinds.ByResource(k.GVR()); other != nil && other.Definition == "" {
			return nil, apierrors.NewForbidden(
				v.Kind().Resource(), d.Metadata.Name,
				errors.New(k.GVR().String()+" is served already"))
		}
	}
	return d, setDefinitionStatus(v.Object().(*unstructured.Unstructured), d.Status)
}

// updateServedKinds updates the registry for a new version of a definition, or
// removes its kinds if v is nil. The caller holds s.publishing for writing.
func (s *Service) updateServedKinds(name string, d *definition, v *object.Version) error {
	old := s.defined[name]
	if old == nil {
		old = &servedDefinition{}
	}
	if d == nil {
		delete(s.defined, name)
		return s.kinds.Replace(old.kinds, nil)
	}

	next := &servedDefinition{
		uid:         d.Metadata.UID,
		generation:  d.Metadata.Generation,
		names:       d.Status.AcceptedNames,
		kinds:       old.kinds,
		terminating: d.Metadata.DeletionTimestamp != nil,
		purging:     old.purging,
	}
	s.defined[name] = next

	// Replacing a kind ends its watches, so keep the kinds if nothing about them
	// has changed.
	established := d.Status.isConditionTrue(conditionEstablished)
	isUnchanged := old.uid == next.uid && old.generation == next.generation &&
		equality.Semantic.DeepEqual(old.names, next.names) && established == (len(old.kinds) > 0)
	if isUnchanged {
		return nil
	}

	s.dropFieldManagers(old.kinds)
	next.kinds = d.servedKinds()
	return s.kinds.Replace(old.kinds, next.kinds)
}

// ServedKind returns the served kind of a group, version and plural, or nil.
func (s *Service) ServedKind(gvr schema.GroupVersionResource) *kind.Kind {
	if k := s.kinds.ByResource(gvr); k != nil {
		return k
	}

	// A CRD is stored just before its kinds are registered. The client may have
	// seen it already, so wait for commitDefinition and look again.
	s.publishing.RLock()
	defer s.publishing.RUnlock()
	return s.kinds.ByResource(gvr)
}

// reconcileDefinitions handles the consequences of a changed definition: it is
// removed if it is being deleted and has no objects, and names that became free
// go to other definitions.
func (s *Service) reconcileDefinitions(name string) {
	s.finalizeDefinition(name)

	// The name of a CRD has the form PLURAL.GROUP.
	_, group, _ := strings.Cut(name, ".")
	for record := range s.store.LatestSnapshot(crdStorage).All("", key.Key{}) {
		d, err := readDefinition(record.Value.Object())
		if err != nil || d.Spec.Group != group || d.Metadata.Name == name {
			continue
		}
		if d.Status.isConditionTrue(conditionNamesAccepted) || d.Metadata.DeletionTimestamp != nil {
			continue
		}
		s.editDefinition(d.Metadata.Name, func(u *unstructured.Unstructured) bool {
			// This only finds out whether a write is needed. It is commitDefinition
			// that stores the accepted names.
			next, err := readDefinition(u)
			if err != nil {
				return false
			}
			before := next.Status.AcceptedNames
			s.publishing.RLock()
			next.acceptNames(s.takenNames(next.Spec.Group, next.Metadata.Name))
			s.publishing.RUnlock()
			return next.Status.isConditionTrue(conditionNamesAccepted) ||
				!equality.Semantic.DeepEqual(before, next.Status.AcceptedNames)
		})
	}
}

// editDefinition changes a stored definition unless edit returns false. A
// definition that is being deleted is removed with its last finalizer.
func (s *Service) editDefinition(name string, edit func(*unstructured.Unstructured) bool) {
	for {
		record := s.store.Get(crdStorage, key.Key{Name: name})
		if record == nil {
			return
		}
		u := record.Value.Copy().(*unstructured.Unstructured)
		if !edit(u) {
			return
		}

		t := Target{Kind: record.Value.Kind(), Name: name}
		version := object.New(t.Kind, u)
		var err error
		if isReadyForRemoval(version.Meta()) {
			_, err = s.commitRemoval(t, record)
		} else {
			const dryRun = false
			_, err = s.commitUpdate(t, record, version, dryRun)
		}
		if !errors.Is(err, mvcc.ErrConflict) {
			return
		}
	}
}
