package wire

// Compressing long text takes longer than receiving it, so a list of such objects should use
// several cores. But a Compactor must choose bases one object after another, or neighbors,
// such as the revisions of one ConfigMap, would miss each other. So only the work that does
// not depend on other objects is done ahead.

// minUnpatchedPayloads is how many payloads in a row must have found no base before Prepare
// expects the next one to find none either.
const minUnpatchedPayloads = 4

// Prepared holds a part of the work of compacting an object.
type Prepared struct {
	object    *Object
	sketch    sketch
	unpatched storage // the stored form, unless a base is found
}

// Prepare does the slow part of compacting a long text, for CompactPrepared. It may run
// beside any other call. It returns nil for other objects, and if the work would probably be
// wasted, because o is going to become a patch. o must already have all its marks.
func (c *Compactor) Prepare(o *Object) *Prepared {
	isLongText := o.text && o.isMostlyPayload() && !o.IsCompact()
	if !isLongText || c.unpatchedPayloads.Load() < minUnpatchedPayloads {
		return nil
	}

	work := scratchPool.Get().(*scratch)
	defer work.release()

	raw := unsafeBytes(o.data)
	return &Prepared{object: o, sketch: newSketch(o, raw), unpatched: work.pack(o, raw)}
}

// notePayload records for Prepare whether a compacted object has become a patch.
func (c *Compactor) notePayload(o *Object) {
	switch {
	case !o.isMostlyPayload():
	case o.patched:
		c.unpatchedPayloads.Store(0)
	default:
		c.unpatchedPayloads.Add(1)
	}
}
