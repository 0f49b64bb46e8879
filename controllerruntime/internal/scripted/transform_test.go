package scripted_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
)

func TestCache_keepsAKindDecodedIfItsTransformAddsMuchText(t *testing.T) {
	long := strings.Repeat("x", 1000)
	for _, test := range []struct {
		name         string
		note         func(received string) string
		staysDecoded bool
	}{
		{"keeps the object's text", func(received string) string { return received }, false},
		{"adds a little", func(string) string { return long[:100] }, false},
		{"interns the object's text", func(string) string { return long }, true},
	} {
		o := transforming(func(o client.Object) {
			if received := o.GetAnnotations()["long"]; received != "" {
				o.SetAnnotations(map[string]string{"long": test.note(received)})
			}
		})
		// A streaming list passes its objects through the transform twice.
		history := func(w *world) {
			w.put("a", func(p *corev1.Pod) { p.Annotations["long"] = long })
			w.expire()
		}
		for _, m := range modes {
			run(t, harkctrl.NewCache, m, o, func(w *world) {
				history(w)
				if got := keepsDecoded(w); got != test.staysDecoded {
					t.Errorf("%s, %v: stays decoded: %v; want %v", test.name, m, got, test.staysDecoded)
				}
			})
			compareWithStock(t, m, o, history)
		}
	}
}
