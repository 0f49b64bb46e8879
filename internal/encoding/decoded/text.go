package decoded

import (
	"reflect"
	"sync"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// Texts serves the readers that get copies. The copies of a text object share its
// expanded bytes (see wire.Object.SharedBytes), and Texts keeps those while the object is
// hot. The zero value is ready to use, and is safe for concurrent use.
type Texts struct {
	once   sync.Once
	values *Values // of the first of those bytes
}

// Read counts a read of an object that is about to be copied. The caller must keep the
// result alive until the copy is made. listLength is as for Values.Read.
func (t *Texts) Read(object *wire.Object, listLength int) (text any) {
	// The decoder of JSON copies all strings.
	if !object.SharesText() || object.Encoding() == wire.JSON {
		return nil
	}

	t.once.Do(func() { t.values = NewValues(reflect.TypeFor[*byte]()) })
	text, _ = t.values.Read(object, listLength, firstSharedByte) // it never fails
	return text
}

func firstSharedByte(object *wire.Object) (any, error) { return &object.SharedBytes()[0], nil }
