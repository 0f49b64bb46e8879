package flat_test

import (
	"encoding/json"
	"fmt"
	"math/big"
	"net/netip"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"
	"unique"
	"unsafe"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kuberuntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/randfill"

	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/support/podgen"
)

// holder gives any value the metadata of an object.
type holder[T any] struct {
	metav1.ObjectMeta
	Value T
}

func hold[T any](value T) metav1.Object { return &holder[T]{metav1.ObjectMeta{Name: "a"}, value} }

// checkRoundTrip fails the test unless an object comes back equal, also from compacted bytes.
func checkRoundTrip(t *testing.T, codec *flat.Codec, object metav1.Object) {
	t.Helper()
	encoded := codec.Encode(object)
	if encoded == nil {
		t.Fatalf("%T was refused: %+v", object, object)
	}

	decoded := codec.Decode(new(wire.Compactor).Compact(encoded, nil))
	// A further call reuses the buffer, which must not change the first result.
	codec.Decode(encoded)
	if !reflect.DeepEqual(decoded, object) {
		t.Fatalf("got  %+v\nwant %+v", decoded, object)
	}

	if !codec.Encode(decoded).Equal(encoded) {
		t.Fatalf("equal values of %T have different bytes", object)
	}
}

type (
	text    string
	instant time.Time
	inline  struct{ Pointer *int }
	tree    struct{ Children []*tree }
	private struct {
		number int8
		names  map[text][]text
		at     time.Time
	}
	// level decodes itself, and might choose among global values.
	level  struct{ Definition *inline }
	levels []*inline
	// union decodes itself too, but the address of a number is no identity.
	union struct{ Number *int }
)

func (*level) UnmarshalText([]byte) error  { return nil }
func (*levels) UnmarshalJSON([]byte) error { return nil }
func (*union) UnmarshalJSON([]byte) error  { return nil }

func TestCodec_returnsEqualValues(t *testing.T) {
	for _, object := range []metav1.Object{
		hold([][]string{nil, {}, {""}}),
		hold([][]byte{nil, {}, {0}}),
		hold([]map[string]string{nil, {}, {"": ""}}),
		hold([]map[text]text{nil, {}, {"b": "", "a": "x"}}),
		hold(map[string]inline{"a": {new(1)}, "b": {}}),
		hold([]**int{nil, new(*int), new(new(0))}),
		hold([]struct{}{{}, {}}),
		hold(&struct{}{}),
		hold([3]*string{1: new("")}),
		hold([]func(){nil}),
		hold([]complex64{1i}),
		hold(strings.Fields(strings.Repeat("short "+strings.Repeat("long", 40)+" ", 300))),
		hold([]any{
			nil, "", false, int64(1), 1.0,
			[]any(nil), []any{}, map[string]any(nil), map[string]any{"a": nil},
		}),
		hold([]time.Time{
			{},
			time.Unix(-1, 1),
			time.Unix(1, 0).UTC(),
			time.Unix(1, 0).In(time.FixedZone("", -3600)),
			time.Unix(1, 0).In(time.FixedZone("X", 1)),
		}),
		hold(instant(time.Unix(1, 0))),
		hold([]resource.Quantity{
			{},
			resource.MustParse("1.5Gi"),
			resource.MustParse("1e3"),
			resource.MustParse("123456789012345678901234567890"),
		}),
		hold(big.NewInt(-7)),
		hold(private{-1, map[text][]text{"a": {"b"}}, time.Unix(1, 0)}),
		hold(struct{ inline }{inline{new(1)}}),
		hold(union{new(1)}),
		hold(tree{[]*tree{nil, {[]*tree{{}}}}}),
	} {
		checkRoundTrip(t, flat.NewCodec(reflect.TypeOf(object)), object)
	}
}

