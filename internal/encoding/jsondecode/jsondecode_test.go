package jsondecode

import (
	"bytes"
	stdjson "encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"regexp"
	goruntime "runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"
	"weak"

	"encoding/json/jsontext"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/support/podgen"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/wiretest"
)

// check compares Unmarshal with apimachinery, and returns whether json/v2 did the work.
func check(t *testing.T, goType reflect.Type, data []byte) (wasQuick bool) {
	t.Helper()
	want := reflect.New(goType).Interface()
	wantErr := json.Unmarshal(data, want)

	// The input is overwritten afterwards, as a reader's buffer would be.
	got := reflect.New(goType).Interface()
	buffer := bytes.Clone(data)
	err := Unmarshal(buffer, got)
	clear(buffer)

	if fmt.Sprint(err) != fmt.Sprint(wantErr) || !reflect.DeepEqual(got, want) {
		t.Fatalf("%v from %q:\ngot  %#v, %v\nwant %#v, %v", goType, data, got, err, want, wantErr)
	}
	return unmarshalQuickly(data, reflect.New(goType).Interface())
}

var treeType = reflect.TypeFor[map[string]any]()

func TestUnmarshal_equalsApimachineryForAllKinds(t *testing.T) {
	r := randtest.New(t)
	for _, goType := range wiretest.BuiltInKinds() {
		intact := must.Get(json.Marshal(wiretest.RandomObject(r, goType, 0.4)))
		if !check(t, goType, intact) || !check(t, treeType, intact) {
			t.Fatalf("%v: a well-formed object was left to apimachinery: %s", goType, intact)
		}

		for range randtest.Scaled(10) {
			if damaged := damage(r, intact); !wiretest.MayHaveSlowQuantity(damaged) {
				check(t, goType, damaged)
				check(t, treeType, damaged)
			}
		}
	}
}

// values are put into each place of a type.
var values = []string{
	`null`, `true`, `0`, `-0`, `1`, `-1`, `1.0`, `1e2`, `0.1`, `256`, `2147483648`, `1e39`, `1e999`,
	`9223372036854775807`, `9223372036854775808`, `18446744073709551616`, `01`,
	`""`, `"a"`, `"1"`, `"YQ=="`, `"YQ"`, `"YR=="`, `"Y\nQ=="`, `"\u0061\/"`, `"\ud800"`, "\"\xff\"", `"NaN"`,
	`"1s"`, `"::1"`, `"2026-01-02T03:04:05Z"`, `"2026-01-02T3:04:05,1+01:00"`,
	`[]`, `[null]`, `[1,2]`, `[ "a" , "b" ]`, `[[]]`, `[1,]`,
	`{}`, `{"a":null}`, `{"a":1}`, `{"A":1}`, `{"\u0061":"x"}`, `{"a":1,"a":2}`, `{"a":{"b":1},"a":{"c":2}}`,
	`{"b":"x"}`, `{"1":"x"}`, `{"a":1,}`, `{1:1}`, `{"a"}`,
}

// damage returns a copy of data with one random change, which often leaves it valid.
func damage(r *rand.Rand, data []byte) []byte {
	members := member.FindAllSubmatchIndex(data, -1)
	m := members[r.IntN(len(members))]
	name := data[m[2]:m[3]]
	switch r.IntN(3) {
	case 0:
		repeated := fmt.Appendf(nil, `"%s":%s,`, name, values[r.IntN(len(values))])
		return slices.Concat(data[:m[0]], repeated, data[m[0]:])
	case 1:
		return slices.Concat(data[:m[2]], bytes.ToUpper(name), data[m[3]:])
	}
	data = bytes.Clone(data)
	data[r.IntN(len(data))] ^= 1 << r.IntN(8)
	return data
}

var member = regexp.MustCompile(`"(\w+)":`)

// recorder keeps what its method is called with.
type recorder struct{ Calls []string }

func (r *recorder) UnmarshalJSON(data []byte) error {
	r.Calls = append(r.Calls, string(data))
	return nil
}

type (
	// Inner is exported, so that it can be embedded as plain types are.
	Inner struct {
		A int `json:"a"`
	}
	Other struct {
		A int    `json:"a"`
		B string `json:"b"`
	}
	hidden Inner

	shouting    string
	namedByte   byte
	streamOnly  struct{ A int }
	recursive   struct{ A *recursive }
	recordedMap map[string]string
)

func (s *shouting) UnmarshalJSON(data []byte) error {
	*s = shouting(strings.ToUpper(string(data)))
	return nil
}

func (m *recordedMap) UnmarshalJSON(data []byte) error {
	*m = recordedMap{"got": string(data)}
	return nil
}

func (s *streamOnly) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	s.A = 42
	return d.SkipValue()
}

