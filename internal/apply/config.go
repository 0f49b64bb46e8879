// Package apply writes the children and the status of a reconciled object, and
// sends nothing if the cached object shows that a write would change nothing. See
// contributing/decisions/0039-a-child-is-applied-only-if-it-differs.md.
package apply

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// An Owner is the object that controls a child.
type Owner struct {
	Kind   kube.Kind
	Object *wire.Object
}

// Controls reports whether the owner is the controller of an object.
func (o Owner) Controls(child *wire.Object) bool { return child.Owner().UID == o.Object.UID() }

// A Config is a complete apply configuration: it names its kind, its namespace and
// its owner.
type Config struct {
	Kind kube.Kind
	Key  watch.Key

	fields map[string]any
}

// NewConfig completes the configuration of a child of a kind. It does not modify
// given. It fails if given contradicts the kind or the owner.
func NewConfig(given runtime.ApplyConfiguration, kind kube.Kind, owner Owner) (*Config, error) {
	fields, err := fieldsOf(given)
	if err != nil {
		return nil, err
	}
	child := &unstructured.Unstructured{Object: fields}

	if err := setKind(child, kind); err != nil {
		return nil, err
	}
	if child.GetName() == "" {
		return nil, errors.New("the configuration has no name")
	}
	if child.GetUID() != "" || child.GetResourceVersion() != "" {
		return nil, errors.New("the configuration has a uid or a resourceVersion: set only the fields that you manage")
	}
	if err := setNamespace(child, kind, owner); err != nil {
		return nil, err
	}
	if err := setController(child, owner); err != nil {
		return nil, err
	}

	if err := moveStringData(child); err != nil {
		return nil, err
	}

	key := watch.Key{Namespace: child.GetNamespace(), Name: child.GetName()}
	return &Config{Kind: kind, Key: key, fields: fields}, nil
}

// fieldsOf returns the JSON of a value as a new tree, in which integers are exact.
func fieldsOf(value any) (fields map[string]any, err error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	if err := utiljson.Unmarshal(text, &fields); err != nil {
		return nil, err
	}
	if fields == nil {
		return nil, errors.New("the argument is nil")
	}
	return fields, nil
}

func setKind(child *unstructured.Unstructured, kind kube.Kind) error {
	apiVersion, name := kind.GVK.ToAPIVersionAndKind()
	if child.GetAPIVersion() == "" {
		child.SetAPIVersion(apiVersion)
	}
	if child.GetKind() == "" {
		child.SetKind(name)
	}

	if child.GetAPIVersion() != apiVersion || child.GetKind() != name {
		return fmt.Errorf("the configuration is for a %s of %s, and not for a %s of %s",
			child.GetKind(), child.GetAPIVersion(), name, apiVersion)
	}
	return nil
}

// setNamespace refuses the combinations in which the garbage collector cannot find
// the owner. It would delete such a child at once, or never.
func setNamespace(child *unstructured.Unstructured, kind kube.Kind, owner Owner) error {
	ownerNamespace := owner.Object.Key().Namespace
	switch {
	case !kind.Namespaced:
		child.SetNamespace("")
	case child.GetNamespace() == "":
		child.SetNamespace(ownerNamespace)
	}

	switch {
	case kind.Namespaced && child.GetNamespace() == "":
		return errors.New("the configuration has no namespace")
	case ownerNamespace != "" && child.GetNamespace() != ownerNamespace:
		return fmt.Errorf("an object in the namespace %q can own only objects in that namespace", ownerNamespace)
	}
	return nil
}

// setController adds the reference to the owner, in place of any that is given for it.
func setController(child *unstructured.Unstructured, owner Owner) error {
	apiVersion, kind := owner.Kind.GVK.ToAPIVersionAndKind()
	controller := metav1.OwnerReference{
		APIVersion:         apiVersion,
		Kind:               kind,
		Name:               owner.Object.Key().Name,
		UID:                types.UID(owner.Object.UID()),
		Controller:         new(true),
		BlockOwnerDeletion: new(true),
	}

	references := []metav1.OwnerReference{controller}
	for _, other := range child.GetOwnerReferences() {
		switch {
		case other.UID == controller.UID:
		case other.Controller != nil && *other.Controller:
			return fmt.Errorf("the configuration names the %s %s as its controller", other.Kind, other.Name)
		default:
			references = append(references, other)
		}
	}
	child.SetOwnerReferences(references)
	return nil
}

// moveStringData moves the stringData of a Secret into its data. The server would do so
// only after the apply, so the manager would not own these values, and could neither
// compare nor remove them.
func moveStringData(child *unstructured.Unstructured) error {
	if child.GroupVersionKind() != (schema.GroupVersionKind{Version: "v1", Kind: "Secret"}) {
		return nil
	}
	texts, _, err := unstructured.NestedNullCoercingStringMap(child.Object, "stringData")
	if err != nil {
		// That error would quote the value.
		return errors.New("stringData has a value that is not a string")
	}

	delete(child.Object, "stringData")
	if child.Object["data"] == nil {
		delete(child.Object, "data")
	}
	for name, text := range texts {
		encoded := base64.StdEncoding.EncodeToString([]byte(text))
		if err := unstructured.SetNestedField(child.Object, encoded, "data", name); err != nil {
			return errors.New("data is not a map")
		}
	}
	return nil
}

// Fields returns the content of the configuration, which must not be modified.
func (c *Config) Fields() map[string]any { return c.fields }

// withMetadata returns the fields with other metadata. change gets a shallow copy
// of the metadata.
func (c *Config) withMetadata(change func(metadata map[string]any)) map[string]any {
	metadata, _ := c.fields["metadata"].(map[string]any) // NewConfig has found a name in it
	metadata = maps.Clone(metadata)
	change(metadata)

	fields := maps.Clone(c.fields)
	fields["metadata"] = metadata
	return fields
}
