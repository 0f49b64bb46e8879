package dropin_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// expireWatch makes the informer list again, and returns when that list has begun.
func expireWatch(w *contract.World) {
	time.Sleep(time.Minute)
	w.Server.ForgetRequests()
	w.Server.Inject(harktest.Fault{Verb: "watch", Code: 410, Times: 1})
	w.Server.CloseWatches()
	for countLists(w) == 0 {
		rig.Settle(100 * time.Millisecond)
	}
}

func countLists(w *contract.World) (n int) {
	for _, r := range w.Server.Requests() {
		if r.Verb == "list" || (r.Query.Has("sendInitialEvents") && !w.IsOld) {
			n++
		}
	}
	return n
}

func TestRelist_isNotRepeatedForADeletionDuringIt(t *testing.T) {
	contract.OnBoth(t, contract.Wrapped, func(w *contract.World) {
		for n := range 50 {
			w.Put(fmt.Sprintf("o%02d=1", n))
		}
		w.Start()

		w.Server.Inject(harktest.Fault{Verb: "watch", BytesPerSecond: 500})
		w.Server.Inject(harktest.Fault{Verb: "list", BytesPerSecond: 500})
		expireWatch(w)
		w.Delete("o49")

		rig.Settle(2 * time.Minute)
		contract.Expect(w, "1 49", countLists(w), len(w.Store.List()))
	})
}

// When a CRD gets a default, its objects have new content under their old versions.
func TestRelist_showsNewContentOfAnObjectThatStaysDecoded(t *testing.T) {
	type summary struct {
		metav1.ObjectMeta
		Replicas int32
	}

	contract.OnBoth(t, contract.Wrapped, func(w *contract.World) {
		var replicas atomic.Int32
		rig.Must(w, w.Informer.SetTransform(func(o any) (any, error) {
			if m, ok := o.(*corev1.ConfigMap); ok {
				return &summary{m.ObjectMeta, replicas.Load()}, nil
			}
			return o, nil
		}))
		w.Put("a=1")
		events := w.Handle()
		w.Start()
		events.Take()

		expireWatch(w)
		contract.Expect(w, w.Differs("1", "0"), len(events.Take()))

		replicas.Store(3)
		expireWatch(w)
		contract.Expect(w, "1 3", len(events.Take()), w.Store.List()[0].(*summary).Replicas)
	})
}

func TestInformer_listsIfTheBookmarkOfAStreamingListLacksItsMark(t *testing.T) {
	contract.OnBoth(t, contract.Wrapped[:1], func(w *contract.World) {
		w.Put("a=1")
		w.Server.Inject(harktest.Fault{Verb: "watch", NoInitialEnd: true})
		w.Start()

		// The server sends an ordinary bookmark each minute.
		rig.Settle(90 * time.Second)
		contract.Expect(w, w.Differs("false []", "true [a=1]"), w.Informer.HasSynced(), w.Cached())
	})
}
