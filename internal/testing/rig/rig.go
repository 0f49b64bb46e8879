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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

// Rig is a server, together with the client of the process under test. Writes
// through Client are the process's own, which its caches show at once. The
// methods of the server bypass Client, so their writes count as those of
// another process.
type Rig struct {
	*harktest.Server
	Client *kube.Client
	t      *testing.T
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
	return Rig{server, Connect(t, server.Config()), t}
}

// Through returns the rig of another process, whose requests pass an interceptor.
func (r Rig) Through(intercept flaky.Interceptor) Rig {
	config := r.Config()
	flaky.Install(config, flaky.Intercept(intercept))
	r.Client = Connect(r.t, config)
	return r
}

// Manager returns a Manager that logs nothing. Without namespaces it watches all.
func (r Rig) Manager(namespaces ...string) *hark.Manager {
	return r.ManagerWith(hark.ManagerOptions{Namespaces: informer.NamedNamespaces(namespaces...)})
}

// ManagerWith returns a Manager that logs nothing, unless the options have a Logger.
func (r Rig) ManagerWith(o hark.ManagerOptions) *hark.Manager {
	o.Logger = cmp.Or(o.Logger, Quiet)
	return hark.NewManager(r.Client, o)
}

// Clientset returns a client without a rate limit, whose writes are the process's own.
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

// Settle lets time pass, and then waits until all goroutines are blocked.
func Settle(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ConfigMap returns a ConfigMap in the namespace default. data has keys and values in turn.
func ConfigMap(name string, data ...string) *corev1.ConfigMap {
	m := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name},
		Data:       map[string]string{},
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
