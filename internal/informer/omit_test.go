package informer_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/protocol"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// dividedInformer has the first 20 namespaces of a server with sharded watches. The others are elsewhere while
// isDivided is set.
type dividedInformer struct {
	*informer.Informer
	t         *testing.T
	server    *harktest.Server
	names     []string
	isDivided atomic.Bool
}

const ownNamespaces = 20 // enough for a shared watch

func startDivided(t *testing.T, namespaces int) *dividedInformer {
	d := &dividedInformer{t: t, server: harktest.StartWith(t, harktest.Options{InMemory: true, ShardSelectors: true})}
	for n := range namespaces {
		d.names = append(d.names, fmt.Sprint("ns-", n))
		d.put(d.names[n], "first")
	}
	client, err := kube.New(d.server.Config(), kube.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.CloseIdle)
	kind, err := kube.KindOf[corev1.ConfigMap](t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	d.isDivided.Store(true)
	scope := informer.NewScope(informer.ScopeOptions{IsElsewhere: func(namespace string) bool {
		return d.isDivided.Load() && !slices.Contains(d.names[:ownNamespaces], namespace)
	}})
	scope.Set(d.names[:ownNamespaces])
	d.Informer = informer.NewScoped(listwatch.New(client, kind, kube.SourceOptions{}), scope, informer.Options{})
	go func() { _ = d.Run(t.Context()) }()
	time.Sleep(30 * time.Minute) // the first watch has ended
	return d
}

func (d *dividedInformer) put(namespace, name string) {
	if err := d.server.Put(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}); err != nil {
		d.t.Fatal(err)
	}
}

func TestScope_followsANamespaceThatItsWatchHasOmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := startDivided(t, ownNamespaces+1)
		d.isDivided.Store(false)
		d.Scope().Set(d.names)
		time.Sleep(time.Second)
		k := watch.Key{Namespace: d.names[ownNamespaces], Name: "second"}
		d.put(k.Namespace, k.Name)
		time.Sleep(time.Second)
		if _, found := d.Store().Get(k); !found {
			t.Errorf("the store lacks %s", k)
		}
	})
}

func TestScope_omitsNoMoreNamespacesThanAServerReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const surplus = 50
		d := startDivided(t, ownNamespaces+protocol.MaxOmitted+surplus)
		before := d.Status().Reflector.Counts.Events
		for _, namespace := range d.names {
			d.put(namespace, "second")
		}
		time.Sleep(time.Second)
		if events := d.Status().Reflector.Counts.Events - before; events != ownNamespaces+surplus {
			t.Errorf("%d events; want %d", events, ownNamespaces+surplus)
		}
		if omitted := d.Watches()[0].Omitted; omitted != protocol.MaxOmitted {
			t.Errorf("the status has %d omitted namespaces; want %d", omitted, protocol.MaxOmitted)
		}
		for _, r := range d.server.Requests() {
			if length := len(r.Query.Get("shardSelector")); length > 100_000 {
				t.Fatalf("a shard selector has %d characters", length)
			}
		}
	})
}
