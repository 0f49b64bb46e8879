// Package apiserver is a Kubernetes API server in memory. The packages below it are its
// layers: httpapi has the routes and encodings, service the verbs, and mvcc the store.
// Package harktest assembles them for a whole controller. Server is the smaller assembly
// that takes the writes of hark.NewCache.
//
// Every program that uses Hark imports these packages, but links them only if it calls
// NewCache. So their initialization must be cheap, and must not affect other packages.
package apiserver

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/apiserver/direct"
	"github.com/gocampus/hark/internal/apiserver/fault"
	"github.com/gocampus/hark/internal/apiserver/httpapi"
	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// A Server has no socket, and no goroutine between requests, so it needs no closing. It is
// safe for concurrent use.
type Server struct {
	service *service.Service
	handler http.Handler
}

// New returns a server with the built-in kinds, and without namespaces.
func New() *Server {
	// Nobody watches, so neither the history nor the timing of watches matters. The versions
	// begin above those that a test makes up for its objects.
	store := mvcc.New[*object.Version](mvcc.Options{Start: 1_000_000, History: 1})
	s := &Server{service: service.New(kind.NewRegistry(), store, service.Options{TrackFields: true})}
	s.handler = httpapi.New(s.service, httpapi.Options{
		BookmarkInterval: time.Minute,
		WatchTimeout:     time.Minute,
		Faults:           &fault.Set{},
	})
	return s
}

// Config returns the configuration of a client without a rate limit.
func (s *Server) Config() *rest.Config {
	return &rest.Config{Host: "http://apiserver.invalid", Transport: transport{s.handler}, QPS: -1}
}

type transport struct{ handler http.Handler }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	return direct.RoundTrip(t.handler, r)
}

// CreateNamespace creates a namespace, unless it exists.
func (s *Server) CreateNamespace(name string) error {
	if err := s.service.CreateNamespaces(name); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil
}

// Has reports whether the server has a kind.
func (s *Server) Has(gvk schema.GroupVersionKind) bool { return s.service.Kinds().ByKind(gvk) != nil }

// DefinedKind returns the storage version of the CRD for a kind such as "Site". It is empty
// unless there is exactly one such CRD.
func (s *Server) DefinedKind(name string) schema.GroupVersionKind {
	found := slices.DeleteFunc(s.service.Kinds().All(), func(k *kind.Kind) bool {
		return k.Definition == "" || k.Hub != nil || k.GVK.Kind != name
	})
	if len(found) != 1 {
		return schema.GroupVersionKind{}
	}
	return found[0].GVK
}

// Kind returns a kind. If the server lacks it, it is added with the given scope and the
// status subresource. Calls for the same kind must not be concurrent.
func (s *Server) Kind(gvk schema.GroupVersionKind, namespaced bool) (*kind.Kind, error) {
	if k := s.service.Kinds().ByKind(gvk); k != nil {
		return k, nil
	}
	resource, _ := meta.UnsafeGuessKindToResource(gvk)
	k := &kind.Kind{
		GVK: gvk, Plural: resource.Resource, Singular: strings.ToLower(gvk.Kind),
		Namespaced: namespaced, Status: true, Generation: true, Custom: true,
	}
	return k, s.service.Kinds().Add(k)
}

// Put stores an object in JSON with its status and metadata: see service.LoadAsEdit. It
// fails if the object does not fit the kind.
func (s *Server) Put(k *kind.Kind, text []byte) error {
	// An object with a Go type usually lacks its apiVersion and kind.
	fields := &unstructured.Unstructured{}
	if err := utiljson.Unmarshal(text, &fields.Object); err != nil {
		return err
	}
	fields.SetGroupVersionKind(k.GVK)
	text, err := fields.MarshalJSON()
	if err != nil {
		return err
	}

	t := service.Target{Kind: k, Namespace: fields.GetNamespace(), Name: fields.GetName()}
	switch {
	case k.Namespaced && t.Namespace == "":
		return errors.New("it needs a namespace")
	case !k.Namespaced && t.Namespace != "":
		return errors.New("it has a namespace, but its kind is cluster-scoped")
	}

	decoded, err := s.service.Decoder().Decode(text, object.MediaJSON, k.GVK, object.FieldValidation{Strict: true})
	if err != nil {
		return err
	}
	return s.service.LoadAsEdit(t, decoded)
}

// List returns the objects of a kind. An object that has not changed keeps its address.
func (s *Server) List(k *kind.Kind) ([]*object.Version, error) {
	list, err := s.service.List(service.Target{Kind: k}, service.ListOptions{})
	if err != nil {
		return nil, err
	}
	versions := make([]*object.Version, len(list.Records))
	for i, record := range list.Records {
		versions[i] = record.Value
	}
	return versions, nil
}
