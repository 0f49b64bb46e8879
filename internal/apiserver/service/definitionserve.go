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

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/watch"
)

// This file keeps the registry of kinds in step with the stored
// CustomResourceDefinitions (CRDs). commit passes each write of a CRD to
// commitDefinition, which registers, replaces or removes the CRD's kinds.

// servedDefinition links a stored CRD to the kinds that are registered for it.
// Service.definitionsMu guards it.
//
// A real server starts to serve a CRD in the background. Here, the write that
// stores the CRD also registers its kinds, so a client that sees an established
// CRD can use them at once.
type servedDefinition struct {
	// kinds holds the registered kinds, storage version first. It is empty unless
	// the CRD is established.
	kinds []*kind.Kind

	// uid, generation and names identify the state of the CRD from which kinds
	// was derived. names holds the accepted names, which are in the status and so
	// can change without a new generation.
	uid        types.UID
	generation int64
	names      definitionNames

	// terminating is set once the CRD is being deleted. No more objects may be
	// created from then on.
	terminating bool

	// purging is set while finalizeDefinition deletes the CRD's custom resources.
	// Each of those removals calls finalizeDefinition again, which returns at
	// once while purging is set.
	purging bool
}

// hasSameSource reports whether sd and other stem from the same CRD, with the
// same spec and accepted names.
func (sd *servedDefinition) hasSameSource(other *servedDefinition) bool {
	return sd.uid == other.uid &&
		sd.generation == other.generation &&
		equality.Semantic.DeepEqual(sd.names, other.names)
}

// checkDefinitionActive rejects a new object whose CRD is gone or being
// deleted. The caller holds s.definitionsMu.
func (s *Service) checkDefinitionActive(t Target) error {
	served := s.definitions[t.Kind.StorageName()]
	switch {
	case served == nil || served.uid != t.Kind.Definition:
		// The CRD was deleted after the request had looked up its kind. If the UID
		// differs, another CRD has taken its name since.
		return GenericStatusError(http.StatusNotFound, "404 page not found")
	case served.terminating:
		reason := errors.New("create not allowed while custom resource definition is terminating")
		return apierrors.NewForbidden(t.Kind.Resource(), t.Name, reason)
	}
	return nil
}

// commitDefinition stores or removes a CRD, and updates the served kinds. It
// holds s.definitionsMu throughout, so that two CRDs cannot both be given the
// same free name.
func (s *Service) commitDefinition(c storeChange) error {
	s.definitionsMu.Lock()
	defer s.definitionsMu.Unlock()

	if c.Delete {
		if _, err := s.store.Commit(c); err != nil {
			return err
		}
		return s.removeServedKinds(c.Key.Name)
	}

	d, err := s.setAcceptedNames(c.Value)
	if err != nil {
		return err
	}
	if _, err := s.store.Commit(c); err != nil {
		return err
	}
	return s.updateServedKinds(c.Key.Name, d)
}

// setAcceptedNames sets the status of a CRD that is about to be stored, and
// returns the parsed CRD. It fails if the CRD cannot be served. A CRD that is
// being deleted keeps its status. The caller holds s.definitionsMu.
func (s *Service) setAcceptedNames(v *object.Version) (*definition, error) {
	d, err := readDefinition(v.Object())
	if err != nil {
		return nil, err
	}

	// Validation checks this too, but Load skips validation.
	isStorage := func(v definitionVersion) bool { return v.Storage }
	if !slices.ContainsFunc(d.Spec.Versions, isStorage) {
		return nil, BadRequest("a definition needs a storage version")
	}
	if v.Meta().GetDeletionTimestamp() != nil {
		return d, nil
	}

	d.acceptNames(s.namesTakenIn(d.Spec.Group, d.Metadata.Name))

	// A CRD must not replace a kind that was registered without one.
	for _, k := range d.servedKinds() {
		if other := s.kinds.ByResource(k.GVR()); other != nil && other.Definition == "" {
			reason := errors.New(k.GVR().String() + " is served already")
			return nil, apierrors.NewForbidden(v.Kind().Resource(), d.Metadata.Name, reason)
		}
	}
	return d, setDefinitionStatus(v.Object().(*unstructured.Unstructured), d.Status)
}

