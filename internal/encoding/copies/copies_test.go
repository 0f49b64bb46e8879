package copies

import (
	"encoding/json"
	"net/netip"
	"reflect"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"weak"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/kube"
)

var sites = kube.Kind{GVK: schema.FromAPIVersionAndKind("example.com/v1", "Site")}

type site struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Hosts             hosts      `json:"hosts"`
	Address           netip.Addr `json:"address"`
}

// hosts counts how often it is decoded.
type hosts []string

var decodings atomic.Int64

func (h *hosts) UnmarshalJSON(raw []byte) error {
	decodings.Add(1)
	return json.Unmarshal(raw, (*[]string)(h))
}

func newSite(t *testing.T, fields string) *wire.Object {
	t.Helper()
	object, err := wire.NewObject(wire.JSON,
		[]byte(`{"metadata": {"name": "a", "labels": {"app": "web"}}, `+fields+`}`))
	if err != nil {
		t.Fatal(err)
	}
	return object
}

// readOften reads an object five times, and compares each result with that of
// codec.Decode. It then calls change on the result, which later reads must not
// notice. It returns how many of the reads decoded the JSON.
func readOften[T any](t *testing.T, c *Cache, object *wire.Object, change func(*T)) int64 {
	t.Helper()
	want := new(T)
	wantErr := codec.Decode(sites.GVK, object, want)
	if wantErr != nil {
		want = nil
	}

	before := decodings.Load()
	for n := range 5 {
		got, err := c.Decode[T](sites, object)
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(err, wantErr) {
			t.Errorf("read %d returns %v, %v; want %v, %v", n, got, err, want, wantErr)
		}
		if got != nil {
			change(got)
		}
	}
	return decodings.Load() - before
}

// The second read keeps a flat form, from which the later reads are served.
func TestDecode_decodesAVersionOnlyTwice(t *testing.T) {
	for fields, want := range map[string]int64{
		`"hosts": ["a"]`:                        2,
		`"hosts": ["a"], "address": "10.0.0.1"`: 5, // it has no flat form
		`"hosts": 7`:                            5, // an error
	} {
		got := readOften(t, new(Cache), newSite(t, fields), func(s *site) {
			s.Hosts[0] = "changed"
			clear(s.Labels)
		})
		if got != want {
			t.Errorf("%s was decoded %d times; want %d", fields, got, want)
		}
	}
}

func TestDecode_keepsTypesAndVersionsApart(t *testing.T) {
	var c Cache
	for _, object := range []*wire.Object{newSite(t, `"hosts": ["a"]`), newSite(t, `"hosts": ["b"]`)} {
		readOften(t, &c, object, func(*site) {})
		readOften(t, &c, object, func(*metav1.PartialObjectMetadata) {})
		readOften(t, &c, object, func(*unstructured.Unstructured) {})
		readOften(t, &c, object, func(*map[string]any) {})
	}
}

func TestDecode_isSafeForConcurrentUse(t *testing.T) {
	var c Cache
	var readers sync.WaitGroup
	for range 20 {
		object := newSite(t, `"hosts": ["a"]`)
		for range 4 {
			readers.Go(func() { readOften(t, &c, object, func(s *site) { s.Hosts[0] = "changed" }) })
		}
	}
	readers.Wait()
}

func TestCache_forgetsFreedObjects(t *testing.T) {
	var c Cache
	readOften(t, &c, newSite(t, `"hosts": []`), func(*site) {})

	// If the entry leaks, this loop runs until the test times out.
	for left := 1; left > 0; {
		runtime.GC()
		c.mu.Lock()
		left = len(c.entries)
		c.mu.Unlock()
	}
}

func TestCache_isFreedBeforeItsObjects(t *testing.T) {
	c, object := new(Cache), newSite(t, `"hosts": []`)
	readOften(t, c, object, func(*site) {})

	freed := weak.Make(c)
	heaptest.Collect()
	if freed.Value() != nil {
		t.Error("the object keeps the cache alive")
	}
	runtime.KeepAlive(object)
}

// Controllers come and go, while the objects of a shared informer stay.
func TestCache_leavesNoCleanupsOnItsObjects(t *testing.T) {
	c, object := new(Cache), newSite(t, `"hosts": []`)
	readOften(t, c, object, func(*site) {})

	inCleanup := weak.Make(c.codecs[reflect.TypeFor[*site]()])
	// If a cleanup remains, this loop runs until the test times out.
	for inCleanup.Value() != nil {
		runtime.GC()
	}
	runtime.KeepAlive(object)
}
