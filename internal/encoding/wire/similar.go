package wire

import (
	"hash/maphash"
	"math"
	"math/bits"
	"slices"
	"weak"
)

// The indexes in this file find bases. They have a bounded size, and keep no
// object in memory.
const (
	maxSketches  = 2048
	maxLabelSets = 1 << 14
)

// sketch is a one-bit MinHash of an object's words: the more bytes two objects
// share, the fewer bits differ. See Li, Owen and Zhang, "One Permutation
// Hashing", 2012.
type sketch [4]uint64

// newSketch returns the sketch of the first 16 KiB of raw.
func newSketch(raw []byte) (s sketch) {
	// Hash every run of eight bytes into one of 256 buckets, and keep the
	// largest hash in each. Similar objects agree in most buckets.
	var largest [256]uint64
	for raw = raw[:min(len(raw), 16<<10)]; len(raw) >= 8; raw = raw[1:] {
		hash := loadWord(raw, 0) * hashFactor
		largest[hash>>56] = max(largest[hash>>56], hash)
	}

	// One bit stands for each bucket. Different hashes agree in it half of the
	// time, so unrelated objects that fill the buckets have a distance near 128.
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
}

func (x *sketchIndex) add(s sketch, o *Object) {
	// Drop the objects that were freed, and then the oldest. Leave some room, so
	// that the next calls need not do this again.
	if len(*x) == cap(*x) || len(*x) == maxSketches {
		*x = slices.DeleteFunc(*x, func(e sketchedObject) bool { return e.object.Value() == nil })
		*x = slices.Delete(*x, 0, max(0, len(*x)-maxSketches*3/4))
		*x = slices.Grow(*x, len(*x)/4)
	}
	*x = append(*x, sketchedObject{s, weak.Make(o)})
}

// useNearest returns the most similar object that may be the base of target and is
// not much larger, and marks it as recently used. If there is none, it returns
// nil and math.MaxInt.
func (x sketchIndex) useNearest(s *sketch, target *Object) (found *Object, distance int) {
	fits := func(o *Object) bool {
		return o.StoredSize() <= target.Size()*9/8 && target.mayReferTo(o)
	}

	distance = math.MaxInt
	at := 0
	for i := range x {
		if d := s.distance(&x[i].sketch); d < distance {
			if o := x[i].object.Value(); o != nil && fits(o) {
				found = o
				distance = d
				at = i
			}
		}
	}

	// add drops entries from the front, so move this one to the back if it is in
	// the older half.
	if at < len(x)/2 {
		used := x[at]
		x[at+copy(x[at:], x[at+1:])] = used
	}
	return found, distance
}

// labelIndex has one object for each set of labels. When it is full, it drops
// random ones.
type labelIndex struct {
	objects map[uint64]weak.Pointer[Object] // by the hash of the labels
	pruneAt int                             // the size at which add drops entries
}

var labelSeed = maphash.MakeSeed()

func (x *labelIndex) add(o *Object) {
	if len(x.objects) >= x.pruneAt {
		kept := map[uint64]weak.Pointer[Object]{}
		for hash, object := range x.objects {
			if len(kept) < maxLabelSets/2 && object.Value() != nil {
				kept[hash] = object
			}
		}
		x.objects = kept
		x.pruneAt = max(64, 2*len(kept))
	}

	x.objects[maphash.Comparable(labelSeed, o.labels.entries)] = weak.Make(o)
}

// get returns an object with these labels, or nil.
func (x *labelIndex) get(labels stringEntries) *Object {
	// Different labels may have the same hash.
	o := x.objects[maphash.Comparable(labelSeed, labels)].Value()
	if o != nil && o.labels.entries == labels {
		return o
	}
	return nil
}
