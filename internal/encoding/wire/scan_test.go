package wire

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	kubejson "k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/watch"
)

// nested returns a JSON object with this many levels, its own included.
func nested(depth int) string {
	return `{"a":` + strings.Repeat("[", depth-1) + strings.Repeat("]", depth-1) + `}`
}

func TestScan_readsUnusualJSON(t *testing.T) {
	for _, tc := range []struct {
		raw  string
		want scanned
	}{
		{`{}`, scanned{}},
		{" {\t\r\n} ", scanned{}},
		{`{"metadata":null}`, scanned{}},
		{nested(maxDepth), scanned{}},
		// Null does not change scalars. It clears pointers, maps and slices.
		{`{"metadata":{"name":"a","name":null}}`, scanned{Key: watch.Key{Name: "a"}}},
		{`{"metadata":{"name":"a"},"metadata":null}`, scanned{Key: watch.Key{Name: "a"}}},
		{`{"metadata":{"deletionTimestamp":"2026-05-28T20:26:47Z","deletionTimestamp":null}}`, scanned{}},
		{
			`{"metadata":{"ownerReferences":[{"name":"o","controller":true}],"ownerReferences":null}}`,
			scanned{},
		},
		{
			`{"metadata":{"ownerReferences":[null,{"controller":null},{"name":"o","controller":true}]}}`,
			scanned{Owner: Owner{Name: "o"}},
		},
		// Repeated objects are merged.
		{
			`{"metadata":{"name":"a","uid":"u"},"metadata":{"name":"b"}}`,
			scanned{Key: watch.Key{Name: "b"}, UID: "u"},
		},
		// The first controlling owner counts.
		{`{"metadata":{"ownerReferences":[{"controller":true},{"name":"o","controller":true}]}}`, scanned{}},
		{
			`{"metadata":{"ownerReferences":[{"name":"n","controller":true,"controller":false},{"name":"o","controller":true}]}}`,
			scanned{Owner: Owner{Name: "o"}},
		},
		// Keys are case-sensitive, and may be escaped.
		{`{"Metadata":{"name":"x"},"metadata":{"Name":"y"}}`, scanned{}},
		{`{"metad\u0061ta":{"\u006eame":"a"}}`, scanned{Key: watch.Key{Name: "a"}}},
		// Strings.
		{
			`{"metadata":{"name":"\"\\\/\b\f\n\r\tä\u00e4\u4F60\ud83d\ude00"}}`,
			scanned{Key: watch.Key{Name: "\"\\/\b\f\n\r\tää你😀"}},
		},
		{`{"metadata":{"name":"\ud83d","uid":"\ude00\ud83d\u0061","namespace":"\ud83d\ud83d\ude00"}}`,
			scanned{Key: watch.Key{Namespace: "\ufffd😀", Name: "\ufffd"}, UID: "\ufffd\ufffda"}},
		{"{\"metadata\":{\"name\":\"a\xffb\xc3\"}}", scanned{Key: watch.Key{Name: "a\ufffdb\ufffd"}}},
		{`{"metadata":{"deletionTimestamp":"2026-05-28T22:26:47+02:00"}}`, scanned{Deleting: true}},
		// Members that Scan does not read may have any type.
		{
			`{"kind":7,"metadata":{"annotations":[],"creationTimestamp":{},"finalizers":[0.1e-2,-0E+10,5E0],"selfLink":true},"spec":"x"}`,
			scanned{},
		},
	} {
		if got, err := scanMeta(JSON, []byte(tc.raw)); err != nil {
			t.Errorf("Scan of %.80s: %v", tc.raw, err)
		} else if got != tc.want {
			t.Errorf("Scan of %.80s\n got %+v\nwant %+v", tc.raw, got, tc.want)
		}
	}
}

