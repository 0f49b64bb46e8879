package wire

import (
	"hash/maphash"
	"math"
	"math/bits"
	"slices"
	"weak"
)

// A Compactor stores a new object as its differences from a similar one, its
// base. This file holds the two indexes in which it looks for that base:
// sketchIndex compares the bytes of objects, and labelIndex their labels. Both
// are bounded, and their pointers are weak, so they keep no object in memory.
// If an entry is dropped, later objects may take more memory, but nothing else
// is lost.

const (
	maxSketches  = 2048    // the entries of a sketchIndex
	maxLabelSets = 1 << 14 // the entries of a labelIndex
	sketchBits   = 256     // the size of a sketch
	smallObject  = 4 << 10 // see firstWordLimit
)

// sketchedSize returns the length of the prefix that an object's sketch describes. A
// Secret rarely finds a base, so less time is spent on looking for one.
func (o *Object) sketchedSize() int {
	if o.secret {
		return 2 << 10
	}
	return 16 << 10
}

// sketch is a fingerprint of an object's bytes: the more runs of eight bytes
// two objects share, the fewer bits of their sketches differ. It is a one-bit
// MinHash. See Li, Owen and Zhang, "One Permutation Hashing", 2012.
type sketch [sketchBits / 64]uint64

// newSketch returns the sketch of an object that has the bytes raw.
func newSketch(o *Object, raw []byte) (s sketch) {
	raw = raw[:min(len(raw), o.sketchedSize())]

	// Hash every run of eight bytes into one of 256 buckets, and keep the
	// largest hash in each. Similar objects agree in most buckets.
	var largest [sketchBits]uint64
	for ; len(raw) >= 8; raw = raw[1:] {
		hash := loadWord(raw, 0) * hashFactor
		bucket := hash >> 56
		largest[bucket] = max(largest[bucket], hash)
	}

	// Keep one bit of each bucket's hash. It is taken from the middle, because
	// the top eight bits are the bucket's number. Different hashes agree in
	// that bit half of the time, so unrelated objects that fill the buckets
	// have a distance near 128.
	for i, hash := range &largest {
		s[i/64] |= (hash >> 40 & 1) << (i % 64)
	}
	return s
}

// distance returns the number of bits in which two sketches differ.
func (s *sketch) distance(t *sketch) int {
	return bits.OnesCount64(s[0]^t[0]) + bits.OnesCount64(s[1]^t[1]) +
		bits.OnesCount64(s[2]^t[2]) + bits.OnesCount64(s[3]^t[3])
}

// sketchIndex finds similar objects. Its entries are roughly in the order of
// their last use. When it is full, it drops the least recently used ones.
type sketchIndex []sketchedObject

type sketchedObject struct {
	sketch sketch
	object weak.Pointer[Object]

	// These rule most unfit objects out without the slow call of Value. namespace is a hash,
	// and storedSize is the StoredSize with which the object was added.
	namespace  uint32
	storedSize int32
}

func hashNamespace(o *Object) uint32 { return uint32(maphash.String(hashSeed, o.Key().Namespace)) }

// add adds a compacted object with its sketch, as the most recently used entry.
func (x *sketchIndex) add(s sketch, o *Object) {
	// Clean up before the slice would grow or pass its limit. Drop the objects
	// that were freed, and then the least recently used ones if the index is
	// still more than three quarters full. Leave some room, so that the next
	// calls need not do this again.
	if len(*x) == cap(*x) || len(*x) == maxSketches {
		*x = slices.DeleteFunc(*x, func(e sketchedObject) bool { return e.object.Value() == nil })
		*x = slices.Delete(*x, 0, max(0, len(*x)-maxSketches*3/4))
		*x = slices.Grow(*x, len(*x)/4)
	}
	*x = append(*x, sketchedObject{
		sketch:     s,
		object:     weak.Make(o),
		namespace:  hashNamespace(o),
		storedSize: int32(o.StoredSize()),
	})
}

