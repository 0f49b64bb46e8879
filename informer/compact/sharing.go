package compact

import (
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/informer/flat"
)

// A transform may let objects share memory, as by interning. client-go's store then has that memory once,
// but each handle would have its own copy. Text that came with the object is not shared. All other text may be.
// See docs/decisions/0020-handles-in-client-go.md.

// maxAddedText is the number of bytes in strings and byte slices that a transform may add to an object.
// A handle saves about as much for a Secret, and more for other kinds.
const maxAddedText = 512

// detectSharing returns a transform like the given one. It sets transformMayShare if a result has too much added text.
func (i *Informer) detectSharing(transform cache.TransformFunc) cache.TransformFunc {
	texts := flat.NewCodec(i.codec.pointer)
	return func(obj any) (any, error) {
		if i.transformMayShare.Load() || !i.codec.isOwnType(obj) {
			return transform(obj)
		}
		received := map[*byte]int{} // how often each text occurs
		texts.EachText(obj.(object), func(first *byte, _ int) { received[first]++ })

		result, err := transform(obj)
		if err != nil || !i.codec.isOwnType(result) {
			return result, err
		}
		added := 0
		texts.EachText(result.(object), func(first *byte, length int) {
			if received[first] > 0 {
				received[first]--
			} else {
				added += length
			}
		})
		if added > maxAddedText {
			i.transformMayShare.Store(true)
		}
		return result, nil
	}
}
