package kube_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Handlers get the same objects from a server that selects by namespace and from one that ignores
// the parameter.
func TestPartitions_receiveEachNamespaceOnce(t *testing.T) {
	received := map[bool]int{}
	for _, selects := range []bool{false, true} {
		for _, noStreaming := range []bool{false, true} {
			t.Run(fmt.Sprintf("server selects %t, LIST %t", selects, noStreaming), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					server := harktest.StartWith(t, harktest.Options{InMemory: true, ShardSelectors: selects, NoStreamingLists: noStreaming})
					received[selects] += partitions(t, server)
				})
			})
		}
	}
	if received[true]*2 > received[false] {
		t.Errorf("%d bytes are received where the server selects, %d elsewhere; want less than half of them", received[true], received[false])
	}
}

// partitions runs three informers, one for each partition, and returns how many changes their watches
// have received.
func partitions(t *testing.T, server *harktest.Server) int {
	const n = 3
	namespaces := []string{"default", "kube-system", "shop", "orders", "team-a", "payments", "x", "observability"}
	write := func(data string) {
		for _, namespace := range namespaces {
			m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "m", UID: types.UID(namespace)}, Data: map[string]string{"v": data}}
			if err := server.Put(m); err != nil {
				t.Fatal(err)
			}
		}
	}
	write("1")
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var mu sync.Mutex
	events := map[watch.Key][]watch.EventType{}
	var received atomic.Int64
	config := server.Config()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return configMapCounter{next, &received} })
	var stores []*untyped.Store
	for number := range n {
		client, err := kube.New(config, kube.Options{Partition: number, Partitions: n})
		if err != nil {
			t.Fatal(err)
		}
		kind, err := kube.KindOf[corev1.ConfigMap](ctx, client)
		if err != nil {
			t.Fatal(err)
		}
		source := client.Source(kind, kube.SourceOptions{})
		i := untyped.New(source, untyped.Options{})
		stores = append(stores, i.Store())
		if _, err := i.Handle(func(e untyped.Event) {
			mu.Lock()
			defer mu.Unlock()
			events[e.Key] = append(events[e.Key], e.Type)
		}, untyped.HandlerOptions{}); err != nil {
			t.Fatal(err)
		}
		running.Go(func() { _ = i.Run(ctx) })
	}
	time.Sleep(time.Minute)
	write("2")
	time.Sleep(time.Minute)
	for _, namespace := range namespaces {
		m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "m"}}
		if err := server.Drop(m); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Minute)
	stop()
	running.Wait()
	mu.Lock()
	defer mu.Unlock()
	for _, namespace := range namespaces {
		k := watch.Key{Namespace: namespace, Name: "m"}
		if got := fmt.Sprint(events[k]); got != "[ADDED MODIFIED DELETED]" {
			t.Errorf("%s is reported as %s; want each change once", k, got)
		}
	}
	for k := range maps.Keys(events) {
		if k.Name != "m" && !strings.HasPrefix(k.Name, "kube-") {
			t.Errorf("unexpected %s", k)
		}
	}
	for _, s := range stores {
		if s.Len() != 0 {
			t.Errorf("a store still has %d objects", s.Len())
		}
	}
	return int(received.Load())
}

func TestNew_rejectsAnInvalidShard(t *testing.T) {
	server := harktest.Start(t)
	for _, o := range []kube.Options{{Partition: 1}, {Partition: 3, Partitions: 3}, {Partition: -1, Partitions: 3}, {Partitions: -1}} {
		if _, err := kube.New(server.Config(), o); err == nil {
			t.Errorf("%+v is accepted", o)
		}
	}
}

// configMapCounter counts the bytes of all responses about ConfigMaps.
type configMapCounter struct {
	next  http.RoundTripper
	bytes *atomic.Int64
}

func (c configMapCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := c.next.RoundTrip(r)
	if err == nil && strings.HasSuffix(r.URL.Path, "/configmaps") {
		response.Body = struct {
			io.Reader
			io.Closer
		}{io.TeeReader(response.Body, c), response.Body}
	}
	return response, err
}

func (c configMapCounter) Write(p []byte) (int, error) {
	c.bytes.Add(int64(len(p)))
	return len(p), nil
}