func TestScan_returnsTheOffsetOfInvalidJSON(t *testing.T) {
	// The character » marks the expected offset.
	for _, tc := range []struct{ raw, what string }{
		{`»`, "ends"},
		{` »[]`, `'[' instead of an object`},
		{`»null`, `'n' instead of an object`},
		{`{»`, "ends"},
		{`{»a":1}`, `'a' instead of a key`},
		{`{"a"»}`, `'}' instead of ':'`},
		{`{"a":»}`, `'}' instead of a value`},
		{`{"a":1»]`, `']' instead of ',' or '}'`},
		{`{"a":1,»}`, `'}' instead of a key`},
		{`{"a":1}»}`, `'}' instead of the end`},
		{`{"a":[1»}`, `'}' instead of ',' or ']'`},
		{`{"a":[1,»]}`, `']' instead of a value`},
		{`{"a":[»,1]}`, `',' instead of a value`},
		{`{"a":tr»x}`, `'x' instead of true`},
		{`{"a":nul»`, "ends"},
		{`{"a":fals»E}`, "instead of false"},
		{`{"a":0»1}`, `'1' instead of`},
		{`{"a":-»}`, `'}' instead of a digit`},
		{`{"a":»+1}`, `'+' instead of a value`},
		{`{"a":1.»}`, `instead of a digit`},
		{`{"a":1e+»,}`, `instead of a digit`},
		{`{"a":"»`, "ends"},
		{"{\"a\":\"0123456789»\n\"}", `'\n' instead of a character of a string`},
		{"{\"a\":\"0123»\x1f4567\"}", `'\x1f' instead of a character of a string`},
		{"{\"a\":»\x00}", `'\x00' instead of a value`},
		{`{"a":"\»x"}`, `'x' instead of an escape`},
		{`{"a":"\u00»g0"}`, `'g' instead of a hexadecimal digit`},
		{`{"a":"\»`, "ends"},
		{`{"a":` + strings.Repeat("[", maxDepth-1) + "»[", "nests deeper"},
		{`{"a":` + strings.Repeat("[", maxDepth-1) + "»[]" + strings.Repeat("]", maxDepth-1) + "}",
			"nests deeper"},
		{`{"a":` + strings.Repeat("[", maxDepth-1) + "»{}" + strings.Repeat("]", maxDepth-1) + "}",
			"nests deeper"},
		{`{"a":` + strings.Repeat("[", maxDepth-1) + `»{"b":1}` +
			strings.Repeat("]", maxDepth-1) + "}", "nests deeper"},
		{`{"metadata":»[]}`, "metadata is not an object"},
		{`{"metadata":»"x"}`, "metadata is not an object"},
		{`{"metadata":{"name":»1}}`, "metadata.name is not a string"},
		{`{"metadata":{"namespace":»{}}}`, "metadata.namespace is not a string"},
		{`{"metadata":{"uid":»[]}}`, "metadata.uid is not a string"},
		{`{"metadata":{"resourceVersion":»17}}`, "metadata.resourceVersion is not a string"},
		{`{"metadata":{"deletionTimestamp":»0}}`, "metadata.deletionTimestamp is not a string"},
		{`{"metadata":{"ownerReferences":»{}}}`, "metadata.ownerReferences is not an array"},
		{`{"metadata":{"ownerReferences":[»1]}}`, "an owner reference is not an object"},
		{`{"metadata":{"ownerReferences":[{"uid":»1}]}}`, "an owner's uid is not a string"},
		{`{"metadata":{"ownerReferences":[{"controller":»"true"}]}}`,
			"an owner's controller is not a boolean"},
	} {
		before, after, _ := strings.Cut(tc.raw, "»")
		checkError(t, tc.raw, scanMetadata(JSON, []byte(before+after), &scannedMeta{}),
			len(before), true, tc.what)
	}
}

// checkError checks the fields of an *Error, and that its text contains what.
func checkError(t *testing.T, input any, err error, offset int, object bool, what string) {
	t.Helper()
	e, ok := errors.AsType[*Error](err)
	switch {
	case !ok:
		t.Errorf("%.100q: %v; want an *Error: %s", input, err, what)
	case e.Offset != int64(offset) || e.Object != object || !strings.Contains(e.Error(), what):
		t.Errorf("%.100q: offset %d, object %v: %v\nwant offset %d, object %v: … %s …",
			input, e.Offset, e.Object, e, offset, object, what)
	}

	if strings.HasPrefix(what, "ends") && !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("%.100q: %v; want io.ErrUnexpectedEOF", input, err)
	}
}

func TestScan_returnsTheOffsetOfInvalidProtobuf(t *testing.T) {
	spec := fields{}.add(2, []byte("spec"))
	in := func(meta fields) []byte { return append(spec[:len(spec):len(spec)], fields{}.add(1, meta)...) }
	at := len(spec) + 2 // where the metadata begins

	for _, tc := range []struct {
		name   string
		raw    []byte
		offset int
		what   string
	}{
		{
			"a tag that is cut off",
			append(spec[:len(spec):len(spec)], 0x80),
			len(spec),
			"malformed protobuf field: unexpected EOF",
		},
		{"a field that is cut off", spec[:len(spec)-1], 0, "malformed protobuf field: unexpected EOF"},
		{"field number 0", in(fields{0x02, 0x00}), at, "malformed protobuf field"},
		{"an end without a group", in(fields{0x0c}), at, "malformed protobuf field"},
		{"a wire type that does not exist", in(fields{0x0f}), at, "malformed protobuf field"},
		{
			"metadata that is a number",
			fields{}.add(2, nil).addVarint(1, 1),
			2,
			"metadata has protobuf wire type 0 instead of 2",
		},
		{
			"a name that is a number",
			in(fields{}.add(2, nil).addVarint(metaName, 1)),
			at + 2,
			"metadata.name has protobuf wire type 0 instead of 2",
		},
		{
			"an owner that is cut off",
			in(fields{}.add(metaOwnerReferences, fields{0x0a, 0x05})),
			at + 2,
			"malformed protobuf field: unexpected EOF",
		},
	} {
		checkError(t, tc.name, scanMetadata(Protobuf, tc.raw, &scannedMeta{}), tc.offset, true, tc.what)
	}
}

