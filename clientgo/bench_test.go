package clientgo_test

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// cacheAfterDeletions returns an informer with 4,000 objects, whose process has
// deleted some others. The store remembers these deletions without a time limit.
func cacheAfterDeletions(b *testing.B, deletions int) coreinformers.ConfigMapInformer {
	server := harktest.StartWith(b, harktest.Options{InMemory: true})
	for n := range 4000 + deletions {
		rig.Must(b, server.Preload(contract.Object(fmt.Sprintf("web-%d=%d", n, n/10))))
	}

	client := kubernetes.NewForConfigOrDie(server.Config())
	factory := informers.NewSharedInformerFactory(client, 0)
	clientgo.Use(factory.Core().V1().ConfigMaps(), client.CoreV1().ConfigMaps)
	factory.Start(b.Context().Done())
	b.Cleanup(factory.Shutdown)
	factory.WaitForCacheSync(b.Context().Done())

	for n := range deletions {
		name := fmt.Sprint("web-", 4000+n)
		rig.Must(b, client.CoreV1().ConfigMaps("default").Delete(b.Context(), name, metav1.DeleteOptions{}))
	}
	return factory.Core().V1().ConfigMaps()
}

// The ratio compares a lister's list after 100 deletions with one without any. It
// should stay below 1.5.
func BenchmarkLister_afterDeletions(b *testing.B) {
	selector := labels.SelectorFromSet(labels.Set{"v": "7"})
	timeList := func(i coreinformers.ConfigMapInformer) time.Duration {
		began := time.Now()
		must.Get(i.Lister().ConfigMaps("default").List(selector))
		return time.Since(began)
	}

	untouched, pruned := cacheAfterDeletions(b, 0), cacheAfterDeletions(b, 100)
	var without, with time.Duration
	for b.Loop() {
		without += timeList(untouched)
		with += timeList(pruned)
	}
	b.ReportMetric(float64(with)/float64(without), "ratio")
}

func BenchmarkList_forNothing(b *testing.B) {
	indexer := cacheAfterDeletions(b, 0).Informer().GetIndexer()
	for b.Loop() {
		must.Get(clientgo.List[corev1.ConfigMap](indexer, "default", labels.Nothing()))
	}
}
