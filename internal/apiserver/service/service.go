package service

import (
	"fmt"
	"strconv"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// Record is one state of an object as the store holds it: its key, its
// resourceVersion and its content.
type Record = mvcc.Record[*object.Version]

// Options configures a Service.
type Options struct {
	// TrackFields records managedFields for creations, updates and patches, as a
	// real server does. By default, the service maintains managedFields only for
	// objects that already have some, usually from a server-side apply.
	TrackFields bool

	// ReturnsRemovalVersion gives the result of each deletion the resourceVersion of the
	// removal, as in Kubernetes 1.38. Before that, it was mostly the last stored one.
	ReturnsRemovalVersion bool

	// BeforeStore, if not nil, may change next, an object that is being created
	// or updated, like a mutating webhook. old is nil for a creation, and must
	// not be changed. BeforeStore runs before validation, and again if the write
	// starts over. It is not called for subresources, nor by Load and Touch.
	BeforeStore func(next, old runtime.Object)

	// OnChange, if not nil, is called after each write of an object other than a
	// CustomResourceDefinition (CRD), by the goroutine that made the write. old
	// is nil for a creation, and next is nil for a removal. OnChange must not
	// write to the service, because it may run under definitionsMu.
	OnChange func(t Target, old, next *object.Version)

	// OnUnstored, if not nil, is like OnChange for a valid creation or update that
	// stores nothing, because it is a dry run, changes nothing, or finds its name
	// taken. A real server has authorized and admitted such a write all the same.
	OnUnstored func(t Target, old, next *object.Version)

	// BeforeDelete, if not nil, may change the options of a deletion before they
	// are validated. ForceRemove takes no options, and does not call it.
	BeforeDelete func(Target, *metav1.DeleteOptions)
}

// Service implements the verbs of the Kubernetes API for all kinds. It is safe
// for concurrent use.
//
// Writes take no lock on their object. Each reads the current record, computes
// the next version, and commits it on the condition that the record is still
// current. If it is not, the write starts over.
type Service struct {
	// These fields do not change after New.
	kinds   *kind.Registry
	store   *mvcc.Store[*object.Version]
	options Options
	decoder *object.Decoder

	// managersMu guards managers. It may be taken while definitionsMu is held.
	managersMu sync.Mutex
	// managers holds a function for each kind and subresource that has needed a
	// field manager. The function creates that manager on its first call.
	managers map[managerKey]func() (*fieldManager, error)

	// definitionsMu guards definitions. It is also held for writing while a CRD
	// is stored, and for reading while a new custom resource is stored, so that
	// no custom resource is created after the deletion of its CRD has begun.
	definitionsMu sync.RWMutex
	// definitions has an entry for each stored CRD, by name.
	definitions map[string]*servedDefinition
}

// New returns a service that serves kinds and keeps their objects in store.
func New(kinds *kind.Registry, store *mvcc.Store[*object.Version], o Options) *Service {
	return &Service{
		kinds:       kinds,
		store:       store,
		options:     o,
		decoder:     object.NewDecoder(kinds),
		managers:    map[managerKey]func() (*fieldManager, error){},
		definitions: map[string]*servedDefinition{},
	}
}

// Kinds returns the kinds that the service serves.
func (s *Service) Kinds() *kind.Registry { return s.kinds }

// Decoder returns the decoder of request bodies.
func (s *Service) Decoder() *object.Decoder { return s.decoder }

// Store returns the underlying store.
func (s *Service) Store() *mvcc.Store[*object.Version] { return s.store }

// Get returns the newest state of an object, or a NotFound error. The result is
// in the API version in which it is stored, which may differ from that of the
// target; see object.Version.ConvertTo.
func (s *Service) Get(t Target) (*object.Version, error) {
	record := s.currentRecord(t)
	if record == nil {
		return nil, t.notFoundError()
	}
	return record.Value, nil
}

// GetAt is like Get, but fails if the server has not reached resourceVersion.
// As in the API, resourceVersion is a lower bound: the result is still the
// newest state.
func (s *Service) GetAt(t Target, resourceVersion string) (*object.Version, error) {
	version, err := parseResourceVersion(resourceVersion)
	if err != nil {
		return nil, err
	}

	if current := s.store.Version(); version > current {
		return nil, tooLargeVersionError(version, current)
	}
	return s.Get(t)
}

// currentRecord returns the newest record of the target, or nil if the object
// does not exist.
func (s *Service) currentRecord(t Target) *Record {
	return s.store.Get(t.Kind.StorageName(), t.Key())
}

// parseResourceVersion parses the resourceVersion of a request. It returns 0 if
// the request has none.
func parseResourceVersion(text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	version, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("resourceVersion: Invalid value: %q: %w", text, err)
	}
	return version, nil
}

// WriteOptions are the common options of all writes.
type WriteOptions struct {
	// Manager becomes the owner of the fields that a write sets.
	Manager string
	// DryRun computes the result and stores nothing.
	DryRun bool
	// Force lets a server-side apply take over fields that other managers own.
	Force bool
	// Warn sends a warning to the client. It may be nil.
	Warn func(warning string)

	// skipDefaultAndTrack turns off the step that sets an object's defaults and
	// managedFields; see defaultAndTrack. Applies and writes of the scale
	// subresource set it because they call the field manager themselves. Bind and
	// CreateNamespaces set it because they record no manager.
	skipDefaultAndTrack bool
}

// warn sends warnings to the client, if it accepts them.
func (o WriteOptions) warn(warnings ...string) {
	for _, warning := range warnings {
		if o.Warn != nil {
			o.Warn(warning)
		}
	}
}

// beforeStore calls Options.BeforeStore, if it is set.
func (s *Service) beforeStore(next, old runtime.Object) {
	if s.options.BeforeStore != nil {
		s.options.BeforeStore(next, old)
	}
}