// useNearest returns the object whose sketch is nearest to s, with that distance, and marks
// the object as recently used. s is the sketch of target. It considers only objects that
// target may refer to, whose stored size exceeds the size of target by at most an eighth, and
// whose distance is at most target.maxDistance. If there is none, it returns nil and math.MaxInt.
//
// It may miss an object that is only a little nearer than its result: see firstWordLimit.
func (x sketchIndex) useNearest(s *sketch, target *Object) (found *Object, distance int) {
	distance = target.maxDistance() + 1
	limit := target.firstWordLimit(distance)
	namespace := hashNamespace(target)
	at := 0
	for i := x.nextCandidate(0, s, limit); i < len(x); i = x.nextCandidate(i+1, s, limit) {
		e := &x[i]
		isTooLarge := int(e.storedSize) > target.Size()*9/8
		isForeign := target.secret && e.namespace != namespace
		d := s.distance(&e.sketch)
		if isTooLarge || isForeign || d >= distance {
			continue
		}

		if o := e.object.Value(); o != nil && target.mayReferTo(o) {
			found = o
			distance = d
			limit = target.firstWordLimit(d)
			at = i
		}
	}
	if found == nil {
		return nil, math.MaxInt
	}

	// add drops entries from the front, so move this one to the back if it is in
	// the older half.
	if at < len(x)/2 {
		used := x[at]
		copy(x[at:], x[at+1:])
		x[len(x)-1] = used
	}
	return found, distance
}

// nextCandidate returns the first position, beginning at from, whose sketch differs from s
// in at most limit bits of its first word, or else len(x).
func (x sketchIndex) nextCandidate(from int, s *sketch, limit int) int {
	first := s[0]
	rest := x[from:]
	for i := range rest {
		if bits.OnesCount64(rest[i].sketch[0]^first) <= limit {
			return from + i
		}
	}
	return len(x)
}

// maxDistance returns the largest distance at which an object is tried as the base of o.
// Unrelated texts share only some words, which compression finds as well, and unrelated
// Secrets share only some metadata.
func (o *Object) maxDistance() int {
	if o.isMostlyPayload() {
		return maxPayloadDistance
	}
	return sketchBits
}

// firstWordLimit returns in how many bits the first word of a sketch may differ from that of
// o, for the whole sketches to be worth comparing. best is the distance to beat.
//
// The first word has about a quarter of the differing bits. A limit well above that lets
// nearly all nearer objects pass. For a small object, comparing so many would take as long as
// all other work on it, and save only a few bytes. So it looks only at clearly nearer ones.
func (o *Object) firstWordLimit(best int) int {
	if o.Size() < smallObject && !o.isMostlyPayload() {
		return best/5 + 1
	}
	return best/4 + 8
}

// labelIndex holds one object for each set of labels. When it is full, it drops
// random ones.
type labelIndex struct {
	objects map[uint64]weak.Pointer[Object] // by the hash of the labels
	pruneAt int                             // the size at which add drops entries
}

var hashSeed = maphash.MakeSeed()

// add makes o the object for its labels, which have the given entries.
func (x *labelIndex) add(o *Object, labels stringEntries) {
	if len(x.objects) >= x.pruneAt {
		x.prune()
	}

	x.objects[maphash.Comparable(hashSeed, labels)] = weak.Make(o)
}

// prune drops the objects that were freed, and random others until the index is
// at most half full. It is due again when the index has doubled, so its cost for
// each add is constant. The first call creates the map.
func (x *labelIndex) prune() {
	kept := map[uint64]weak.Pointer[Object]{}
	for hash, object := range x.objects {
		if len(kept) < maxLabelSets/2 && object.Value() != nil {
			kept[hash] = object
		}
	}
	x.objects = kept
	x.pruneAt = max(64, 2*len(kept))
}

// get returns an object with these labels, or nil.
func (x *labelIndex) get(labels stringEntries) *Object {
	// Different labels may have the same hash.
	o := x.objects[maphash.Comparable(hashSeed, labels)].Value()
	if o != nil && o.labels.hasEntries(labels) {
		return o
	}
	return nil
}
