package follow

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

func TestToPrinterEvent_needsAMapOnlyForAMalformedPod(t *testing.T) {
	pending := &corev1.Pod{
		Name:   "a",
		Spec:   corev1.PodSpec{Containers: []corev1.Container{{Name: "web"}}},
		Status: corev1.PodStatus{Phase: corev1.PodPending},
	}
	withContainers := func(containers string) []byte {
		return []byte(`{"metadata":{"name":"a"},"spec":{"containers":` + containers +
			`},"status":{"phase":"Pending"}}`)
	}

	kind := kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Pod")}
	for name, tc := range map[string]struct {
		encoding wire.Encoding
		raw      []byte
		status   string
		needsMap bool
	}{
		"protobuf":  {wire.Protobuf, must.Get(pending.Marshal()), "0/1 Pending", false},
		"JSON":      {wire.JSON, withContainers(`[{"name":"web"}]`), "0/1 Pending", false},
		"malformed": {wire.JSON, withContainers(`1`), "Pending", true},
	} {
		object := must.Get(wire.NewObject(tc.encoding, tc.raw))
		added := informer.Event{Type: watch.EventAdded, Key: object.Key(), New: object}
		p := printer.New(printer.Options{})
		event := toPrinterEvent(p, kind, added, time.Time{})

		if hasMap := event.Object != nil; hasMap != tc.needsMap || event.Err != nil {
			t.Errorf("%s: got the map %v and the error %v", name, event.Object, event.Err)
		}
		want := "[00:00:00] Added    a " + tc.status + "\n"
		if got := string(must.Get(p.Append(nil, event))); got != want {
			t.Errorf("%s: got %q; want %q", name, got, want)
		}
	}
}
