package wire

import "weak"

// The long strings of a hot object stay in memory anyway, so its Text can take the place
// of its stored form until it cools down.

// TextToPin returns the Text with which PinText would replace the stored form, or nil.
func (o *Object) TextToPin() *Text {
	if !o.SharesText() {
		return nil
	}
	o.long.mu.Lock()
	defer o.long.mu.Unlock()
	return o.textToPinLocked()
}

func (o *Object) textToPinLocked() *Text {
	// A short patch of another object takes too little memory to be worth making again.
	if !o.isWorthSaving(o.StoredSize()) && !o.isWorthSaving(o.earlierVersionsSize()) {
		return nil
	}

	text := o.long.text.Value()
	if text == nil && o.long.strings.heldSize() > o.Size()/2 {
		o.WithBytes(func(raw []byte) { text = o.long.strings.split(raw) })
		o.long.text = weak.Make(text)
	}
	return text
}

func (o *Object) isWorthSaving(size int) bool { return size >= o.Size()/16 }

// PinText lets the object's Text replace the stored form, because the caller is going to hold
// its strings for long. It does nothing and returns false if that would save little, or if most
// of the strings have been freed. Otherwise the caller must call UnpinText when it lets go.
func (o *Object) PinText() (isPinned bool) {
	if !o.SharesText() {
		return false
	}
	o.long.mu.Lock()
	defer o.long.mu.Unlock()

	text := o.textToPinLocked()
	if text == nil {
		return false
	}

	// Earlier versions may be in memory only for this one, so it gives them up.
	pinned := new(*text)
	pinned.base = o.currentBase()
	if o.isWorthSaving(o.earlierVersionsSize()) {
		pinned.base = nil
	}

	o.long.pins++
	o.long.text = weak.Make(pinned)
	o.long.stored.Store(&pinned.storage)
	return true
}

// earlierVersionsSize returns the stored size of those bases that have the object's own key.
func (o *Object) earlierVersionsSize() (size int) {
	for base := o.currentBase(); base != nil; base = base.currentBase() {
		if base.Key() == o.Key() {
			size += base.StoredSize()
		}
	}
	return size
}

// UnpinText undoes a successful PinText. The last call compacts the bytes
// again, against the base that they had before, unless that was given up.
func (o *Object) UnpinText() {
	o.long.mu.Lock()
	defer o.long.mu.Unlock()

	o.long.pins--
	if o.long.pins > 0 {
		return
	}

	work := scratchPool.Get().(*scratch)
	defer work.release()

	o.WithBytes(func(raw []byte) {
		plain := storage{data: unsafeString(raw), base: o.currentBase()}
		if plain.base != nil {
			search := baseSearch{scratch: work, object: o, raw: raw}
			search.encode(plain.base)
			work.best, work.patch = work.patch, work.best
			plain.data = unsafeString(work.best)
			plain.patched = true
		}
		o.long.stored.Store(new(work.squeeze(o, plain).clone()))
	})
}
