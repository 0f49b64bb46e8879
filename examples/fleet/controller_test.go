package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

// cluster is a server with the running controller.
type cluster struct {
	*harktest.Server
	t        *testing.T
	registry *prometheus.Registry

	mu  sync.Mutex
	log []string
}

// withCluster runs a test in virtual time.
func withCluster(t *testing.T, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{Server: harktest.StartWith(t, harktest.Options{InMemory: true}), t: t, registry: prometheus.NewRegistry()}
		c.must(c.Register(harktest.Kind{GroupVersionKind: fleetKind}))
		ctx, stop := context.WithCancel(klog.NewContext(t.Context(), funcr.New(c.note, funcr.Options{})))
		client, err := kube.New(c.Config(), kube.Options{})
		c.must(err)
		done := make(chan error)
		go func() { done <- run(ctx, client, c.registry) }()
		time.Sleep(time.Minute)
		test(c)
		stop()
		c.must(<-done)
	})
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) note(_, line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.log = append(c.log, line)
}

// wantLine checks that one line of the log has all parts.
func (c *cluster) wantLine(parts ...string) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, line := range c.log {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
			return
		}
	}
	c.t.Errorf("no line has %q:\n%s", parts, strings.Join(c.log, "\n"))
}

// set creates or changes the Fleet or the Limit "web".
func (c *cluster) set(kind schema.GroupVersionKind, replicas int64, label string) {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(kind)
	object.SetNamespace("default")
	object.SetName("web")
	change := func() {
		object.Object["spec"] = map[string]any{"replicas": replicas}
		object.SetLabels(map[string]string{"round": label})
	}
	if c.Change(c.t.Context(), object, change) != nil {
		change()
		c.must(c.Create(c.t.Context(), object))
	}
}

// wantWrites checks the creations and deletions of pods since the start.
func (c *cluster) wantWrites(creations, deletions int) {
	c.t.Helper()
	counts := map[string]int{}
	for _, r := range c.Requests() {
		if r.Resource == "pods" {
			counts[r.Verb]++
		}
	}
	if counts["create"] != creations || counts["delete"] != deletions {
		c.t.Errorf("the requests for pods are %v; want %d creations and %d deletions", counts, creations, deletions)
	}
}

func TestFleet_scalesExactlyUnderALateWatch(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.Inject(harktest.Fault{Verb: "watch", Resource: "pods", EventDelay: 5 * time.Second})
		scale := func(replicas int64) {
			for round := range 6 { // each change is reconciled before the watch shows any pod
				c.set(fleetKind, replicas, fmt.Sprint(round))
				time.Sleep(500 * time.Millisecond)
			}
			time.Sleep(10 * time.Minute)
		}
		scale(10)
		c.wantWrites(10, 0)
		scale(5)
		c.wantWrites(10, 5)
	})
}

func TestFleet_obeysALimitWhoseDefinitionComesLate(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.set(fleetKind, 10, "")
		time.Sleep(time.Hour)
		c.wantWrites(10, 0)
		c.must(c.Register(harktest.Kind{GroupVersionKind: limitKind}))
		c.set(limitKind, 2, "")
		time.Sleep(40 * time.Second) // Hark asks for a missing kind every 24 to 36 s
		c.wantWrites(10, 8)
		if families, err := c.registry.Gather(); err != nil || len(families) < 20 {
			t.Errorf("%d families of metrics, %v; want at least 20", len(families), err)
		}
	})
}

func TestFleet_keepsItsPodsWhileItsLimitIsNegative(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.must(c.Register(harktest.Kind{GroupVersionKind: limitKind}))
		c.set(fleetKind, 3, "")
		time.Sleep(time.Minute)

		c.set(limitKind, -1, "")
		time.Sleep(time.Minute)
		c.wantWrites(3, 0)
		c.wantLine("the replicas of the Limit are negative")

		c.set(limitKind, 2, "")
		time.Sleep(time.Second)
		c.wantWrites(3, 1)
	})
}

func TestFleet_runsAgainWhenTheNodeOfAPodChanges(t *testing.T) {
	withCluster(t, func(c *cluster) {
		node := &corev1.Node{Name: "node-1"}
		c.must(c.Create(c.t.Context(), node))
		c.set(fleetKind, 1, "")
		time.Sleep(time.Minute)
		pods, err := harktest.List[*corev1.Pod](c.Server, "default")
		c.must(err)
		pods[0].Spec.NodeName = node.Name
		c.must(c.Put(pods[0]))
		time.Sleep(time.Minute)
		c.must(c.Change(c.t.Context(), node, func() { node.Spec.Unschedulable = true }))
		time.Sleep(time.Second)
		c.wantLine(`"placed"`, `"key"="default/web"`, `"cordoned"=true`)
	})
}

func TestFleet_logsAFailureAsAnError(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.Inject(harktest.Fault{Verb: "create", Resource: "pods", Code: 403, Message: "no quota", Times: 2})
		c.set(fleetKind, 1, "")
		time.Sleep(time.Minute)
		c.wantWrites(3, 0)
		c.wantLine(`"reconcile failed"`, `"error"="no quota"`, `"key"="default/web"`)
	})
}
