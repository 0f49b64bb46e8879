//go:build unix

package checkers

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
)

const (
	// groupField is the name of three things: the label by which lists select, the
	// indexed annotation, and its index.
	groupField = "group"
	// valueField names the annotation that a reconcile reads, and the entry of a
	// Secret.
	valueField = "value"
)

// widget is the custom resource of the soak's controller. Its spec says what
// its reconcile reads.
type widget struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              widgetSpec `json:"spec"`
}

type widgetSpec struct {
	Dependency   string `json:"dependency"` // a key of dependencies
	Target       string `json:"target"`     // the name for a Get
	Group        string `json:"group"`      // for a List
	WritesOutput bool   `json:"writesOutput"`
}

func widgetOf(object *unstructured.Unstructured) *widget {
	w := new(widget)
	if err := json.Unmarshal(toJSON(object), w); err != nil {
		panic(err)
	}
	return w
}

func randomWidgetSpec(r *random) widgetSpec {
	return widgetSpec{
		Dependency:   pick(r, slices.Sorted(maps.Keys(dependencies))...),
		Target:       pick(r, "input-0", "input-1", "input-2", "input-3", "output-0"),
		Group:        randomGroup(r),
		WritesOutput: r.chance(25),
	}
}

func randomGroup(r *random) string { return pick(r, "red", "green", "blue") }

// accountView lacks the labels by which it is listed.
type accountView struct {
	kube.View[corev1.ServiceAccount]
	Metadata struct {
		Name        string            `json:"name"`
		Annotations map[string]string `json:"annotations"`
	} `json:"metadata"`
}

// input is what a reconcile uses of an object.
type input struct {
	name, value string
	secret      string // the content, if the object is a Secret
}

// inputOf extracts the input from an object of any Go type.
func inputOf(object any) input {
	var fields struct {
		Metadata metav1.ObjectMeta
		Data     map[string][]byte // the ConfigMaps of the soak have none
	}
	if err := json.Unmarshal(toJSON(object), &fields); err != nil {
		panic(err)
	}

	return input{
		name:   fields.Metadata.Name,
		value:  fields.Metadata.Annotations[valueField],
		secret: string(fields.Data[valueField]),
	}
}

// describe returns a text that is equal for equal versions of the spec and
// equal inputs.
func (w *widget) describe(inputs []input) string {
	var parts []string
	for _, in := range inputs {
		parts = append(parts, fmt.Sprintf("%s=%s/%s", in.name, in.value, in.secret))
	}
	slices.Sort(parts)
	return fmt.Sprintf("generation %d: %v", w.Generation, parts)
}

// dependency is a way in which a reconcile reads other objects.
type dependency struct {
	resource resource
	// read asks Hark.
	read func(context.Context, *hark.Cache, *widget) ([]input, error)
	// selects is the model: it reports whether read must return an object of the
	// Widget's namespace.
	selects func(*widget, metav1.Object) bool
}

var dependencies = map[string]dependency{
	"get":            {configMaps, getTarget[corev1.ConfigMap], isTarget},
	"get on demand":  {secrets, getTarget[corev1.Secret], isTarget},
	"get a view":     {serviceAccounts, getTarget[accountView], isTarget},
	"list by label":  {configMaps, listByLabel[corev1.ConfigMap], hasGroupLabel},
	"list on demand": {secrets, listByLabel[corev1.Secret], hasGroupLabel},
	"list views":     {serviceAccounts, listByLabel[accountView], hasGroupLabel},
	"list by index":  {configMaps, listByIndex, hasGroupAnnotation},
	"list by owner":  {configMaps, listByOwner, isControlled},
}

// selectInputs returns what the reconcile must see if the server has these
// objects.
func (w *widget) selectInputs(stored map[resource][]unstructured.Unstructured) []input {
	d := dependencies[w.Spec.Dependency]
	var inputs []input
	for _, object := range stored[d.resource] {
		if object.GetNamespace() == w.Namespace && d.selects(w, &object) {
			inputs = append(inputs, inputOf(&object))
		}
	}
	return inputs
}

func isTarget(w *widget, o metav1.Object) bool      { return o.GetName() == w.Spec.Target }
func hasGroupLabel(w *widget, o metav1.Object) bool { return o.GetLabels()[groupField] == w.Spec.Group }
func isControlled(w *widget, o metav1.Object) bool  { return metav1.IsControlledBy(o, w) }

func hasGroupAnnotation(w *widget, o metav1.Object) bool {
	return o.GetAnnotations()[groupField] == w.Spec.Group
}

func getTarget[T any](ctx context.Context, c *hark.Cache, w *widget) ([]input, error) {
	key := hark.Key{Namespace: w.Namespace, Name: w.Spec.Target}
	return inputsOf(getAsList(hark.Get[T](ctx, c, key)))
}

func listByLabel[T any](ctx context.Context, c *hark.Cache, w *widget) ([]input, error) {
	return inputsOf(hark.List[T](ctx, c, hark.InNamespace(w.Namespace),
		hark.MatchingLabels(map[string]string{groupField: w.Spec.Group})))
}

func listByIndex(ctx context.Context, c *hark.Cache, w *widget) ([]input, error) {
	return inputsOf(hark.List[corev1.ConfigMap](ctx, c,
		hark.InNamespace(w.Namespace), hark.MatchingField(groupField, w.Spec.Group)))
}

func listByOwner(ctx context.Context, c *hark.Cache, w *widget) ([]input, error) {
	return inputsOf(hark.List[corev1.ConfigMap](ctx, c,
		hark.InNamespace(w.Namespace), hark.ControlledBy(w)))
}

func inputsOf[T any](objects []*T, err error) ([]input, error) {
	var inputs []input
	for _, object := range objects {
		inputs = append(inputs, inputOf(object))
	}
	return inputs, err
}
