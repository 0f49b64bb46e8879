package wire

import (
	"hash/maphash"
	"maps"

	"github.com/gocampus/hark/internal/key"
)

// Compactor stores objects as differences to others. The objects of one owner, such as the pods
// of a ReplicaSet, are a family. A family has a base: the bytes of one or more of its objects.
// Each object keeps only a patch that makes its bytes from the base. Objects without an owner,
// and small families, share a general base.
//
// A Compactor is for one goroutine. The zero value is ready to use. Its objects stay valid
// without it.
type Compactor struct {
	familyMatcher  deltaEncoder // for the bases of families, and for candidates
	generalMatcher deltaEncoder // for the general base, whose table it keeps
	candidate      []byte       // reused
	seed           maphash.Seed
	hash           func(owner string) uint64 // nil means maphash
	families       map[uint64]*Family
	peak           int    // largest len(families) since the map was made
	members        int    // number of objects in all families
	general        Family // of objects without an owner; families without a base use its base
}

// Family has the base of one owner's objects. See chooseBase for its choice.
type Family struct {
	hash     uint64
	base     string // "" at first
	members  int32
	nextBase *Object // a member that may become the base
	grown    int     // bytes added by members since the last comparison
	saved    int     // bytes that nextBase would have saved
}

// maxCompact is the size limit of compacted objects. It is more than etcd accepts.
const maxCompact = 2 << 20

// Compact returns an object that is equal to o and takes less memory, or a Clone of o. old is the
// previous version, or nil. The caller calls AddMember with the family if it keeps the object.
func (c *Compactor) Compact(o, old *Object) (*Object, *Family) {
	k := o.key
	switch {
	case old != nil:
		k = old.key
	case o.borrowed:
		k = k.Clone()
	}
	family := c.familyOf(o.Owner().UID)
	size := o.Size()
	if size > maxCompact {
		return o.CloneWithKey(k), family
	}
	raw := o.prefixBytes(size)
	m, base := &c.familyMatcher, family.base
	if base == "" {
		m, base = &c.generalMatcher, c.general.base
		if !m.looksSimilar(raw, base) {
			base = ""
		}
	}
	var small *Object
	if n := len(m.makePatch(raw, base)); n <= size-size/8 {
		m.ensureContains(o.uid)
		small = o.withPatch(string(m.out), base, k)
	} else {
		small = o.CloneWithKey(k)
	}
	grown := small.unsharedSize()
	if old != nil {
		grown = max(0, grown-old.unsharedSize())
	}
	c.chooseBase(family, small, raw, grown)
	if family.base == "" && family != &c.general {
		c.chooseBase(&c.general, small, raw, grown)
	}
	return small, family
}

// withPatch returns o with a patch that makes its bytes from base.
func (o *Object) withPatch(patch, base string, k key.Key) *Object {
	p := *o
	p.key, p.data, p.base, p.patched, p.borrowed = k, patch, base, true, false
	p.uid = substringOrClone(patch, o.uid)
	return &p
}

// maxMixed is the size up to which a new base contains the start of the old one.
const maxMixed = 32 << 10

// chooseBase chooses the base of a family. It is called for each new object. Now and
// then it compares the base with a candidate: the bytes of an earlier object (nextBase), followed
// by a part of the old base. The candidate becomes the base when it would have saved more memory
// than it costs (price).
//
// Only added bytes count, so frequent updates of one object do not affect the
// choice. The price rises with the number of members, because the old base stays
// in memory until its last patch is gone.
func (c *Compactor) chooseBase(f *Family, o *Object, raw []byte, grown int) {
	if f.nextBase == nil || f.nextBase.key == o.key { // a comparison with the old version says nothing
		f.nextBase = o
		return
	}
	members := int(f.members)
	if f == &c.general {
		members = c.members
	}
	size := f.nextBase.Size()
	price := size * (1 + members/128)
	if f.grown += grown; f.grown < price/2 {
		return
	}
	c.candidate = append(f.nextBase.AppendBytes(resetBuffer(c.candidate)), f.base...)
	c.candidate = c.candidate[:min(len(c.candidate), max(size, min(price, maxMixed)))]
	patch := c.familyMatcher.makePatch(raw, unsafeString(c.candidate))
	c.familyMatcher.indexed = nil // the next candidate may have the same address
	gain := 1 - float64(len(patch))/float64(o.unsharedSize())
	if gain < 0.125 {
		gain = min(gain, -0.125)
	}
	f.saved += int(gain * float64(f.grown))
	f.grown = 0
	switch {
	case f.saved <= 0:
		f.nextBase, f.saved = o, 0
	case f.saved >= price:
		f.base, f.nextBase, f.saved = string(c.candidate), nil, 0
	}
}

// resetBuffer returns b without its content, or nil if it is large.
func resetBuffer(b []byte) []byte {
	if cap(b) > keepBuffer {
		return nil
	}
	return b[:0]
}

// familyOf returns the family of an owner's objects. AddMember adds a new one to the map.
func (c *Compactor) familyOf(owner string) *Family {
	if owner == "" {
		return &c.general
	}
	hash := c.hashOf(owner)
	if f := c.families[hash]; f != nil {
		return f
	}
	return &Family{hash: hash}
}

func (c *Compactor) hashOf(owner string) uint64 {
	if c.hash != nil {
		return c.hash(owner)
	}
	if c.seed == (maphash.Seed{}) {
		c.seed = maphash.MakeSeed()
	}
	return maphash.String(c.seed, owner)
}

// AddMember adds an object to a family.
func (c *Compactor) AddMember(f *Family) {
	c.members++
	f.members++
	if f.members > 1 || f == &c.general {
		return
	}
	if c.families == nil {
		c.families = map[uint64]*Family{}
	}
	c.families[f.hash] = f
	c.peak = max(c.peak, len(c.families))
}

// RemoveMember removes an object from a family. The Compactor drops empty families.
func (c *Compactor) RemoveMember(f *Family) {
	c.members--
	f.members--
	switch {
	case c.members == 0:
		*c = Compactor{seed: c.seed, hash: c.hash}
	case f.members == 0 && f != &c.general:
		delete(c.families, f.hash)
		c.shrink()
	}
}

// shrink copies the map after most families were dropped, because a Go map never becomes
// smaller.
func (c *Compactor) shrink() {
	if c.peak < 1024 || len(c.families) > c.peak/4 {
		return
	}
	families := make(map[uint64]*Family, len(c.families))
	maps.Copy(families, c.families)
	c.families, c.peak = families, len(families)
}
