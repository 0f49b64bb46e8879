package manager

import (
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver"
	"github.com/gocampus/hark/internal/apply"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
)

// This file moves the objects of a static Cache to a test server. Its writes take the same
// path as those of a controller, and end at that server.

// staticFieldManager is the field manager of a static Cache.
const staticFieldManager = "hark-test"

var definitionKind = schema.FromAPIVersionAndKind("apiextensions.k8s.io/v1", "CustomResourceDefinition")

// servedKindOf returns a kind whose objects are on the server, and moves them there if
// necessary. r.mu must be held.
func (r *staticReader) servedKindOf(
	c *Cache, t reflect.Type, gvk schema.GroupVersionKind, namespaced bool,
) (*watchedKind, error) {
	form := staticForm{gvk: gvk, goType: t}
	if watched := r.known[form]; watched != nil {
		return watched, nil
	}

	for i, o := range r.objects {
		if o.gvk.Empty() && o.goType == wholeTypeOf(t) {
			r.objects[i].gvk = gvk
		}
	}
	served, err := r.serve(gvk, namespaced)
	if err != nil {
		return nil, fmt.Errorf("hark: NewCache: %w", err)
	}

	k := served.kind
	kind := kube.Kind{GVK: gvk, GVR: k.GVR(), Singular: k.Singular, Namespaced: k.Namespaced, Watchable: true}
	watched := r.newKind(c, t, kind, &staticKind{resource: kind.GVR, namespaced: k.Namespaced, objects: served.list})
	if r.known != nil {
		watched.forms = []*watchedKind{watched}
		r.known[form] = watched
	}
	return watched, nil
}

// serve moves the given objects of a kind to the server, unless they are there. The
// server must be started, and s.mu held.
func (s *staticObjects) serve(gvk schema.GroupVersionKind, namespaced bool) (*servedKind, error) {
	if served := s.served[gvk]; served != nil {
		return served, nil
	}

	k, err := s.server.Kind(gvk, namespaced)
	if err != nil {
		return nil, err
	}
	served := &servedKind{server: s.server, kind: k}
	var given []*wire.Object
	for _, o := range s.objects {
		if o.gvk == gvk && o.raw != nil {
			given = append(given, o.raw)
		}
	}
	if err := served.load(given); err != nil {
		return nil, err
	}
	s.served[gvk] = served
	return served, nil
}

// startServer creates the server, with the CRDs and the namespaces of the given objects,
// unless it exists. s.mu must be held.
func (s *staticObjects) startServer() (err error) {
	if s.server != nil {
		return nil
	}
	s.server = apiserver.New()
	defer func() {
		if err != nil {
			s.server = nil // so that the next call fails too
		}
	}()

	for _, o := range s.objects {
		if o.raw == nil {
			continue
		}
		namespace := o.raw.Key().Namespace
		if o.gvk.GroupKind() == (schema.GroupKind{Kind: "Namespace"}) {
			namespace = o.raw.Key().Name
		}
		if namespace == "" {
			continue
		}
		if err := s.server.CreateNamespace(namespace); err != nil {
			return err
		}
	}
	_, err = s.serve(definitionKind, false /* namespaced */)
	return err
}

func (s *staticObjects) servedKindNamed(gvk schema.GroupVersionKind) *servedKind {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.served[gvk]
}

// writer returns a client of the server, which writableKindOf has started.
func (s *staticObjects) writer() (*apply.Client, error) {
	s.mu.Lock()
	config := s.server.Config()
	s.mu.Unlock()

	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return nil, err
	}
	return apply.NewClient(client)
}