// removeServedKinds unregisters the kinds of a removed CRD. The caller holds
// s.definitionsMu for writing.
func (s *Service) removeServedKinds(name string) error {
	old := s.definitions[name]
	if old == nil {
		return nil
	}
	delete(s.definitions, name)
	s.dropFieldManagers(old.kinds)
	return s.kinds.Replace(old.kinds, nil)
}

// updateServedKinds records a new or changed CRD in s.definitions, and replaces
// its registered kinds if they are out of date. The caller holds
// s.definitionsMu for writing.
func (s *Service) updateServedKinds(name string, d *definition) error {
	old := s.definitions[name]
	if old == nil {
		old = &servedDefinition{}
	}
	next := &servedDefinition{
		uid:         d.Metadata.UID,
		generation:  d.Metadata.Generation,
		names:       d.Status.AcceptedNames,
		kinds:       old.kinds,
		terminating: d.Metadata.DeletionTimestamp != nil,
		purging:     old.purging,
	}
	s.definitions[name] = next

	// Replacing a kind ends its watches, so keep the kinds if nothing about them
	// has changed.
	wasEstablished := len(old.kinds) > 0
	isEstablished := d.Status.isConditionTrue(conditionEstablished)
	if wasEstablished == isEstablished && old.hasSameSource(next) {
		return nil
	}

	s.dropFieldManagers(old.kinds)
	next.kinds = d.servedKinds()
	return s.kinds.Replace(old.kinds, next.kinds)
}

// ServedKind returns the registered kind of a group, version and plural, or
// nil. That may be a storage version that clients cannot use; see
// Kind.Unserved.
func (s *Service) ServedKind(gvr schema.GroupVersionResource) *kind.Kind {
	if k := s.kinds.ByResource(gvr); k != nil {
		return k
	}

	// A CRD is stored just before its kinds are registered. The client may have
	// seen it already, so wait for commitDefinition and look again.
	s.definitionsMu.RLock()
	defer s.definitionsMu.RUnlock()
	return s.kinds.ByResource(gvr)
}

// reassignFreedNames is called after the named CRD was changed or removed,
// which may have freed some of its names. It passes those to the other CRDs of
// the group that wait for them.
func (s *Service) reassignFreedNames(changed string) {
	// The name of a CRD has the form PLURAL.GROUP.
	_, group, _ := strings.Cut(changed, ".")

	for _, d := range s.otherDefinitions(group, changed) {
		lacksNames := !d.Status.isConditionTrue(conditionNamesAccepted)
		if lacksNames && d.Metadata.DeletionTimestamp == nil {
			// Storing the waiting CRD unchanged is enough, because commitDefinition
			// computes its accepted names anew. So wouldGainNames edits nothing, and
			// only decides whether to write. Each write calls reassignFreedNames
			// again, so without that test two waiting CRDs would rewrite each other
			// forever.
			s.editDefinition(d.Metadata.Name, s.wouldGainNames)
		}
	}
}

// wouldGainNames reports whether storing a CRD again would change or complete
// its accepted names.
func (s *Service) wouldGainNames(crd *unstructured.Unstructured) bool {
	d, err := readDefinition(crd)
	if err != nil {
		return false
	}
	before := d.Status.AcceptedNames

	s.definitionsMu.RLock()
	d.acceptNames(s.namesTakenIn(d.Spec.Group, d.Metadata.Name))
	s.definitionsMu.RUnlock()

	return d.Status.isConditionTrue(conditionNamesAccepted) ||
		!equality.Semantic.DeepEqual(before, d.Status.AcceptedNames)
}

// editDefinition calls edit with a copy of a CRD, and stores the copy if edit
// returns true. If the CRD is being deleted and the copy has no finalizers
// left, the CRD is removed instead. After a conflict, editDefinition starts
// over.
//
// Other errors are ignored. The edit is the consequence of a write that has
// already succeeded, and must not make that request fail.
func (s *Service) editDefinition(name string, edit func(*unstructured.Unstructured) bool) {
	for {
		record := s.store.Get(crdStorage, watch.Key{Name: name})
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
			err = s.commitUpdate(t, record, version)
		}
		if !errors.Is(err, mvcc.ErrConflict) {
			return
		}
	}
}
