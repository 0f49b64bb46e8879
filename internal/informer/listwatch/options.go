package listwatch

import (
	"fmt"
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Options select the objects that a Source reads, and the form in which it keeps
// them. The zero value selects all objects of the kind. Options are comparable,
// so that users with equal options can share an informer.
type Options struct {
	// These fields are documented at the public informer.SelectOptions.
	Namespace         string
	LabelSelector     string
	FieldSelector     string
	DropManagedFields bool
	MaxObject         int
	Optional          bool
	AllowStale        bool
	JSON              bool
	MetadataOnly      bool

	// AnyVersion continues with another version of the kind if the server removes
	// this one. Cached objects stay in the old version until they change. Only
	// JSON can be decoded across versions, so a kind in an alpha or beta version
	// is then read in JSON.
	AnyVersion bool

	// View is the type of a kube.View, which is a struct with only some fields of
	// the kind. The Source then keeps only these fields of each object. Nil keeps
	// whole objects. OptionsFor sets View from the Go type of an informer.
	View reflect.Type

	// IdentityOnly is like MetadataOnly, but keeps only the namespace, name, UID,
	// resourceVersion, labels, controlling owner, and the state of a deletion. It
	// takes precedence over View. It serves hark.Watch.OnDemand, which caches
	// only this much and fetches an object when it is read.
	IdentityOnly bool
}

// Validate returns an error if the namespace or a selector is malformed, or if
// the view is invalid or needs fields that MetadataOnly leaves out.
func (o Options) Validate() error {
	if t := o.View; t != nil {
		plan, err := view.New(t)
		if err != nil {
			return err
		}
		// With IdentityOnly the view is not applied to what the Source keeps, so it
		// may have any fields.
		if o.MetadataOnly && !o.IdentityOnly && !plan.MetadataOnly {
			return fmt.Errorf("the view %s needs more than MetadataOnly gives it", t)
		}
	}

	if _, err := labels.Parse(o.LabelSelector); err != nil {
		return fmt.Errorf("label selector %q: %w", o.LabelSelector, err)
	}
	if _, err := fields.ParseSelector(o.FieldSelector); err != nil {
		return fmt.Errorf("field selector %q: %w", o.FieldSelector, err)
	}

	if wrong := content.IsDNS1123Label(o.Namespace); o.Namespace != "" && len(wrong) > 0 {
		return fmt.Errorf("namespace %q: %s", o.Namespace, wrong[0])
	}
	return nil
}

// NamespaceKind is the kind of Namespaces, for the informer that finds those
// which match a label selector. Every server has this kind, so it needs no
// discovery.
var NamespaceKind = kube.Kind{
	GVK:      schema.GroupVersionKind{Version: "v1", Kind: "Namespace"},
	GVR:      schema.GroupVersionResource{Version: "v1", Resource: "namespaces"},
	Singular: "namespace", Protobuf: true, Watchable: true,
}

// NamespaceOptions returns the options for an informer of the Namespaces that
// match a label selector.
func NamespaceOptions(selector string) Options {
	return Options{LabelSelector: selector, MetadataOnly: true, DropManagedFields: true}
}

// Narrow returns options that select those objects of o that also match target
// and labelSelector. A target with a name is one object, a target with only a
// namespace is that namespace, and the zero Key is no restriction. Neither is
// an empty labelSelector.
//
// The target's namespace replaces that of o, so the caller must make sure that
// o includes it. The result is never Optional.
func Narrow(o Options, target watch.Key, labelSelector string) Options {
	// The caller knows the kind already, so no discovery is needed.
	o.Optional = false
	if target.Namespace != "" {
		o.Namespace = target.Namespace
	}

	// A comma joins the terms of a selector by AND. It is trimmed where one side
	// is empty.
	byName := fields.OneTermEqualSelector(nameField, target.Name).String()
	if target.Name != "" && o.FieldSelector != byName {
		o.FieldSelector = strings.TrimPrefix(o.FieldSelector+","+byName, ",")
	}

	o.LabelSelector = strings.Trim(o.LabelSelector+","+labelSelector, ",")
	return o
}
