package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// cutJSON returns a JSON object without managedFields, and the edits that remove them.
func cutJSON(raw []byte) (kept []byte, edits []byteEdit, err error) {
	s := newStreamScanner(bytes.NewReader(raw), len(raw))
	if err := s.nextDocument(); err != nil {
		return nil, nil, err
	}

	var f frame
	if s.peek() != '{' {
		return nil, nil, errors.New("not an object")
	}
	s.scanFrameObject(&f)
	if s.err != nil {
		return nil, nil, fmt.Errorf("not an object: %w", s.err)
	}
	return appendEdited(nil, s.buf[:s.pos], f.edits), f.edits, nil
}

func TestCut_leavesEveryOtherByteOfJSON(t *testing.T) {
	for _, tc := range []struct{ in, want string }{
		{`{"metadata":{"managedFields":[{"a":1}]}}`, `{"metadata":{}}`},
		{`{"metadata":{"managedFields":null,"name":"a"}}`, `{"metadata":{"name":"a"}}`},
		{`{"metadata":{"name":"a","managedFields":[]}}`, `{"metadata":{"name":"a"}}`},
		{`{"metadata":{"name":"a","managedFields":[],"uid":"b"}}`, `{"metadata":{"name":"a","uid":"b"}}`},
		{
			`{"metadata":{ "name" : "a" , "managedFields" : [ ] , "uid" : "b" } }`,
			`{"metadata":{ "name" : "a"  , "uid" : "b" } }`,
		},
		{`{"metadata":{ "managedFields" : 7 , "uid" : "b" }}`, `{"metadata":{  "uid" : "b" }}`},
		{`{"metadata":{ "managedFields" : "x" }}`, `{"metadata":{  }}`},
		{`{"metadata":{"managedFields":1,"managedFields":2}}`, `{"metadata":{}}`},
		{
			`{"metadata":{"managedFields":1 , "managedFields":2, "name":"a" , "managedFields":3}}`,
			`{"metadata":{  "name":"a" }}`,
		},
		{
			`{"metadata":{"name":"a","managedFields":1,"managedFields":2,"uid":"b"}}`,
			`{"metadata":{"name":"a","uid":"b"}}`,
		},
		{`{"metadata":{"managed\u0046ields":[],"name":"a"}}`, `{"metadata":{"name":"a"}}`},
		{
			`{"metadata":{"managedFields":[]},"x":1,"metadata":{"managedFields":[],"a":1}}`,
			`{"metadata":{},"x":1,"metadata":{"a":1}}`,
		},
		// Only the exact name is removed.
		{
			`{"metadata":{"ManagedFields":[],"managedfields":1}}`,
			`{"metadata":{"ManagedFields":[],"managedfields":1}}`,
		},
		{
			`{"managedFields":[],"spec":{"metadata":{"managedFields":[]}}}`,
			`{"managedFields":[],"spec":{"metadata":{"managedFields":[]}}}`,
		},
		{`{"metadata":[{"managedFields":[]}]}`, `{"metadata":[{"managedFields":[]}]}`},
		{
			`{"metadata":{"labels":{"managedFields":"x"},"name":"\"managedFields\":1,"}}`,
			`{"metadata":{"labels":{"managedFields":"x"},"name":"\"managedFields\":1,"}}`,
		},
	} {
		got, _, err := cutJSON([]byte(tc.in))
		if err != nil || string(got) != tc.want {
			t.Errorf("cut of %s\n got %s, %v\nwant %s", tc.in, got, err, tc.want)
		}
	}
}

// fields builds a protobuf message from fields of bytes.
type fields []byte

func (f fields) add(num protowire.Number, body []byte) fields {
	return protowire.AppendBytes(protowire.AppendTag(f, num, protowire.BytesType), body)
}

func (f fields) addVarint(num protowire.Number, v uint64) fields {
	return protowire.AppendVarint(protowire.AppendTag(f, num, protowire.VarintType), v)
}

// editsProtobuf returns the edits that remove managedFields.
func editsProtobuf(raw []byte) ([]byteEdit, error) {
	m := scannedMeta{cutsManagedFields: true}
	err := scanProtobuf(raw, &m)
	return m.edits, err
}

