package server

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/etcd"
	"github.com/gocampus/hark/internal/key"
	"github.com/gocampus/hark/internal/testserver/mvcc"
	"github.com/gocampus/hark/internal/testserver/story"
)

// RunStory simulates the controllers and nodes of a cluster until ctx ends, and returns its cause.
func (s *Server) RunStory(ctx context.Context) error {
	cluster := &storyCluster{server: s, cursors: map[string]*mvcc.Cursor[etcd.Entry]{}, missed: map[schema.GroupVersionKind]time.Time{}}
	return story.New(cluster, story.Options{}).Run(ctx)
}

// storyCluster implements story.Cluster. It reads from etcd, so that it sees its own writes at once.
// It writes through the API, so that validation and webhooks apply.
type storyCluster struct {
	server  *Server
	cursors map[string]*mvcc.Cursor[etcd.Entry]   // by table
	missed  map[schema.GroupVersionKind]time.Time // when discovery last lacked a kind
}

func (c *storyCluster) Poll(handle func(story.Event)) <-chan struct{} {
	memory := c.server.storage.etcd
	_, wake := memory.Store.Changed()
	deliver := func(entry *mvccpb.KeyValue, deleted bool) {
		resource, known := c.server.storage.resourceOf(etcd.TableOf(string(entry.Key)))
		if obj := decode(entry); known && obj != nil {
			handle(story.Event{Resource: resource.WithVersion(""), Object: obj, Deleted: deleted})
		}
	}
	for _, table := range memory.Tables() {
		if c.cursors[table] == nil {
			var snapshot mvcc.Snapshot[etcd.Entry]
			snapshot, c.cursors[table] = memory.Store.WatchNewest(table, 0)
			for record := range snapshot.All("", key.Key{}) {
				deliver(record.Value.KeyValue, false)
			}
		}
		batch, err := c.cursors[table].Poll(etcd.History)
		if err != nil { // the story was too slow, and may have missed the deletion of an owner
			clear(c.cursors)
			return c.Poll(handle)
		}
		for _, e := range batch.Events {
			if e.Type == mvcc.Deleted {
				deliver(e.Prev.Value.KeyValue, true)
			} else {
				deliver(e.Current.Value.KeyValue, false)
			}
		}
	}
	return wake
}

// decode returns the object of an entry, or nil.
func decode(entry *mvccpb.KeyValue) metav1.Object {
	obj, kind, err := scheme.Codecs.UniversalDeserializer().Decode(entry.GetValue(), nil, nil)
	if err != nil {
		obj, kind, err = unstructured.UnstructuredJSONScheme.Decode(entry.GetValue(), nil, nil)
	}
	m, ok := obj.(metav1.Object)
	if err != nil || !ok {
		return nil
	}
	obj.GetObjectKind().SetGroupVersionKind(*kind)
	m.SetResourceVersion(strconv.FormatInt(entry.ModRevision, 10))
	return m
}

func (c *storyCluster) Resources() (resources []schema.GroupResource) {
	for _, table := range c.server.storage.etcd.Tables() {
		if resource, known := c.server.storage.resourceOf(table); known {
			resources = append(resources, resource)
		}
	}
	return resources
}

func (c *storyCluster) ResourceOf(kind schema.GroupVersionKind) (resource schema.GroupResource, namespaced, ok bool) {
	if time.Since(c.missed[kind]) < time.Second { // each miss reads discovery
		return resource, false, false
	}
	mapping, err := c.server.mapping(kind)
	if err != nil {
		c.missed[kind] = time.Now()
		return resource, false, false
	}
	return mapping.Resource.GroupResource(), mapping.Scope.Name() == meta.RESTScopeNameNamespace, true
}

