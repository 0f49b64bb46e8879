package diff

import (
	"bytes"
	"encoding/json"
)

// MarshalJSON writes {"path":…,"old":…,"new":…}. It omits a value that does not
// exist, because null would be a value.
func (c Change) MarshalJSON() ([]byte, error) {
	type sides struct {
		Path string `json:"path"`
		Old  *any   `json:"old,omitempty"`
		New  *any   `json:"new,omitempty"`
	}

	out := sides{Path: c.Path}
	if c.Op != Added {
		out.Old = &c.Old
	}
	if c.Op != Removed {
		out.New = &c.New
	}
	return compactJSON(out)
}

// compactJSON encodes v as JSON without escaping HTML characters.
func compactJSON(v any) ([]byte, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		return nil, err
	}

	// Encode ends its output with a newline.
	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n")), nil
}
