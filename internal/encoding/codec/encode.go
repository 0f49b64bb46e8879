package codec

import (
	"encoding/json"
	"fmt"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// Encode returns a decoded object as a wire.Object, such as for an observer.
// object is a pointer to an API type or to an unstructured.Unstructured. Encode
// returns an error if the object has no name or cannot be marshaled to JSON.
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
