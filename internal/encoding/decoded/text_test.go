package decoded

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/kube"
)

const textCount, textSize = 2 * longList, 15_000

var configMapKind = kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap"), Protobuf: true}

// storedTexts returns compact ConfigMaps, each with a text of its own in a number of values,
// and with the short value "url".
func storedTexts(t *testing.T, values int) (stored []*wire.Object) {
	random := rand.New(rand.NewPCG(1, 2))
	var compactor wire.Compactor
	for n := range textCount {
		m := &corev1.ConfigMap{Name: fmt.Sprint("m", n), Data: map[string]string{"url": strings.Repeat("u", 200)}}
		for key := range values {
			var text strings.Builder
			for text.Len() < textSize/values {
				fmt.Fprintf(&text, "listen port %d\n", random.IntN(100_000))
			}
			m.Data[fmt.Sprint(key)] = text.String()
		}

		object := wiretest.Encode(t, wire.Protobuf, m)
		object.MarkText()
		stored = append(stored, compactor.Compact(object, nil))
	}
	return stored
}

// listThrice returns the results of enough lists to make the objects hot.
func listThrice(c *Cache, stored []*wire.Object) (listed []*corev1.ConfigMap) {
	for range 3 {
		for _, object := range stored {
			listed = append(listed, must.Get(c.Read[corev1.ConfigMap](configMapKind, object, ReadOnly, len(stored))))
		}
	}
	return listed
}

// measureText returns a function that gives the growth of the heap since this call, as a
// multiple of all text.
func measureText(t *testing.T) func() float64 {
	heaptest.SkipIfRace(t)
	empty := heaptest.Live()
	return func() float64 { return float64(heaptest.Live()-empty) / (textCount * textSize) }
}

func TestRead_holdsTheTextOfAHotObjectOnlyOnce(t *testing.T) {
	for _, values := range []int{2, 15} {
		synctest.Test(t, func(t *testing.T) {
			sizeFactor := measureText(t)
			stored := storedTexts(t, values)
			atRest := sizeFactor()

			listed := listThrice(new(Cache), stored)
			if factor := sizeFactor(); factor > 1.35 {
				t.Errorf("%d values: the lists hold %.2f times the text, and the store alone %.2f", values, factor, atRest)
			}
			runtime.KeepAlive(listed)

			time.Sleep(3 * sweepInterval)
			if factor := sizeFactor(); factor > atRest+0.1 {
				t.Errorf("%d values: an idle store holds %.2f times the text; want about %.2f", values, factor, atRest)
			}
			runtime.KeepAlive(stored)
		})
	}
}

// A replaced version stays in memory for as long as it is the base of another object.
func TestPassOn_compactsAReplacedTextAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := storedTexts(t, 2)
		old, next := stored[0], stored[1]
		isCompact := func(o *wire.Object) bool { return o.StoredSize() < o.Size()*3/4 }

		values := NewValues(reflect.TypeFor[*corev1.ConfigMap]())
		decode := func(o *wire.Object) (any, error) { return codec.As[corev1.ConfigMap](o) }
		for range 2 {
			must.Get(values.Read(old, longList, decode))
		}
		value := must.Get(values.Share(next, decode))
		values.PassOn(old, next)
		runtime.KeepAlive(value)
		if isCompact(next) {
			t.Fatal("the new version is not pinned")
		}

		time.Sleep(sweepInterval + time.Second)
		if !isCompact(old) {
			t.Errorf("the replaced version takes %d of its %d bytes", old.StoredSize(), old.Size())
		}
	})
}

// The decoded value has copies of short strings, so a wire.Text would hold them a second time.
func TestRead_leavesAHotObjectOfShortValuesCompressed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := storedTexts(t, 50)
		listThrice(new(Cache), stored)

		for _, object := range stored {
			if object.StoredSize() > object.Size()*3/4 {
				t.Fatalf("%s takes %d of its %d bytes", object, object.StoredSize(), object.Size())
			}
		}
	})
}

func TestShare_letsAHandlerKeepAShortValueWithoutTheText(t *testing.T) {
	sizeFactor := measureText(t)
	stored := storedTexts(t, 1)
	atRest := sizeFactor()

	var c Cache
	var urls []string
	for _, object := range stored {
		urls = append(urls, must.Get(c.Share[corev1.ConfigMap](configMapKind, object)).Data["url"])
	}

	if factor := sizeFactor(); factor > atRest+0.1 {
		t.Errorf("the store and the short values hold %.2f times the text, and the store alone %.2f", factor, atRest)
	}
	runtime.KeepAlive(stored)
	runtime.KeepAlive(urls)
}
