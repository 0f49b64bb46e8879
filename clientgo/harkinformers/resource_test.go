package harkinformers_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// resourceFactory is a dynamic or a metadata factory. Their interfaces have the same methods.
type resourceFactory = dynamicinformer.DynamicSharedInformerFactory

var resourceClients = []string{contract.DynamicClient, contract.MetadataClient}

// newStock returns client-go's factory for the World's type of client. It selects the
// objects of the namespace default that lack the label v=out.
func newStock(w *contract.World) resourceFactory {
	if w.ClientType == contract.DynamicClient {
		return dynamicinformer.NewFilteredDynamicSharedInformerFactory(
			w.Dynamic, time.Hour, "default", selecting("v!=out"))
	}
	return metadatainformer.NewFilteredSharedInformerFactory(w.Metadata, time.Hour, "default", selecting("v!=out"))
}

// port wraps a factory, if the World is on Hark.
func port(w *contract.World, factory resourceFactory) resourceFactory {
	switch {
	case !w.IsHark:
		return factory
	case w.ClientType == contract.DynamicClient:
		return harkinformers.WrapDynamic(factory)
	}
	return harkinformers.WrapMetadata(factory)
}

// onEachFactory runs a test with both types of client, on client-go and on Hark.
func onEachFactory(t *testing.T, b contract.Backend, test func(*contract.World)) {
	ways := map[string]contract.Implementation{"client-go": contract.ClientGo, "Hark": contract.HarkByWrap}
	for _, b.ClientType = range resourceClients {
		for name, way := range ways {
			contract.RunInBubble(t, name+"/"+b.ClientType+"/"+b.Title, func(t *testing.T) {
				test(contract.NewWorld(t, b, way))
			})
		}
	}
}

// run starts a factory, and waits for its informers.
func run(w *contract.World, factory resourceFactory) map[schema.GroupVersionResource]bool {
	factory.Start(w.Context().Done())
	w.Cleanup(factory.Shutdown)
	return factory.WaitForCacheSync(w.Context().Done())
}

func isHarks(informer informers.GenericInformer) bool {
	_, ok := informer.Informer().(*dropin.SharedIndexInformer)
	return ok
}

func TestResourceFactories_keepTheirOptions(t *testing.T) {
	for _, b := range []contract.Backend{contract.Plain[0], contract.Plain[1], contract.Fakes[1]} {
		onEachFactory(t, b, func(w *contract.World) {
			w.Put("a=1", "b=out", "kube-system/c=1")
			factory := port(w, newStock(w))
			configMaps := factory.ForResource(contract.ConfigMaps)
			events := new(contract.Record)
			must.Get(configMaps.Informer().AddEventHandler(events))

			contract.Expect(w, "map[/v1, Resource=configmaps:true]", run(w, factory))
			rig.Settle(time.Hour + time.Minute)
			contract.Expect(w, "[initial:a=1 a=1>a=1]", events.Take())
			rig.WantEqual(w.T, isHarks(configMaps), w.IsHark)
			rig.WantEqual(w.T, factory.ForResource(contract.ConfigMaps) == configMaps, true)
		})
	}
}

func TestWrapMetadata_keepsTheTransform(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.Plain[0], contract.HarkByWrap)
		w.Put("a=1")
		factory := harkinformers.WrapMetadata(metadatainformer.NewSharedInformerFactoryWithOptions(
			w.Metadata, 0, metadatainformer.WithTransform(contract.AppendT)))
		configMaps := factory.ForResource(contract.ConfigMaps)
		run(w, factory)
		contract.Expect(t, "[a=1t] true",
			contract.ShowAll(configMaps.Lister().List(labels.Everything())), isHarks(configMaps))
	})
}

func TestResourceFactories_waitForTheirInformers(t *testing.T) {
	onEachFactory(t, contract.Plain[0], func(w *contract.World) {
		w.Put("a=1")
		w.Server.Inject(harktest.Fault{Delay: 10 * time.Second})
		factory := port(w, newStock(w))
		informer := factory.ForResource(contract.ConfigMaps).Informer()

		stop := make(chan struct{})
		factory.Start(stop)
		factory.WaitForCacheSync(stop)
		contract.Expect(w, "[default/a]", informer.GetStore().ListKeys())

		close(stop)
		factory.Shutdown()
		rig.WantEqual(w.T, informer.IsStopped(), true)
	})
}

