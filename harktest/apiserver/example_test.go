package apiserver_test

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/harktest/apiserver"
)

// The schema of a CustomResourceDefinition sets defaults and removes unknown fields.
func Example() {
	server, err := harktest.New(harktest.Options{Extend: apiserver.Extend})
	if err != nil {
		panic(err)
	}
	defer server.Close()
	_, err = server.Load(strings.NewReader(`
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {kind: Widget, plural: widgets}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {size: {type: integer, default: 3}}}
`))
	if err != nil {
		panic(err)
	}
	widget := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "example.com/v1", "kind": "Widget",
		"metadata": map[string]any{"name": "first"},
		"spec":     map[string]any{"unknown": true},
	}}
	if err := server.Create(context.Background(), widget); err != nil {
		panic(err)
	}
	fmt.Println(widget.Object["spec"])
	// Output:
	// map[size:3]
}
