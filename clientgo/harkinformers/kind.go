package harkinformers

import (
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/dropin/generated"
)

// kind is a row of the generated table kinds.
type kind struct {
	resource schema.GroupVersionResource
	example  runtime.Object

	// source returns the ListerWatcher of a factory's informer for this kind.
	source func(*wrappedFactory, kubernetes.Interface) cache.ListerWatcher
}

// newKind returns a row. clientOf returns the kind's client for a namespace, which
// it ignores if the kind is cluster-scoped.
func newKind[C generated.Client[L], L runtime.Object](
	resource schema.GroupVersionResource, example runtime.Object,
	clientOf func(c kubernetes.Interface, namespace string) C,
) kind {
	source := func(f *wrappedFactory, clientset kubernetes.Interface) cache.ListerWatcher {
		client := clientOf(clientset, f.namespace)

		// A clientset of the program's own may have chosen another namespace.
		if c, isGenerated := any(client).(generatedClient); isGenerated {
			if lending := f.lending.rebuild(c.GetClient()); lending != nil {
				client = clientOf(kubernetes.New(lending), c.GetNamespace())
			}
		}
		return generated.Source(clientset, client, f.tweakListOptions)
	}
	return kind{resource: resource, example: example, source: source}
}

// findKind returns the row that matches, or nil.
func findKind(matches func(kind) bool) *kind {
	if at := slices.IndexFunc(kinds, matches); at >= 0 {
		return &kinds[at]
	}
	return nil
}
