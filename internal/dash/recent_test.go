package dash

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

func TestRecentSums_keepTheLargestOf10000Names(t *testing.T) {
	var recent recentSums
	now := time.Now()
	for i := range 10_000 {
		recent.add(now, fmt.Sprint("quiet-", i), 1)
		recent.add(now, "busy", 0.5)
	}

	total := recent.total(now)
	if len(total.byName) > 2*keptNames || total.largestFirst()[0] != "busy" {
		t.Errorf("%d names, the largest is %s; want a few, and busy",
			len(total.byName), total.largestFirst()[0])
	}

	total.keepLargest(1)
	if total.byName["busy"] != 5000 || total.others != 10_000 {
		t.Errorf("sums %+v; want 5000 and 10000", total)
	}
}

func TestWriterCounts_estimateAFloodFromASample(t *testing.T) {
	changeBy := func(manager string) telemetry.Cause {
		object, err := codec.Encode(&corev1.ConfigMap{
			Name:          "a",
			ManagedFields: []metav1.ManagedFieldsEntry{{Manager: manager}},
		})
		if err != nil {
			t.Fatal(err)
		}
		return telemetry.Cause{
			Reason: telemetry.ReasonWatch, Received: time.Now(), Kind: &kube.Kind{}, New: object,
		}
	}
	bot, person := changeBy("bot"), changeBy("person")

	synctest.Test(t, func(t *testing.T) {
		var writers writerCounts
		for range 10_000 {
			for _, change := range []telemetry.Cause{bot, bot, bot, person} {
				writers.count(change)
			}
			time.Sleep(5 * time.Millisecond)
		}

		// The standard deviation of the estimate is about 1,600.
		if got := writers.changes.total(time.Now()).byName; got["bot"] < 18_000 ||
			got["bot"] > 42_000 || !writers.isSampled(time.Now()) {
			t.Errorf("changes %v; want an estimate of 30,000 for bot", got)
		}

		time.Sleep(sampleInterval)
		decodings := 0.0
		for range 100_000 {
			decodings += 1 / float64(writers.nextWeight(time.Now()))
		}
		if decodings > 500 {
			t.Errorf("%.0f of 100,000 changes are decoded; want at most 500", decodings)
		}
	})
}

// newTenants returns a dashboard with ten queued keys in each of 10,000
// namespaces, and 500 in the namespace busy.
func newTenants() *Dashboard {
	m := &many{}
	for i := range 100_500 {
		k := watch.Key{Namespace: fmt.Sprint("ns-", i%10_000), Name: fmt.Sprint("object-", i)}
		if i >= 100_000 {
			k.Namespace = "busy"
		}
		m.keys = append(m.keys, telemetry.KeyStatus{Key: k, State: telemetry.Queued})
	}

	d := New(Options{})
	d.addController("a", m)
	return d
}

func TestLoad_namesFiveOf10000Namespaces(t *testing.T) {
	load := newTenants().loadDocument()
	if len(load.Namespaces) != 5 || load.Namespaces[0].Name != "busy" || load.Others.Waiting != 100_000-4*10 {
		t.Errorf("load %+v; want busy, four more, and the sum of the others", load)
	}
}

func BenchmarkLoad_of10000Namespaces(b *testing.B) {
	d := newTenants()
	d.loadDocument()
	for b.Loop() {
		d.loadByNamespace(time.Now()).heaviest()
	}
}
