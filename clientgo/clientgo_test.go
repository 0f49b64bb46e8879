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
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/sharding"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/informers/internalinterfaces"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func selecting(labels, fields string) func(*metav1.ListOptions) {
	return func(o *metav1.ListOptions) {
		o.LabelSelector = labels
		o.FieldSelector = fields
	}
}

func TestUse_showsOwnWritesThroughListersBeforeTheWatch(t *testing.T) {
	onBoth(t, wrapped, func(w *world) {
		w.build("default", selecting("v!=out", "metadata.name!=out"), informers.WithTransform(appendT))
		events := w.handle()
		w.start()
		w.put("changed=1", "gone=1", "leaves=1", "enters=out")
		events.take()
		w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
		w.put("new=2", "changed=2", "enters=2", "leaves=out", "out=2", "kube-system/other=2")
		w.delete("gone")
		const after = "[changed=2t enters=2t new=2t]"
		expect(w, w.differs("[changed=1t gone=1t leaves=1t]", after), showAll(w.lister.List(labels.Everything())))
		expect(w, "[]", events.take())
		time.Sleep(time.Minute)
		expect(w, "[add:new=2t changed=1t>changed=2t add:enters=2t delete:leaves=1t delete:gone=1t] "+after, events.take(), w.cached())
	})
}

func TestUse_neverGoesBackToAnOlderState(t *testing.T) {
	onBoth(t, wrapped, func(w *world) {
		w.start()
		w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: 2 * time.Second})
		var seen []any
		for i := range 4 {
			w.put(fmt.Sprint("a=", i))
			rig.Settle(time.Second)
			seen = append(seen, w.cached())
		}
		expect(w, w.differs("[] [a=0] [a=1] [a=2]", "[a=0] [a=1] [a=2] [a=3]"), seen...)
	})
}

func TestUse_refusesMistakes(t *testing.T) {
	for _, b := range []backend{wrapped[0], fakes[0]} {
		runInBubble(t, b.name, func(t *testing.T) {
			w := newWorld(t, b, false)
			tweak := selecting("a=b", "")
			w.build("default", tweak)
			api := w.client.CoreV1()
			for i, c := range []struct {
				err  error
				want string
			}{
				{clientgo.Use(w.factory, api.ConfigMaps("default"), tweak), "has an informer for *v1.ConfigMap already"},
				{clientgo.Use(w.factory, api.Pods("other"), tweak), `"other", and the factory for "default"`},
				{clientgo.Use(informers.NewSharedInformerFactory(w.client, 0), api.Pods("other"), nil), `"other", and the factory for ""`},
				{clientgo.Use(w.factory, api.Pods("default"), nil), "pass the same function"},
				{clientgo.Use(w.factory, api.Pods("default"), selecting("a=c", "")), "pass the same function"},
				{clientgo.Use(w.factory, api.Pods("default"), selecting("a=b", "c=d")), "pass the same function"},
				{clientgo.Use(w.factory, api.Pods("default"), selecting("a=b", "")), "<nil>"},
			} {
				if !strings.Contains(fmt.Sprint(c.err), c.want) {
					t.Errorf("case %d: %v; want %s", i, c.err, c.want)
				}
			}
		})
	}
}

func TestUse_neverLeavesTheNamespaceOfTheFactory(t *testing.T) {
	for _, b := range backends {
		runInBubble(t, b.name, func(t *testing.T) {
			w := newWorld(t, b, true)
			api := w.client.CoreV1()
			w.factory = informers.NewSharedInformerFactoryWithOptions(w.client, 0, informers.WithNamespace("default"))
			rig.Must(t, clientgo.Use(w.factory, api.ConfigMaps(""), nil))
			rig.Must(t, clientgo.Use(w.factory, api.Nodes(), nil))
			w.put("kube-system/a=1")
			_, err := api.Nodes().Create(t.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}}, metav1.CreateOptions{})
			rig.Must(t, err)
			w.start()
			rig.Settle(10 * time.Second)
			kinds := w.factory.Core().V1()
			expect(t, "[] [node]", kinds.ConfigMaps().Informer().GetStore().ListKeys(), kinds.Nodes().Informer().GetStore().ListKeys())
			expect(t, "false true", kinds.ConfigMaps().Informer().HasSynced(), logged.takeCount("a client for that namespace") > 0)
		})
	}
}

// shardedFactory acts like a factory with WithShardSelector, which client-go lacks before 0.38.
type shardedFactory struct {
	informers.SharedInformerFactory
	selector sharding.Selector
}

func (f shardedFactory) InformerFor(example runtime.Object, newInformer internalinterfaces.NewInformerFunc) cache.SharedIndexInformer {
	informer := f.SharedInformerFactory.InformerFor(example, newInformer)
	_ = informer.(interface{ SetShardSelector(sharding.Selector) error }).SetShardSelector(f.selector)
	return informer
}

func TestUse_refusesAShardSelector(t *testing.T) {
	half := sharding.NewSelector(sharding.ShardRangeRequirement{Key: "object.metadata.uid", Start: "0x0000000000000000", End: "0x8000000000000000"})
	for _, b := range backends {
		runInBubble(t, b.name, func(t *testing.T) {
			const text = "shard selectors are not supported"
			w := newWorld(t, b, true)
			api := w.client.CoreV1()
			w.factory = informers.NewSharedInformerFactory(w.client, 0)
			rig.Must(t, clientgo.Use(shardedFactory{w.factory, sharding.Everything()}, api.Pods(""), nil))
			err := clientgo.Use(shardedFactory{w.factory, half}, api.ConfigMaps(""), nil)
			if !strings.Contains(fmt.Sprint(err), text) {
				t.Errorf("got %v; want %s", err, text)
			}
			w.put("a=1")
			w.start()
			rig.Settle(10 * time.Second)
			informer := w.factory.Core().V1().ConfigMaps().Informer()
			expect(t, "[] false true", informer.GetStore().ListKeys(), informer.HasSynced(), logged.takeCount(text) > 0)
		})
	}
}

func TestUse_logsOnceIfItCannotShowOwnWrites(t *testing.T) {
	const text = "only when the watch brings them"
	onBoth(t, backends, func(w *world) {
		w.start()
		time.Sleep(time.Hour)
		want := "0"
		if w.isUnwrapped {
			want = "1"
		}
		expect(w, want, logged.takeCount(text))
	})
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, wrapped[0], true)
		type wrapper struct{ typedcorev1.PodInterface }
		rig.Must(t, clientgo.Use(w.factory, wrapper{w.client.CoreV1().Pods("")}, nil))
		w.start()
		expect(t, "1 true", logged.takeCount(text), w.factory.Core().V1().Pods().Informer().HasSynced())
	})
}
