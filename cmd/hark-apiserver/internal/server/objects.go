package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/objectmeta"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/gocampus/hark/internal/key"
	"github.com/gocampus/hark/internal/testserver/mvcc"
)

// Load stores an object as it is, with defaults but without validation and admission. It creates a
// missing namespace, and replaces an object that the server has created. A CustomResourceDefinition
// is validated, and Load waits until it is served. Load fails if the kind is unknown, or the
// object cannot be decoded or was loaded before. Namespaces may repeat.
func (s *Server) Load(ctx context.Context, u *unstructured.Unstructured) error {
	resource, err := s.resolve(u)
	if err != nil {
		return err
	}
	if _, twice := s.loaded.LoadOrStore(s.storage.keyOf(resource, keyOf(u)), true); twice && resource != corev1.Resource("namespaces") {
		return apierrors.NewAlreadyExists(resource, u.GetName())
	}
	if resource == apiextensionsv1.Resource("customresourcedefinitions") {
		return s.define(ctx, u)
	}
	return s.Put(u)
}

// serves reports whether the server has a kind.
func (s *Server) serves(kind schema.GroupVersionKind) bool {
	_, err := s.mapping(kind)
	return err == nil
}

// establishTimeout is how long a new definition may take to be served.
const establishTimeout = 10 * time.Second

// define validates and stores a CustomResourceDefinition, and waits until its versions are served.
func (s *Server) define(ctx context.Context, u *unstructured.Unstructured) error {
	u.SetResourceVersion("")
	checked, err := s.dynamic.Resource(apiextensionsv1.SchemeGroupVersion.WithResource("customresourcedefinitions")).Create(ctx, u, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	if err != nil {
		return err
	}
	checked.SetUID(u.GetUID())
	var crd apiextensionsv1.CustomResourceDefinition
	if err := errors.Join(runtime.DefaultUnstructuredConverter.FromUnstructured(checked.Object, &crd), s.Put(checked)); err != nil {
		return err
	}
	for _, v := range crd.Spec.Versions {
		served := func(context.Context) (bool, error) {
			return !v.Served || s.serves(schema.GroupVersionKind{Group: crd.Spec.Group, Version: v.Name, Kind: crd.Spec.Names.Kind}), nil
		}
		if err := wait.PollUntilContextTimeout(ctx, 5*time.Millisecond, establishTimeout, false, served); err != nil {
			return fmt.Errorf("version %s is not served; another definition may have its names: %w", v.Name, err)
		}
	}
	return nil
}

// mapping finds a kind. It reads discovery again if the kind is unknown.
func (s *Server) mapping(kind schema.GroupVersionKind) (*meta.RESTMapping, error) {
	mapping, err := s.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if meta.IsNoMatchError(err) {
		s.mapper.Reset()
		return s.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	}
	return mapping, err
}

// resolve returns the resource of an object, and gives the object the namespace that it needs.
func (s *Server) resolve(u *unstructured.Unstructured) (none schema.GroupResource, err error) {
	if _, _, err := objectmeta.GetObjectMeta(u.Object, false); err != nil {
		return none, fmt.Errorf("metadata: %w", err)
	}
	if u.GetName() == "" {
		return none, errors.New("metadata.name is required")
	}
	if wrong := append(content.IsPathSegmentName(u.GetName()), content.IsPathSegmentName(u.GetNamespace())...); len(wrong) > 0 {
		return none, fmt.Errorf("metadata: name and namespace %s", strings.Join(wrong, ", "))
	}
	mapping, err := s.mapping(u.GroupVersionKind())
	if err != nil {
		return none, err
	}
	if mapping.Scope.Name() == meta.RESTScopeNameRoot {
		u.SetNamespace("")
	} else {
		u.SetNamespace(cmp.Or(u.GetNamespace(), metav1.NamespaceDefault))
	}
	return mapping.Resource.GroupResource(), nil
}

// Put is like Load, but replaces any existing object and treats all kinds alike.
func (s *Server) Put(u *unstructured.Unstructured) error {
	resource, err := s.resolve(u)
	if err != nil {
		return err
	}
	if name := u.GetNamespace(); name != "" {
		if err := s.storage.put(corev1.Resource("namespaces"), newNamespace(name), false); err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
	}
	if phase, _, _ := unstructured.NestedString(u.Object, "status", "phase"); phase == "" && resource == corev1.Resource("pods") {
		_ = unstructured.SetNestedField(u.Object, string(corev1.PodPending), "status", "phase") // put rejects a status of another type
	}
	if _, found := u.Object["spec"]; !found && resource == corev1.Resource("namespaces") {
		u.Object["spec"] = map[string]any{"finalizers": []any{string(corev1.FinalizerKubernetes)}}
	}
	if _, found := u.Object["spec"]; found && u.GetGeneration() == 0 && (resource.Group != "" || resource.Resource == "pods") {
		u.SetGeneration(1)
	}
	return s.storage.put(resource, u, true)
}

func newNamespace(name string) *corev1.Namespace {
	return &corev1.Namespace{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Namespace"}, ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: corev1.NamespaceSpec{Finalizers: []corev1.FinalizerName{corev1.FinalizerKubernetes}},
	}
}

// put writes an object to etcd, with the metadata that every stored object has. The object must
// have its apiVersion and kind.
func (s *storage) put(resource schema.GroupResource, m metav1.Object, replace bool) error {
	m.SetResourceVersion("")
	m.SetUID(cmp.Or(m.GetUID(), uuid.NewUUID()))
	if m.GetCreationTimestamp().Time.IsZero() {
		m.SetCreationTimestamp(metav1.Now())
	}
	data, err := json.Marshal(m)
	if codec := s.resource(resource).codec; err == nil && codec != nil {
		var decoded runtime.Object
		decoded, err = runtime.Decode(codec, data)
		if err == nil {
			data, err = runtime.Encode(codec, decoded)
		}
	}
	if err != nil {
		return err
	}
	if replace {
		return s.overwrite(s.keyOf(resource, keyOf(m)), data)
	}
	if _, err := s.etcd.Write(s.keyOf(resource, keyOf(m)), data, 0); err != nil {
		return apierrors.NewAlreadyExists(resource, m.GetName())
	}
	return nil
}

// overwrite stores a value whatever the key has.
func (s *storage) overwrite(k string, value []byte) error {
	for {
		current := s.etcd.Get(k)
		if _, err := s.etcd.Write(k, value, current.GetModRevision()); !errors.Is(err, mvcc.ErrConflict) {
			return err
		}
	}
}

// keyOf returns the key of an object in etcd.
func (s *storage) keyOf(resource schema.GroupResource, k key.Key) string {
	return s.resource(resource).prefix + path.Join(k.Namespace, k.Name)
}

func keyOf(m metav1.Object) key.Key { return key.Key{Namespace: m.GetNamespace(), Name: m.GetName()} }
