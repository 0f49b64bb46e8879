package outage

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/connrotation"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// Both sides run at the same time, so a slow machine hits them alike.
func TestOutagesOnARealServer(t *testing.T) {
	randtest.SkipIfShort(t)
	if os.Getenv("KUBEBUILDER_ASSETS") == "" {
		t.Skip("KUBEBUILDER_ASSETS is not set; make outages-real sets it")
	}
	server := envtest.Environment{UseExistingCluster: new(false), ControlPlaneStartTimeout: 2 * time.Minute}
	config := must.Get(server.Start())
	t.Cleanup(func() { check(server.Stop()) })

	for _, s := range []shape{{namespaces: 40, qps: 5, burst: 10}, {namespaces: 200, qps: 20, burst: 30}} {
		for _, length := range []time.Duration{time.Second, 5 * time.Second} {
			t.Run(fmt.Sprintf("%d-informers/refused-%v", s.informers(), length), func(t *testing.T) {
				var peer, hark result
				var running sync.WaitGroup
				running.Go(func() { peer = leadThroughRefusals(t, config, s, clientGo, length) })
				running.Go(func() { hark = leadThroughRefusals(t, config, s, harkClientGo, length) })
				running.Wait()

				t.Logf("slowest write: %v, and %v on the peer; Leases lost: %d, and %d on the peer",
					hark.writeWait, peer.writeWait, hark.leasesLost, peer.leasesLost)
				if hark.leasesLost > peer.leasesLost || hark.writeWait > peer.writeWait+3*time.Second {
					t.Fail()
				}
			})
		}
	}
}

// leadThroughRefusals runs a leader whose informers, writes and Lease share one
// clientset. The result has leasesLost, and the slowest whole write as writeWait.
func leadThroughRefusals(t *testing.T, config *rest.Config, s shape, side side, length time.Duration) (r result) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	config = rest.CopyConfig(config)
	config.QPS = s.qps
	config.Burst = s.burst
	refuseFor := installRefusals(config)
	newInformer := toolscache.NewSharedIndexInformer
	if side == harkClientGo {
		newInformer = clientgo.NewSharedIndexInformer
	}
	api := kubernetes.NewForConfigOrDie(config)

	var synced []toolscache.InformerSynced
	for n := range s.informers() {
		pods := api.CoreV1().Pods(fmt.Sprint("team-", n))
		i := newInformer(clientgo.ListWatch(pods, nil), &corev1.Pod{}, 0, nil)
		running.Go(func() { i.RunWithContext(ctx) })
		synced = append(synced, i.HasSynced)
	}
	toolscache.WaitForCacheSync(ctx.Done(), synced...)

	var lost atomic.Int32
	lease := fmt.Sprintf("%s-%d-%v", side, s.namespaces, length)
	running.Go(func() { lead(ctx, api, lease, func() { lost.Add(1) }) })
	time.Sleep(7 * time.Second)
	refuseFor(length)

	for range 20 {
		began := time.Now()
		object := &corev1.ConfigMap{GenerateName: "written-"}
		if _, err := api.CoreV1().ConfigMaps("default").Create(ctx, object, metav1.CreateOptions{}); err != nil {
			t.Errorf("%s: %v", side, err)
		}
		r.writeWait = max(r.writeWait, time.Since(began).Round(time.Millisecond))
		time.Sleep(time.Second)
	}
	r.leasesLost = int(lost.Load())
	return r
}

// installRefusals returns a function that closes the connections of config, and
// refuses new ones for some time, as a load balancer does while it restarts.
func installRefusals(config *rest.Config) (refuseFor func(time.Duration)) {
	var isDown atomic.Bool
	dialer := connrotation.NewDialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		if isDown.Load() {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	})
	config.Dial = dialer.DialContext

	return func(length time.Duration) {
		isDown.Store(true)
		dialer.CloseAll()
		time.Sleep(length)
		isDown.Store(false)
	}
}
