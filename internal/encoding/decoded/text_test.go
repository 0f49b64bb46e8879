package decoded

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/kube"
)

var configMapKind = kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap"), Protobuf: true}

// storedTexts returns compact ConfigMaps, each with a text of its own.
func storedTexts(t *testing.T, count, size int) (stored []*wire.Object) {
	random := rand.New(rand.NewPCG(1, 2))
	var compactor wire.Compactor
	for n := range count {
		var text strings.Builder
		for text.Len() < size {
			fmt.Fprintf(&text, "listen port %d\n", random.IntN(100_000))
		}

		m := &corev1.ConfigMap{Name: fmt.Sprint("m", n), Data: map[string]string{"text": text.String()}}
		object := wiretest.Encode(t, wire.Protobuf, m)
		object.MarkText()
		stored = append(stored, compactor.Compact(object, nil))
	}
	return stored
}

func TestRead_holdsTheTextOfAHotObjectOnlyOnce(t *testing.T) {
	heaptest.SkipIfRace(t)
	const count, size = 2 * longList, 15_000

	for name, access := range map[string]Access{"copies": ReadWrite, "shared": ReadOnly} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				empty := heaptest.Live()
				stored := storedTexts(t, count, size)
				sizeFactor := func() float64 { return float64(heaptest.Live()-empty) / (count * size) }
				atRest := sizeFactor()

				var c Cache
				var held []*corev1.ConfigMap
				for range 3 {
					for _, object := range stored {
						held = append(held, must.Get(c.Read[corev1.ConfigMap](configMapKind, object, access, count)))
					}
				}
				if factor := sizeFactor(); factor > 1.35 {
					t.Errorf("three lists hold %.2f times the text, and the store alone %.2f", factor, atRest)
				}
				runtime.KeepAlive(held)

				time.Sleep(3 * sweepInterval)
				if factor := sizeFactor(); factor > atRest+0.1 {
					t.Errorf("an idle store holds %.2f times the text; want about %.2f, as before", factor, atRest)
				}
				runtime.KeepAlive(stored)
			})
		})
	}
}
