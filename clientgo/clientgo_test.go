package clientgo_test

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/sharding"
	"k8s.io/client-go/informers"
	coreinformers "k8s.io/client-go/informers/core/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// selecting returns a tweak that sets a label selector and a field selector.
func selecting(labels, fields string) func(*metav1.ListOptions) {
	return func(o *metav1.ListOptions) {
		o.LabelSelector = labels
		o.FieldSelector = fields
	}
}

func TestReadYourWrites_showsWritesThroughListersBeforeTheWatch(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		w.Build("default", selecting("v!=out", "metadata.name!=out"),
			informers.WithTransform(contract.AppendT))
		events := w.Handle()
		w.Start()
		w.Put("changed=1", "gone=1", "leaves=1", "enters=out")
		events.Take()

		// The selectors and the namespace apply to own writes too, so "leaves",
		// "out" and "other" must not be shown.
		w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
		w.Put("new=2", "changed=2", "enters=2", "leaves=out", "out=2", "kube-system/other=2")
		w.Delete("gone")
		const after = "[changed=2t enters=2t new=2t]"
		contract.Expect(w, w.ByChoice("[changed=1t gone=1t leaves=1t]", after),
			contract.ShowAll(w.Lister.List(labels.Everything())))
		contract.Expect(w, "[]", events.Take())

		// Handlers learn of the writes only from the watch.
		time.Sleep(time.Minute)
		contract.Expect(w,
			"[add:new=2t changed=1t>changed=2t add:enters=2t delete:leaves=1t delete:gone=1t] "+after,
			events.Take(), w.Cached())
	})
}

func TestUse_neverGoesBackToAnOlderState(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		w.Start()
		w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: 2 * time.Second})

		// Each event arrives after a later write, and must not replace it.
		var seen []any
		for i := range 4 {
			w.Put(fmt.Sprint("a=", i))
			rig.Settle(time.Second)
			seen = append(seen, w.Cached())
		}
		contract.Expect(w, w.ByChoice("[] [a=0] [a=1] [a=2]", "[a=0] [a=1] [a=2] [a=3]"), seen...)
	})
}

// isHarks reports whether a factory has Hark's informer for the type of an example.
func isHarks(factory informers.SharedInformerFactory, example runtime.Object) bool {
	_, ok := factory.InformerFor(example, nil).(*dropin.SharedIndexInformer)
	return ok
}

func TestUse_selectsWhatTheAccessorWould(t *testing.T) {
	contract.OnBoth(t, contract.Backends, func(w *contract.World) {
		api := w.Client.CoreV1()
		w.Put("a=1", "b=2", "kube-system/c=1", "kube-system/d=2")
		for name, value := range map[string]string{"one": "1", "two": "2"} {
			node := &corev1.Node{Name: name, Labels: map[string]string{"v": value}}
			must.Get(api.Nodes().Create(w.Context(), node, metav1.CreateOptions{}))
		}

		// The program narrows its ConfigMaps in another way than the factory's other kinds.
		w.Factory = informers.NewSharedInformerFactoryWithOptions(w.Client, 0,
			informers.WithNamespace("default"), informers.WithTweakListOptions(selecting("v=1", "")))
		configMaps := coreinformers.New(w.Factory, "kube-system", selecting("v=2", "")).ConfigMaps()
		nodes := w.Factory.Core().V1().Nodes()
		if w.IsHark {
			configMaps = clientgo.Use(configMaps, api.ConfigMaps)
			nodes = clientgo.Use(nodes, api.Nodes)
		}
		stores := []cache.Store{configMaps.Informer().GetStore(), nodes.Informer().GetStore()}
		w.Start()

		contract.Expect(w, "[kube-system/d] [one]", stores[0].ListKeys(), stores[1].ListKeys())
		contract.Expect(w, fmt.Sprint(w.IsHark, w.IsHark),
			isHarks(w.Factory, &corev1.ConfigMap{}), isHarks(w.Factory, &corev1.Node{}))
	})
}

// ownAccessor may select other objects than the accessor that it embeds.
type ownAccessor struct{ coreinformers.PodInformer }

