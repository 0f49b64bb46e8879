package service

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/internal/key"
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

// Author says who makes a request. The service only passes it on to OnChange
// and BeforeDelete.
type Author uint8

// The authors.
const (
	User       Author = iota // the test itself
	Cluster                  // the simulated controllers of package story
	Controller               // the controller that a check runs
	Others                   // the stand-ins for other controllers in a check
)

type authorKey struct{}

// WithAuthor returns a context for the requests of an author.
func WithAuthor(ctx context.Context, a Author) context.Context {
	return context.WithValue(ctx, authorKey{}, a)
}

// AuthorOf returns the author that WithAuthor has set, or User if there is
// none.
func AuthorOf(ctx context.Context) Author {
	a, _ := ctx.Value(authorKey{}).(Author)
	return a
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

// Target identifies the object or the objects of a request.
type Target struct {
	Kind        *kind.Kind
	Namespace   string
	Name        string
	Subresource string
	Author      Author
}

// Key returns the target's key.
func (t Target) Key() key.Key { return key.Key{Namespace: t.Namespace, Name: t.Name} }

func (t Target) notFoundError() error { return apierrors.NewNotFound(t.Kind.Resource(), t.Name) }

func (t Target) conflictError(err error) error {
	return apierrors.NewConflict(t.Kind.Resource(), t.Name, err)
}

// kindConflictError is like conflictError, but names the kind instead of the
// resource. The API does so for deletions.
func (t Target) kindConflictError(err error) error {
	kind := schema.GroupResource{Group: t.Kind.GVK.Group, Resource: t.Kind.GVK.Kind}
	return apierrors.NewConflict(kind, t.Name, err)
}

// ErrModified is the API's error for an update of an old version.
var ErrModified = errors.New(
	"the object has been modified; please apply your changes to the latest version and try again")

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

// Get returns the newest version of an object.
func (s *Service) Get(t Target) (*object.Version, error) {
	record := s.store.Get(t.Kind.StorageName(), t.Key())
	if record == nil {
		return nil, t.notFoundError()
	}
	return record.Value, nil
}

// BadRequest returns the API's error for an invalid request.
func BadRequest(format string, args ...any) error {
	return apierrors.NewBadRequest(fmt.Sprintf(format, args...))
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

// storeErrorToAPI converts an error of the store to the API's.
func storeErrorToAPI(err error) error {
	if future, ok := errors.AsType[*mvcc.FutureError](err); ok {
		return tooLargeVersionError(future.Version, future.Current)
	}
	if compacted, ok := errors.AsType[*mvcc.CompactedError](err); ok {
		return apierrors.NewResourceExpired(compacted.Error())
	}
	return apierrors.NewInternalError(err)
}

func tooLargeVersionError(version, current uint64) error {
	e := apierrors.NewTimeoutError((&mvcc.FutureError{Version: version, Current: current}).Error(), 1)
	e.ErrStatus.Details.Causes = []metav1.StatusCause{{
		Type: metav1.CauseTypeResourceVersionTooLarge, Message: "Too large resource version",
	}}
	return e
}

// GenericStatusError returns the API's standard Status for a code, with a
// message that is not about an object.
func GenericStatusError(code int, message string) error {
	return apierrors.NewGenericServerResponse(code, "", schema.GroupResource{}, "", message, 0, false)
}

func unprocessableError(message string) error {
	return GenericStatusError(http.StatusUnprocessableEntity, message)
}

// metadataOf returns the metadata of an object of a served kind.
func metadataOf(obj runtime.Object) metav1.Object { return obj.(metav1.Object) }

// toStorageKind converts obj from the kind of a request to the stored kind.
func toStorageKind(k *kind.Kind, obj runtime.Object) (runtime.Object, error) {
	if k.ToHub == nil {
		return obj, nil
	}
	stored, err := k.ToHub(obj)
	if err != nil {
		return nil, BadRequest("%v", err)
	}
	return stored, nil
}

// toStoredVersion converts an object of kind k to a version that can be stored.
func toStoredVersion(k *kind.Kind, obj runtime.Object) (*object.Version, error) {
	stored, err := toStorageKind(k, obj)
	if err != nil {
		return nil, err
	}
	return object.New(k.StorageKind(), stored), nil
}

// CheckName rejects an object whose name or namespace differs from the target's.
func CheckName(obj runtime.Object, t Target) error {
	m, err := meta.Accessor(obj)
	if err != nil {
		return BadRequest("%v", err)
	}

	if m.GetName() == "" {
		return BadRequest(
			"the name of the object (%s based on URL) was undeterminable: name must be provided",
			t.Name)
	}
	if m.GetName() != t.Name {
		return BadRequest(
			"the name of the object (%s) does not match the name on the URL (%s)",
			m.GetName(), t.Name)
	}
	if m.GetNamespace() != "" && t.Namespace != "" && m.GetNamespace() != t.Namespace {
		return BadRequest(
			"the namespace of the object (%s) does not match the namespace on the request (%s)",
			m.GetNamespace(), t.Namespace)
	}
	return nil
}
