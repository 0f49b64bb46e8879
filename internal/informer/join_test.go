package informer_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/placement"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// freezer can stop the data of the responses for all namespaces that are open. Later requests work.
type freezer struct {
	http.RoundTripper
	freezes atomic.Int32
}

// WrappedRoundTripper lets the client close its idle connections.
func (f *freezer) WrappedRoundTripper() http.RoundTripper { return f.RoundTripper }

func (f *freezer) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := f.RoundTripper.RoundTrip(r)
	if err == nil && r.URL.Path == "/api/v1/configmaps" {
		before := f.freezes.Load()
		response.Body = freezingBody{response.Body, r.Context(), func() bool { return f.freezes.Load() > before }}
	}
	return response, err
}

type freezingBody struct {
	io.ReadCloser
	ctx      context.Context
	isFrozen func() bool
}

func (b freezingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.isFrozen() {
		<-b.ctx.Done()
		return 0, b.ctx.Err()
	}
	return n, err
}

func TestScope_showsNoOlderStateOfANamespaceThatMovesToALateWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		put := func(k watch.Key) {
			if err := server.Put(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: k.Namespace, Name: k.Name}}); err != nil {
				t.Fatal(err)
			}
		}
		var names []string
		for n := range placement.MaxOwnWatches + 2 {
			names = append(names, fmt.Sprint("ns-", n))
			put(watch.Key{Namespace: names[n], Name: "first"})
		}
		var network freezer
		config := server.Config()
		config.Wrap(func(next http.RoundTripper) http.RoundTripper {
			network.RoundTripper = next
			return &network
		})
		client, err := kube.New(config, kube.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.CloseIdle)
		kind, err := kube.KindOf[corev1.ConfigMap](t.Context(), client)
		if err != nil {
			t.Fatal(err)
		}
		scope := informer.NewNamespaceSet("of the test")
		i := informer.New(listwatch.New(client, kind, kube.SourceOptions{}), informer.Options{Scope: informer.Scope{Namespaces: scope}})
		go func() { _ = i.Run(t.Context()) }()
		setScope := func(names []string) {
			scope.Set(names)
			time.Sleep(5 * time.Second)
		}
		setScope(names[:1]) // it gets a watch of its own
		setScope(names)     // the others share one

		network.freezes.Add(1)
		k := watch.Key{Namespace: names[0], Name: "second"}
		put(k)
		time.Sleep(time.Second)
		if _, found := i.Store().Get(k); !found {
			t.Fatalf("the watch of the namespace has not brought %s", k)
		}
		setScope(names[1:])
		setScope(names)

		end, unreadable := i.BeginRead(k.Namespace)
		if unreadable != nil {
			t.Fatal(unreadable)
		}
		defer end()
		if _, found := i.Store().Get(k); !found {
			t.Errorf("the store lacks %s after the return of its namespace", k)
		}
	})
}
