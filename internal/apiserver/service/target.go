package service

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/watch"
)

// Target identifies the object or the objects of a request, as the path of its
// URL does:
//
//	/apis/apps/v1/namespaces/NAMESPACE/deployments/NAME/SUBRESOURCE
type Target struct {
	Kind        *kind.Kind // in the API version of the request
	Namespace   string     // "" for a cluster-scoped kind, or for all namespaces
	Name        string     // "" for a collection
	Subresource string     // "" for the object itself

	// Author is who makes the request. It is not part of the URL.
	Author Author
	// Verb is that of the request, as in RBAC. It is "" without a request.
	Verb string
}

// Key returns the namespace and name of the target.
func (t Target) Key() watch.Key { return watch.Key{Namespace: t.Namespace, Name: t.Name} }

// CheckName returns a BadRequest error unless obj has the name of the target.
// It also rejects a different namespace, but only if both obj and the target
// have one.
func CheckName(obj runtime.Object, t Target) error {
	m, err := meta.Accessor(obj)
	if err != nil {
		return BadRequest("%v", err)
	}

	if m.GetName() == "" {
		return BadRequest(
			"the name of the object (%s based on URL) was undeterminable: name must be provided",
			t.Name)
	}
	if m.GetName() != t.Name {
		return BadRequest(
			"the name of the object (%s) does not match the name on the URL (%s)",
			m.GetName(), t.Name)
	}

	bothHaveNamespace := m.GetNamespace() != "" && t.Namespace != ""
	if bothHaveNamespace && m.GetNamespace() != t.Namespace {
		return BadRequest(
			"the namespace of the object (%s) does not match the namespace on the request (%s)",
			m.GetNamespace(), t.Namespace)
	}
	return nil
}

// setOrCheckNamespace gives an object the namespace of the request. It fails if
// an object of a namespaced kind already names another one. An object of a
// cluster-scoped kind loses any namespace that it names.
func setOrCheckNamespace(t Target, m metav1.Object) error {
	hasOtherNamespace := m.GetNamespace() != "" && m.GetNamespace() != t.Namespace
	if t.Kind.Namespaced && hasOtherNamespace {
		return BadRequest(
			"the namespace of the provided object does not match the namespace sent on the request")
	}
	m.SetNamespace(t.Namespace)
	return nil
}

// Author says who makes a request, so that harktest.Check can tell the writes
// of the controller under test from all others. The service does not act on it,
// and only passes it on to Options.OnChange and Options.BeforeDelete.
type Author uint8

// The possible authors of a request. User is the default.
const (
	User       Author = iota // the test itself
	Cluster                  // the simulated controllers of package story
	Controller               // the controller that harktest.Check tests
	Others                   // the stand-ins for other controllers in harktest.Check
)

// authorKey is the context key of the Author.
type authorKey struct{}

// WithAuthor returns a context for the requests of an author.
func WithAuthor(ctx context.Context, a Author) context.Context {
	return context.WithValue(ctx, authorKey{}, a)
}

// AuthorOf returns the author set by WithAuthor, or User if there is none.
func AuthorOf(ctx context.Context) Author {
	a, _ := ctx.Value(authorKey{}).(Author)
	return a
}