func TestScan_readsUnusualProtobuf(t *testing.T) {
	name := func(s string) fields { return fields{}.add(metaName, []byte(s)) }
	group := protowire.AppendTag(protowire.AppendTag(nil, 9, protowire.StartGroupType),
		9, protowire.EndGroupType)
	owner := func(name string) fields {
		return fields{}.addVarint(ownerController, 1).add(ownerName, []byte(name))
	}

	for _, tc := range []struct {
		name string
		raw  []byte
		want scanned
	}{
		{"nothing", nil, scanned{}},
		{
			"metadata in two parts",
			fields{}.add(1, name("a").add(metaUID, []byte("u"))).add(1, name("b")),
			scanned{Key: watch.Key{Name: "b"}, UID: "u"},
		},
		{
			"the last scalar counts, also when empty",
			fields{}.add(1, append(name("a"), name("")...)),
			scanned{},
		},
		{
			"a bool of more than one bit",
			fields{}.add(1, fields{}.add(metaOwnerReferences,
				fields{}.addVarint(ownerController, 2).add(ownerName, []byte("o")))),
			scanned{Owner: Owner{Name: "o"}},
		},
		{"a group", append(group, fields{}.add(1, name("a"))...), scanned{Key: watch.Key{Name: "a"}}},
		{
			"an empty deletionTimestamp",
			fields{}.add(1, name("a").add(metaDeletionTimestamp, nil)),
			scanned{Key: watch.Key{Name: "a"}},
		},
		{"the first controlling owner", fields{}.add(1, fields{}.add(metaOwnerReferences, owner(""))).
			add(1, fields{}.add(metaOwnerReferences, owner("o"))), scanned{}},
	} {
		if got, err := scanMeta(Protobuf, tc.raw); err != nil || got != tc.want {
			t.Errorf("%s: %+v, %v; want %+v", tc.name, got, err, tc.want)
		}
	}
}

// decodeScanned decodes only the fields that Scan reads, with the API's decoder.
func decodeScanned(raw []byte) (scanned, error) {
	var in struct {
		Metadata struct {
			Name              string  `json:"name"`
			Namespace         string  `json:"namespace"`
			UID               string  `json:"uid"`
			ResourceVersion   string  `json:"resourceVersion"`
			DeletionTimestamp *string `json:"deletionTimestamp"`
			OwnerReferences   []struct {
				APIVersion string `json:"apiVersion"`
				Kind       string `json:"kind"`
				Name       string `json:"name"`
				UID        string `json:"uid"`
				Controller *bool  `json:"controller"`
			} `json:"ownerReferences"`
		} `json:"metadata"`
	}
	if err := kubejson.Unmarshal(raw, &in); err != nil {
		return scanned{}, err
	}

	object := &metav1.ObjectMeta{
		Name: in.Metadata.Name, Namespace: in.Metadata.Namespace, UID: types.UID(in.Metadata.UID),
		ResourceVersion: in.Metadata.ResourceVersion,
	}
	if t := in.Metadata.DeletionTimestamp; t != nil && *t != "" {
		object.DeletionTimestamp = &metav1.Time{Time: time.Unix(1, 0)}
	}
	for _, o := range in.Metadata.OwnerReferences {
		object.OwnerReferences = append(object.OwnerReferences, metav1.OwnerReference{
			APIVersion: o.APIVersion,
			Kind:       o.Kind,
			Name:       o.Name,
			UID:        types.UID(o.UID),
			Controller: o.Controller,
		})
	}
	return metaOf(object), nil
}

