package harktest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest"
)

type Shelf struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Boards            []board `json:"boards"`
}

type board struct {
	Width int `json:"width,omitempty"`
}

func (s *Shelf) DeepCopyObject() runtime.Object {
	return &Shelf{s.TypeMeta, *s.ObjectMeta.DeepCopy(), slices.Clone(s.Boards)}
}

const shelves = `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"shelves.example.com"},
"spec":{"group":"example.com","scope":"Cluster","names":{"kind":"Shelf","plural":"shelves"},"versions":[{"name":"v1","served":true,"storage":true,
"schema":{"openAPIV3Schema":{"type":"object","properties":{"boards":{"type":"array","default":[{},{"width":1}],
"items":{"type":"object","properties":{"width":{"type":"integer","default":80}}}}}}}}]}}`

func TestServer_takesGoTypesOfDefinitions(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	s := harktest.Start(t)
	_, err := s.Load(strings.NewReader(shelves))
	check(err)
	shelf := func(name string) *Shelf { return &Shelf{Name: name} }

	a := shelf("a")
	check(s.Create(ctx, a))
	if fmt.Sprint(a.Boards) != "[{80} {1}]" {
		t.Errorf("boards = %v; want the defaults", a.Boards)
	}

	check(s.Preload(shelf("b")))
	check(s.Put(shelf("c")))
	all, err := harktest.List[*Shelf](s, "")
	if len(all) != 3 {
		t.Fatal(all, err)
	}

	for _, o := range all {
		check(s.Change(ctx, o, func() { o.Boards = []board{{}} }))
		check(s.Patch(ctx, o, types.MergePatchType, []byte(`{}`)))
		if fmt.Sprint(o.Boards) != "[{80}]" {
			t.Errorf("boards of %s = %v", o.Name, o.Boards)
		}
	}

	// With a Shelf in two groups, the name of the Go type no longer tells the
	// kind. An object that came from the server has its apiVersion, so it still
	// works.
	_, err = s.Load(strings.NewReader(strings.ReplaceAll(shelves, "example.com", "example.org")))
	check(err)
	if err := s.Get(ctx, shelf("a")); !strings.Contains(fmt.Sprint(err), "set apiVersion and kind") {
		t.Errorf("with two kinds of the name: %v", err)
	}
	check(s.Get(ctx, a))
}
