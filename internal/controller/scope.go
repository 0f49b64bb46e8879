package controller

import (
	"context"

	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/telemetry"
)

// scopeFollower queues the keys of the parts that open, and forgets those of the
// parts that leave: see part.go. It needs no lock, because after the start only
// the goroutine of run uses its state.
type scopeFollower struct {
	sources   *sourceSet
	scheduler *scheduler
	mapper    *mapper
	listeners []Listener // the terms call them too

	changes *scope.Changes     // the names of the parts that have changed
	flushes chan chan struct{} // the requests of flush

	// serials holds the result of serialOf at the time when the keys of each part
	// were last queued.
	serials map[Part]uint64
}

func newScopeFollower(m *mapper) *scopeFollower {
	return &scopeFollower{
		sources:   m.sources,
		scheduler: m.scheduler,
		mapper:    m,
		changes:   scope.NewChanges(),
		flushes:   make(chan chan struct{}),
		serials:   map[Part]uint64{},
	}
}

// noteOpenParts records the parts that are open at the start. beginTerm queues
// their keys, so run need not. Call it before run.
func (f *scopeFollower) noteOpenParts() {
	for _, p := range f.sources.partsNamed(allParts) {
		f.serials[p] = f.sources.serialOf(p)
	}
}

// run calls handlePartChanges after each change, until ctx ends.
func (f *scopeFollower) run(ctx context.Context) {
	for {
		select {
		case <-f.changes.Ready():
			f.handlePartChanges(ctx)
		case flushed := <-f.flushes:
			f.handlePartChanges(ctx)
			close(flushed)
		case <-ctx.Done():
			return
		}
	}
}

// flush waits until run has handled the changes of the
// scope so far, or until ctx ends. Once run has taken the request, it
// always answers.
func (f *scopeFollower) flush(ctx context.Context) {
	flushed := make(chan struct{})
	select {
	case f.flushes <- flushed:
		<-flushed
	case <-ctx.Done():
	}
}

// handlePartChanges queues the keys of the parts that have opened, and forgets
// those of the parts that have left.
func (f *scopeFollower) handlePartChanges(ctx context.Context) {
	var opened []Part
	for _, p := range f.sources.partsNamed(f.changes.Take()...) {
		if _, exists := p.source.Informer.Serial(p.name); !exists {
			delete(f.serials, p)
			f.forgetPart(p)
			continue
		}
		if serial := f.sources.serialOf(p); serial != 0 && serial != f.serials[p] {
			f.serials[p] = serial
			opened = append(opened, p)
		}
	}
	f.openParts(ctx, opened)
}

// openParts queues all keys of some parts as routine work.
func (f *scopeFollower) openParts(ctx context.Context, opened []Part) {
	var listed []listedObject
	for _, p := range opened {
		for _, l := range f.listeners {
			l.PartOpened(p)
		}
		for _, object := range p.Objects() {
			listed = append(listed, listedObject{source: p.source, object: object})
		}
	}
	f.mapper.enqueueListed(listed, telemetry.ReasonScope)

	// The keys without an object remain: those whose object was deleted while the
	// part was closed, and those to which other sources map.
	for _, p := range opened {
		for _, k := range f.scheduler.keysWithoutObject(p) {
			f.mapper.enqueueIfGone(k)
		}
		for _, s := range f.sources.all() {
			if s.isRemapped() {
				f.mapper.remap(ctx, s, p)
			}
		}
	}
}

// forgetPart handles a part that has left the scope. It forgets the part's keys
// that have no object, and calls the listeners. The keys with an object are
// left to handleDroppedObject.
//
// A key that has no object and has never run has no record. It stays
// in the queue until it is due, and beginReconcile then drops it.
func (f *scopeFollower) forgetPart(p Part) {
	for _, k := range f.scheduler.keysWithoutObject(p) {
		f.scheduler.ForgetIfOutside(k)
	}
	for _, l := range f.listeners {
		l.PartLeft(p)
	}
}