func TestCodec_refusesWhatACopyMightBreak(t *testing.T) {
	cycle, manyPaths, cyclicMap := &tree{}, &tree{}, map[string]any{}
	cycle.Children = []*tree{cycle, cycle}
	cyclicMap["self"] = cyclicMap
	// This has no cycle, but 2^60 paths lead to its leaf.
	for range 60 {
		manyPaths = &tree{[]*tree{manyPaths, manyPaths}}
	}
	type untagged struct {
		Pointers []*int `json:"-"`
	}

	for name, object := range map[string]metav1.Object{
		"cycle":               hold(cycle),
		"cyclic map":          hold(cyclicMap),
		"many paths":          hold(manyPaths),
		"private pointer":     hold(netip.MustParseAddr("10.0.0.1")),
		"below a private one": hold(struct{ all map[string]inline }{map[string]inline{"a": {new(1)}}}),
		"pointer without tag": hold(untagged{[]*int{new(1)}}),
		"own decoder":         hold(level{&inline{}}),
		"own decoder of list": hold(levels{{}}),
		"other dynamic type":  hold[any](1),
		"interface":           hold(kuberuntime.RawExtension{Object: &corev1.Pod{}}),
		"monotonic clock":     hold(time.Now()),
		"function":            hold(func() {}),
		"channel":             hold(make(chan int)),
		"other keys":          hold(map[int]int{}),
	} {
		if flat.NewCodec(reflect.TypeOf(object)).Encode(object) != nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

// A Codec copies what the private pointers of a Quantity lead to. That would be
// wrong for a new pointer whose address has a meaning.
func TestQuantity_pointsOnlyToANumber(t *testing.T) {
	var pointers []string
	var visit func(reflect.Type)
	visit = func(part reflect.Type) {
		switch part.Kind() {
		case reflect.Pointer:
			pointers = append(pointers, part.String())
			visit(part.Elem())
		case reflect.Array, reflect.Slice, reflect.Map:
			visit(part.Elem())
		case reflect.Struct:
			for field := range part.Fields() {
				visit(field.Type)
			}
		default:
		}
	}
	visit(reflect.TypeFor[resource.Quantity]())

	if got := strings.Join(pointers, " "); got != "*inf.Dec" {
		t.Errorf("a Quantity has the pointers %q: review its exception in isOpaque", got)
	}
}

func TestDecode_keepsTheIdentityOfZones(t *testing.T) {
	object := hold([]time.Time{time.Unix(1, 0), time.Unix(1, 0).UTC()})
	codec := flat.NewCodec(reflect.TypeOf(object))
	times := codec.Decode(codec.Encode(object)).(*holder[[]time.Time]).Value
	if times[0].Location() != time.Local || times[1].Location() != time.UTC {
		t.Errorf("the zones are copies: %v", times)
	}
}

func TestDecode_keepsTheIdentityOfInternedStrings(t *testing.T) {
	type interned struct{ handles [3]unique.Handle[string] }
	want := interned{[3]unique.Handle[string]{{}, unique.Make(""), unique.Make("a")}}
	object := hold(want)
	codec := flat.NewCodec(reflect.TypeOf(object))

	checkRoundTrip(t, codec, object)
	if got := codec.Decode(codec.Encode(object)).(*holder[interned]).Value; got != want {
		t.Errorf("got %v; want %v", got, want)
	}
}

func TestDecode_leavesNoSpareCapacity(t *testing.T) {
	object := hold([][]byte{{1}, {2}, {3}, {4}, {5}})
	codec := flat.NewCodec(reflect.TypeOf(object))
	got := codec.Decode(codec.Encode(object)).(*holder[[][]byte]).Value
	if cap(got) != 5 || cap(got[0]) != 1 {
		t.Errorf("the capacities are %d and %d", cap(got), cap(got[0]))
	}
}

func TestDecode_sharesTheLongStringsOfAText(t *testing.T) {
	object := hold([]string{strings.Repeat("a", 200), strings.Repeat("b", 100_000), strings.Repeat("c", 500_000)})
	codec := flat.NewCodec(reflect.TypeOf(object))
	encoded := codec.Encode(object)
	encoded.MarkText()
	stored := new(wire.Compactor).Compact(encoded, nil)
	first := codec.Decode(stored).(*holder[[]string]).Value
	second := codec.Decode(stored).(*holder[[]string]).Value

	for at, want := range []bool{false, true, true} {
		if isShared := unsafe.StringData(first[at]) == unsafe.StringData(second[at]); isShared != want {
			t.Errorf("a string of %d bytes is shared: %t", len(first[at]), isShared)
		}
	}
}

func TestEncode_panicsForAnotherType(t *testing.T) {
	defer func() {
		if text := fmt.Sprint(recover()); !strings.HasPrefix(text, "flat: ") {
			t.Errorf("recovered %s", text)
		}
	}()
	flat.NewCodec(reflect.TypeOf(hold(""))).Encode(hold(1))
}

func TestCodec_returnsRandomObjectsOfAllBuiltInTypes(t *testing.T) {
	for gvk, goType := range scheme.Scheme.AllKnownTypes() {
		if _, isObject := reflect.New(goType).Interface().(metav1.Object); !isObject {
			continue
		}

		codec := flat.NewCodec(reflect.PointerTo(goType))
		for seed := range int64(3) {
			t.Run(fmt.Sprint(gvk.Kind, ",seed=", seed), func(t *testing.T) {
				object := reflect.New(goType).Interface().(metav1.Object)
				// Leave each runtime.Object nil, because the codec refuses a value
				// there.
				randfill.NewWithSeed(seed).NumElements(0, 2).
					Funcs(func(*kuberuntime.Object, randfill.Continue) {}).
					Fill(object)
				object.SetName("a")
				checkRoundTrip(t, codec, object)
			})
		}
	}
}

// everything has a field of each form that JSON can fill.
type everything struct {
	corev1.Pod
	Any        any
	Array      [2]*everything
	Bytes      []byte
	Children   map[text][]everything
	Extension  kuberuntime.RawExtension
	Numbers    []float32
	Port       *intstr.IntOrString
	Quantities []resource.Quantity
	Raw        json.RawMessage
	Times      []time.Time
}

// FuzzCodec compares a read with the standard way, which decodes the JSON again.
func FuzzCodec(f *testing.F) {
	pod, err := json.Marshal(podgen.Pod(0, podgen.Options{}))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(pod)
	f.Add([]byte(`{"Any":{"a":[null,true,"",1,1.5,{},[]]},"Array":[null,{"Bytes":""}],"Children":{"":[{"Raw":[ ]}],"a":[]}}`))
	f.Add([]byte(`{"Extension":{"a":1},"Numbers":[-0.0,1],"Port":"80","Quantities":["1.5Gi","1e3",7]}`))
	f.Add([]byte(`{"Times":["2026-01-02T03:04:05.6Z","0000-01-02T03:04:05+05:45","2026-01-02T03:04:05+00:00"]}`))

	codec := flat.NewCodec(reflect.TypeFor[*everything]())
	f.Fuzz(func(t *testing.T, document []byte) {
		var first, second everything
		// The codec refuses values that are nested very deeply.
		isShallow := strings.Count(string(document), "[")+strings.Count(string(document), "{") < 450
		if !isShallow || utiljson.Unmarshal(document, &first) != nil ||
			utiljson.Unmarshal(document, &second) != nil {
			return
		}
		first.Name = "a"
		second.Name = "a"

		checkRoundTrip(t, codec, &first)
		if decoded := codec.Decode(codec.Encode(&first)); !reflect.DeepEqual(decoded, &second) {
			t.Fatalf("got  %+v\nwant %+v", decoded, &second)
		}
	})
}

func BenchmarkCodec(b *testing.B) {
	pod := podgen.Pod(0, podgen.Options{})
	codec := flat.NewCodec(reflect.TypeOf(pod))
	encoded := codec.Encode(pod)
	document, _ := json.Marshal(pod) // a pod has JSON
	for name, run := range map[string]func(){
		"Encode":   func() { codec.Encode(pod) },
		"Decode":   func() { codec.Decode(encoded) },
		"DeepCopy": func() { runtime.KeepAlive(pod.DeepCopyObject()) },
		"JSON":     func() { _ = utiljson.Unmarshal(document, new(corev1.Pod)) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				run()
			}
		})
	}
}

// managedFields are a byte slice in client-go 0.37, and a handle in 0.38.
func TestEncodeWith_measuresLongValues(t *testing.T) {
	type values struct {
		Short, Text string
		Bytes       []byte
		Handle      unique.Handle[string]
	}
	object := hold(values{"a", strings.Repeat("a", 200), make([]byte, 300), unique.Make(strings.Repeat("b", 400))})

	_, got := flat.NewCodec(reflect.TypeOf(object)).EncodeWith(flat.HeaderOf(object), object)
	if want := (flat.Long{Strings: 200, Bytes: 700}); got != want {
		t.Errorf("got %+v; want %+v", got, want)
	}
}
