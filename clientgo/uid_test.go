package clientgo_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	clienttesting "k8s.io/client-go/testing"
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
		run := func(how, asClientGo, ifReplaced string, change func(*world, *watch.RaceFreeFakeWatcher)) {
			t.Run(name+"/"+how, func(t *testing.T) {
				onBoth(t, fakes[:1], func(w *world) {
					w.putObject(withUID("a=1", test.before))
					stream := w.scriptFirstWatch()
					events := w.handle()
					w.start()
					expect(w, "[initial:a=1]", events.take())

					change(w, stream)
					time.Sleep(time.Minute)

					want := asClientGo
					if test.isReplaced {
						want = w.differs(asClientGo, ifReplaced)
					}
					expect(w, want, events.take())
				})
			})
		}

		const update, replacement = "[a=1>a=2]", "[delete:tombstone(default/a,a=1) add:a=2]"
		run("update", update, replacement, func(_ *world, stream *watch.RaceFreeFakeWatcher) {
			stream.Modify(withUID("a=2", test.after))
		})
		run("relist", update, replacement, func(w *world, stream *watch.RaceFreeFakeWatcher) {
			w.putObject(withUID("a=2", test.after))
			stream.Error(&apierrors.NewResourceExpired("too old").ErrStatus)
		})

		const deletion, tombstone = "[delete:a=2]", "[delete:tombstone(default/a,a=1)]"
		run("deletion", deletion, tombstone, func(_ *world, stream *watch.RaceFreeFakeWatcher) {
			stream.Delete(withUID("a=2", test.after))
		})
	}
}

func withUID(text string, uid types.UID) *corev1.ConfigMap {
	o := object(text)
	o.UID = uid
	return o
}

// scriptFirstWatch makes the fake's first watch deliver only what the test sends.
func (w *world) scriptFirstWatch() *watch.RaceFreeFakeWatcher {
	stream := watch.NewRaceFreeFake()
	react := func(clienttesting.Action) (bool, watch.Interface, error) {
		return !stream.IsStopped(), stream, nil
	}
	w.client.(*fakeClientset).PrependWatchReactor("*", react)
	return stream
}
