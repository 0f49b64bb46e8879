package clientgo_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/sharding"
	"k8s.io/client-go/informers"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/testing/contract"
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

func TestUse_refusesMistakes(t *testing.T) {
	for _, b := range []contract.Backend{contract.Wrapped[0], contract.Fakes[0]} {
		contract.RunInBubble(t, b.Title, func(t *testing.T) {
			// The world is on client-go, so its factory has a stock informer for
			// ConfigMaps.
			w := contract.NewWorld(t, b, contract.ClientGo)
			tweak := selecting("a=b", "")
			w.Build("default", tweak)
			api := w.Client.CoreV1()

			for i, c := range []struct {
				err  error
				want string
			}{
				{
					clientgo.Use(w.Factory, api.ConfigMaps("default"), tweak),
					"has an informer for *v1.ConfigMap already",
				},
				{clientgo.Use(w.Factory, api.Pods("other"), tweak), `"other", and the factory for "default"`},
				{
					clientgo.Use(informers.NewSharedInformerFactory(w.Client, 0), api.Pods("other"), nil),
					`"other", and the factory for ""`,
				},
				{clientgo.Use(w.Factory, api.Pods("other"), tweak), "NewSharedIndexInformer from the factory's InformerFor"},
				{clientgo.Use(w.Factory, api.Pods("default"), nil), "pass the same function"},
				{clientgo.Use(w.Factory, api.Pods("default"), selecting("a=c", "")), "pass the same function"},
				{
					clientgo.Use(w.Factory, api.Pods("default"), selecting("a=b", "c=d")),
					"pass the same function",
				},
				{clientgo.Use(w.Factory, api.Pods("default"), selecting("a=b", "")), "<nil>"},
			} {
				if !strings.Contains(fmt.Sprint(c.err), c.want) {
					t.Errorf("case %d: %v; want %s", i, c.err, c.want)
				}
			}
		})
	}
}

func TestUse_neverLeavesTheNamespaceOfTheFactory(t *testing.T) {
	for _, b := range contract.Backends {
		contract.RunInBubble(t, b.Title, func(t *testing.T) {
			w := contract.NewWorld(t, b, contract.Hark)
			api := w.Client.CoreV1()
			w.Factory = informers.NewSharedInformerFactoryWithOptions(
				w.Client, 0, informers.WithNamespace("default"))

			// Use cannot refuse a client without a namespace, because that is right
			// for a cluster-scoped kind such as Node. The informer of ConfigMaps
			// notices the mistake when it lists an object of another namespace.
			rig.Must(t, clientgo.Use(w.Factory, api.ConfigMaps(""), nil))
			rig.Must(t, clientgo.Use(w.Factory, api.Nodes(), nil))

			w.Put("kube-system/a=1")
			_, err := api.Nodes().Create(t.Context(),
				&corev1.Node{Name: "node"}, metav1.CreateOptions{})
			rig.Must(t, err)
			w.Start()
			rig.Settle(10 * time.Second)

			kinds := w.Factory.Core().V1()
			contract.Expect(t, "[] [node]",
				kinds.ConfigMaps().Informer().GetStore().ListKeys(),
				kinds.Nodes().Informer().GetStore().ListKeys())
			contract.Expect(t, "false true",
				kinds.ConfigMaps().Informer().HasSynced(),
				w.Logged.TakeCount("a client for that namespace") > 0)
		})
	}
}

// Shards by UID give an object that is created again to another replica.
func TestUse_dropsAnObjectWhoseSuccessorIsInAnotherShard(t *testing.T) {
	half := sharding.NewSelector(sharding.ShardRangeRequirement{
		Key:   "object.metadata.uid",
		Start: "0x0000000000000000",
		End:   "0x8000000000000000",
	})
	for _, b := range contract.Wrapped {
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
		if w.IsUnwrapped && !w.IsByWrap {
			want = "1"
		}
		contract.Expect(w, want, w.Logged.TakeCount(text))
	})

	// A wrapper around the client might change objects, so the informer cannot
	// read its responses even with WrapConfig.
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.Wrapped[0], contract.Hark)
		type wrapper struct{ typedcorev1.PodInterface }
		rig.Must(t, clientgo.Use(w.Factory, wrapper{w.Client.CoreV1().Pods("")}, nil))
		w.Start()
		contract.Expect(t, "1 true",
			w.Logged.TakeCount(text), w.Factory.Core().V1().Pods().Informer().HasSynced())
	})
}
