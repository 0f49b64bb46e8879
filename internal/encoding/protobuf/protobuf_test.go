package protobuf

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/chunk"
	"github.com/gocampus/hark/internal/support/podgen"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/wiretest"
)

type marshaler interface{ Marshal() ([]byte, error) }

// randomMessage returns a random value of a type in protobuf. With the nilChance 0,
// every field is set.
func randomMessage(r *rand.Rand, goType reflect.Type, nilChance float64) []byte {
	return must.Get(wiretest.RandomObject(r, goType, nilChance).(marshaler).Marshal())
}

func newMessage(p *Plan) Message { return reflect.New(p.goType).Interface().(Message) }

// checkDecode compares Decode, Check and Matches with the generated code, for any input.
func checkDecode(t *testing.T, p *Plan, data []byte) {
	t.Helper()
	want := newMessage(p)
	wantErr := want.Unmarshal(data)

	// The input is overwritten afterwards, as a reader's buffer would be.
	got := newMessage(p)
	buffer := bytes.Clone(data)
	var strings chunk.Strings
	err := p.Decode(buffer, got, &strings)
	clear(buffer)

	if fmt.Sprint(err) != fmt.Sprint(wantErr) {
		t.Fatalf("%v: got the error %v, want %v, for %x", p.goType, err, wantErr, data)
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%v: got %v, want %v, for %x", p.goType, got, want, data)
	}
	if wantErr != nil && p.Matches(data, want) {
		t.Fatalf("%v: a value matches %x, which cannot be decoded", p.goType, data)
	}
	if longText, ok := p.Check(data); ok && (wantErr != nil || longText != strings.LongText()) {
		t.Fatalf("%v: Check accepts %x with %d bytes of long text; Decode finds %d, and the error %v",
			p.goType, data, longText, strings.LongText(), wantErr)
	}
}

func TestDecode_equalsGeneratedCodeForAllKinds(t *testing.T) {
	r := randtest.New(t)
	for _, goType := range wiretest.BuiltInKinds() {
		p := PlanFor(goType)
		for round := range 1 + randtest.Scaled(10) {
			data := randomMessage(r, goType, min(float64(round)/4, 0.5))
			checkDecode(t, p, data)

			// Falling back would hide a wrong plan, and would only be slow.
			value := newMessage(p)
			if !p.isBuiltIn || !p.decode(data, reflect.ValueOf(value).UnsafePointer(), new(chunk.Strings)) {
				t.Fatalf("%v: a well-formed object was left to the generated code: %x", goType, data)
			}
			if _, ok := p.Check(data); !ok {
				t.Fatalf("%v: Check refuses a well-formed object: %x", goType, data)
			}
			if !p.Matches(data, value) {
				t.Fatalf("%v: a value does not match its own bytes: %x", goType, data)
			}

			// Two messages in a row are merged.
			checkDecode(t, p, append(randomMessage(r, goType, 0.5), data...))
		}
	}
}

// damage returns a copy of data with one random fault.
func damage(r *rand.Rand, data []byte) []byte {
	data = bytes.Clone(data)
	at := r.IntN(len(data))
	switch r.IntN(4) {
	case 0:
		return data[:at]
	case 1:
		data[at] = byte(r.Uint32())
	default:
		data[at] ^= 1 << r.IntN(8)
	}
	return data
}

// checkMatches fails if value matches data, but differs from what data is decoded into.
func checkMatches(t *testing.T, p *Plan, data []byte, value Message) {
	t.Helper()
	if !p.Matches(data, value) {
		return
	}
	if want := newMessage(p); want.Unmarshal(data) != nil || !reflect.DeepEqual(want, value) {
		t.Fatalf("%v: another value matches %x", p.goType, data)
	}
}

