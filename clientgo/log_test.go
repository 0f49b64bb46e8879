package clientgo_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestInformer_logsThatItIsHarksAndWhetherItShowsWrites(t *testing.T) {
	for want, b := range map[string]backend{
		`"yes`:            {},
		`"no: its client`: {isUnwrapped: true},
		`"no: it needs`:   fakes[0],
	} {
		synctest.Test(t, func(t *testing.T) {
			const isHark = true
			w := newWorld(t, b, isHark)
			var lines record
			log := funcr.New(func(_, line string) { lines.add("%s", line) }, funcr.Options{Verbosity: 2})
			go w.informer.RunWithContext(klog.NewContext(w.Context(), log))
			rig.Settle(time.Hour)

			text := fmt.Sprint(lines.take())
			expect(w, "1 1", strings.Count(text, "populated by Hark's informer"), strings.Count(text, `"readYourWrites"=`+want))
		})
	}
}

func TestInformer_logsOnceIfAListerKeepsMostObjectsDecoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const isHark = true
		w := newWorld(t, fakes[0], isHark)
		for n := range 300 {
			w.put(fmt.Sprint("o", n, "=", n))
		}
		w.start()
		selector := labels.SelectorFromSet(labels.Set{"v": "7"})

		for range 20 {
			expect(w, "[o7=7]", showAll(clientgo.List[corev1.ConfigMap](w.store, "default", selector)))
			time.Sleep(20 * time.Second)
		}
		expect(w, "[]", logged.take())

		for range 20 {
			expect(w, "[o7=7]", showAll(w.lister.ConfigMaps("default").List(selector)))
			time.Sleep(20 * time.Second)
		}
		expect(w, "1", logged.takeCount("clientgo.List"))
	})
}
