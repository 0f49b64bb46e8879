package rig

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
)

// This file has sample objects. Its functions only build them, and send nothing
// to a server.

// KeyA is the key of ConfigMap("a").
var KeyA = hark.Key{Namespace: "default", Name: "a"}

// Finalizer is the finalizer of the controller under test.
const Finalizer = "example.com/ours"

// Secret returns a Secret that holds team twice: in the label "team", where a
// selector can match it, and in its data, under the key "for".
func Secret(namespace, name, team string) *corev1.Secret {
	return &corev1.Secret{
		Namespace: namespace, Name: name, Labels: map[string]string{"team": team},
		StringData: map[string]string{"for": team},
	}
}

// ChildOf returns a Secret whose controlling owner is parent. parent must come
// from the server, because the owner reference needs its UID.
func ChildOf(parent *corev1.ConfigMap, name string) *corev1.Secret {
	owner := metav1.NewControllerRef(parent, corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	return &corev1.Secret{
		Namespace:       parent.Namespace,
		Name:            name,
		OwnerReferences: []metav1.OwnerReference{*owner},
	}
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

// WidgetDefinition returns the CRD of Widget. Its plural cannot be guessed
// from the kind.
func WidgetDefinition(scope string) *unstructured.Unstructured {
	anything := map[string]any{"openAPIV3Schema": map[string]any{
		"type":                                 "object",
		"x-kubernetes-preserve-unknown-fields": true,
	}}
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "apiextensions.k8s.io/v1",
		"kind":       "CustomResourceDefinition",
		"metadata":   map[string]any{"name": "widgetry.example.com"},
		"spec": map[string]any{
			"group": "example.com",
			"scope": scope,
			"names": map[string]any{"kind": "Widget", "plural": "widgetry"},
			"versions": []any{map[string]any{
				"name": "v1", "served": true, "storage": true, "schema": anything,
			}},
		},
	}}
}

// NewWidget returns a Widget in the namespace default. The result is
// unstructured, so that a test can pass a size such as a string, and get an
// object that cannot be decoded into the type Widget.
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
		Namespace: "default", Name: name,
		Spec: corev1.PodSpec{Containers: []corev1.Container{
			{Name: "main", Image: strings.Repeat("large", 1000)},
		}},
	}
}
