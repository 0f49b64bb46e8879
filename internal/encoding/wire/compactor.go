package wire

import (
	"strings"
	"weak"
)

// Compactor reduces the memory that the objects of a store take. Most objects
// resemble others, as the pods of one ReplicaSet do. So a Compactor stores an
// object as a patch, which holds only its differences from a similar object,
// its base. A base may be a patch itself. For example, four pods may end up
// like this:
//
//	a/db-0                 a root: it has no base
//	└─ a/web-1             a template: the first pod of another application
//	   └─ b/web-1          the same application, with other labels
//	      └─ b/web-2       a sibling: it has the labels of b/web-1
//
// The patch of b/web-2 holds little more than its timestamps and IDs. To read
// it, all four are expanded from the top down.
//
// The search for a base tries the object's previous version, then a sibling, and
// then the most similar template or root. See basesearch.go for how a candidate
// is judged, patch.go for the format, and
// contributing/decisions/0009-compact-store.md for the reasons.
//
// A Compactor keeps no object in memory, and its objects stay valid without it.
// It is not safe for concurrent use. The zero value is ready to use.
type Compactor struct {
	// byLabels finds a sibling, which is an object with the same labels.
	byLabels labelIndex

	// roots and templates hold objects for which no good base was found, so
	// that they can be the bases of later objects. A root has no base, and a
	// template is a patch of an object that has none.
	roots, templates sketchIndex

	// templateBytes is the total size of the patches of the templates that were
	// added since the last root.
	templateBytes int

	// lastMasked is the masked object (see Mask) that was last added to
	// byLabels. compactMasked compares an object with it if there is no
	// sibling.
	lastMasked weak.Pointer[Object]

	refusals refusals // see CompactOrRefuse
}

const (
	// maxBases limits the length of a chain of bases, because a read has to
	// expand them all.
	maxBases = 3

	// maxCompact is the size in bytes above which an object is stored whole. It
	// is more than etcd accepts by default.
	maxCompact = 4 << 20

	// LongPayload is the size from which a Secret or an object with MarkPayload is mostly a
	// payload, and longText that for other text: see isMostlyPayload.
	LongPayload = 2 << 10
	longText    = 8 << 10

	// Such an object is tried as a patch of another one only if the distance of their
	// sketches is at most maxPayloadDistance. That is the case if they have about two
	// thirds of their content in common.
	maxPayloadDistance = 64
)

// isMostlyPayload reports whether most of an object is data of its user. Unlike the
// fields of a pod, that is either nearly the same as another object's, or unrelated.
func (o *Object) isMostlyPayload() bool {
	isLongText := o.text && o.Size() >= longText
	isLongData := (o.payload || o.secret) && o.Size() >= LongPayload
	return isLongText || isLongData
}

// Compact returns an object that is equal to o and is not borrowed from a
// reader. It does not modify o. old is the stored version of the same object,
// or nil.
//
// A base stays in memory as long as a patch refers to it, even if the store has
// deleted it. To bound that cost, the stored bytes of the result and of all its
// bases are at most twice the size of o, and at most 1.5 times that size plus 1 KiB.
func (c *Compactor) Compact(o, old *Object) *Object { return c.compact(o, old, false) }

