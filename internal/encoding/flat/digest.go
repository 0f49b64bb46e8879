package flat

import (
	"encoding/binary"
	"hash/maphash"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// A value that stays decoded belongs to the program, which may be changing it under a lock.
// So it cannot be compared with a later arrival, but a digest of its flat form can.

var digestSeed = maphash.MakeSeed()

// Digest returns a hash of an object's flat form, or 0 if the Codec refuses the object. It
// panics as Encode does.
func (c *Codec) Digest(object metav1.Object) uint64 {
	buffer := buffers.Get().(*[]byte)
	defer release(buffer)

	w := writer{data: (*buffer)[:0]}
	if !w.write(c.plan, c.mustValueOf(object).UnsafePointer()) {
		return 0
	}
	*buffer = w.data
	return maphash.Bytes(digestSeed, w.data)
}

// WrapWithDigest is like Wrap, and also records the present Digest of the value.
func (c *Codec) WrapWithDigest(header metav1.ObjectMeta, value metav1.Object) *wire.Object {
	return wrap(header, value, binary.LittleEndian.AppendUint64(nil, c.Digest(value)))
}

// WrappedDigest returns the digest in a result of WrapWithDigest, and 0 for other objects.
func WrappedDigest(object *wire.Object) (digest uint64) {
	if Unwrap(object) == nil {
		return 0
	}
	object.WithBytes(func(raw []byte) {
		if recorded := valueFieldOf(raw); len(recorded) > 0 {
			digest = binary.LittleEndian.Uint64(recorded)
		}
	})
	return digest
}