func TestResourceFactories_shareTheirInformersWithTheOriginal(t *testing.T) {
	secrets := contract.ConfigMaps.GroupVersion().WithResource("secrets")
	onEachFactory(t, contract.Plain[0], func(w *contract.World) {
		stock := newStock(w)
		early := stock.ForResource(secrets)
		factory := port(w, stock)
		late := factory.ForResource(contract.ConfigMaps)

		contract.Expect(w, "map[/v1, Resource=configmaps:true /v1, Resource=secrets:true]", run(w, stock))
		contract.Expect(w, "true true true",
			factory.ForResource(secrets) == early, stock.ForResource(contract.ConfigMaps) == late,
			port(w, factory) == factory)
		rig.WantEqual(w.T, isHarks(late), w.IsHark)
	})
}

func TestResourceFactories_haveTheListersOfClientGo(t *testing.T) {
	onEachFactory(t, contract.Plain[0], func(w *contract.World) {
		w.Put("a=1", "b=2")
		factory := port(w, newStock(w))
		lister := factory.ForResource(contract.ConfigMaps).Lister()
		run(w, factory)

		two := labels.SelectorFromSet(labels.Set{"v": "2"})
		contract.Expect(w, "[b=2] [b=2]",
			contract.ShowAll(lister.List(two)), contract.ShowAll(lister.ByNamespace("default").List(two)))

		none := must.Get(lister.ByNamespace("other").List(two))
		_, err := lister.ByNamespace("default").Get("c")
		contract.Expect(w, `[] false configmaps "c" not found`, none, none == nil, err)
	})
}

func TestResourceFactories_decodeOnlyWhatMatches(t *testing.T) {
	selector := labels.SelectorFromSet(labels.Set{"v": "7"})
	for _, clientType := range resourceClients {
		// The server has stopped when the list is measured, so nothing else allocates.
		var lister cache.GenericLister
		synctest.Test(t, func(t *testing.T) {
			w := contract.NewWorld(t, contract.Backend{ClientType: clientType}, contract.HarkByWrap)
			for n := range 1000 {
				rig.Must(t, w.Server.Put(contract.Object(fmt.Sprint("o", n, "=", n))))
			}
			factory := port(w, newStock(w))
			lister = factory.ForResource(contract.ConfigMaps).Lister()
			run(w, factory)
		})

		contract.Expect(t, "[o7=7]", contract.ShowAll(lister.List(selector))) // this builds the index
		heaptest.Collect()
		if got := heaptest.Allocated(func() { must.Get(lister.List(selector)) }); got > 30_000 {
			t.Errorf("%s: a list of one in 1,000 objects allocates %d bytes", clientType, got)
		}
	}
}

func TestResourceFactories_touchNoClientBeforeTheStart(t *testing.T) {
	for _, factory := range []resourceFactory{
		harkinformers.WrapDynamic(dynamicinformer.NewDynamicSharedInformerFactory(nil, 0)),
		harkinformers.WrapMetadata(metadatainformer.NewSharedInformerFactory(nil, 0)),
	} {
		rig.WantEqual(t, isHarks(factory.ForResource(contract.ConfigMaps)), true)
	}
}

func TestResourceFactories_stayAsTheyAreInsideAWrapperType(t *testing.T) {
	for _, clientType := range resourceClients {
		contract.RunInOwnProcess(t, clientType, func(t *testing.T) {
			w := contract.NewWorld(t, contract.Backend{ClientType: clientType}, contract.HarkByWrap)
			var own resourceFactory = &struct{ resourceFactory }{newStock(w)}
			contract.Expect(t, "true true 1",
				port(w, own) == own, port(w, own) == own, w.Logged.TakeCount("Hark is not active"))
		})
	}
}

func TestNewFilteredDynamicInformer_takesTheArgumentsOfClientGo(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		w.Put("a=1", "b=out", "kube-system/c=1")
		create := dynamicinformer.NewFilteredDynamicInformer
		if w.IsHark {
			create = harkinformers.NewFilteredDynamicInformer
		}
		indexers := cache.Indexers{"own": cache.MetaNamespaceIndexFunc}
		configMaps := create(w.Dynamic, contract.ConfigMaps, "default", time.Hour, indexers, selecting("v!=out"))
		events := new(contract.Record)
		must.Get(configMaps.Informer().AddEventHandler(events))
		go configMaps.Informer().RunWithContext(w.Context())

		rig.Settle(time.Hour + time.Minute)
		contract.Expect(w, "[initial:a=1 a=1>a=1] [a=1] [a=1]", events.Take(),
			contract.ShowAll(configMaps.Informer().GetIndexer().ByIndex("own", "default")),
			contract.ShowAll(configMaps.Lister().ByNamespace("default").List(labels.Everything())))
		rig.WantEqual(w.T, isHarks(configMaps), w.IsHark)
	})
}