func TestCut_leavesEveryOtherByteOfProtobuf(t *testing.T) {
	entry := bytes.Repeat([]byte("m"), 200)
	name := fields{}.add(metaName, []byte("a"))
	for _, tc := range []struct {
		what     string
		in, want []byte
	}{
		{"no metadata", fields{}.add(2, entry), fields{}.add(2, entry)},
		{"an entry between others",
			fields{}.add(1,
				append(fields{}.add(metaManagedFields, entry).add(metaManagedFields, entry), name...)).
				add(2, entry),
			fields{}.add(1, name).add(2, entry)},
		{"entries apart and unknown fields",
			fields{}.add(9, nil).add(1, fields{}.
				add(metaManagedFields, entry).addVarint(99, 5).
				add(metaManagedFields, entry).add(98, entry)),
			fields{}.add(9, nil).add(1, fields{}.addVarint(99, 5).add(98, entry))},
		{"metadata in two parts",
			fields{}.add(1, fields{}.add(metaManagedFields, entry)).add(3, nil).
				add(1, append(name, fields{}.add(metaManagedFields, nil)...)),
			fields{}.add(1, nil).add(3, nil).add(1, name)},
		{"a length of more bytes than needed, and nothing to cut",
			append([]byte{0x0a, 0x83, 0x00}, name...),
			append([]byte{0x0a, 0x83, 0x00}, name...)},
		{"a tag and a length of more bytes than needed",
			append(append([]byte{0x8a, 0x00, 0x86, 0x80, 0x00}, name...),
				fields{}.add(metaManagedFields, nil)...),
			append([]byte{0x8a, 0x00, 0x03}, name...)},
		{"field 17 elsewhere, or a number",
			fields{}.add(metaManagedFields, entry).add(1, fields{}.addVarint(metaManagedFields, 1)),
			fields{}.add(metaManagedFields, entry).add(1, fields{}.addVarint(metaManagedFields, 1))},
	} {
		edits, err := editsProtobuf(tc.in)
		got := appendEdited(nil, tc.in, edits)
		if err != nil || !bytes.Equal(got, tc.want) {
			t.Errorf("%s: cut of %x\n got %x, %v\nwant %x", tc.what, tc.in, got, err, tc.want)
		}
	}
}

func TestCut_saysWhereProtobufIsWrong(t *testing.T) {
	meta := fields{}.add(metaManagedFields, nil).add(metaName, nil)
	for _, tc := range []struct {
		raw    []byte
		offset int
	}{
		{fields{}.add(2, nil).add(1, meta[:len(meta)-1]), 2 + 2 + 3},
		{append(fields{}.add(1, meta), 0x80), 2 + 5},
	} {
		_, err := editsProtobuf(tc.raw)
		checkError(t, string(tc.raw), err, tc.offset, true, "malformed protobuf field: unexpected EOF")
	}
}

// cutProtobufModel removes managedFields by encoding the other fields again.
func cutProtobufModel(raw []byte) (kept []byte, ok bool) {
	for len(raw) > 0 {
		num, typ, n := protowire.ConsumeField(raw)
		if n < 0 {
			return nil, false
		}
		field := raw[:n]
		raw = raw[n:]
		if num != 1 || typ != protowire.BytesType {
			kept = append(kept, field...)
			continue
		}

		_, _, tag := protowire.ConsumeTag(field)
		body, _ := protowire.ConsumeBytes(field[tag:])
		var meta []byte
		for rest := body; len(rest) > 0; {
			num, typ, n := protowire.ConsumeField(rest)
			if n < 0 {
				return nil, false
			}
			if num != metaManagedFields || typ != protowire.BytesType {
				meta = append(meta, rest[:n]...)
			}
			rest = rest[n:]
		}

		if len(meta) == len(body) {
			kept = append(kept, field...)
			continue
		}
		kept = protowire.AppendBytes(append(kept, field[:tag]...), meta)
	}
	return kept, true
}

func FuzzCutProtobuf(f *testing.F) {
	for _, raw := range seeds(f, Protobuf) {
		f.Add(raw)
	}
	f.Add([]byte{0x8a, 0x00, 0x86, 0x80, 0x00, 0x0a, 0x01, 'a', 0x8a, 0x01, 0x00})

	f.Fuzz(func(t *testing.T, raw []byte) {
		edits, err := editsProtobuf(raw)
		want, ok := cutProtobufModel(raw)
		if err == nil && !ok {
			t.Fatalf("edits of %x; the model does not read it", raw)
		}
		if err != nil { // fields of the metadata have wrong types
			return
		}

		got := appendEdited(nil, raw, edits)
		if !bytes.Equal(got, want) {
			t.Fatalf("cut of %x\n got %x\nwant %x", raw, got, want)
		}
		checkKept(t, raw, got)

		// The API's decoder must see the same object, apart from managedFields.
		var before, after metav1.PartialObjectMetadata
		if before.Unmarshal(raw) != nil || hasMalformedMapEntry(raw) {
			return
		}
		if err := after.Unmarshal(got); err != nil {
			t.Fatalf("decode what is kept of %x: %v", raw, err)
		}
		before.ManagedFields = nil
		if !equality.Semantic.DeepEqual(before, after) {
			t.Fatalf("cut of %x decodes to %v; want %v", raw, after, before)
		}
	})
}

