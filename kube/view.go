package kube

import (
	"errors"
	"reflect"
	"runtime"
	"sync"
	"unsafe"
	"weak"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// views has the results of View that are in use: a weak.Pointer[T] for each.
var views = struct {
	sync.Mutex
	results map[viewKey]any
}{results: map[viewKey]any{}}

type viewKey struct {
	object weak.Pointer[wire.Object]
	gvk    schema.GroupVersionKind
	result reflect.Type
}

// View is like As but returns a shared, read-only result: all callers that hold the result of
// one version get the same pointer. Do not modify it. To modify an object, use As or make a
// DeepCopy. The result is freed when no caller holds it. View is safe for concurrent use. It
// returns the errors of As.
func View[T any](kind Kind, object *watch.Object) (*T, error) {
	if object == nil {
		return nil, errors.New("view: there is no object")
	}
	obj := (*wire.Object)(object).Clone() // a reader reuses the address of a borrowed object
	k := viewKey{weak.Make(obj), kind.GVK, reflect.TypeFor[T]()}
	if known := cachedView[T](k); known != nil {
		return known, nil
	}
	result := new(T)
	if err := decode(obj, kind.GVK, result); err != nil {
		return nil, err
	}
	if unsafe.Sizeof(*result) == 0 {
		return result, nil // the runtime runs no cleanup for values without size
	}
	return cacheView(k, result), nil
}

// cachedView returns the result for a key, or nil.
func cachedView[T any](k viewKey) *T {
	views.Lock()
	defer views.Unlock()
	known, _ := views.results[k].(weak.Pointer[T])
	return known.Value()
}

// cacheView adds a result until it is garbage collected. If another goroutine has added one
// meanwhile, cacheView returns that one.
func cacheView[T any](k viewKey, result *T) *T {
	views.Lock()
	defer views.Unlock()
	known, _ := views.results[k].(weak.Pointer[T])
	if first := known.Value(); first != nil {
		return first
	}
	added := weak.Make(result)
	views.results[k] = added
	runtime.AddCleanup(result, func(k viewKey) {
		views.Lock()
		defer views.Unlock()
		if views.results[k] == any(added) {
			delete(views.results, k)
		}
	}, k)
	return result
}
