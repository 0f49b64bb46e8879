package cases

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/rig"
)

// written updates a ConfigMap with client-go and returns the response.
func (w *world) written(text string) *corev1.ConfigMap {
	w.t.Helper()
	name, n, _ := strings.Cut(text, "=")
	maps := w.Clientset().CoreV1().ConfigMaps("default")
	m, err := maps.Get(w.t.Context(), name, metav1.GetOptions{})
	rig.Must(w.t, err)

	m.Data["n"] = n
	m, err = maps.Update(w.t.Context(), m, metav1.UpdateOptions{})
	rig.Must(w.t, err)
	return m
}

// assume passes a response to the informer.
func (w *world) assume(i *informer.Informer, m *corev1.ConfigMap) bool {
	w.t.Helper()
	encoded, err := codec.Encode(m)
	rig.Must(w.t, err)
	return i.Assume(encoded)
}

// The response reaches the cache after the watch has delivered a newer change.
func TestCase25_LateResponseToAWriteDoesNotRollBack(t *testing.T) {
	meanwhile := map[string]struct {
		do   func(*world)
		want string
	}{
		"unchanged":              {func(*world) {}, "o=2"},
		"changed":                {func(w *world) { w.set("o=3") }, "o=3"},
		"deleted":                {func(w *world) { w.delete("o") }, ""},
		"deleted and made again": {func(w *world) { w.delete("o"); w.create("o=9") }, "o=9"},
	}
	for what, input := range meanwhile {
		t.Run(what, func(t *testing.T) {
			play(t, everyWay, func(t *testing.T, w *world) {
				w.create("o=1")
				i := w.start(informer.Options{})
				rig.Settle(time.Second)

				response := w.written("o=2")
				input.do(w)
				rig.Settle(time.Second)

				if w.assume(i, response) {
					t.Error("the late response was stored")
				}
				expect(t, "store", content(i), input.want)

				rig.Settle(time.Hour)
				expect(t, "store, later", content(i), input.want)
			})
		})
	}
}

// The watch is silent when the responses arrive. Reads see them at once. Later the watch delivers
// newer changes.
func TestCase25_ResponseIsVisibleWhileTheWatchIsSilent(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		w.create("o=1", "p=1", "q=1")
		i, l := w.startRecorded(informer.Options{})
		rig.Settle(time.Second)
		l.take()

		lift := w.Inject(harktest.Fault{Verb: "watch", Silent: true})
		w.CloseWatches()
		rig.Settle(time.Second)

		for _, text := range []string{"o=2", "p=2", "q=2"} {
			if !w.assume(i, w.written(text)) {
				t.Errorf("the response to %s was not stored", text)
			}
		}
		expect(t, "store", content(i), "o=2, p=2, q=2")

		w.set("p=3") // another client; the watch does not deliver it
		w.delete("q")
		expect(t, "store", content(i), "o=2, p=2, q=2")
		expect(t, "events", l.take(), "")

		lift()
		rig.Settle(time.Minute)
		expect(t, "store", content(i), "o=2, p=3")
		expect(t, "events", l.take(),
			"MODIFIED o=1>2 watch, MODIFIED p=1>2 watch, MODIFIED q=1>2 watch, "+
				"MODIFIED p=2>3 watch, DELETED q=2 watch")
	})
}

// The informer's selection does not include the object. Reads see it only until the watch has
// passed its version.
func TestCase25_ResponseOutsideTheSelectionIsDropped(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		i := w.run(informer.New(w.source(listwatch.Options{Namespace: "kube-system"}), informer.Options{}))
		rig.Settle(time.Second)

		m := rig.ConfigMap("stray", "n", "1")
		rig.Must(t, w.Create(t.Context(), m))
		if !w.assume(i, m) {
			t.Error("the response was not stored")
		}
		expect(t, "store", content(i), "stray=1")

		rig.Settle(2 * time.Minute)
		expect(t, "store, later", content(i), "")
	})
}

// The controller's watch is late. The second run reads the write of the first one, and does not
// write again.
func TestCase25_ControllerReadsItsOwnWrites(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		maps := w.Clientset().CoreV1().ConfigMaps("default")
		var writes cell[int]
		c := hark.New(w.Manager("default"), hark.Options[corev1.ConfigMap]{
			Workers: 1,
			Reconcile: func(
				ctx context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				if m == nil || m.Data["done"] != "" {
					return hark.Result{}, nil
				}

				writes.change(func(n *int) { *n++ }) // also counts a write that fails with a conflict
				m.Data["done"] = "yes"
				_, err := maps.Update(ctx, m, metav1.UpdateOptions{})
				return hark.Result{RequeueAfter: time.Second}, err
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Second)

		// The next watch delivers the creation of o, and then nothing.
		lift := w.Inject(harktest.Fault{Verb: "watch", Silent: true, AfterEvents: 1})
		w.CloseWatches()
		rig.Settle(time.Second)

		w.create("o=1")
		rig.Settle(time.Minute)
		if n := writes.get(); n != 1 {
			t.Errorf("%d writes; want 1", n)
		}

		lift()
		rig.Settle(10 * time.Minute)
		if n := writes.get(); n != 1 {
			t.Errorf("%d writes in the end; want 1", n)
		}
		for what, i := range opaque.Unwrap(c).Status().Informers {
			if i.Assumed != 0 {
				t.Errorf("informer %d: the store still has %d responses; want none", what, i.Assumed)
			}
		}
	})
}
