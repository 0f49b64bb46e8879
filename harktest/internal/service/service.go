package service

import (
	"fmt"
	"strconv"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
)

// Record is a version of an object as the store holds it, with its key.
type Record = mvcc.Record[*object.Version]

// Options configures a Service.
type Options struct {
	// TrackFields records managedFields for every write, as a real server does.
	// By default, only objects changed by server-side apply have them.
	TrackFields bool

	// BeforeStore, if not nil, may change each object that is created or updated,
	// like a mutating webhook. It is not called for subresources. old is nil for
	// a creation, and must not be changed.
	BeforeStore func(next, old runtime.Object)

	// OnChange, if not nil, is called after each change of an object other than a
	// CRD, by the goroutine that made the change. old is nil for a creation, and
	// new is nil for a removal.
	OnChange func(t Target, old, new *object.Version)

	// BeforeDelete, if not nil, may change the options of each deletion.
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

	// managersMu guards managers, each of whose functions creates its field
	// manager on the first call. It may be taken under definitionsMu.
	managersMu sync.Mutex
	managers   map[managerKey]func() (*fieldManager, error)

	// definitionsMu guards definitions, which has an entry for each stored CRD,
	// by name. It is held for writing while a CRD is stored, and for reading
	// while a new custom resource is stored.
	definitionsMu sync.RWMutex
	definitions   map[string]*servedDefinition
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

// Get returns the newest version of an object.
func (s *Service) Get(t Target) (*object.Version, error) {
	record := s.currentRecord(t)
	if record == nil {
		return nil, t.notFoundError()
	}
	return record.Value, nil
}

// GetAt is like Get, but fails if the server has not reached resourceVersion.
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
	// Force takes over fields of an apply that other managers own.
	Force bool
	// Warn sends a warning to the client. It may be nil.
	Warn func(warning string)

	// tracked is set once the object has its defaults and managedFields, or needs
	// none. defaultAndTrack then leaves it alone.
	tracked bool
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