func (c *storyCluster) List(resource schema.GroupResource, namespace string) (refs []story.Ref) {
	prefix := c.server.storage.resource(resource).prefix + namespace + "/"
	for record := range c.server.storage.etcd.Store.LatestSnapshot(etcd.TableOf(prefix)).All("", key.Key{Name: prefix}) {
		name, inside := strings.CutPrefix(record.Key.Name, prefix)
		if !inside {
			break
		}
		refs = append(refs, story.Ref{Resource: resource, Key: key.Key{Namespace: namespace, Name: name}})
	}
	return refs
}

func (c *storyCluster) Get(ref story.Ref) metav1.Object {
	return decode(c.server.storage.etcd.Get(c.server.storage.keyOf(ref.Resource, ref.Key)))
}

func (c *storyCluster) Load(ref story.Ref, obj metav1.Object) error {
	u, err := toUnstructured(obj)
	if err != nil {
		return err
	}
	return c.server.storage.put(ref.Resource, u, false)
}

func (c *storyCluster) Create(ref story.Ref, obj metav1.Object) error {
	u, err := toUnstructured(obj)
	if err == nil {
		_, err = c.client(ref).Create(context.Background(), u, metav1.CreateOptions{FieldManager: story.Manager})
	}
	return err
}

func (c *storyCluster) Bind(ref story.Ref, b *corev1.Binding) error {
	return c.server.client.CoreV1().Pods(ref.Key.Namespace).Bind(context.Background(), b, metav1.CreateOptions{})
}

func (c *storyCluster) Update(ref story.Ref, subresource string, change func(metav1.Object)) error {
	for {
		u, err := c.client(ref).Get(context.Background(), ref.Key.Name, metav1.GetOptions{})
		if err != nil {
			return c.checkVersion(ref, err)
		}
		var obj metav1.Object = u
		if typed, err := scheme.Scheme.ConvertToVersion(u, u.GroupVersionKind().GroupVersion()); err == nil {
			obj = typed.(metav1.Object)
		}
		change(obj)
		u, err = toUnstructured(obj)
		if err == nil {
			_, err = c.client(ref).Update(context.Background(), u, metav1.UpdateOptions{FieldManager: story.Manager}, strings.Fields(subresource)...)
		}
		if !apierrors.IsConflict(err) {
			return err
		}
	}
}

func (c *storyCluster) Delete(ref story.Ref, o metav1.DeleteOptions) error {
	if o.PropagationPolicy == nil && !c.hasFinalizers(ref) { // a Job would orphan its pods
		o.PropagationPolicy = new(metav1.DeletePropagationBackground)
	}
	return c.checkVersion(ref, c.client(ref).Delete(context.Background(), ref.Key.Name, o))
}

// checkVersion returns err. If a stored object was not found, its version is no longer served, and
// the next request reads discovery again.
func (c *storyCluster) checkVersion(ref story.Ref, err error) error {
	if apierrors.IsNotFound(err) && c.Get(ref) != nil {
		c.server.mapper.Reset()
	}
	return err
}

func (c *storyCluster) hasFinalizers(ref story.Ref) bool {
	m := c.Get(ref)
	return m != nil && len(m.GetFinalizers()) > 0
}

// client returns the client of a resource in its preferred version. The requests of a resource that
// is no longer served fail.
func (c *storyCluster) client(ref story.Ref) dynamic.ResourceInterface {
	resource := ref.Resource.WithVersion("v1")
	if resource.Group != "" {
		preferred, err := c.server.mapper.ResourceFor(ref.Resource.WithVersion(""))
		if err != nil {
			c.server.mapper.Reset()
			preferred, _ = c.server.mapper.ResourceFor(ref.Resource.WithVersion(""))
		}
		resource.Version = cmp.Or(preferred.Version, resource.Version)
	}
	return c.server.dynamic.Resource(resource).Namespace(ref.Key.Namespace)
}

func toUnstructured(obj metav1.Object) (*unstructured.Unstructured, error) {
	u := &unstructured.Unstructured{}
	return u, scheme.Scheme.Convert(obj, u, nil)
}
