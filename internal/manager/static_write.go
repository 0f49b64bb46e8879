package manager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/apiserver"
	serverkind "github.com/gocampus/hark/internal/apiserver/kind"
	serverobject "github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apply"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// This file lets a static Cache write. The writes take the same path as those of a
// controller, and end at a test server.

// staticFieldManager is the field manager of a static Cache.
const staticFieldManager = "hark-test"

// unnamedGroup is given to a custom type whose apiVersion the test does not reveal.
var unnamedGroup = schema.GroupVersion{Group: "hark.test", Version: "v1"}

var definitionKind = schema.FromAPIVersionAndKind("apiextensions.k8s.io/v1", "CustomResourceDefinition")

// ReconcileStatic implements hark.Cache.Reconcile.
func ReconcileStatic[T any](
	ctx context.Context, c *Cache, object *T, watches []Watch, reconcile func(Cache, watch.Key, *T) error,
) error {
	var r *staticReader
	if c != nil && c.cacheState != nil {
		r, _ = c.static.(*staticReader)
	}
	switch {
	case r == nil:
		return errors.New("hark: Cache.Reconcile is for tests, and needs a Cache from hark.NewCache")
	case object == nil:
		return errors.New("hark: Cache.Reconcile needs an object: to test its absence, call your function directly")
	}

	own, err := r.beginReconcile(ctx, c.chosenKind, object, watches)
	if err != nil {
		return fmt.Errorf("hark: store the reconciled %T: %w", object, err)
	}
	key := own.object.Key()
	given, err := own.decode[T](own.primary(), own.object, decoded.ReadWrite, decoded.NoList)
	if err != nil {
		return err
	}
	failure := reconcile(*own, key, given)

	// The reconcile may have pruned the object, if that names itself as its owner.
	stored, err := new(own.OfKind(own.primary().kind.GVK)).Get[T](ctx, key, decoded.ReadWrite)
	if err == nil {
		*object = *stored
	} else if !apierrors.IsNotFound(err) {
		failure = cmp.Or(failure, err)
	}
	return failure
}

// beginReconcile stores the reconciled object, and returns the Cache of its reconcile.
func (s *staticObjects) beginReconcile(
	ctx context.Context, chosenKind schema.GroupVersionKind, object any, watches []Watch,
) (*Cache, error) {
	raw, err := codec.Encode(object)
	if err != nil {
		return nil, err
	}
	named, _ := headerOf(object)

	r := &staticReader{staticObjects: s, watches: watches, known: map[staticForm]*watchedKind{}}
	c := &Cache{
		cacheState: s.newState(r),
		reconcile:  new(controller.Reconcile),
		seen:       new(seenChildren),
		refusals:   new(factory.Refusals),
	}
	t := reflect.TypeOf(object).Elem()
	primary, err := r.kindToWrite(new(c.OfKind(cmp.Or(chosenKind, named))), t, named, raw.Key().Namespace != "")
	if err != nil {
		return nil, err
	}
	c.kinds = []*watchedKind{primary}

	if err := s.servedKindNamed(primary.kind.GVK).put(raw); err != nil {
		return nil, err
	}
	c.object, err = primary.objects.Get(ctx, c.reader, raw.Key())
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.reconciled[c.object.UID()] = c.detachedOwnerOf(c.object)
	return c, nil
}

func (s *staticObjects) reconciledOwner(uid string) *detachedOwner {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reconciled[uid]
}

// headerOf returns the kind and the namespace that an object or a configuration names.
func headerOf(content any) (_ schema.GroupVersionKind, namespace string) {
	var header struct {
		metav1.TypeMeta `json:",inline"`
		Metadata        struct{ Namespace string }
	}

	// The write itself reports content that cannot be encoded.
	if text, err := json.Marshal(content); err == nil {
		_ = json.Unmarshal(text, &header)
	}
	if header.APIVersion == "" || header.Kind == "" {
		return schema.GroupVersionKind{}, header.Metadata.Namespace
	}
	return header.GroupVersionKind(), header.Metadata.Namespace
}

