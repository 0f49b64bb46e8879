package clientgo_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// These are the ways of porting in docs/reference/performance.md. The peak of memory is low if the
// informer transforms the first objects while the rest of the list is still on its way.
func TestRoutes_differInWhetherTheyHoldAWholeList(t *testing.T) {
	for route, isLow := range map[string]struct{ withStreaming, without bool }{
		"Wrap":                       {true, true},
		"WrapDynamic":                {true, true},
		"WrapMetadata":               {true, true},
		"NewFilteredDynamicInformer": {true, true},
		"Use":                        {true, true},
		"ListWatch":                  {true, true},
		"ListWatch, dynamic":         {true, true},
		"ListWatch, metadata":        {true, true},
		"handwritten":                {true, false},
		"Use of a wrapper":           {true, false},
		"ListWatch of a wrapper":     {false, false},
	} {
		for _, b := range contract.Plain {
			contract.RunInBubble(t, route+"/"+b.Title, func(t *testing.T) {
				w := contract.NewWorld(t, b, contract.Hark)
				for n := range 1000 {
					object := rig.ConfigMap(fmt.Sprint("o", n))
					object.Annotations = map[string]string{"text": strings.Repeat("a", 1000)}
					rig.Must(t, w.Server.Put(object))
				}
				w.Server.Inject(harktest.Fault{BytesPerSecond: 10_000})

				informer := informerByRoute(w, route)
				var hasBegun atomic.Bool
				rig.Must(t, informer.SetTransform(func(object any) (any, error) {
					hasBegun.Store(true)
					return object, nil
				}))
				go informer.RunWithContext(t.Context())
				rig.Settle(50 * time.Second)

				want := isLow.withStreaming
				if b.IsOld {
					want = isLow.without
				}
				contract.Expect(t, fmt.Sprint(want, false), hasBegun.Load(), informer.HasSynced())
			})
		}
	}
}

func informerByRoute(w *contract.World, route string) cache.SharedIndexInformer {
	config := w.Server.Config()
	config.DisableCompression = true
	w.HasWrapperType = strings.HasSuffix(route, "of a wrapper")
	w.Connect(config)
	api := w.Client.CoreV1()
	factory := informers.NewSharedInformerFactory(w.Client, 0)

	switch route {
	case "Wrap":
		return harkinformers.Wrap(factory).Core().V1().ConfigMaps().Informer()
	case "WrapDynamic":
		factory := dynamicinformer.NewDynamicSharedInformerFactory(w.Dynamic, 0)
		return harkinformers.WrapDynamic(factory).ForResource(contract.ConfigMaps).Informer()
	case "WrapMetadata":
		factory := metadatainformer.NewSharedInformerFactory(w.Metadata, 0)
		return harkinformers.WrapMetadata(factory).ForResource(contract.ConfigMaps).Informer()
	case "NewFilteredDynamicInformer":
		return harkinformers.NewFilteredDynamicInformer(w.Dynamic, contract.ConfigMaps, "", 0, nil, nil).Informer()
	case "Use", "Use of a wrapper":
		return clientgo.Use(factory.Core().V1().ConfigMaps(), api.ConfigMaps).Informer()
	}

	var lw cache.ListerWatcher
	switch route {
	case "ListWatch, dynamic":
		lw = clientgo.ListWatch(w.Dynamic.Resource(contract.ConfigMaps), nil)
	case "ListWatch, metadata":
		lw = clientgo.ListWatch(w.Metadata.Resource(contract.ConfigMaps), nil)
	case "handwritten":
		lw = cache.NewListWatchFromClient(api.RESTClient(), "configmaps", "", fields.Everything())
	default:
		lw = clientgo.ListWatch(api.ConfigMaps(""), nil)
	}
	return clientgo.NewSharedIndexInformer(lw, nil, 0, nil)
}