// oddTypes returns structs with one field v, of all sorts of types and tags.
func oddTypes() (types []reflect.Type) {
	for _, example := range []any{
		false, "", int8(0), int32(0), int64(0), uint8(0), uint64(0), float32(0), float64(0),
		[]byte{}, []namedByte{}, [2]byte{}, [1]int{}, []int{}, []string{}, []*int{}, []any{},
		map[string]int{}, map[string]*string{}, map[int]string{}, map[shouting]int{}, map[string]any{},
		map[string]Inner{}, map[string]recorder{}, []recorder{}, new(int), new(*int), new(recorder),
		[]Other{}, []*Other{}, map[string]Other{}, map[string]*Other{}, new(Other), new(recordedMap),
		Inner{}, recorder{}, recordedMap{}, shouting(""), streamOnly{}, recursive{}, struct{}{},
		time.Time{}, time.Second, netip.Addr{}, stdjson.Number(""), stdjson.RawMessage{},
		metav1.Time{}, metav1.Duration{}, intstr.IntOrString{}, runtime.RawExtension{},
		struct{ recorder }{}, struct{ metav1.Time }{}, struct{ hidden }{}, struct{ *Inner }{},
		struct{ a int }{},
		struct {
			Inner
			Other //nolint:govet // The conflict of names is what is tested.
		}{},
		struct {
			Other
			Shallow string `json:"a"`
		}{},
	} {
		for _, tag := range []string{"v", "v,omitempty", "v,string", ",inline", ",embed", "v,case:ignore", "-,"} {
			field := reflect.StructField{
				Name: "V", Type: reflect.TypeOf(example), Tag: reflect.StructTag(`json:"` + tag + `"`),
			}
			types = append(types, reflect.StructOf([]reflect.StructField{field}))
		}
	}
	return append(types, treeType, reflect.TypeFor[recorder]())
}

func TestUnmarshal_equalsApimachineryForOddTypesAndValues(t *testing.T) {
	randtest.SkipInRepetition(t)
	for _, goType := range oddTypes() {
		for _, value := range values {
			for _, format := range []string{`%s`, `{"v":%s}`, ` {"V":%s} `, `{"v":%s,"v":null}`, `{"v":%s}1`} {
				check(t, goType, fmt.Appendf(nil, format, value))
			}
		}
	}
}

func TestUnmarshal_mergesRepeatedNamesLikeApimachinery(t *testing.T) {
	randtest.SkipInRepetition(t)
	repeated := []string{
		`null`, `true`, `1`, `""`, `"YQ=="`, `"YWJj"`, `"1s"`, `"2026-01-02T03:04:05Z"`,
		`[]`, `[null]`, `[1,2]`, `["a","b"]`, `[{"a":1},{"a":2}]`, `[{"b":"x"}]`, `[null,null]`,
		`{}`, `{"a":null}`, `{"a":1}`, `{"b":"x"}`, `{"a":{"a":1}}`, `{"a":{"b":"x"}}`, `{"A":{}}`,
	}
	r := randtest.New(t)
	for _, goType := range oddTypes() {
		if !isPlain(goType) {
			continue
		}
		for _, first := range repeated {
			for _, second := range repeated {
				check(t, goType, fmt.Appendf(nil, `{"v":%s,"v":%s}`, first, second))

				// A third value can bring back elements that the second has cut off.
				third := repeated[r.IntN(len(repeated))]
				check(t, goType, fmt.Appendf(nil, `{"v":%s,"v":%s,"v":%s}`, first, second, third))
			}
		}
	}
}

func TestUnmarshal_refusesDeepNestingLikeApimachinery(t *testing.T) {
	randtest.SkipInRepetition(t)
	for _, depth := range []int{9999, 10_000} {
		check(t, treeType, []byte(`{"a":`+strings.Repeat("[", depth)+strings.Repeat("]", depth)+"}"))
	}
}

// A transform may keep a few strings of each object, and drop the rest.
func TestUnmarshal_letsAKeptValueHoldNoOther(t *testing.T) {
	// The allocator itself may combine strings of less than 16 bytes.
	const data = `{"a":"this string is kept","b":"this one is dropped"}`
	var tree map[string]any
	must.Get(0, Unmarshal([]byte(data), &tree))

	kept := tree["a"]
	dropped := weak.Make(unsafe.StringData(tree["b"].(string)))
	clear(tree)
	goruntime.GC()

	if dropped.Value() != nil {
		t.Error("the dropped string is still in memory")
	}
	goruntime.KeepAlive(kept)
}

func FuzzUnmarshal(f *testing.F) {
	types := append([]reflect.Type{reflect.TypeFor[corev1.Pod]()}, oddTypes()...)
	f.Add(uint16(0), must.Get(json.Marshal(podgen.Pod(0, podgen.Options{}))))
	for i, value := range values {
		f.Add(uint16(1+7*i), []byte(`{"v":`+value+`}`))
	}

	f.Fuzz(func(t *testing.T, choice uint16, data []byte) {
		if wiretest.MayHaveSlowQuantity(data) {
			t.Skip()
		}
		check(t, types[int(choice)%len(types)], data)
		check(t, treeType, data)
	})
}

func BenchmarkUnmarshal(b *testing.B) {
	pod := podgen.Pod(0, podgen.Options{})
	pod.ManagedFields = nil
	data := must.Get(json.Marshal(pod))

	for _, goType := range []reflect.Type{reflect.TypeFor[corev1.Pod](), treeType} {
		run := func(name string, unmarshal func([]byte, any) error) {
			b.Run(goType.Kind().String()+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					_ = unmarshal(data, reflect.New(goType).Interface())
				}
			})
		}
		run("apimachinery", json.Unmarshal)
		run("jsondecode", Unmarshal)
	}
}