func (c *Compactor) compact(o, old *Object, mayRefuse bool) *Object {
	if o.IsCompact() {
		return o.Clone()
	}

	work := scratchPool.Get().(*scratch)
	defer work.release()

	// The strings of o may be borrowed, so the result must not keep them. The
	// identity is replaced here, and the data when the search is done.
	result := new(*o)
	result.borrowed = false
	if old != nil && old.identity == o.identity {
		result.identity = old.identity
	} else {
		result.identity = strings.Clone(o.identity)
	}

	// Share the labels with the previous version or a sibling, if possible.
	work.labels = o.appendEntries(work.labels[:0], metaLabels)
	labels := asEntries(work.labels)
	result.labels = c.existingLabels(labels, old)
	hasNewLabels := result.labels == nil
	if hasNewLabels {
		result.labels = newLabels(labels)
	}

	search := baseSearch{scratch: work, object: result, raw: unsafeBytes(o.data)}
	if o.masked {
		c.compactMasked(&search, old, c.byLabels.get(labels))
		return result
	}

	// The previous version and a sibling are the likeliest bases. They are
	// tried first, because finding any other base takes a sketch, a hash of the
	// object's content that is costly to compute. For a payload a patch costs more
	// still, and equal labels say little about the content.
	hasLikelyBase := search.try(old) || (!o.isMostlyPayload() && search.try(c.byLabels.get(labels)))
	if hasLikelyBase {
		search.commit(search.squeezeBest())
	} else if isStored := c.compactBySketch(&search, mayRefuse); !isStored {
		return nil
	}

	// Make the result the sibling of later objects with these labels, if it is
	// the first with them, or if the likely bases did not fit. Its chain of
	// bases may already be too long for it to be a base. Later objects then
	// still share its Labels, and try its base instead.
	if !hasLikelyBase || hasNewLabels {
		result.mayBeBase = result.depth() < maxBases
		c.byLabels.add(result, labels)
	}

	return result
}

// existingLabels returns a Labels with the given entries that old or a sibling
// already has, or nil. old may be nil.
func (c *Compactor) existingLabels(entries stringEntries, old *Object) *Labels {
	if old != nil && old.labels != nil && old.labels.hasEntries(entries) {
		return old.labels
	}
	if sibling := c.byLabels.get(entries); sibling != nil {
		return sibling.labels
	}
	return nil
}

// compactBySketch continues a search with the most similar template and root, and commits
// it. If neither is a good base, the object may become a template or a root itself. With
// mayRefuse, it may commit nothing instead: see CompactOrRefuse.
func (c *Compactor) compactBySketch(s *baseSearch, mayRefuse bool) (isStored bool) {
	sketch := newSketch(s.object, s.raw)
	root, rootDistance := c.roots.useNearest(&sketch, s.object)
	template, templateDistance := c.templates.useNearest(&sketch, s.object)

	// A template makes the chain longer, so it must be clearly nearer than the
	// root.
	prefersTemplate := templateDistance < rootDistance-rootDistance/4
	found := (prefersTemplate && s.try(template)) || s.try(root)

	o := s.object

	// Decide whether the object becomes a template or a root. A root takes more
	// memory, because it has no base, but it may shorten the patches of later
	// templates. So an object that could be a template becomes a root only when
	// the templates since the last root have used up a budget. The budget grows
	// with each root, to keep the roots few.
	templateBudget := 2 * len(c.roots) * o.Size()
	var index *sketchIndex
	switch depth := o.depth(); {
	case found:
		// The object has a good base, which will serve similar objects too.
	case depth > 1:
		// The best base is a patch itself, so the object cannot be a template.
	case depth == 1 && c.templateBytes < templateBudget:
		index = &c.templates
		c.templateBytes += len(s.best)
	default:
		// Either no root fits, or the templates have grown large enough to pay
		// for another. The first root may have been an unusual object.
		index = &c.roots
		c.templateBytes = 0

		// A root has no base, so drop any patch that the search has accepted.
		o.base = nil
		o.patched = false

		// If no base fitted at all, a patch may still help, by removing
		// repetitions within the object. Text is left to compress, which is
		// faster, and the keys in a Secret do not repeat themselves.
		if depth == 0 && !o.text && !o.secret {
			s.tryWithoutBase()
		}
	}

	// A similar object that is stored already can be the base of copies, so they need no other.
	best := s.squeezeBest()
	if mayRefuse && best.size() > o.Size()*3/4 {
		if hasSimilar := root != nil || template != nil; hasSimilar || c.refusals.refuse(o, sketch) {
			return false
		}
	}

	// The index records the stored size, which only the commit settles.
	s.commit(best)
	if index != nil {
		index.add(sketch, o)
	}
	return true
}
