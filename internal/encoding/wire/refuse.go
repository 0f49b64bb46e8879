package wire

import (
	"hash/maphash"
	"slices"
)

// A payload is nearly all of its decoded value. If it does not shrink, its bytes save next
// to nothing, and double the memory whenever the program holds that value. So a caller that
// can keep the value instead lets the Compactor refuse such an object.

// maxRefusals limits the objects that a Compactor remembers having refused. If one is
// forgotten, one more of its copies is refused.
const maxRefusals = 1024

// CompactOrRefuse is like Compact, but may return nil for a large payload, Secret or text
// that neither a patch nor compression shrinks by a quarter.
func (c *Compactor) CompactOrRefuse(o, old *Object) *Object {
	return c.compact(o, old, o.isMostlyPayload())
}

// refusals describes the objects that were refused last, the oldest first.
type refusals []refusal

type refusal struct {
	sketch    sketch
	key       uint64 // a hash
	namespace uint32 // a hash
}

// refuse records o, which does not shrink and has the sketch s, and returns true. But it
// returns false for a copy of another object that was refused. More copies are likely to
// follow, as of a CA bundle, and they need a base.
func (r *refusals) refuse(o *Object, s sketch) (isRefused bool) {
	added := refusal{sketch: s, key: maphash.Comparable(hashSeed, o.Key()), namespace: hashNamespace(o)}
	for at := range *r {
		earlier := &(*r)[at]
		mayShare := !o.secret || earlier.namespace == added.namespace
		switch {
		case earlier.key == added.key:
			*earlier = added
			return true
		case mayShare && s.distance(&earlier.sketch) <= maxPayloadDistance:
			*r = slices.Delete(*r, at, at+1)
			return false
		}
	}

	if len(*r) == maxRefusals {
		*r = slices.Delete(*r, 0, maxRefusals/4)
	}
	*r = append(*r, added)
	return true
}