func TestDecode_equalsGeneratedCodeForDamagedInput(t *testing.T) {
	r := randtest.New(t)
	for _, goType := range wiretest.BuiltInKinds() {
		p := PlanFor(goType)
		intact := randomMessage(r, goType, 0.4)
		value := newMessage(p)
		if err := value.Unmarshal(intact); err != nil {
			t.Fatal(err)
		}

		for range randtest.Scaled(100) {
			damaged := damage(r, intact)
			if !wiretest.MayHaveSlowQuantity(damaged) {
				checkDecode(t, p, damaged)
				checkMatches(t, p, damaged, value)
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	kinds := wiretest.BuiltInKinds()
	r := rand.New(rand.NewPCG(1, 0))
	for i, goType := range kinds {
		f.Add(uint16(i), randomMessage(r, goType, 0.6), randomMessage(r, goType, 0.6))
	}
	pod := must.Get(podgen.Pod(0, podgen.Options{}).Marshal())
	f.Add(uint16(slices.Index(kinds, reflect.TypeFor[corev1.Pod]())), pod, pod)

	f.Fuzz(func(t *testing.T, kind uint16, data, other []byte) {
		if wiretest.MayHaveSlowQuantity(data) || wiretest.MayHaveSlowQuantity(other) {
			t.Skip()
		}
		p := PlanFor(kinds[int(kind)%len(kinds)])
		checkDecode(t, p, data)

		value := newMessage(p)
		_ = value.Unmarshal(other) // a partly filled value will do too
		checkMatches(t, p, data, value)
	})
}

func TestDecode_skipsFieldsOfNewerServers(t *testing.T) {
	p := PlanFor(reflect.TypeFor[corev1.Pod]())
	data := must.Get(podgen.Pod(0, podgen.Options{}).Marshal())
	data = protowire.AppendString(protowire.AppendTag(data, 99, protowire.BytesType), "new")
	checkDecode(t, p, data)

	pod := new(corev1.Pod)
	if err := p.Decode(data, pod, new(chunk.Strings)); err != nil || !p.Matches(data, pod) {
		t.Errorf("the pod does not match its bytes; the error of Decode is %v", err)
	}
}

// handwritten has tags that say nothing about its Unmarshal.
type handwritten struct {
	Text string `protobuf:"bytes,1,opt,name=text"`
}

func (h *handwritten) Unmarshal(data []byte) error {
	h.Text = fmt.Sprintf("%x", data)
	return nil
}

func TestDecode_leavesOtherTypesToTheirMethod(t *testing.T) {
	p := PlanFor(reflect.TypeFor[handwritten]())
	data := []byte("\x0a\x01a")
	checkDecode(t, p, data)
	if p.Matches(data, &handwritten{Text: "a"}) {
		t.Error("Matches has trusted the tags")
	}
}

// changes returns a function for each way to change one part of a value. Each returns
// the function that undoes it.
func changes(v reflect.Value) (all []func() (undo func())) {
	set := func(to reflect.Value) {
		all = append(all, func() func() {
			old := reflect.ValueOf(v.Interface())
			v.Set(to.Convert(v.Type()))
			return func() { v.Set(old) }
		})
	}
	if !v.IsZero() && v.Kind() != reflect.Interface {
		set(reflect.Zero(v.Type()))
	}

	switch v.Kind() {
	case reflect.Bool:
		set(reflect.ValueOf(!v.Bool()))
	case reflect.Int32, reflect.Int64:
		set(reflect.ValueOf(v.Int() ^ 1))
	case reflect.Uint8:
		set(reflect.ValueOf(v.Uint() ^ 1))
	case reflect.String:
		set(reflect.ValueOf(v.String() + "x"))
	case reflect.Pointer:
		if v.IsNil() {
			set(reflect.New(v.Type().Elem()))
		} else {
			all = append(all, changes(v.Elem())...)
		}
	case reflect.Slice:
		set(reflect.MakeSlice(v.Type(), 0, 0))
		set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		for i := range v.Len() {
			all = append(all, changes(v.Index(i))...)
		}
	case reflect.Map:
		set(reflect.MakeMap(v.Type()))
		for key, element := range v.Seq2() {
			all = append(all, func() func() {
				v.SetMapIndex(key, reflect.Zero(v.Type().Elem()))
				return func() { v.SetMapIndex(key, element) }
			})
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				all = append(all, changes(field)...)
			}
		}
	}
	return all
}

func TestMatches_noticesEachChangeInAllKinds(t *testing.T) {
	r := randtest.New(t)
	for _, goType := range wiretest.BuiltInKinds() {
		p := PlanFor(goType)
		data := randomMessage(r, goType, 0.4)
		value := newMessage(p)
		if err := value.Unmarshal(data); err != nil {
			t.Fatal(err)
		}

		all := changes(reflect.ValueOf(value).Elem())
		for range randtest.Scaled(300) {
			undo := all[r.IntN(len(all))]()
			checkMatches(t, p, data, value)
			undo()
		}
		if !p.Matches(data, value) {
			t.Fatalf("%v: the changes were not undone", goType)
		}
	}
}

func TestMatches_noticesSubtleChanges(t *testing.T) {
	huge := resource.MustParse("123456789012345678901234") // it is kept behind a pointer
	original := &corev1.Pod{
		CreationTimestamp: metav1.Unix(1e9, 0), Labels: map[string]string{"a": "1"},
		Spec: corev1.PodSpec{Overhead: corev1.ResourceList{"memory": huge}},
	}
	data := must.Get(original.Marshal())
	p := PlanFor(reflect.TypeFor[corev1.Pod]())

	for name, change := range map[string]func(*corev1.Pod){
		"a large quantity": func(pod *corev1.Pod) {
			q := pod.Spec.Overhead["memory"]
			q.Add(huge) // before apimachinery 0.38, this changes only what q points to
			pod.Spec.Overhead["memory"] = q
		},
		"the kind":        func(pod *corev1.Pod) { pod.Kind = "Pod" },
		"the time zone":   func(pod *corev1.Pod) { pod.CreationTimestamp.Time = pod.CreationTimestamp.UTC() },
		"nanoseconds":     func(pod *corev1.Pod) { pod.CreationTimestamp.Time = pod.CreationTimestamp.Add(time.Nanosecond) },
		"an empty map":    func(pod *corev1.Pod) { pod.Annotations = map[string]string{} },
		"a further label": func(pod *corev1.Pod) { pod.Labels["b"] = "" },
		"a renamed label": func(pod *corev1.Pod) { pod.Labels = map[string]string{"b": "1"} },
	} {
		pod := new(corev1.Pod)
		if err := p.Decode(data, pod, new(chunk.Strings)); err != nil || !p.Matches(data, pod) {
			t.Fatalf("the pod does not match its bytes; the error of Decode is %v", err)
		}
		change(pod)
		if p.Matches(data, pod) {
			t.Errorf("a change of %s was missed", name)
		}
	}
}

func TestMatches_isNotMisledByRepeatedKeys(t *testing.T) {
	entry := "\x5a\x06\x0a\x01a\x12\x011" // the label a=1
	value := &metav1.ObjectMeta{Labels: map[string]string{"a": "1", "b": "2"}}
	if PlanFor(reflect.TypeFor[metav1.ObjectMeta]()).Matches([]byte(entry+entry), value) {
		t.Error("two entries for one key match a map with two keys")
	}
}

func BenchmarkPod(b *testing.B) {
	pod := podgen.Pod(0, podgen.Options{})
	pod.ManagedFields = nil
	data := must.Get(pod.Marshal())
	decoded := new(corev1.Pod)
	p := PlanFor(reflect.TypeFor[corev1.Pod]())
	if err := p.Decode(data, decoded, new(chunk.Strings)); err != nil {
		b.Fatal(err)
	}

	run := func(name string, f func()) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				f()
			}
		})
	}
	run("generated", func() { _ = new(corev1.Pod).Unmarshal(data) })
	run("DeepCopy", func() { pod.DeepCopy() })
	run("Decode", func() { _ = p.Decode(data, new(corev1.Pod), new(chunk.Strings)) })
	run("Check", func() { p.Check(data) })
	run("Matches", func() { p.Matches(data, decoded) })
}
