package conformance

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// transcript holds a server's answers to the steps of a scenario. The test
// compares the transcripts of the two servers line by line. A step in line 7 of
// its file may result in these lines:
//
//	7: GET {core}/configmaps/a
//	7: 200 OK
//	7: Content-Type: application/json
//	7: /data/color = "red"
//	7: /metadata/name = "a"
type transcript struct {
	answers []answer
}

// answer is the server's answer to one step.
type answer struct {
	step string // the request or command
	line int    // of the step in its file

	status  string   // such as "200 OK", or how a command exited
	headers []string // those that are compared
	docs    []any    // the body as JSON documents; several for a watch
	text    string   // the body if it is not JSON
}

// parseDocs parses a body with one or more JSON documents.
func parseDocs(body []byte) ([]any, error) {
	var docs []any
	decoder := json.NewDecoder(bytes.NewReader(body))
	for {
		var doc any
		switch err := decoder.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return docs, nil
		case err != nil:
			return nil, err
		}
		docs = append(docs, doc)
	}
}

// setBody stores a body as documents if it is JSON, else as text.
func (a *answer) setBody(body []byte) {
	trimmed := bytes.TrimSpace(body)
	mayBeJSON := len(trimmed) > 0 && (trimmed[0] == '{' || trimmed[0] == '[')
	if mayBeJSON {
		if docs, err := parseDocs(trimmed); err == nil {
			a.docs = docs
			return
		}
	}
	a.text = string(body)
}

// lines formats the transcript. Each line begins with the line number of its
// step, so that a difference can be traced to the scenario file.
func (t *transcript) lines() []string {
	var all []string
	for _, a := range t.answers {
		for _, line := range a.lines() {
			all = append(all, fmt.Sprintf("%d: %s", a.line, line))
		}
	}
	return all
}

// lines formats the step and its answer. Each leaf of a JSON document becomes a
// line with its full path, so that a line can be compared, or ignored, on its
// own. If there are several documents, the paths begin with the document's
// index.
func (a *answer) lines() []string {
	all := []string{a.step, a.status}
	all = append(all, a.headers...)
	for i, doc := range a.docs {
		prefix := ""
		if len(a.docs) > 1 {
			prefix = fmt.Sprintf("[%d]", i)
		}
		all = appendLeaves(all, prefix, doc)
	}
	if a.text != "" {
		all = append(all, strings.Split(strings.TrimRight(a.text, "\n"), "\n")...)
	}
	return all
}

// appendLeaves appends a line for each leaf below a value. An empty object or
// list counts as a leaf, so that it differs from a missing one.
func appendLeaves(lines []string, path string, value any) []string {
	switch x := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(x)) {
			lines = appendLeaves(lines, path+"/"+key, x[key])
		}
		if len(x) > 0 {
			return lines
		}
	case []any:
		for i, item := range x {
			lines = appendLeaves(lines, path+"/"+itemName(path, i, item), item)
		}
		if len(x) > 0 {
			return lines
		}
	}

	leaf, err := json.Marshal(value)
	if err != nil {
		panic("conformance: a decoded document does not encode: " + err.Error())
	}
	return append(lines, path+" = "+string(leaf))
}

// itemName returns the name that stands for the i-th item of the list at path.
// That is usually the index. But the resources in a discovery document go by
// their own names, because with indexes, one resource that a server lacks would
// change the paths of all later ones.
func itemName(path string, i int, item any) string {
	if !strings.HasSuffix(path, "resources") {
		return fmt.Sprint(i)
	}

	fields, _ := item.(map[string]any)
	for _, key := range []string{"resource", "subresource", "name"} {
		if name, ok := fields[key].(string); ok {
			return name
		}
	}
	return fmt.Sprint(i)
}

// field returns the text of a field in the answer's first document. path holds
// the keys and list indexes that lead to the field. It fails if the field is
// missing or null.
func (a *answer) field(path []string) (string, error) {
	if len(a.docs) == 0 {
		return "", fmt.Errorf("the response is not JSON: %s", a.text)
	}

	value := a.docs[0]
	for _, key := range path {
		switch x := value.(type) {
		case map[string]any:
			value = x[key]
		case []any:
			var i int
			if _, err := fmt.Sscan(key, &i); err != nil || i < 0 || i >= len(x) {
				return "", fmt.Errorf("no item %s in a list of %d", key, len(x))
			}
			value = x[i]
		default:
			value = nil
		}
	}

	if value == nil {
		document := strings.Join(appendLeaves(nil, "", a.docs[0]), "\n")
		return "", fmt.Errorf("the response has no %s: %s", strings.Join(path, "/"), document)
	}
	return fmt.Sprint(value), nil
}
