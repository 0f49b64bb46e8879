// Package rig has what the tests of controllers share: a server in memory, its
// clients, sample objects, controllers that run until the test ends, and records
// of what they do. It is meant for a testing/synctest bubble.
package rig

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/kube"
)

// Quiet logs nothing.
var Quiet = slog.New(slog.DiscardHandler)

// Rig is an API server, together with the client of the process under test.
//
// It matters which of the two a test writes with. Hark sees the responses to
// writes through Client, so its caches show those writes without waiting for
// the watch. The methods of the server, such as Create, bypass Client, so their
// writes look like those of another process.
type Rig struct {
	*harktest.Server
	Client *kube.Client
	t      *testing.T // for the errors and cleanups of further clients
}

// New starts a server in memory, which lasts until the test ends.
func New(t *testing.T) Rig {
	t.Helper()
	return NewWith(t, harktest.Options{InMemory: true})
}

// NewWith is like New for a server with other options.
func NewWith(t *testing.T, o harktest.Options) Rig {
	t.Helper()
	server := harktest.StartWith(t, o)
	return Rig{Server: server, Client: Connect(t, server.Config()), t: t}
}

// Through returns a copy of the rig with a new Client, whose requests pass
// through intercept. The copy has the same server, and stands for another
// process.
func (r Rig) Through(intercept flaky.Interceptor) Rig {
	config := r.Config()
	flaky.Install(config, flaky.Intercept(intercept))
	r.Client = Connect(r.t, config)
	return r
}

// Manager returns a Manager that uses r.Client and logs nothing. It watches the
// given namespaces, or all namespaces if none is given.
func (r Rig) Manager(namespaces ...string) *hark.Manager {
	return r.ManagerWith(hark.ManagerOptions{Namespaces: informer.NamedNamespaces(namespaces...)})
}

// ManagerWith returns a Manager that uses r.Client. It logs nothing unless
// o.Logger is set.
func (r Rig) ManagerWith(o hark.ManagerOptions) *hark.Manager {
	o.Logger = cmp.Or(o.Logger, Quiet)
	return hark.NewManager(r.Client, o)
}

// Clientset returns a typed client without a rate limit. It shares the transport
// of r.Client, so Hark sees the responses to its writes too.
func (r Rig) Clientset() *kubernetes.Clientset {
	config := r.Client.Config()
	config.QPS = -1
	clientset, err := kubernetes.NewForConfigAndClient(config, r.Client.HTTP())
	Must(r.t, err)
	return clientset
}

// Connect returns a client whose connections are closed when the test ends.
func Connect(t *testing.T, config *rest.Config) *kube.Client {
	t.Helper()
	client, err := kube.New(config, kube.Options{})
	Must(t, err)
	t.Cleanup(client.CloseIdle)
	return client
}

// Start runs a controller, a Manager or the like until stop is called or the
// test ends. stop waits for Run and returns its result, which is ignored unless
// the test calls stop itself.
func Start(t *testing.T, runner interface{ Run(context.Context) error }) (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- runner.Run(ctx) }()

	stop = sync.OnceValue(func() error {
		cancel()
		return <-done
	})
	t.Cleanup(func() { _ = stop() })
	return stop
}

// RunFunc is a function that Start can run.
type RunFunc func(context.Context) error

// Run calls f.
func (f RunFunc) Run(ctx context.Context) error { return f(ctx) }

// Settle lets virtual time pass, and then waits until all other goroutines of
// the testing/synctest bubble are blocked.
func Settle(d time.Duration) {
	synctest.Sleep(d)
}

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ConfigMap returns a ConfigMap in the namespace default, without creating it on
// a server. data has keys and values in turn.
func ConfigMap(name string, data ...string) *corev1.ConfigMap {
	m := &corev1.ConfigMap{
		Namespace: "default", Name: name,
		Data: map[string]string{},
	}
	for i := 0; i+1 < len(data); i += 2 {
		m.Data[data[i]] = data[i+1]
	}
	return m
}

// WantError checks that an error contains a text.
func WantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v; want %q", err, want)
	}
}
