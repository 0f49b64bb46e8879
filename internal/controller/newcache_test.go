package controller_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/rig"
)

// gadget is a custom type that no scheme has.
type gadget struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Size              int `json:"size"`
}

func (g *gadget) DeepCopyObject() runtime.Object {
	return &gadget{g.TypeMeta, *g.DeepCopy(), g.Size}
}

// listed returns the keys that List finds, or its error.
func listed[T any](t *testing.T, c *hark.Cache, options ...hark.ListOption) string {
	objects, err := hark.List[T](t.Context(), c, options...)
	if err != nil {
		return err.Error()
	}
	return keysOf(objects)
}

// got returns a field of the object that Get finds, "not found", or the error.
func got[T any](t *testing.T, c *hark.Cache, k hark.Key, field func(*T) any) string {
	switch object, err := hark.Get[T](t.Context(), c, k); {
	case apierrors.IsNotFound(err):
		return "not found"
	case err != nil:
		return err.Error()
	default:
		return fmt.Sprint(field(object))
	}
}

func TestNewCache_answersLikeTheCacheOfAController(t *testing.T) {
	owner := rig.ConfigMap("owner")
	owner.UID = "1"
	team := func(s *corev1.Secret) any { return s.Labels["team"] }
	c, err := hark.NewCache([]runtime.Object{
		owner,
		rig.Secret("other", "a", "red"),
		rig.ChildOf(owner, "child"),
		rig.Secret("default", "b", "blue"),
		rig.Secret("default", "a", "red"),
		&corev1.Node{Name: "a"},
		&gadget{ObjectMeta: rig.ConfigMap("a").ObjectMeta, Size: 3},
		rig.NewWidget("a", int64(4)),
	}, hark.IndexField("team", func(s *corev1.Secret) []string { return []string{s.Labels["team"]} }))
	rig.Must(t, err)

	const allSecrets = "default/a default/b default/child other/a"
	for name, test := range map[string]struct{ got, want string }{
		"an object":              {got(t, c, rig.KeyA, team), "red"},
		"a missing object":       {got(t, c, hark.Key{Namespace: "other", Name: "b"}, team), "not found"},
		"a kind that is absent":  {got(t, c, rig.KeyA, func(p *corev1.Pod) any { return p.Name }), "not found"},
		"a kind without objects": {listed[corev1.Pod](t, c), ""},
		"all":                    {listed[corev1.Secret](t, c), allSecrets},
		"a namespace":            {listed[corev1.Secret](t, c, hark.InNamespace("other")), "other/a"},
		"labels": {
			listed[corev1.Secret](t, c, hark.MatchingLabels(map[string]string{"team": "red"})),
			"default/a other/a",
		},
		"an owner": {listed[corev1.Secret](t, c, hark.ControlledBy(owner)), "default/child"},
		"an index": {
			listed[corev1.Secret](t, c, hark.MatchingField("team", "blue")),
			"default/b",
		},
		"a view": {
			got(t, c, rig.KeyA, func(v *labeled) any { return v.Metadata.Labels["team"] }),
			"red",
		},
		"as unstructured": {listed[unstructured.Unstructured](t, c.OfKind(secretGVK)), allSecrets},
		"as metadata":     {listed[metav1.PartialObjectMetadata](t, c.OfKind(secretGVK)), allSecrets},
		"given as unstructured": {
			got(t, c, rig.KeyA, func(u *unstructured.Unstructured) any { return u.GetKind() }),
			"Widget",
		},
		"that as a Go type": {
			got(t, c.OfKind(rig.WidgetGVK), rig.KeyA, func(w *rig.Widget) any { return w.Spec.Size }),
			"4",
		},
		"a custom type":       {got(t, c, rig.KeyA, func(g *gadget) any { return g.Size }), "3"},
		"cluster-scoped":      {got(t, c, rig.KeyA, func(n *corev1.Node) any { return n.Name }), "a"},
		"that in a namespace": {listed[corev1.Node](t, c, hark.InNamespace("default")), "a"},
	} {
		if test.got != test.want {
			t.Errorf("%s: got %q; want %q", name, test.got, test.want)
		}
	}

	for _, form := range secretForms() {
		rig.Must(t, c.List(t.Context(), form.list, hark.InNamespace("other")))
		rig.WantEqual(t, teamsIn(t, form.list), "a=red")
	}

	rig.WantError(t, rig.ErrorOf(hark.List[corev1.Secret](t.Context(), c, hark.MatchingField("color", "red"))),
		"no index")
}

func TestNewCache_keepsKindsApart(t *testing.T) {
	c, err := hark.NewCache([]runtime.Object{
		rig.Secret("default", "a", "red"),
		rig.ConfigMap("a"),
		rig.NewWidget("a", int64(1)),
		&gadget{ObjectMeta: rig.ConfigMap("g").ObjectMeta},
		ofKind(rig.NewWidget("b", int64(1)), podGVK),
	})
	rig.Must(t, err)

	rig.WantEqual(t, listed[corev1.Pod](t, c), "default/b")
	rig.WantEqual(t, listed[gadget](t, c), "default/g")
	rig.WantEqual(t, listed[unstructured.Unstructured](t, c.OfKind(rig.WidgetGVK)), "default/a")
	rig.WantError(t, rig.ErrorOf(hark.List[unstructured.Unstructured](t.Context(), c)),
		"choose one with Cache.OfKind")
}

func TestNewCache_sharesNothingWithItsCaller(t *testing.T) {
	given := rig.ConfigMap("a", "color", "red")
	c, err := hark.NewCache([]runtime.Object{given})
	rig.Must(t, err)

	given.Data["color"] = "modified"
	for range 3 {
		m, err := hark.Get[corev1.ConfigMap](t.Context(), c, rig.KeyA)
		rig.Must(t, err)
		rig.WantEqual(t, m.Data["color"], "red")
		m.Data["color"] = "modified"
	}
}

func TestNewCache_refusesDuplicatesAndObjectsWithoutAName(t *testing.T) {
	rig.WantError(t, rig.ErrorOf(hark.NewCache([]runtime.Object{rig.ConfigMap("a"), rig.ConfigMap("a")})),
		"default/a is given twice")
	rig.WantError(t, rig.ErrorOf(hark.NewCache([]runtime.Object{
		rig.ConfigMap("a"), ofKind(rig.NewWidget("a", nil), configMapGVK),
	})),
		"default/a is given twice")
	rig.WantError(t, rig.ErrorOf(hark.NewCache([]runtime.Object{rig.ConfigMap("")})), "name")
}

func TestCache_zeroValueRefersToNewCache(t *testing.T) {
	for _, c := range []*hark.Cache{nil, {}} {
		for _, read := range readsOfPods(c) {
			rig.WantError(t, read(t.Context()), "hark.NewCache")
		}
	}
}
