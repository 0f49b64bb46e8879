package controller

import (
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// A kind may be cached in several forms, such as metadata and whole objects,
// each with a watch of its own. A reconcile must not read a state that is older
// than the event which has caused it, whichever form it reads.
//
// Suppose that the metadata watch delivers version 7 of a Secret while the cache
// of whole Secrets still has version 6. A reconcile that read version 6 would
// miss the change, and might not be triggered again. So the cache that is behind
// treats the event as a pending write, and the read waits for version 7.

// formObject is an object in the informer of one form.
type formObject struct {
	source *Source
	key    watch.Key
}

// otherFormsOf returns one source for each informer that has the kind of s in
// another form.
func (c *Controller) otherFormsOf(s *Source) []*Source {
	var others []*Source
	for _, other := range c.allSources() {
		isSameKind := other.Selection.Kind().GVK.GroupKind() == s.Selection.Kind().GVK.GroupKind()
		isOtherForm := other.Form != nil && other.Form != s.Form
		hasItsInformer := func(known *Source) bool { return known.Informer == other.Informer }
		isNew := !hasItsInformer(s) && !slices.ContainsFunc(others, hasItsInformer)
		if isSameKind && isOtherForm && isNew {
			others = append(others, other)
		}
	}
	return others
}

// expectInOtherForms records that the next reconciles of keys must see an event
// of s, in each other form whose cache does not show it yet.
func (c *Controller) expectInOtherForms(s *Source, e informer.Event, keys ...Key) {
	leavesScope := e.Cause == watch.CauseScope && e.New == nil
	hasStateToSee := e.Object() != nil && !leavesScope
	if len(keys) == 0 || !hasStateToSee {
		return
	}

	for _, other := range s.otherForms {
		write := pendingWriteFor(other, s, e)
		if other.Informer.Lacks(&write) {
			c.addExpected(keys, other, write)
		}
	}
}

// addExpected records that the next reconciles of keys must see a write in s. It
// skips the keys that this process does not work on.
func (c *Controller) addExpected(keys []Key, s *Source, write informer.PendingWrite) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, k := range keys {
		if c.termOf(k) == nil {
			continue
		}
		if c.expected[k] == nil {
			c.expected[k] = map[formObject]informer.PendingWrite{}
		}
		c.expected[k][formObject{source: s, key: write.Key}] = write
	}
}

// pendingWriteFor turns an event of the source from into a pending write for s,
// which has the same kind in another form.
func pendingWriteFor(s, from *Source, e informer.Event) informer.PendingWrite {
	version := e.Object().Version().Number()
	oldestCurrent := version

	// If the deletion itself was missed, the event has the version of an earlier
	// state, which is therefore out of date too.
	if e.FinalStateUnknown {
		oldestCurrent++
	}
	isCurrent := func(o *wire.Object) bool {
		isComparable := o != nil && version != 0 // 0 means that it is not a number
		return !isComparable || o.Version().Number() >= oldestCurrent
	}
	write := informer.PendingWrite{Key: e.Key.Clone(), IsShownBy: isCurrent}

	// Wait for the version itself only if s is sure to select the object.
	// Otherwise no event may ever come, and it is enough that s shows no older
	// state.
	isSelected, isCertain := s.Selection.SelectsByMetadata(e.Object())
	hasSameFields := s.Selection.Options().FieldSelector == from.Selection.Options().FieldSelector
	isSurelySelected := isSelected && (isCertain || hasSameFields)
	if isSurelySelected {
		write.Version = version
	}
	return write
}

// applyExpected passes the events that a reconcile must see to the informers of
// the other forms, so that its reads wait for them.
func (c *Controller) applyExpected(r *Reconcile) {
	c.mu.Lock()
	expected := c.expected[r.Key]
	delete(c.expected, r.Key)
	c.mu.Unlock()

	for object, write := range expected {
		write.Writer = r.ID
		object.source.Expect(write)
	}
}
