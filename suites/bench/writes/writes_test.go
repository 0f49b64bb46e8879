//go:build unix

// Package writes compares three ways to keep the children of an object, on a real
// API server: hark.Apply, an unconditional server-side apply, and controller-runtime's
// CreateOrPatch. Run it with "make bench-writes".
package writes

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/suites/real/cluster"
)

// owners is the number of ConfigMaps of each side. Each owns a Deployment and a Service.
const owners = 200

// A side runs a controller until ctx ends.
type side func(ctx context.Context, config *rest.Config, w *work) error

// work is the task of one process, from its start until it is idle.
type work struct {
	namespace string
	image     string
	rounds    int // how often each owner is reconciled at least

	mu       sync.Mutex
	counts   map[string]int // the successful reconciles, by owner
	finished int            // the owners that have had all their rounds
	last     time.Time      // when the last reconcile ended
}

// record records the result of a reconcile, and returns its RequeueAfter.
func (w *work) record(owner string, err error) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = time.Now()
	if err != nil {
		return 0
	}

	w.counts[owner]++
	if w.counts[owner] < w.rounds {
		return time.Nanosecond
	}
	if w.counts[owner] == w.rounds {
		w.finished++
	}
	return 0
}

// idleTime is the pause after which no further reconcile is expected from the events
// of the controller's own writes.
const idleTime = 500 * time.Millisecond

func (w *work) isDone() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.finished == owners && time.Since(w.last) > idleTime
}

// perform starts a controller, and stops it when it has done the work.
func perform(b *testing.B, run side, config *rest.Config, w *work) {
	ctx, stop := context.WithTimeout(b.Context(), 5*time.Minute)
	defer stop()
	w.counts = map[string]int{}
	go func() {
		for ctx.Err() == nil && !w.isDone() {
			time.Sleep(idleTime / 10)
		}
		stop()
	}()

	rig.Must(b, run(ctx, config, w))
	if !w.isDone() {
		b.Fatal("the controller has not finished its work")
	}
}

func BenchmarkWrites(b *testing.B) {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	ctrl.SetLogger(logr.Discard())
	c := cluster.Start(b, cluster.Options{
		Servers:       os.Getenv("KUBEBUILDER_ASSETS"),
		APIServerArgs: []string{"--service-cluster-ip-range=10.0.0.0/16"},
	})
	admin := kubernetes.NewForConfigOrDie(c.Config())

	var writes atomic.Int64
	config := c.Config()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return writeCounter{next, &writes} })

	for i, s := range []struct {
		name string
		run  side
	}{
		{"hark.Apply", onHark(applyIfNeeded)},
		{"CreateOrPatch", onControllerRuntime},
		{"unconditional", onHark(applyAlways)},
	} {
		namespace := fmt.Sprint("side-", i)
		version := 0
		image := func() string { return fmt.Sprint("nginx:1.", version) }
		createOwners(b, admin, namespace)
		perform(b, s.run, config, &work{namespace: namespace, image: image(), rounds: 1})

		for _, task := range []struct {
			name      string
			rounds    int
			isUpgrade bool // each Deployment gets another image
		}{
			{name: "restart", rounds: 1},
			{name: "ten-rounds", rounds: 10},
			{name: "upgrade", rounds: 1, isUpgrade: true},
		} {
			b.Run(task.name+"/"+s.name, func(b *testing.B) {
				writes.Store(0)
				serverBefore := serverCPU(b, admin)
				ownBefore := ownCPU(b)
				for b.Loop() {
					if task.isUpgrade {
						version++
					}
					perform(b, s.run, config, &work{namespace: namespace, image: image(), rounds: task.rounds})
				}

				n := float64(b.N)
				b.ReportMetric(0, "ns/op") // most of it is idleTime
				b.ReportMetric(float64(writes.Load())/n, "writes/op")
				b.ReportMetric(float64((ownCPU(b)-ownBefore).Milliseconds())/n, "cpu-ms/op")
				b.ReportMetric(float64((serverCPU(b, admin)-serverBefore).Milliseconds())/n, "server-cpu-ms/op")
			})
		}
	}
}

func createOwners(b *testing.B, api kubernetes.Interface, namespace string) {
	_, err := api.CoreV1().Namespaces().Create(b.Context(),
		&corev1.Namespace{Name: namespace}, metav1.CreateOptions{})
	rig.Must(b, err)

	for i := range owners {
		owner := &corev1.ConfigMap{Name: fmt.Sprint("site-", i)}
		_, err := api.CoreV1().ConfigMaps(namespace).Create(b.Context(), owner, metav1.CreateOptions{})
		rig.Must(b, err)
	}
}

type writeCounter struct {
	next  http.RoundTripper
	count *atomic.Int64
}

func (c writeCounter) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Method != http.MethodGet {
		c.count.Add(1)
	}
	return c.next.RoundTrip(request)
}

func ownCPU(b *testing.B) time.Duration {
	var usage syscall.Rusage
	rig.Must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

var cpuMetric = regexp.MustCompile(`(?m)^process_cpu_seconds_total (\S+)$`)

// serverCPU returns the CPU time of kube-apiserver, without that of etcd.
func serverCPU(b *testing.B, api *kubernetes.Clientset) time.Duration {
	metrics, err := api.RESTClient().Get().AbsPath("/metrics").DoRaw(b.Context())
	rig.Must(b, err)
	match := cpuMetric.FindSubmatch(metrics)
	if match == nil {
		b.Fatal("the server does not report its CPU time")
	}

	seconds, err := strconv.ParseFloat(string(match[1]), 64)
	rig.Must(b, err)
	return time.Duration(seconds * float64(time.Second))
}
