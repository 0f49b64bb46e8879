package factory

import (
	"context"
	"reflect"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/writes"
)

// maxOrderWait is how long a write waits for the watch, in all informers together.
const maxOrderWait = 2 * time.Second

// awaitOtherWriters keeps the changes of other writers in their order, by blocking until
// the watch has delivered those that a response shows: see informer.Informer.AwaitWatch.
// response is the written object in the form of the store.
func (s subscriber) awaitOtherWriters(w *writes.Write, response *wire.Object) {
	// The seeming change of another writer may be that of a concurrent write of this
	// process, whose response is about to enter the store. So each new state is compared.
	var compared *wire.Object
	var version uint64
	isFirstCall := true
	needed := func() uint64 {
		if cached := s.Current(w.Key); isFirstCall || cached != compared {
			isFirstCall = false
			compared = cached
			version = w.OthersVersion(cached, func() (before, after map[string]any, err error) {
				return s.differences(cached, response)
			})
		}
		return version
	}

	// The write has succeeded, so the wait must not use up the caller's time.
	ctx := w.Context()
	if deadline, ok := ctx.Deadline(); ok {
		limited, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
		ctx = limited
	}

	if isLate := s.Informer.AwaitWatch(ctx, w.Key.Namespace, w.Answered.Add(maxOrderWait), needed); isLate {
		s.factory.log.Warn(
			"the watch is more than 2 s late, so reads may show other writers' changes out of order",
			"watch", s.Source.Name(), "key", w.Key,
			"hint", "check the load of the API server, and whether a proxy buffers watches")
	}
}

// differences returns what readers of the informer could tell apart in two objects.
func (s subscriber) differences(cached, response *wire.Object) (before, after map[string]any, err error) {
	if s.id.options.IdentityOnly {
		if response, err = listwatch.IdentityOf(response); err != nil {
			return nil, nil, err
		}
	}

	var goType reflect.Type
	switch {
	case s.id.options.MetadataOnly:
		goType = reflect.TypeFor[metav1.PartialObjectMetadata]()
	case cached.Encoding() == wire.Protobuf, response.Encoding() == wire.Protobuf:
		example, err := scheme.Scheme.New(s.Source.Kind().GVK)
		if err != nil {
			return nil, nil, err
		}
		goType = reflect.TypeOf(example).Elem()
	}
	return codec.Differences(goType, cached, response)
}
