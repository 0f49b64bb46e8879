package integration

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// sharing is an informer of ConfigMaps whose scope can have enough namespaces
// for a shared watch. Each namespace has a ConfigMap named "first".
type sharing struct {
	*informer.Informer
	t       *testing.T
	server  *harktest.Server
	network *flaky.Network
	names   []string
	scope   *scope.NamespaceSet
}

func startSharing(t *testing.T, interceptors ...flaky.Interceptor) *sharing {
	s := &sharing{
		t:      t,
		server: harktest.StartWith(t, harktest.Options{InMemory: true}),
		scope:  scope.NewNamespaceSet("of the test"),
	}
	for n := range placement.MaxOwnWatches + 2 {
		s.names = append(s.names, fmt.Sprint("ns-", n))
		rig.Must(t, s.server.Put(configMap(watch.Key{Namespace: s.names[n], Name: "first"})))
	}

	config := s.server.Config()
	s.network = flaky.New(flaky.Options{})
	config.Wrap(s.network.Wrap)
	for _, intercept := range interceptors {
		config.Wrap(flaky.Intercept(intercept))
	}
	client := rig.Connect(t, config)
	kind, err := kube.KindOf[corev1.ConfigMap](t.Context(), client)
	rig.Must(t, err)

	s.Informer = informer.New(
		listwatch.New(client, kind, listwatch.Options{}),
		informer.Options{Scope: scope.Scope{Namespaces: s.scope}},
	)
	go func() { _ = s.Run(t.Context()) }()
	return s
}

func configMap(k watch.Key) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: k.Namespace, Name: k.Name}
}

// freezeSharedWatch stops the data of the open watch for all namespaces. Later requests work.
func (s *sharing) freezeSharedWatch() {
	for _, stream := range s.network.Streams() {
		if stream.URL.Path == "/api/v1/configmaps" {
			stream.Freeze(time.Hour)
		}
	}
}

func (s *sharing) setScope(names []string) {
	s.scope.Set(names)
	time.Sleep(5 * time.Second)
}

// has reports whether the informer has an object. Its namespace must be readable.
func (s *sharing) has(k watch.Key) bool {
	s.t.Helper()
	unreadable := s.Check(informer.Read{Key: k, AsIs: true})
	object, _ := s.Store().Get(k)
	if unreadable != nil {
		s.t.Fatal(unreadable)
	}
	return object != nil
}

func TestScope_showsNoOlderStateOfANamespaceThatMovesToALateWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSharing(t)
		s.setScope(s.names[:1]) // it gets a watch of its own
		s.setScope(s.names)     // the others share one

		s.freezeSharedWatch()
		k := watch.Key{Namespace: s.names[0], Name: "second"}
		rig.Must(t, s.server.Put(configMap(k)))
		time.Sleep(time.Second)
		if !s.has(k) {
			t.Fatalf("the watch of the namespace has not brought %s", k)
		}

		// The namespace leaves and returns, now to the shared watch, which has not
		// seen the new object.
		s.setScope(s.names[1:])
		s.setScope(s.names)
		if !s.has(k) {
			t.Errorf("the store lacks %s after the return of its namespace", k)
		}
	})
}

func TestScope_showsNoDeletedItemOfANamespaceThatReturnsToALateWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSharing(t)
		s.setScope(s.names)

		s.freezeSharedWatch()
		k := watch.Key{Namespace: s.names[0], Name: "first"}
		rig.Must(t, s.server.Delete(t.Context(), configMap(k)))
		s.AddPendingWrite(informer.PendingWrite{
			Key:       k,
			Version:   1,
			IsShownBy: func(o *wire.Object) bool { return o == nil },
		})

		s.setScope(s.names[1:])
		s.setScope(s.names)
		if err := s.Check(informer.Read{Key: k}); err != nil {
			t.Errorf("%s cannot be read: %v", k, err)
		}
		if s.has(k) {
			t.Errorf("%s is back with its namespace", k)
		}
	})
}

func TestScope_takesNoPageForTheWholeListOfAJoiningNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSharing(t, func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if query := r.URL.Query(); query.Get("resourceVersionMatch") == "Exact" {
				query.Set("limit", "1")
				r = r.Clone(r.Context())
				r.URL.RawQuery = query.Encode()
			}
			return next.RoundTrip(r)
		})
		k := watch.Key{Namespace: s.names[0], Name: "second"}
		rig.Must(t, s.server.Put(configMap(k)))
		s.setScope(s.names[1:])
		s.setScope(s.names)
		time.Sleep(time.Minute)

		if !s.has(k) {
			t.Errorf("the store lacks %s, which was on the second page", k)
		}
	})
}
