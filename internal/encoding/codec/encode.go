package codec

import (
	"encoding/json"
	"fmt"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// Encode is the reverse of Decode: it returns a Go value as a wire.Object in
// JSON, for code that accepts only stored objects, such as an observer.
//
// object is a pointer to an API type or to an unstructured.Unstructured. Encode
// returns an error if the object has no name or cannot be marshaled.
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
