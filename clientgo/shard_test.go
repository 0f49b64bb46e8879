//go:build clientgo38

package clientgo_test

import (
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/sharding"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

var halfOfTheNamespaces = sharding.NewSelector(sharding.ShardRangeRequirement{
	Key:   "object.metadata.namespace",
	Start: "0x0000000000000000",
	End:   "0x8000000000000000",
})

// expectOnlyTheShard checks that the World's informer, which start runs, has the
// selector halfOfTheNamespaces. harktest ignores shard selectors, as an older server does.
func expectOnlyTheShard(w *contract.World, start func()) {
	var want []string
	putInEachNamespace := func(name string) {
		for _, namespace := range []string{"default", "kube-system", "kube-public", "kube-node-lease"} {
			key := namespace + "/" + name
			w.Put(key + "=1")
			if isInShard, _ := halfOfTheNamespaces.Matches(contract.Object(key)); isInShard {
				want = append(want, key)
			}
		}
	}

	events := w.Handle()
	putInEachNamespace("listed")
	start()
	synctest.Wait()
	putInEachNamespace("watched")
	synctest.Wait()

	rig.WantEqual(w.T, len(want) > 0 && len(want) < 8, true)
	rig.WantEqual(w.T, contract.Sorted(w.Informer.GetStore().ListKeys()), contract.Sorted(want))
	rig.WantEqual(w.T, len(events.Take()), len(want))
	if w.Server == nil {
		return
	}
	for _, r := range w.Server.Requests() {
		if r.Verb == "list" || r.Verb == "watch" {
			rig.WantEqual(w.T, r.Query.Get("shardSelector"), halfOfTheNamespaces.String())
		}
	}
}

// client-go's own informer is left out of these tests, because with a shard selector
// it may leave a goroutine behind, which fails a test in virtual time.
func TestFactory_cachesOnlyItsShard(t *testing.T) {
	for _, b := range contract.Backends {
		for name, way := range map[string]contract.Implementation{"Use": contract.Hark, "Wrap": contract.HarkByWrap} {
			contract.RunInBubble(t, name+"/"+b.Title, func(t *testing.T) {
				w := contract.NewWorld(t, b, way)
				w.Build("", nil, informers.WithShardSelector(halfOfTheNamespaces))
				expectOnlyTheShard(w, func() { w.Start() })
			})
		}
	}
}

func TestNewSharedIndexInformerWithOptions_cachesOnlyItsShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.Plain[0], contract.Hark)
		w.Informer = clientgo.NewSharedIndexInformerWithOptions(
			clientgo.ListWatch(w.Client.CoreV1().ConfigMaps(""), nil), &corev1.ConfigMap{},
			cache.SharedIndexInformerOptions{ShardSelector: halfOfTheNamespaces})
		expectOnlyTheShard(w, func() { go w.Informer.RunWithContext(w.Context()) })
	})
}
