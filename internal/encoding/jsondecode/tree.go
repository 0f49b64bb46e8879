package jsondecode

import (
	"bytes"
	"encoding/json/jsontext"
	"io"
	"strconv"

	"github.com/gocampus/hark/internal/encoding/chunk"
)

// treeReader builds the content of an Unstructured from the tokens of jsontext.
// json/v2 could do that itself, but would turn integers into float64.
type treeReader struct {
	tokens   *jsontext.Decoder
	unquoted []byte // the buffer for a string with escapes

	// names makes the names of members. Each value has an allocation of its own, because
	// the few values that a transform keeps would otherwise hold the others in memory.
	names chunk.Strings

	// hasFailed is set by the first error. The results are then of no use.
	hasFailed bool
}

// readTree returns nil unless data is exactly one JSON object that json/v2 accepts.
func readTree(data []byte) map[string]any {
	// In a map, the last of several equal names wins, as it does in apimachinery. A
	// Decoder reads a bytes.Buffer in place.
	r := treeReader{tokens: jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true))}
	tree, _ := r.readAny().(map[string]any)
	if _, err := r.tokens.ReadToken(); r.hasFailed || err != io.EOF {
		return nil
	}
	return tree
}

func (r *treeReader) readAny() any {
	switch kind := r.tokens.PeekKind(); kind {
	case '{':
		members := map[string]any{}
		for r.skipToken(); r.hasNext('}'); {
			name := r.names.Make(r.readText())
			members[name] = r.readAny()
		}
		r.skipToken()
		return members
	case '[':
		elements := []any{}
		for r.skipToken(); r.hasNext(']'); {
			elements = append(elements, r.readAny())
		}
		r.skipToken()
		return elements
	case '"':
		return string(r.readText())
	case '0':
		return r.readNumber()
	case 't', 'f':
		r.skipToken()
		return kind == 't'
	default:
		r.skipToken() // null, or an error
		return nil
	}
}

// hasNext reports whether the current object or array has a further element.
func (r *treeReader) hasNext(end jsontext.Kind) bool {
	return !r.hasFailed && r.tokens.PeekKind() != end
}

func (r *treeReader) skipToken() {
	if _, err := r.tokens.ReadToken(); err != nil {
		r.hasFailed = true
	}
}

// readText returns the content of a string. It is valid until the next read.
func (r *treeReader) readText() []byte {
	quoted, err := r.tokens.ReadValue()
	if err != nil {
		r.hasFailed = true
		return nil
	}
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}

	r.unquoted, _ = jsontext.AppendUnquote(r.unquoted[:0], quoted) // ReadValue has checked it
	return r.unquoted
}

// readNumber returns an int64 if the number is written as one, and otherwise a float64.
func (r *treeReader) readNumber() any {
	digits, _ := r.tokens.ReadValue() // empty after an error, so both conversions fail
	if integer, err := strconv.ParseInt(string(digits), 10, 64); err == nil {
		return integer
	}

	float, err := strconv.ParseFloat(string(digits), 64)
	if err != nil {
		r.hasFailed = true
	}
	return float
}
