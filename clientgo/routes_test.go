package clientgo_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// These are the rows of the guide's table. The peak of memory is low if the
// informer transforms the first objects while the rest of the list is still on its way.
func TestRoutes_differInWhetherTheyHoldAWholeList(t *testing.T) {
	for route, isLow := range map[string]struct{ withStreaming, without bool }{
		"Wrap":                   {true, true},
		"Use":                    {true, true},
		"ListWatch":              {true, true},
		"without WrapConfig":     {true, false},
		"handwritten":            {true, false},
		"Use of a wrapper":       {true, false},
		"ListWatch of a wrapper": {false, false},
	} {
		for _, b := range contract.Wrapped {
			contract.RunInBubble(t, route+"/"+b.Title, func(t *testing.T) {
				w := contract.NewWorld(t, b, contract.Hark)
				for n := range 1000 {
					rig.Must(t, w.Server.Put(rig.ConfigMap(fmt.Sprint("o", n), "text", strings.Repeat("a", 1000))))
				}
				w.Server.Inject(harktest.Fault{BytesPerSecond: 10_000})

				informer := informerByRoute(w, route)
				var hasBegun atomic.Bool
				rig.Must(t, informer.SetTransform(func(object any) (any, error) {
					hasBegun.Store(true)
					return object, nil
				}))
				go informer.RunWithContext(t.Context())
				rig.Settle(50 * time.Second)

				want := isLow.withStreaming
				if b.IsOld {
					want = isLow.without
				}
				contract.Expect(t, fmt.Sprint(want, false), hasBegun.Load(), informer.HasSynced())
			})
		}
	}
}

func informerByRoute(w *contract.World, route string) cache.SharedIndexInformer {
	config := w.Server.Config()
	config.DisableCompression = true
	original := kubernetes.NewForConfigOrDie(config)
	wrapped := kubernetes.NewForConfigOrDie(clientgo.WrapConfig(config)).CoreV1()

	client := wrapped.ConfigMaps("")
	if strings.HasSuffix(route, "of a wrapper") {
		client = struct{ typedcorev1.ConfigMapInterface }{client}
	}

	var lw cache.ListerWatcher
	switch route {
	case "Wrap":
		return harkinformers.Wrap(informers.NewSharedInformerFactory(original, 0)).Core().V1().ConfigMaps().Informer()
	case "Use", "Use of a wrapper":
		// The factory's own client need not come from WrapConfig.
		factory := informers.NewSharedInformerFactory(original, 0)
		rig.Must(w, clientgo.Use(factory, client, nil))
		return factory.Core().V1().ConfigMaps().Informer()
	case "without WrapConfig":
		lw = clientgo.ListWatch(original.CoreV1().ConfigMaps(""), nil)
	case "handwritten":
		lw = cache.NewListWatchFromClient(wrapped.RESTClient(), "configmaps", "", fields.Everything())
	default:
		lw = clientgo.ListWatch(client, nil)
	}
	return clientgo.NewSharedIndexInformer(lw, &corev1.ConfigMap{}, 0, nil)
}
