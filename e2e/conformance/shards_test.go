package conformance

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/e2e/cluster"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/protocol"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

func TestShardedWatches_divideTheTrafficOfARealServer(t *testing.T) {
	c := cluster.Start(t, cluster.Options{APIServerArgs: []string{"--feature-gates=ShardedListAndWatch=true"}})
	config := c.Config()
	config.QPS = -1
	api := kubernetes.NewForConfigOrDie(config)
	client, err := kube.New(config, kube.Options{})
	tenants{t, api}.check(nil, err)
	var names []string
	for n := range 250 { // so that a list has enough objects of the other replica
		names = append(names, fmt.Sprint("tenant-", n))
		tenants{t, api}.create(names[n])
	}
	t.Run("the longest selector", func(t *testing.T) { checkLongestSelector(tenants{t, api}, client, names) })
	t.Run("a custom resource", func(t *testing.T) { checkCustomResource(tenants{t, api}, client) })
	t.Run("two replicas", func(t *testing.T) { checkTwoReplicas(tenants{t, api}, client, names) })
}

func checkLongestSelector(s tenants, client *kube.Client, names []string) {
	ctx := s.t.Context()
	kind, err := kube.KindOf[corev1.ConfigMap](ctx, client)
	s.check(nil, err)
	source := listwatch.New(client, kind, kube.SourceOptions{FieldSelector: "metadata.name=a"})
	if canOmit, err := source.CanOmit(ctx, hark.Key{Namespace: names[0], Name: "a"}); !canOmit {
		s.t.Fatalf("CanOmit is false: %v", err)
	}
	omit := slices.Clone(names[1:])
	for n := len(omit); n < protocol.MaxOmitted; n++ {
		omit = append(omit, fmt.Sprint("missing-", n))
	}
	start := time.Now()
	list, err := source.List(ctx, protocol.ListOptions{Omit: omit})
	s.check(nil, err)
	defer list.Close()
	var listed []string
	for object, err := list.Next(); err != io.EOF; object, err = list.Next() {
		s.check(nil, err)
		listed = append(listed, object.Key().Clone().Namespace)
	}
	s.t.Logf("the list took %v", time.Since(start))
	if !slices.Equal(listed, names[:1]) {
		s.t.Errorf("listed %v; want %v", listed, names[:1])
	}
}

// A list of custom resources does not say that the server has applied its shard selector.
func checkCustomResource(s tenants, client *kube.Client) {
	ctx := s.t.Context()
	gvk := schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Shard"}
	definition := []byte(`{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"shards.example.com"},
		"spec":{"group":"example.com","scope":"Namespaced","names":{"kind":"Shard","plural":"shards"},
		"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}`)
	post := func(path string, body []byte) error {
		return s.api.RESTClient().Post().AbsPath(path).SetHeader("Content-Type", "application/json").Body(body).Do(ctx).Error()
	}
	s.check(nil, post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition))
	var reason error
	for start := time.Now(); time.Since(start) < time.Minute; time.Sleep(100 * time.Millisecond) {
		_ = post("/apis/example.com/v1/namespaces/default/shards", []byte(`{"apiVersion":"example.com/v1","kind":"Shard","metadata":{"name":"a"}}`))
		kind, err := client.DiscoverKind(ctx, gvk)
		reason = err
		if err != nil {
			continue
		}
		canOmit, err := listwatch.New(client, kind, kube.SourceOptions{}).CanOmit(ctx, hark.Key{Namespace: "default", Name: "a"})
		if canOmit {
			return
		}
		reason = err
	}
	s.t.Errorf("CanOmit stays false: %v", reason)
}

func checkTwoReplicas(s tenants, client *kube.Client, names []string) {
	var values sync.Map // the last one that was reconciled in each namespace
	var controllers []hark.Runnable
	var running sync.WaitGroup
	s.t.Cleanup(running.Wait)
	quiet := slog.New(slog.DiscardHandler)
	for range 2 {
		elector, err := replicas.New(client, replicas.Options{
			Name: "sharded", Namespace: "default", Shards: 8, ByNamespace: true, DivideCache: true, Logger: quiet,
		})
		s.check(nil, err)
		controller := hark.New(client, hark.Options[corev1.ConfigMap]{
			Replicas: elector, FieldSelector: "metadata.name=a", Logger: quiet,
			Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
				if m == nil {
					s.t.Errorf("%s is given as gone", k)
				} else {
					values.Store(k.Namespace, m.Data["v"])
				}
				return hark.Result{}, nil
			},
		})
		controllers = append(controllers, controller)
		running.Go(func() { _ = hark.Run(s.t.Context(), controller) })
	}
	events := func() (sum int) {
		for _, controller := range controllers {
			if informers := controller.Status().Informers; len(informers) > 0 {
				sum += int(informers[0].Reflector.Counts.Events)
			}
		}
		return sum
	}
	deadline := time.Now().Add(3 * time.Minute)
	changeAll := func(value string) (received int) {
		before := events()
		patch := fmt.Appendf(nil, `{"data":{"v":%q}}`, value)
		for _, name := range names {
			s.check(s.api.CoreV1().ConfigMaps(name).Patch(s.t.Context(), "a", types.MergePatchType, patch, metav1.PatchOptions{}))
		}
		isBehind := func(name string) bool {
			seen, _ := values.Load(name)
			return seen != value
		}
		for slices.ContainsFunc(names, isBehind) && time.Now().Before(deadline) {
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second) // for the events that nobody needs
		if time.Now().After(deadline) {
			s.t.Fatalf("%d events for %d changes; some may be lost", events()-before, len(names))
		}
		return events() - before
	}
	isDivided := func() bool {
		isAlone := func(c hark.Runnable) bool { return c.Status().Informers[0].Objects == len(names) }
		return !slices.ContainsFunc(controllers, isAlone)
	}
	start := time.Now()
	for round := 0; changeAll(fmt.Sprint(round)) != len(names) || !isDivided(); {
		round++
	}
	s.t.Logf("each change reaches one replica after %v", time.Since(start))

	for n := range 8 { // no selector knows these
		names = append(names, fmt.Sprint("late-", n))
		s.create(fmt.Sprint("late-", n))
	}
	changeAll("last")
}
