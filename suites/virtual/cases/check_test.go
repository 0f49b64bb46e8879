package cases

import (
	"fmt"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// After an outage, the informer lists one object to check whether the server
// was restored from a backup. It must notice the restore even if that check
// fails or is slow at first.
func TestInformer_repeatsTheCheckForARestore(t *testing.T) {
	faults := map[string]harktest.Fault{
		"503":  {Verb: "list", Code: 503, Times: 1},
		"403":  {Verb: "list", Code: 403, Times: 2},
		"429":  {Verb: "list", Code: 429, Times: 2, RetryAfter: time.Second},
		"slow": {Verb: "list", Delay: 3 * time.Second},
	}
	playAll(t, everyWay, faults, func(t *testing.T, w *world, fault harktest.Fault) {
		w.create("a=0")
		i, _ := w.startRecorded(informer.Options{})

		// Raise the informer's version, so that the restored server's is lower.
		for n := range 10 {
			w.set(fmt.Sprint("a=", n+1))
		}
		rig.Settle(time.Minute)

		up := w.GoDown()
		w.delete("a")
		w.Restart(harktest.RestartOptions{Renumber: true})
		rig.Settle(3 * time.Second)
		w.Inject(fault)
		rig.Must(t, up())

		rig.Settle(15 * time.Second)
		expect(t, "store", content(i), "")
	})
}

func TestInformer_followsBySlowListsIfItMayNotWatch(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		w.create("a=0")
		i, _ := w.startRecorded(informer.Options{})

		w.Inject(harktest.Fault{Verb: "watch", Code: 403})
		w.Inject(harktest.Fault{Verb: "list", Delay: 20 * time.Second})
		w.CloseWatches()

		for _, state := range []string{"a=1", "a=2", "a=3"} {
			w.set(state)
			rig.Settle(time.Minute)
			expect(t, "store", content(i), state)
		}
	})
}
