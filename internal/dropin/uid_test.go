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

// client-go ignores UIDs.
func TestHandler_takesAnObjectWithAnotherUIDForTheSame(t *testing.T) {
	for name, test := range map[string]struct{ before, after types.UID }{
		"lost":     {before: "x"},
		"gained":   {after: "x"},
		"replaced": {before: "x", after: "y"},
	} {
		run := func(how, want string, change func(*contract.World, *watch.RaceFreeFakeWatcher)) {
			t.Run(name+"/"+how, func(t *testing.T) {
				contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
					w.PutObject(withUID("a=1", test.before))
					stream := scriptFirstWatch(w)
					events := w.Handle()
					w.Start()
					contract.Expect(w, "[initial:a=1]", events.Take())

					change(w, stream)
					time.Sleep(time.Minute)
					contract.Expect(w, want, events.Take())
				})
			})
		}

		const update = "[a=1>a=2]"
		run("update", update, func(_ *contract.World, stream *watch.RaceFreeFakeWatcher) {
			stream.Modify(withUID("a=2", test.after))
		})
		run("relist", update, func(w *contract.World, stream *watch.RaceFreeFakeWatcher) {
			w.PutObject(withUID("a=2", test.after))
			stream.Error(&apierrors.NewResourceExpired("too old").ErrStatus)
		})

		run("deletion", "[delete:a=2]", func(_ *contract.World, stream *watch.RaceFreeFakeWatcher) {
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
