package diff

import (
	"bytes"
	"encoding/json"
)

// MarshalJSON encodes a change as {"path":…,"old":…,"new":…}. An added field
// has no "old", and a removed one has no "new". That differs from null, which
// is a value that a field can have.
func (c Change) MarshalJSON() ([]byte, error) {
	// With pointers, omitempty drops a missing value but keeps a null.
	type document struct {
		Path string `json:"path"`
		Old  *any   `json:"old,omitempty"`
		New  *any   `json:"new,omitempty"`
	}

	out := document{Path: c.Path}
	if c.Op != Added {
		out.Old = &c.Old
	}
	if c.Op != Removed {
		out.New = &c.New
	}
	return compactJSON(out)
}

// compactJSON is like json.Marshal, but does not escape <, > and &. People and
// scripts read the values of a change, and it is not embedded in HTML.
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
