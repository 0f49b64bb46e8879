package manager

import (
	"fmt"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/apiserver"
	serverkind "github.com/gocampus/hark/internal/apiserver/kind"
	serverobject "github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/watch"
)

// A servedKind is a kind whose objects are on the API server in memory.
type servedKind struct {
	server *apiserver.Server
	kind   *serverkind.Kind

	// given has the objects of NewStaticCache, and loaded what the server has first made of
	// them. They do not change after load.
	given, loaded map[watch.Key]*wire.Object

	mu      sync.Mutex
	encoded map[*serverobject.Version]*wire.Object // the result of the last list
}

// load stores the objects of NewStaticCache.
func (k *servedKind) load(given []*wire.Object) error {
	for _, object := range given {
		if err := k.put(object); err != nil {
			return err
		}
	}
	loaded, err := k.list()
	k.given, k.loaded = byKey(given), byKey(loaded)
	return err
}

func byKey(objects []*wire.Object) map[watch.Key]*wire.Object {
	index := map[watch.Key]*wire.Object{}
	for _, object := range objects {
		index[object.Key()] = object
	}
	return index
}

func (k *servedKind) put(object *wire.Object) error {
	if err := k.server.Put(k.kind, object.AppendBytes(nil)); err != nil {
		return fmt.Errorf("%s %s: %w", k.kind.GVK.Kind, object.Key(), err)
	}
	return nil
}

// completeIfGiven gives an object the server's UID and resourceVersion if it still has
// those with which the test has made it. A test may pass its own object to a reconcile, and
// UpdateStatus would refuse that as outdated.
func (k *servedKind) completeIfGiven(object metav1.Object) {
	key := watch.Key{Namespace: object.GetNamespace(), Name: object.GetName()}
	given := k.given[key]
	if given != nil && given.UID() == string(object.GetUID()) && given.ResourceVersion() == object.GetResourceVersion() {
		object.SetUID(types.UID(k.loaded[key].UID()))
		object.SetResourceVersion(k.loaded[key].ResourceVersion())
	}
}

// list returns the server's objects, sorted by key.
func (k *servedKind) list() ([]*wire.Object, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	versions, err := k.server.List(k.kind)
	if err != nil {
		return nil, err
	}

	objects := make([]*wire.Object, len(versions))
	encoded := make(map[*serverobject.Version]*wire.Object, len(versions))
	for i, v := range versions {
		objects[i] = k.encoded[v]
		if objects[i] == nil {
			objects[i], err = codec.Encode(v.ConvertTo(k.kind).Object())
			if err != nil {
				return nil, err
			}
		}
		encoded[v] = objects[i]
	}
	k.encoded = encoded

	factory.SortByKey(objects)
	return objects, nil
}
