package main

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/suites/bench/internal/rollouts"
	"github.com/gocampus/hark/suites/real/cluster"
)

const (
	rolloutsPerApp = 6
	watchLag       = 200 * time.Millisecond
)

// strategies has the strategy of each side's app, by namespace.
var strategies = map[string]appsv1.DeploymentStrategyType{
	"recreate": appsv1.RecreateDeploymentStrategyType,
	"rolling":  appsv1.RollingUpdateDeploymentStrategyType,
}

// outcome is what the rollouts of one side have cost.
type outcome struct{ conflicts, needlessPods, podRelists int64 }

// A real server rules out virtual time, so the test compares only counts.
func TestControllers_convergeUnderLateWatchesAndRelists(t *testing.T) {
	klog.SetLogger(logr.Discard()) // the controllers log each retry as an error
	server := cluster.Start(t, cluster.Options{})
	user := kubernetes.NewForConfigOrDie(server.Config())
	for name := range strategies {
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
		_, err := user.CoreV1().Namespaces().Create(t.Context(), namespace, metav1.CreateOptions{})
		must(t, err)
	}
	startKubelet(t, user)

	// All sides run at once, so that the machine is equally busy for them.
	ways := []string{rollouts.ClientGo, rollouts.Hark, rollouts.HarkList}
	outcomes := make([]outcome, len(ways))
	var running sync.WaitGroup
	for i, way := range ways {
		running.Go(func() {
			t.Run(way, func(t *testing.T) { outcomes[i] = runSide(t, server.Config(), user, way) })
		})
	}
	running.Wait()
	if t.Failed() {
		return
	}

	peer := outcomes[0]
	for i, got := range outcomes {
		t.Logf("%s: %+v", ways[i], got)
		if got.podRelists == 0 {
			t.Errorf("%s never had to list the pods again", ways[i])
		}
		if got.conflicts > peer.conflicts || got.needlessPods > peer.needlessPods {
			t.Errorf("%s has more conflicts or needless pods than client-go", ways[i])
		}
	}
}

// runSide rolls out the apps of one side, and waits for each rollout.
func runSide(t *testing.T, config *rest.Config, user kubernetes.Interface, way string) outcome {
	ctx := t.Context()
	var expiry watchExpiry
	network := flaky.New(flaky.Options{WatchLag: func() time.Duration { return watchLag }})
	flaky.Install(config, network.Wrap)
	flaky.Install(config, flaky.Intercept(expiry.intercept))
	side, err := rollouts.Start(ctx, config, way, startControllers)
	must(t, err)

	var apps []*rollouts.App
	for namespace, strategy := range strategies {
		app := &rollouts.App{Client: user, Namespace: namespace, Name: side.Name}
		must(t, app.Create(ctx, strategy))
		waitUntilConverged(t, app)
		apps = append(apps, app)
	}

	for n := range rolloutsPerApp {
		for _, app := range apps {
			must(t, app.RollOut(ctx))
		}

		// Every other rollout loses its watches, each one at a later step.
		if n%2 == 1 {
			time.Sleep(time.Duration(n+1) * watchLag)
			for _, stream := range network.Streams() {
				expiry.expire(stream)
			}
		}

		for _, app := range apps {
			waitUntilConverged(t, app)
		}
	}

	needed := int64(len(apps) * (1 + rolloutsPerApp) * rollouts.Replicas)
	created := side.CreatedPods.Load()
	if created < needed {
		t.Errorf("%d pods were created, but the rollouts need %d", created, needed)
	}
	return outcome{side.Conflicts.Load(), created - needed, expiry.podRelists.Load()}
}

// watchExpiry makes informers list again.
type watchExpiry struct {
	paths      sync.Map // of the watches that have expired, until their informers try again
	podRelists atomic.Int64
}

// expire breaks a watch, so that it cannot be resumed.
func (e *watchExpiry) expire(stream *flaky.Stream) {
	e.paths.Store(stream.URL.Path, true)
	stream.Break()
}

func (e *watchExpiry) intercept(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	if !r.URL.Query().Has("watch") {
		return next.RoundTrip(r)
	}
	if _, hasExpired := e.paths.LoadAndDelete(r.URL.Path); !hasExpired {
		return next.RoundTrip(r)
	}

	if strings.HasSuffix(r.URL.Path, "/pods") {
		e.podRelists.Add(1)
	}
	return flaky.Refuse(r, http.StatusGone, metav1.StatusReasonExpired), nil
}

func waitUntilConverged(t *testing.T, app *rollouts.App) {
	t.Helper()
	must(t, app.WaitUntil(t.Context(), func(ctx context.Context) error {
		if err := app.CheckStatus(ctx); err != nil {
			return err
		}
		return checkEndpoints(ctx, app)
	}))
}

// checkEndpoints returns an error unless the app has the right number of pods,
// and exactly those are its endpoints.
func checkEndpoints(ctx context.Context, app *rollouts.App) error {
	pods, err := app.Client.CoreV1().Pods(app.Namespace).List(ctx, app.ListOptions())
	if err != nil {
		return err
	}
	var want []string
	for _, pod := range pods.Items {
		want = append(want, pod.Status.PodIP)
	}

	list, err := app.Client.DiscoveryV1().EndpointSlices(app.Namespace).List(ctx, app.ListOptions())
	if err != nil {
		return err
	}
	var got []string
	for _, slice := range list.Items {
		for _, endpoint := range slice.Endpoints {
			got = append(got, endpoint.Addresses...)
		}
	}

	slices.Sort(want)
	slices.Sort(got)
	if len(want) != rollouts.Replicas || !slices.Equal(got, want) {
		return fmt.Errorf("the pods have the addresses %q, and the endpoints %q", want, got)
	}
	return nil
}

// startKubelet gives each new pod an address, and makes it ready.
func startKubelet(t *testing.T, client kubernetes.Interface) {
	const status = `{"status": {"phase": "Running", "podIP": %q,
		"conditions": [{"type": "Ready", "status": "True"}]}}`
	ctx := t.Context()
	address := netip.MustParseAddr("10.1.0.0")
	runPod := func(object any) {
		pod := object.(*corev1.Pod)
		address = address.Next()
		_, err := client.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.MergePatchType,
			fmt.Appendf(nil, status, address), metav1.PatchOptions{}, "status")

		isObsolete := apierrors.IsNotFound(err) || ctx.Err() != nil
		if err != nil && !isObsolete {
			t.Errorf("running the pod %s: %v", pod.Name, err)
		}
	}

	factory := informers.NewSharedInformerFactory(client, 0)
	pods := factory.Core().V1().Pods().Informer()
	_, err := pods.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: runPod})
	must(t, err)
	factory.Start(ctx.Done())
	t.Cleanup(factory.Shutdown)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
