package engine

import (
	"bytes"
	"cmp"
	"context"
	"regexp"
	"slices"

	"github.com/gocampus/hark/cmd/hark/internal/engine/snapshot"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/report"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// The program runs for the objects of the primary sources. A related source
// holds objects that it receives as further input, such as the pods that a
// ReplicaSet owns. Related objects have no mailboxes or runs of their own.
// Instead, the change of a related object is posted to the mailboxes of all
// primary objects that it belongs to. A Relation decides which those are.

// AddRelated adds an informer for one of Options.Relations. Call it before Sync.
func (e *Engine) AddRelated(r Relation, selection *listwatch.Source, i *informer.Informer) error {
	return e.addRelated(r, &source{selection: selection, informer: i})
}

// AddOptional is like AddRelated for a kind that the server may lack. The
// informer must have informer.Options.Optional set. The program finds the
// objects under name in hook.Request.Optional.
func (e *Engine) AddOptional(
	r Relation, name string, selection *listwatch.Source, i *informer.Informer,
) error {
	return e.addRelated(r, &source{selection: selection, informer: i, optional: name})
}

func (e *Engine) addRelated(r Relation, s *source) error {
	s.reader = snapshot.NewReader(s.selection, s.informer, r.relatedValue, s.optional != "")
	if err := s.informer.AddIndex(string(r), r.indexRelated); err != nil {
		return err
	}

	e.core.AddSource(controller.Source{Informer: s.informer, Selection: s.selection})
	e.requireNamespaces(s.informer)
	e.watches.Go(func() { s.reader.TakeCheckpoints(e.informersCtx) })

	e.sourcesMu.Lock()
	defer e.sourcesMu.Unlock()

	e.related[r] = append(e.related[r], s)

	// Sources are added in any order, but the program gets their objects in a
	// fixed one.
	slices.SortFunc(e.related[r], func(a, b *source) int {
		x, y := a.selection.Options(), b.selection.Options()
		return cmp.Or(
			cmp.Compare(a.selection.Kind().String(), b.selection.Kind().String()),
			cmp.Compare(x.Namespace, y.Namespace),
			cmp.Compare(x.FieldSelector, y.FieldSelector),
		)
	})
	return nil
}

// followRelated waits for the related sources, and passes their changes to the
// mailboxes from then on.
func (e *Engine) followRelated(ctx context.Context) error {
	options := informer.HandlerOptions{Name: e.options.Name, OnMissedChanges: e.postToAll}

	// e.related is read without sourcesMu, because the caller is Sync, and no
	// source is added once that has been called.
	for r, sources := range e.related {
		for _, s := range sources {
			if err := s.informer.WaitSync(ctx); err != nil {
				return err
			}

			handle := func(event informer.Event) { e.deliverRelated(r, s, event) }
			if _, err := s.informer.Handle(handle, options); err != nil {
				return err
			}
		}
	}
	return nil
}

// postToAll requests a run for every primary object, because a related source
// may have missed changes.
func (e *Engine) postToAll() {
	e.postRelated(e.core.ObjectKeys(), report.CauseWithoutObject(telemetry.ReasonRequeueAll))
}

// deliverRelated handles an event of a related source.
func (e *Engine) deliverRelated(r Relation, s *source, event informer.Event) {
	switch event.Cause {
	case watch.CauseInitial:
		// The first list needs no runs. Either no work has begun yet, or an optional
		// kind has just appeared, and the informer is about to call postToAll.
	case watch.CauseScope:
		// The object was neither created nor deleted, so the cause does not
		// name it.
		cause := report.CauseWithoutObject(telemetry.ReasonScope)
		cause.Received = event.Received
		e.postRelated(e.keysRelatedTo(r, event), cause)
	default:
		cause := telemetry.CauseOf(new(s.selection.Kind()), event)
		e.core.ReportChange(cause)
		e.postRelated(e.keysRelatedTo(r, event), cause)
	}
}

// keysRelatedTo returns the keys of the primary objects that either state of an
// event belongs to.
func (e *Engine) keysRelatedTo(r Relation, event informer.Event) []controller.Key {
	var keys []controller.Key
	states := []*wire.Object{event.Old, event.New}
	if r == Referenced {
		// Both states have the same name, and looking at each would decode the
		// primary objects twice.
		states = []*wire.Object{cmp.Or(event.New, event.Old)}
	}

	for _, related := range states {
		if related == nil {
			continue
		}
		candidates := []informer.Term{{Index: string(r), Values: r.candidateValues(related)}}
		for _, p := range e.primarySources() {
			resource := p.selection.Kind().String()
			for _, o := range p.informer.Store().Select(candidates, 0 /* no limit */) {
				if r.joins(p.selection.Kind(), o, related) {
					keys = append(keys, controller.Key{Resource: resource, Key: o.Key()})
				}
			}
		}
	}

	slices.SortFunc(keys, resourcekey.Compare)
	return slices.Compact(keys)
}

// joins reports whether two objects with the same index value really belong
// together. kind is that of the primary object.
func (r Relation) joins(kind kube.Kind, primary, related *wire.Object) bool {
	// An object is not related to itself: its primary source has an event for
	// the change too.
	if !r.allows(primary, related) || primary.UID() == related.UID() {
		return false
	}

	name := related.Key().Name
	if r == Referenced && !mayContain(primary, name) {
		return false
	}
	names := r.namesIn(kind, primary)
	return names == nil || names.Has(name)
}

// plainName matches the names that JSON and protobuf both write as they are.
var plainName = regexp.MustCompile(`^[\w.:-]+$`)

// mayContain reports whether an object may have a name as a value. It is far
// quicker than decoding the object. A name that the encoding may have escaped
// cannot be searched for, so it always passes.
func mayContain(o *wire.Object, name string) bool {
	return !plainName.MatchString(name) || bytes.Contains(o.AppendBytes(nil), []byte(name))
}

// postRelated adds a cause to the mailboxes of the given keys, and queues them.
// It skips a key whose object is gone or does not pass --on and --when. The
// primary object has not changed, so those filters see it as they would in a
// first list: as added. With Options.Once, related changes cause no runs.
func (e *Engine) postRelated(keys []controller.Key, cause telemetry.Cause) {
	if len(keys) == 0 {
		return
	}

	author := e.manager.learnAuthor(&cause)
	if e.options.Once {
		e.noteLateRelatedChange(keys, &cause, author)
		return
	}

	batch := controller.BatchOf(cause, len(keys))
	for _, k := range keys {
		kind, object := e.presentObject(k)
		if object == nil {
			continue
		}
		passes, failure := e.causesRun(kind, controller.InitialEvent(object))

		// Options.When has run without the lock, so the object may be gone by now.
		e.mu.Lock()
		box := e.mailboxes.At(k)
		exists := box != nil && box.present.is(object)
		if exists && failure != nil {
			box.present.whenFailure = failure
		}
		needsRun := passes && exists && e.worksOn(k) && box.mayHaveMissed(&cause)
		if !needsRun {
			e.mu.Unlock()
			continue
		}

		e.post(k, box, cause, author, batch)
		queueAuthor := box.queueAuthor(&cause, author)
		e.mu.Unlock()

		e.core.DetectFight(k, cause, queueAuthor)
	}
}

// noteLateRelatedChange calls mailbox.noteLateChange for the given keys.
func (e *Engine) noteLateRelatedChange(keys []controller.Key, cause *telemetry.Cause, by Author) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, k := range keys {
		if box := e.mailboxes.At(k); box != nil {
			box.noteLateChange(cause, by)
		}
	}
}

// mayHaveMissed reports whether a related cause needs a run. The only kind of
// cause that may not is a namespace that has entered or left the watched set. A
// run that began after that has already got the new set of objects, and a first
// run that is still to come will get it.
func (b *mailbox) mayHaveMissed(cause *telemetry.Cause) bool {
	if cause.Reason != telemetry.ReasonScope {
		return true
	}
	return !b.lastRun.started.IsZero() && !b.lastRun.started.After(cause.Received)
}

// presentObject returns the object of a key as of its last event, or nil.
func (e *Engine) presentObject(k controller.Key) (*kube.Kind, *wire.Object) {
	e.mu.Lock()
	defer e.mu.Unlock()

	box := e.mailboxes.At(k)
	if box == nil {
		return nil, nil
	}
	return box.kind, box.object()
}
