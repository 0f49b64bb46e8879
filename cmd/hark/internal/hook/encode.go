package hook

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
)

// Encode returns a value as a program gets it: as one line of JSON.
func Encode(value any) ([]byte, error) {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return b.Bytes(), err
}

// appendLine appends the result of Encode(r) to line. It copies the related objects as
// they are, because encoding/json would parse all of them again for each run.
func (r *Request) appendLine(line []byte) ([]byte, error) {
	before, after, err := r.encodeAroundRelated()
	if err != nil {
		return nil, err
	}

	line = append(line, before...)
	if len(r.Related) > 0 {
		line = append(line, `,"related":`...)
		line = appendLists(line, r.Related)
	}
	if len(r.Optional) > 0 {
		line = append(line, `,"optional":`...)
		line = appendMap(line, r.Optional, appendLists)
	}
	return append(line, after...), nil
}

// encodeAroundRelated returns the parts of Encode(r) before Related and after Optional.
func (r *Request) encodeAroundRelated() (before, after []byte, err error) {
	rest := *r
	rest.Related = nil
	rest.Optional = nil
	whole, err := Encode(&rest)
	if err != nil || len(r.Related)+len(r.Optional) == 0 {
		return whole, nil, err
	}

	// The objects and the diffs may have a field "causes" too. So measure the second
	// part in a line without the objects, where the request's own field is the first.
	rest.Object = nil
	rest.Last = nil
	short, err := Encode(&rest)
	if err != nil {
		return nil, nil, err
	}
	after = short[bytes.Index(short, []byte(`,"causes":`)):]
	return whole[:len(whole)-len(after)], after, nil
}

func appendLists(line []byte, lists map[string][]json.RawMessage) []byte {
	return appendMap(line, lists, appendList)
}

// appendMap appends a JSON object, with its names sorted as by encoding/json.
func appendMap[V any](line []byte, m map[string]V, appendValue func([]byte, V) []byte) []byte {
	if m == nil {
		return append(line, "null"...)
	}

	line = append(line, '{')
	for i, name := range slices.Sorted(maps.Keys(m)) {
		if i > 0 {
			line = append(line, ',')
		}
		quoted, _ := Encode(name) // a string cannot fail
		line = append(appendEncoded(line, quoted), ':')
		line = appendValue(line, m[name])
	}
	return append(line, '}')
}

// appendList appends a JSON array of results of Encode.
func appendList(line []byte, objects []json.RawMessage) []byte {
	if objects == nil {
		return append(line, "null"...)
	}

	// Growing by steps would copy a long line several times.
	size := 0
	for _, o := range objects {
		size += len(o)
	}
	line = append(slices.Grow(line, size), '[')

	for i, o := range objects {
		if i > 0 {
			line = append(line, ',')
		}
		line = appendEncoded(line, o)
	}
	return append(line, ']')
}

// appendEncoded appends a result of Encode without its newline.
func appendEncoded(line, encoded []byte) []byte {
	return append(line, bytes.TrimSuffix(encoded, []byte("\n"))...)
}