// hasMalformedMapEntry reports whether a label or annotation is anything but a
// sequence of whole strings. The API's decoder lets a string run past the end of
// its entry, so what it reads then depends on the fields that follow.
func hasMalformedMapEntry(object []byte) bool {
	const metadata, labels, annotations = 1, 11, 12
	top, _ := bytesFieldsOf(object)
	for _, meta := range top[metadata] {
		fields, _ := bytesFieldsOf(meta)
		for _, entry := range slices.Concat(fields[labels], fields[annotations]) {
			if _, isAll := bytesFieldsOf(entry); !isAll {
				return true
			}
		}
	}
	return false
}

// bytesFieldsOf returns the length-delimited fields of a message by number, and
// whether the message consists of nothing else.
func bytesFieldsOf(message []byte) (fields map[protowire.Number][][]byte, isAll bool) {
	fields = map[protowire.Number][][]byte{}
	isAll = true
	for len(message) > 0 {
		number, wireType, size := protowire.ConsumeField(message)
		if size < 0 {
			return fields, false
		}

		if wireType == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(message)
			value, _ := protowire.ConsumeBytes(message[tagSize:])
			fields[number] = append(fields[number], value)
		} else {
			isAll = false
		}
		message = message[size:]
	}
	return fields, isAll
}

// checkKept checks that a reader turns raw into the same object as NewObject
// makes of left, which is raw without managedFields.
func checkKept(t *testing.T, raw, left []byte) {
	t.Helper()
	want, err := NewObject(Protobuf, left)
	r := reader{encoding: Protobuf, frame: frame{object: raw}}
	got, keepErr := r.readObject()

	if (err == nil) != (keepErr == nil) {
		t.Fatalf("reader of %x: %v; without managedFields: %v", raw, keepErr, err)
	}
	if err != nil {
		return
	}

	expectSame(t, got, want)
	if got.metadataEnd != want.metadataEnd {
		t.Fatalf("%x: metadata to %d; want %d", raw, got.metadataEnd, want.metadataEnd)
	}
}

func FuzzCutJSON(f *testing.F) {
	for _, raw := range seeds(f, JSON) {
		f.Add(raw)
	}
	f.Add([]byte(`{"metadata":{"managedFields":1 , "managedFields":2, "name":"a" , "managed\u0046ields":3}}`))
	f.Add([]byte(`{"a":1e999,"metadata":{"managedFields":1e999}}`))

	f.Fuzz(func(t *testing.T, raw []byte) {
		kept, edits, err := cutJSON(raw)
		if err != nil {
			return
		}

		// Numbers stay text, because a valid one may not fit into a float64.
		var got, want map[string]any
		cut := json.NewDecoder(bytes.NewReader(kept))
		cut.UseNumber()
		if err := cut.Decode(&got); err != nil || !json.Valid(kept) {
			t.Fatalf("kept %q of %q: %v", kept, raw, err)
		}
		raw = bytes.TrimLeft(raw, " \t\r\n")
		whole := json.NewDecoder(bytes.NewReader(raw))
		whole.UseNumber()
		if err := whole.Decode(&want); err != nil {
			t.Fatalf("found an object in %q: %v", raw, err)
		}

		// The edits must account for every missing byte, and remove nothing else.
		size := int(whole.InputOffset())
		for _, e := range edits {
			size -= e.end - e.start
			checkRemoved(t, string(raw[e.start:e.end]))
		}
		if len(kept) != size {
			t.Fatalf("kept %d bytes of %q; want %d", len(kept), raw, size)
		}

		if meta, ok := want["metadata"].(map[string]any); ok {
			delete(meta, "managedFields")
		}
		if g, w := fmt.Sprint(got), fmt.Sprint(want); g != w {
			t.Fatalf("kept %s of %q; want %s", g, raw, w)
		}
	})
}

// checkRemoved checks that the removed text has only managedFields members.
func checkRemoved(t *testing.T, text string) {
	t.Helper()
	members := strings.Trim(text, ", \t\r\n")
	var keys map[string]json.RawMessage
	if err := json.Unmarshal([]byte("{"+members+"}"), &keys); err != nil {
		t.Fatalf("removed %q: %v", text, err)
	}
	if _, ok := keys["managedFields"]; !ok || len(keys) != 1 {
		t.Fatalf("removed %q", text)
	}
}
