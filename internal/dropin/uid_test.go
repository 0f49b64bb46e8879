package dropin_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	clienttesting "k8s.io/client-go/testing"

	"github.com/gocampus/hark/internal/testing/contract"
)

// client-go ignores UIDs. Hark takes two different ones for two objects, but
// must not conclude anything from an empty one.
func TestHandler_getsTheSameObjectIfAUIDIsEmpty(t *testing.T) {
	for name, test := range map[string]struct {
		before, after types.UID
		isReplaced    bool
	}{
		"lost":     {before: "x"},
		"gained":   {after: "x"},
		"replaced": {before: "x", after: "y", isReplaced: true},
	} {
		run := func(
			how, asClientGo, ifReplaced string,
			change func(*contract.World, *watch.RaceFreeFakeWatcher),
		) {
			t.Run(name+"/"+how, func(t *testing.T) {
				contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
					w.PutObject(withUID("a=1", test.before))
					stream := scriptFirstWatch(w)
					events := w.Handle()
					w.Start()
					contract.Expect(w, "[initial:a=1]", events.Take())

					change(w, stream)
					time.Sleep(time.Minute)

					want := asClientGo
					if test.isReplaced {
						want = w.Differs(asClientGo, ifReplaced)
					}
					contract.Expect(w, want, events.Take())
				})
			})
		}

		const update, replacement = "[a=1>a=2]", "[delete:tombstone(default/a,a=1) add:a=2]"
		run("update", update, replacement, func(_ *contract.World, stream *watch.RaceFreeFakeWatcher) {
			stream.Modify(withUID("a=2", test.after))
		})
		run("relist", update, replacement, func(w *contract.World, stream *watch.RaceFreeFakeWatcher) {
			w.PutObject(withUID("a=2", test.after))
			stream.Error(&apierrors.NewResourceExpired("too old").ErrStatus)
		})

		const deletion, tombstone = "[delete:a=2]", "[delete:tombstone(default/a,a=1)]"
		run("deletion", deletion, tombstone, func(_ *contract.World, stream *watch.RaceFreeFakeWatcher) {
			stream.Delete(withUID("a=2", test.after))
		})
	}
}

func withUID(text string, uid types.UID) *corev1.ConfigMap {
	o := contract.Object(text)
	o.UID = uid
	return o
}

// scriptFirstWatch makes the fake's first watch deliver only what the test sends.
func scriptFirstWatch(w *contract.World) *watch.RaceFreeFakeWatcher {
	stream := watch.NewRaceFreeFake()
	react := func(clienttesting.Action) (bool, watch.Interface, error) {
		return !stream.IsStopped(), stream, nil
	}
	w.Client.(*contract.FakeClientset).PrependWatchReactor("*", react)
	return stream
}
