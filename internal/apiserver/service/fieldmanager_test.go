package service

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
)

func TestFieldManagers_endWithTheirCRD(t *testing.T) {
	store := mvcc.New[*object.Version](mvcc.Options{Start: 1, History: 100})
	s := New(kind.NewRegistry(), store, Options{})
	things := schema.GroupVersionResource{Group: "x.example", Version: "v1", Resource: "things"}

	var previous *fieldManager
	for range 2 {
		crd := &unstructured.Unstructured{}
		err := crd.UnmarshalJSON([]byte(`{
			"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
			"metadata": {"name": "things.x.example"},
			"spec": {
				"group": "x.example", "scope": "Cluster",
				"names": {"plural": "things", "kind": "Thing"},
				"versions": [{"name": "v1", "served": true, "storage": true,
					"schema": {"openAPIV3Schema": {"type": "object"}}}]}}`))
		if err != nil {
			t.Fatal(err)
		}
		target := Target{Kind: s.kinds.ByKind(crd.GroupVersionKind()), Name: crd.GetName()}
		if _, err := s.Create(target, crd, WriteOptions{}); err != nil {
			t.Fatal(err)
		}

		manager, err := s.fieldManagerFor(Target{Kind: s.ServedKind(things)})
		if err != nil {
			t.Fatal(err)
		}
		if manager == previous {
			t.Error("a new CRD has the field manager of a deleted one")
		}
		previous = manager

		if _, _, err := s.Delete(target, metav1.DeleteOptions{}, nil); err != nil {
			t.Fatal(err)
		}
		if len(s.managers) > 0 {
			t.Errorf("%d field managers are left after the deletion; want none", len(s.managers))
		}
	}
}
