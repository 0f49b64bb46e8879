package dropin_test

import (
	"runtime"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestInformer_hasOnePointerForOneVersion(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		seen := make(chan any, 100)
		keeper := cache.ResourceEventHandlerFuncs{
			AddFunc: func(obj any) { seen <- obj },
			UpdateFunc: func(old, obj any) {
				seen <- old
				seen <- obj
			},
		}
		read := func() {
			runtime.GC()
			for _, obj := range w.Store.List() {
				seen <- obj
			}
		}

		w.Add(keeper)
		w.Start()

		// With ReadYourWrites, the first read gets the response to the write, and not its event.
		w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Second})
		w.Put("a=1")
		read()
		rig.Settle(time.Minute)
		read()
		w.Add(keeper)
		rig.Settle(2 * contract.ResyncPeriod)
		read()

		pointers := sets.New[any]()
		count := len(seen)
		for range count {
			pointers.Insert(<-seen)
		}
		contract.Expect(w, "1 true", len(pointers), count >= 8)
	})
}
