package report

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// resizeOf returns a change of data.size in a ConfigMap with some bytes of padding.
func resizeOf(t *testing.T, name string, padding int) *telemetry.Cause {
	version := func(size string) *wire.Object {
		return wiretest.Encode(t, wire.Protobuf, &corev1.ConfigMap{
			Name:        name,
			Annotations: map[string]string{"padding": strings.Repeat("x", padding)},
			Data:        map[string]string{"size": size},
		})
	}

	newer := version("3")
	return &telemetry.Cause{
		Kind: &kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap")},
		Key:  newer.Key(),
		Type: watch.EventModified,
		Old:  version("5"),
		New:  newer,
	}
}

func numberedKey(i int) Key { return Key{Name: fmt.Sprint(i)} }

func TestFights_decodeAnEventOnceForAllItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const padding = 100_000
		var f fights
		recordForAll := func(cause *telemetry.Cause, author workqueue.Author) {
			for i := range 100 {
				f.record(numberedKey(i), cause, author)
			}
		}
		for range uncheckedChanges {
			recordForAll(resizeOf(t, "shared", 0), workqueue.PerhapsSelf)
		}

		for _, author := range []workqueue.Author{workqueue.Other, workqueue.PerhapsSelf} {
			cause := resizeOf(t, "shared", padding)
			if allocated := heaptest.Allocated(func() { recordForAll(cause, author) }); allocated > 30*padding {
				t.Errorf("author %v: %d bytes are allocated for an object of %d", author, allocated, padding)
			}
		}
	})
}

func TestFights_nameTheChangedFieldsForEachKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fights
		var reported []string
		for range fightThreshold + 1 {
			cause := resizeOf(t, "shared", 0)
			for i := range 2 {
				if fight, isNew := f.record(numberedKey(i), cause, workqueue.PerhapsSelf); isNew {
					reported = append(reported, fight.Fields...)
				}
			}
		}

		if got := fmt.Sprint(reported, " ", f.status()[0].Field); got != "[data.size data.size] data.size" {
			t.Errorf("the reports and the status name %s", got)
		}
	})
}

func TestFights_keepNoObjectsForTheirStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, padding = 30, 200_000
		var f fights
		before := heaptest.Live()

		for i := range count {
			for range fightThreshold {
				f.record(numberedKey(i), resizeOf(t, fmt.Sprint(i), 0), workqueue.Self)
			}
			f.record(numberedKey(i), resizeOf(t, fmt.Sprint(i), padding), workqueue.Self)
		}

		if kept := heaptest.Live() - before; kept > 10*padding {
			t.Errorf("%d fights keep %d bytes; want only the objects of the last event", count, kept)
		}
		if got := len(f.status()); got != count {
			t.Errorf("%d fights; want %d", got, count)
		}
		runtime.KeepAlive(&f)
	})
}
