package contract

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// This file turns objects into short texts, so that a test can state what it expects
// in one string.

// Expect checks that the values in got, printed with spaces between them, equal
// want. If they do not, the test fails but continues.
func Expect(t testing.TB, want string, got ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		t.Errorf("got %s; want %s", text, want)
	}
}

// Show returns an object as "name=value", where the value is its label v, as in
// Object. For a DeletedFinalStateUnknown it returns "tombstone(key,name=value)".
func Show(obj any) string {
	if tombstone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		return fmt.Sprintf("tombstone(%s,%s)", tombstone.Key, Show(tombstone.Obj))
	}
	object := obj.(metav1.Object)
	return object.GetName() + "=" + object.GetLabels()["v"]
}

// ShowAll takes the results of a call such as a lister's List. It returns err if
// that is not nil, and otherwise a sorted []string with Show of each object.
func ShowAll[T any](objects []T, err error) any {
	if err != nil {
		return err
	}
	var texts []string
	for _, o := range objects {
		texts = append(texts, Show(o))
	}
	return Sorted(texts)
}

// Sorted returns a sorted copy of texts.
func Sorted(texts []string) []string { return slices.Sorted(slices.Values(texts)) }
