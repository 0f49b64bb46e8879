package apiserver

import (
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/client-go/kubernetes/scheme"
)

// newObjectScheme returns the interfaces with which the admission plugins create and
// convert objects.
func newObjectScheme(e *extension) admission.ObjectInterfaces {
	o := &objectScheme{Scheme: scheme.Scheme, extension: e}
	return &admission.RuntimeObjectInterfaces{
		ObjectCreater: o, ObjectTyper: o, ObjectDefaulter: o, ObjectConvertor: o, EquivalentResourceMapper: e.equivalents,
	}
}

// objectScheme is the scheme of the built-in kinds, extended by custom resources.
type objectScheme struct {
	*runtime.Scheme
	extension *extension
}

// New implements runtime.ObjectCreater.
func (o *objectScheme) New(gvk schema.GroupVersionKind) (runtime.Object, error) {
	if o.Recognizes(gvk) {
		return o.Scheme.New(gvk)
	}
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(gvk)
	return u, nil
}

// Default implements runtime.ObjectDefaulter. The server sets the defaults of built-in
// kinds itself, after all mutations.
func (o *objectScheme) Default(obj runtime.Object) {
	if u, ok := obj.(*unstructured.Unstructured); ok {
		if d := o.extension.crdHandlerFor(u.GroupVersionKind().GroupKind()); d != nil {
			d.Complete(u)
		}
	}
}

// Convert implements runtime.ObjectConvertor. It converts in to the version of out
// and stores the result in out.
func (o *objectScheme) Convert(in, out, _ any) error {
	from, custom := in.(*unstructured.Unstructured)
	if to, ok := out.(*unstructured.Unstructured); ok && custom {
		converted, err := o.convertCustom(from, to.GroupVersionKind().Version)
		if err != nil {
			return err
		}
		to.Object = converted.Object
		return nil
	}
	converted := in.(runtime.Object).DeepCopyObject()
	if reflect.TypeOf(in) != reflect.TypeOf(out) {
		kinds, _, err := o.ObjectKinds(out.(runtime.Object))
		if err != nil {
			return err
		}
		if converted, err = o.extension.server.Convert(converted, kinds[0]); err != nil {
			return err
		}
	}
	reflect.ValueOf(out).Elem().Set(reflect.ValueOf(converted).Elem())
	return nil
}

func (o *objectScheme) convertCustom(u *unstructured.Unstructured, version string) (*unstructured.Unstructured, error) {
	u = u.DeepCopy()
	if version == "" || u.GroupVersionKind().Version == version {
		return u, nil
	}
	d := o.extension.crdHandlerFor(u.GroupVersionKind().GroupKind())
	if d == nil {
		return nil, fmt.Errorf("no CustomResourceDefinition of %v is known", u.GroupVersionKind())
	}
	return d.Convert(u, version)
}
