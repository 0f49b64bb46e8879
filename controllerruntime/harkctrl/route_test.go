package harkctrl_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestIndexer_letsClientgoListDecodeOnlyWhatMatches(t *testing.T) {
	const count = 1000
	var indexer toolscache.Indexer
	inWorld(t, func(w *world) {
		for n := range count {
			object := rig.ConfigMap(fmt.Sprint("o", n))
			object.Labels = map[string]string{"app": object.Name}
			w.check(w.server.Put(object))
		}
		mgr := w.newManager(ctrl.Options{})
		w.start(mgr)
		informer := must.Get(mgr.GetCache().GetInformer(w.Context(), &corev1.ConfigMap{}))
		indexer = informer.(toolscache.SharedIndexInformer).GetIndexer()
	})

	list := func() {
		found := must.Get(clientgo.List[corev1.ConfigMap](indexer, "default", labels.Set{"app": "o7"}.AsSelector()))
		rig.WantEqual(t, len(found), 1)
	}
	list() // builds the index of labels
	heaptest.Collect()

	const objectSize = 300 // less than that of a decoded ConfigMap
	got := heaptest.Allocated(list)
	t.Logf("%d bytes", got)
	if got > count*objectSize/10 {
		t.Errorf("a list of one in %d objects allocates %d bytes", count, got)
	}
}