func TestUse_logsAMistakeOnceAndLeavesTheStockInformer(t *testing.T) {
	type (
		accessor = coreinformers.PodInformer
		clients  = typedcorev1.CoreV1Interface
	)
	const misfit = "does not fit the first"
	for name, mistake := range map[string]struct {
		use    func(accessor, clients)
		logged string
	}{
		"too late": {func(pods accessor, api clients) {
			pods.Lister()
			clientgo.Use(pods, api.Pods)
		}, "already has client-go's informer"},
		"own accessor": {
			func(pods accessor, api clients) { clientgo.Use(ownAccessor{pods}, api.Pods) }, "cannot read the options",
		},
		"other kind": {func(pods accessor, api clients) { clientgo.Use(pods, api.Secrets) }, misfit},
		"called":     {func(pods accessor, api clients) { clientgo.Use(pods, api.Pods("default")) }, misfit},
		"nil":        {func(pods accessor, _ clients) { clientgo.Use(pods, nil) }, misfit},
		"no namespace": {func(pods accessor, api clients) {
			clientgo.Use(pods, func() typedcorev1.PodInterface { return api.Pods("") })
		}, misfit},
	} {
		contract.RunInOwnProcess(t, name, func(t *testing.T) {
			w := contract.NewWorld(t, contract.Plain[0], contract.ClientGo)
			pods := w.Factory.Core().V1().Pods()
			for range 3 {
				mistake.use(pods, w.Client.CoreV1())
			}

			informer := pods.Informer()
			w.Start()
			contract.Expect(t, "1 false true",
				w.Logged.TakeCount(mistake.logged), isHarks(w.Factory, &corev1.Pod{}), informer.HasSynced())
		})
	}
}

func TestUse_mayBeCalledAgain(t *testing.T) {
	contract.RunInOwnProcess(t, "silently", func(t *testing.T) {
		w := contract.NewWorld(t, contract.Plain[0], contract.Hark)
		again := clientgo.Use(w.Factory.Core().V1().ConfigMaps(), w.Client.CoreV1().ConfigMaps)
		contract.Expect(t, "true 0", again.Informer().GetIndexer() == w.Store, w.Logged.TakeCount("not active"))
	})
}

// Shards by UID give an object that is created again to another replica.
func TestUse_dropsAnObjectWhoseSuccessorIsInAnotherShard(t *testing.T) {
	half := sharding.NewSelector(sharding.ShardRangeRequirement{
		Key:   "object.metadata.uid",
		Start: "0x0000000000000000",
		End:   "0x8000000000000000",
	})
	for _, b := range contract.Plain {
		contract.RunInBubble(t, b.Title, func(t *testing.T) {
			w := contract.NewWorld(t, b, contract.Hark)
			untyped := w.Factory.InformerFor(&corev1.ConfigMap{}, nil)
			rig.Must(t, untyped.(*dropin.SharedIndexInformer).SetShardSelector(half))

			createInShard := func(isWanted bool) {
				for {
					object := contract.Object("a=1")
					rig.Must(t, w.Server.Create(w.Context(), object))
					if isInShard, _ := half.Matches(object); isInShard == isWanted {
						return
					}
					rig.Must(t, w.Server.Drop(object))
				}
			}
			createInShard(true)
			w.Start()
			contract.Expect(t, "[default/a]", w.Store.ListKeys())

			up := w.Server.GoDown()
			rig.Must(t, w.Server.Drop(contract.Object("a")))
			createInShard(false)
			w.Server.Compact()
			rig.Must(t, up())
			rig.Settle(time.Minute)
			contract.Expect(t, "[]", w.Store.ListKeys())
		})
	}
}

func TestUse_logsOnceIfItLacksTheLowPeak(t *testing.T) {
	const text = "can need more memory than in client-go"
	contract.OnBoth(t, contract.Backends, func(w *contract.World) {
		w.Start()
		time.Sleep(time.Hour)
		want := "0"
		if w.IsHark && w.HasWrapperType {
			want = "1"
		}
		contract.Expect(w, want, w.Logged.TakeCount(text))
	})
}
