package dropin_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"
	"unsafe"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/watch"
)

// excerpt is what a transform makes of a ConfigMap. It stays decoded, because it has
// another type than the informer.
type excerpt struct {
	metav1.ObjectMeta
	values []string
}

func TestTransform_holdsOnlyTheStringsThatItKeeps(t *testing.T) {
	heaptest.SkipIfRace(t)
	const objects, entries, keptEvery = 300, 80, 8

	contract.RunInBubble(t, "Hark", func(t *testing.T) {
		w := newProtobufWorld(t, contract.Plain[0])
		data := map[string]string{}
		for n := range entries {
			data[fmt.Sprintf("%02d", n)] = strings.Repeat("v", 60)
		}
		for n := range objects {
			object := contract.Object(fmt.Sprintf("map-%d=1", n))
			object.Data = data
			rig.Must(t, w.Server.Preload(object))
		}

		rig.Must(t, w.Informer.SetTransform(func(obj any) (any, error) {
			whole := obj.(*corev1.ConfigMap)
			kept := &excerpt{Namespace: whole.Namespace, Name: whole.Name}
			for n := 0; n < entries; n += keptEvery {
				kept.values = append(kept.values, whole.Data[fmt.Sprintf("%02d", n)])
			}
			return kept, nil
		}))
		w.Start()

		// Whatever is freed along with these strings was held by them.
		before := heaptest.Live()
		for _, obj := range w.Store.List() {
			clear(obj.(*excerpt).values)
		}
		perString := (before - heaptest.Live()) / (objects * entries / keptEvery)
		if len(w.Store.List()) != objects || perString > 200 {
			t.Errorf("a string of 60 bytes holds %d, with %d objects", perString, len(w.Store.List()))
		}
	})
}

// A handler puts the name into its queue, where a string of the decoder would hold its chunk.
func TestInformer_givesADecodedObjectTheStoredName(t *testing.T) {
	contract.RunInBubble(t, "Hark", func(t *testing.T) {
		w := newProtobufWorld(t, contract.Plain[0])
		w.Put("name=1")
		w.Start()
		heaptest.Collect()

		decoded := must.Get(w.Lister.ConfigMaps("default").Get("name"))
		stored := harkInformer(w).Get(watch.Key{Namespace: "default", Name: "name"})
		if unsafe.StringData(decoded.Name) != unsafe.StringData(stored.Key().Name) {
			t.Error("the name is a copy")
		}
	})
}

// A list would otherwise hold the text a second time, beside its stored form.
func TestLister_sharesTheTextOfListedObjectsWithTheStore(t *testing.T) {
	contract.RunInBubble(t, "Hark", func(t *testing.T) {
		w := newProtobufWorld(t, contract.Plain[0])
		putText := func(name string) {
			object := contract.Object(name + "=1")
			object.Data = map[string]string{}
			for range 200 {
				object.Data["text"] += "a-setting-with-a-rather-long-name: " + rand.Text()
			}
			w.PutObject(object)
		}
		for n := range 300 {
			putText(fmt.Sprint("map-", n))
		}
		w.Start()

		for range 2 {
			must.Get(w.Lister.List(labels.Everything()))
		}
		putText("map-0")
		rig.Settle(time.Second)

		for _, m := range must.Get(w.Lister.List(labels.Everything())) {
			stored := harkInformer(w).Get(watch.Key{Namespace: m.Namespace, Name: m.Name})
			isCompressed := stored.StoredSize() < stored.Size()
			storedText := must.Get(codec.As[corev1.ConfigMap](stored)).Data["text"]
			if isCompressed || unsafe.StringData(storedText) != unsafe.StringData(m.Data["text"]) {
				t.Fatalf("the text of %s is in memory twice", m.Name)
			}
		}
	})
}