func (r *staticReader) writableKindOf(c *Cache, t reflect.Type, content any) (*watchedKind, error) {
	// A deletion says nothing about the kind, so it must not settle that for a later apply.
	if content == nil {
		r.mu.Lock()
		_, given, err := r.find(t, c.chosenKind)
		r.mu.Unlock()
		if err != nil || len(given) == 0 {
			return r.kindOf(c, t)
		}
	}

	named, namespace := headerOf(content)
	hasNamespacedOwner := c.object != nil && c.object.Key().Namespace != ""
	watched, err := r.kindToWrite(c, t, named, namespace != "" || hasNamespacedOwner)
	if err != nil {
		return nil, err
	}
	if watched.isDetached() && namespace != "" {
		// No given object may tell that this namespace exists.
		if err := r.server.CreateNamespace(namespace); err != nil {
			return nil, err
		}
	}
	if object, isObject := content.(metav1.Object); isObject && !reflect.ValueOf(content).IsNil() {
		r.servedKindNamed(watched.kind.GVK).completeIfGiven(object)
	}
	return watched, nil
}

// kindToWrite returns the served kind of a Go type. named and namespaced count only if the
// given objects do not tell the kind and its scope.
func (r *staticReader) kindToWrite(
	c *Cache, t reflect.Type, named schema.GroupVersionKind, namespaced bool,
) (*watchedKind, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	gvk, given, err := r.find(t, c.chosenKind)
	if err != nil {
		return nil, err
	}
	if len(given) > 0 {
		namespaced = hasNamespaces(given)
	}

	if err := r.startServer(); err != nil {
		return nil, fmt.Errorf("hark: NewCache: %w", err)
	}
	typeName := wholeTypeOf(t).Name()
	gvk = cmp.Or(gvk, named, r.server.DefinedKind(typeName), unnamedGroup.WithKind(typeName))
	if gvk.GroupVersion() == unnamedGroup && !named.Empty() && named != gvk {
		return nil, fmt.Errorf("hark: set apiVersion and kind in the test's objects of the type %s", t)
	}

	// Later reads of the Go type shall find what is written.
	if written := (staticObject{goType: wholeTypeOf(t), gvk: gvk}); !slices.Contains(r.objects, written) {
		r.objects = append(r.objects, written)
	}
	return r.servedKindOf(c, t, gvk, namespaced)
}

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

// A servedKind is a kind whose objects are on the API server in memory.
type servedKind struct {
	server *apiserver.Server
	kind   *serverkind.Kind

	// given has the objects of NewStaticCache, and loaded what the server has first made of
	// them. They do not change after load.
	given, loaded map[watch.Key]*wire.Object

	mu      sync.Mutex
	encoded map[*serverobject.Version]*wire.Object // the result of the last list
}

// load stores the objects of NewStaticCache.
func (k *servedKind) load(given []*wire.Object) error {
	for _, object := range given {
		if err := k.put(object); err != nil {
			return err
		}
	}
	loaded, err := k.list()
	k.given, k.loaded = byKey(given), byKey(loaded)
	return err
}

func byKey(objects []*wire.Object) map[watch.Key]*wire.Object {
	index := map[watch.Key]*wire.Object{}
	for _, object := range objects {
		index[object.Key()] = object
	}
	return index
}

func (k *servedKind) put(object *wire.Object) error {
	if err := k.server.Put(k.kind, object.AppendBytes(nil)); err != nil {
		return fmt.Errorf("%s %s: %w", k.kind.GVK.Kind, object.Key(), err)
	}
	return nil
}

// completeIfGiven gives an object the server's UID and resourceVersion if it still has
// those with which the test has made it. A test may pass its own object to a reconcile, and
// UpdateStatus would refuse that as outdated.
func (k *servedKind) completeIfGiven(object metav1.Object) {
	key := watch.Key{Namespace: object.GetNamespace(), Name: object.GetName()}
	given := k.given[key]
	if given != nil && given.UID() == string(object.GetUID()) && given.ResourceVersion() == object.GetResourceVersion() {
		object.SetUID(types.UID(k.loaded[key].UID()))
		object.SetResourceVersion(k.loaded[key].ResourceVersion())
	}
}

// list returns the server's objects, sorted by key.
func (k *servedKind) list() ([]*wire.Object, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	versions, err := k.server.List(k.kind)
	if err != nil {
		return nil, err
	}

	objects := make([]*wire.Object, len(versions))
	encoded := make(map[*serverobject.Version]*wire.Object, len(versions))
	for i, v := range versions {
		objects[i] = k.encoded[v]
		if objects[i] == nil {
			objects[i], err = codec.Encode(v.ConvertTo(k.kind).Object())
			if err != nil {
				return nil, err
			}
		}
		encoded[v] = objects[i]
	}
	k.encoded = encoded

	factory.SortByKey(objects)
	return objects, nil
}
