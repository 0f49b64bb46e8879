package rig

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
)

// KeyA is the key of ConfigMap("a").
var KeyA = hark.Key{Namespace: "default", Name: "a"}

// Finalizer is the finalizer of the controller under test.
const Finalizer = "example.com/ours"

// Secret returns a Secret that has its team as the label "team" and as the value
// "for".
func Secret(namespace, name, team string) *corev1.Secret {
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: namespace, Name: name, Labels: map[string]string{"team": team},
		},
		StringData: map[string]string{"for": team},
	}
}

// ChildOf returns a Secret that m controls.
func ChildOf(m *corev1.ConfigMap, name string) *corev1.Secret {
	owner := metav1.NewControllerRef(m, schema.GroupVersionKind{Version: "v1", Kind: "ConfigMap"})
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{
		Namespace:       m.Namespace,
		Name:            name,
		OwnerReferences: []metav1.OwnerReference{*owner},
	}}
}

// Widget is a custom resource whose Go type the client's scheme does not have.
type Widget struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Size int `json:"size"`
	} `json:"spec"`
}

// WidgetGVK is the kind of a Widget.
var WidgetGVK = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"}

// NewWidget returns a Widget in the namespace default. A size that is not an
// integer makes it undecodable.
func NewWidget(name string, size any) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"size": size}}}
	u.SetGroupVersionKind(WidgetGVK)
	u.SetNamespace("default")
	u.SetName(name)
	return u
}

// PodSpec is the smallest valid spec of a Pod.
var PodSpec = corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "image"}}}

// LargePod returns a Pod of about 5 kB in the namespace default.
func LargePod(name string) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name},
		Spec: corev1.PodSpec{Containers: []corev1.Container{
			{Name: "main", Image: strings.Repeat("large", 1000)},
		}},
	}
}
