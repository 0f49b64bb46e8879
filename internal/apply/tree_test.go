package apply

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	applyapps "k8s.io/client-go/applyconfigurations/apps/v1"
	"sigs.k8s.io/randfill"

	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/watch"
)

func wantSameAsJSON(t *testing.T, value any) {
	t.Helper()
	var want any
	text, wantErr := json.Marshal(value)
	if wantErr == nil {
		wantErr = utiljson.Unmarshal(text, &want)
	}

	got, err := treeOf(reflect.ValueOf(value), 0)
	if (err == nil) != (wantErr == nil) {
		t.Fatalf("%T: the error is %v; want %v", value, err, wantErr)
	}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("%T: -got +want:\n%s", value, diff)
	}
}

func TestTreeOf_agreesWithJSONForRandomObjects(t *testing.T) {
	filler := randfill.NewWithSeed(int64(randtest.Seed(t))).NumElements(0, 2).Funcs(
		func(*metav1.FieldsV1, randfill.Continue) {},
		func(q *resource.Quantity, c randfill.Continue) { q.SetMilli(c.Int63n(5000)) },
	)
	for range 20 {
		for _, object := range []any{&appsv1.StatefulSet{}, &corev1.Pod{}, &applyapps.DeploymentApplyConfiguration{}} {
			filler.Fill(object)
			wantSameAsJSON(t, object)
		}
	}
}

type pointerMarshaler string

func (*pointerMarshaler) MarshalJSON() ([]byte, error) { return []byte(`"marshaled"`), nil }

func TestTreeOf_agreesWithJSONForUnusualValues(t *testing.T) {
	type Inner struct {
		A int `json:"a"`
	}
	type unusual struct {
		Inner
		Skipped int              `json:"-"`
		Time    metav1.Time      `json:"time,omitzero"`
		Zero    Inner            `json:"zero,omitzero"`
		Struct  Inner            `json:"struct,omitempty"`
		Float   float64          `json:"float,omitempty"`
		Any     any              `json:"any,omitempty"`
		Custom  pointerMarshaler `json:"custom"`
	}
	cycle := map[string]any{}
	cycle["a"] = cycle

	for _, value := range []any{
		nil, 1.0, 1.5, uint64(1 << 63), int8(1), json.Number("1"), json.RawMessage(`{"a":1}`), time.Second,
		"a\xff\xfeb", map[string]int{"\xff": 1}, map[int]int{1: 2}, netip.IPv6Loopback(),
		[]byte("a"), []byte(nil), []int{}, [1]byte{1}, []pointerMarshaler{"a"}, map[string]pointerMarshaler{"a": "a"},
		unusual{}, &unusual{Any: 0, Time: metav1.Time{Time: time.Time{}.Local()}}, struct{ Untagged int }{1},
		struct{ *Inner }{}, struct {
			Inner
			B int `json:"a"`
		}{B: 2}, struct {
			Quoted int `json:"quoted,string"`
		}{1},
		cycle, make(chan int),
	} {
		wantSameAsJSON(t, value)
	}
}

func TestFieldsOf_makesNilBytesEmpty(t *testing.T) {
	got, err := fieldsOf(map[string]any{"a": []byte(nil), "b": map[string][]byte{"c": nil}})
	if want := (map[string]any{"a": "", "b": map[string]any{"c": ""}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("fieldsOf has returned %v, %v; want %v", got, err, want)
	}
}

func TestLastWrites_forgetTheObjectsThatHaveLeftTheCache(t *testing.T) {
	lasting := writeKey{Name: "lasting"}
	r := LastWrites{IsCached: func(key watch.Key) bool { return key == lasting.Key }}
	r.store(lasting, lastWrite{config: 1, content: 2})
	for i := range 10 * minSweep {
		r.store(writeKey{Name: fmt.Sprint(i)}, lastWrite{})
	}

	if len(r.byKey) > 2*minSweep || r.load(lasting, 1).content != 2 {
		t.Errorf("%d lastWrites are left, and that of the cached object is %v", len(r.byKey), r.load(lasting, 1))
	}
}
