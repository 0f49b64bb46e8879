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

// Record is a stored version with its key.
type Record = mvcc.Record[*object.Version]

// Options configures a Service.
type Options struct {
	// TrackFields records managedFields for every write, as a real server does. By
	// default only objects changed by server-side apply have them.
	TrackFields bool
	// BeforeStore may change each object that is created or updated. old is nil
	// for a creation, and must not be changed. BeforeStore may be nil.
	BeforeStore func(next, old runtime.Object)
	// OnChange is called after each change of an object, by the goroutine that
	// has made it. old is nil for a creation, and new for a removal. OnChange may
	// be nil.
	OnChange func(t Target, old, new *object.Version)
	// BeforeDelete may change the options of each deletion. It may be nil.
	BeforeDelete func(Target, *metav1.DeleteOptions)
}

// Service holds the objects of all kinds. It is safe for concurrent use.
type Service struct {
	kinds   *kind.Registry
	store   *mvcc.Store[*object.Version]
	options Options
	decoder *object.Decoder

	mu       sync.Mutex // guards managers
	managers map[managerKey]func() (*fieldManager, error)

	// publishing guards defined. Changes of definitions hold it for writing, and
	// creations of custom resources for reading.
	publishing sync.RWMutex
	defined    map[string]*servedDefinition // by the name of their definition
}

// New returns a service over a store.
func New(kinds *kind.Registry, store *mvcc.Store[*object.Version], o Options) *Service {
	return &Service{
		kinds:    kinds,
		store:    store,
		options:  o,
		decoder:  object.NewDecoder(kinds),
		managers: map[managerKey]func() (*fieldManager, error){},
		defined:  map[string]*servedDefinition{},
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
	record := s.store.Get(t.Kind.StorageName(), t.Key())
	if record == nil {
		return nil, t.notFoundError()
	}
	return record.Value, nil
}

// GetAt is Get with a minimum resourceVersion, which the server must have reached.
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

// parseResourceVersion parses the resourceVersion of a request.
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

func (o WriteOptions) warn(warnings ...string) {
	for _, warning := range warnings {
		if o.Warn != nil {
			o.Warn(warning)
		}
	}
}

func (s *Service) beforeStore(next, old runtime.Object) {
	if s.options.BeforeStore != nil {
		s.options.BeforeStore(next, old)
	}
}
