package codec

import (
	"encoding/json"
	"fmt"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// Encode is the reverse of Decode: it marshals a Go value as JSON, and returns
// that as a wire.Object. It is for callers that have a Go value and must pass
// it to code that works on stored objects, such as the code that redacts
// Secrets.
//
// object is a pointer to an API type or to an unstructured.Unstructured. Encode
// returns an error if the object cannot be marshaled, has no name, or has
// malformed metadata.
func Encode(object any) (*wire.Object, error) {
	raw, err := json.Marshal(object)
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", object, err)
	}

	encoded, err := wire.NewObject(wire.JSON, raw)
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", object, err)
	}
	return encoded, nil
}
