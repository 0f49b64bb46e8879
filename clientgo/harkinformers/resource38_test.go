//go:build clientgo38

package harkinformers_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/sharding"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/metadata/metadatainformer"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestResourceFactories_waitWithAContext(t *testing.T) {
	onEachFactory(t, contract.Plain[0], func(w *contract.World) {
		w.Server.Inject(harktest.Fault{Delay: 10 * time.Second})
		factory := port(w, newStock(w))
		rig.WantEqual(w.T, isHarks(factory.ForResource(contract.ConfigMaps)), w.IsHark)
		factory.StartWithContext(w.Context())
		w.Cleanup(factory.Shutdown)

		impatient, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		early := factory.WaitForCacheSyncWithContext(impatient)
		contract.Expect(w, "context deadline exceeded false", early.Err, early.Synced[contract.ConfigMaps])

		late := factory.WaitForCacheSyncWithContext(w.Context())
		contract.Expect(w, "<nil> true", late.Err, late.Synced[contract.ConfigMaps])
	})
}

// client-go's own informer is left out, because with a shard selector it may leave a goroutine
// behind, which fails a test in virtual time.
func TestResourceFactories_keepTheirShardSelector(t *testing.T) {
	half := sharding.NewSelector(sharding.ShardRangeRequirement{
		Key: "object.metadata.uid", Start: "0x0000000000000000", End: "0x8000000000000000",
	})
	onEachFactory(t, contract.Plain[0], func(w *contract.World) {
		if !w.IsHark {
			return
		}

		var want []string
		for n := range 40 {
			object := contract.Object(fmt.Sprint("o", n))
			rig.Must(w, w.Server.Create(w.Context(), object))
			if isInShard, _ := half.Matches(object); isInShard {
				want = append(want, "default/"+object.Name)
			}
		}

		stock := dynamicinformer.NewDynamicSharedInformerFactoryWithOptions(
			w.Dynamic, 0, dynamicinformer.WithShardSelector(half))
		if w.ClientType == contract.MetadataClient {
			stock = metadatainformer.NewSharedInformerFactoryWithOptions(
				w.Metadata, 0, metadatainformer.WithShardSelector(half))
		}
		factory := port(w, stock)
		configMaps := factory.ForResource(contract.ConfigMaps)
		run(w, factory)

		rig.WantEqual(w.T, contract.Sorted(configMaps.Informer().GetStore().ListKeys()), contract.Sorted(want))
		rig.WantEqual(w.T, isHarks(configMaps), true)
	})
}