// FuzzScanJSON compares Scan with the API's decoder for a type with the same fields. Both must
// accept the same objects and return the same values. Scan must also accept all objects that decode
// as PartialObjectMetadata.
func FuzzScanJSON(f *testing.F) {
	for _, raw := range seeds(f, JSON) {
		f.Add(raw)
	}
	f.Add([]byte(`{"metadata":{"name":"\ud83d\ude00\ud83d","labels":{"a":null},"labels":null,"ownerReferences":[null,{"controller":true}]}}`))
	f.Add([]byte(`{"a":[{},[],1.5e-3,true,false,null,"\\"],"metadata":{"generation":-1,"deletionTimestamp":"2026-05-28T20:26:47Z"}}`))

	f.Fuzz(func(t *testing.T, raw []byte) {
		got, err := scanMeta(JSON, raw)
		want, decodeErr := decodeScanned(raw)
		if object := strings.HasPrefix(strings.TrimLeft(string(raw), " \t\r\n"), "{"); !object {
			if err == nil {
				t.Fatalf("Scan accepts %q", raw)
			}
			return
		}
		if (err == nil) != (decodeErr == nil) {
			t.Fatalf("Scan of %q: %v; decoder: %v", raw, err, decodeErr)
		}

		var partial metav1.PartialObjectMetadata
		partialErr := kubejson.Unmarshal(raw, &partial)
		if partialErr == nil && err != nil {
			t.Fatalf("Scan of %q: %v; PartialObjectMetadata accepts it", raw, err)
		}
		if err != nil {
			if json.Valid(raw) && strings.Contains(err.Error(), ": JSON ") {
				t.Fatalf("Scan of %q: %v; it is valid", raw, err)
			}
			return
		}

		if strings.Count(string(raw), "ownerReferences") != 1 {
			// Decoders write the elements of a second array over those of the
			// first, field by field; Scan takes the last array alone.
			got.Owner, want.Owner = Owner{}, Owner{}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("Scan of %q (-want +got):\n%s", raw, diff)
		}
		if partialErr == nil {
			checkMaps(t, JSON, raw, &partial)
		}
	})
}

// checkMaps compares labels and annotations with the decoded ones.
func checkMaps(t *testing.T, encoding Encoding, raw []byte, want metav1.Object) {
	t.Helper()
	o, err := NewObject(encoding, raw)
	if err != nil {
		return // it has no name
	}
	for name, value := range want.GetLabels() {
		if got, ok := o.Label(name); got != value || !ok {
			t.Fatalf("label %q of %q = %q, %t; want %q", name, raw, got, ok, value)
		}
	}
	for name, value := range want.GetAnnotations() {
		if got, ok := o.Annotation(name); got != value || !ok {
			t.Fatalf("annotation %q of %q = %q, %t; want %q", name, raw, got, ok, value)
		}
	}
}

// shape has the fields that are read as bytes. The value is the shape of the message in a field, or
// nil if the field is no message.
type shape map[protowire.Number]shape

var (
	entryShape  = shape{entryKey: nil, entryValue: nil}
	objectShape = shape{1: {
		metaDeletionTimestamp: nil,
		metaOwnerReferences:   {},
		metaLabels:            entryShape,
		metaAnnotations:       entryShape,
	}}
)

// wellFormed reports whether the strict parser of protobuf accepts a message. The API's generated
// decoders accept more, and misread a map entry whose key is a number.
func wellFormed(raw []byte, walked shape) bool {
	for len(raw) > 0 {
		num, typ, n := protowire.ConsumeField(raw)
		if n < 0 {
			return false
		}
		field := raw[:n]
		raw = raw[n:]

		inside, ok := walked[num]
		if !ok {
			continue
		}
		if typ != protowire.BytesType {
			return false
		}

		_, _, tag := protowire.ConsumeTag(field)
		body, _ := protowire.ConsumeBytes(field[tag:])
		if inside != nil && !wellFormed(body, inside) {
			return false
		}
	}
	return true
}

func FuzzScanProtobuf(f *testing.F) {
	for _, raw := range seeds(f, Protobuf) {
		f.Add(raw)
	}

	f.Fuzz(func(t *testing.T, raw []byte) {
		got, err := scanMeta(Protobuf, raw)
		if err != nil && err.(*Error).Offset > int64(len(raw)) {
			t.Fatalf("Scan of %x: %v, beyond its end", raw, err)
		}

		var want metav1.PartialObjectMetadata
		if want.Unmarshal(raw) != nil || !wellFormed(raw, objectShape) {
			return
		}
		if err != nil {
			t.Fatalf("Scan of %x: %v", raw, err)
		}
		if diff := cmp.Diff(metaOf(&want), got); diff != "" {
			t.Fatalf("Scan of %x (-want +got):\n%s", raw, diff)
		}
		checkMaps(t, Protobuf, raw, &want)
	})
}
