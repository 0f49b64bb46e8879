package report

import (
	"fmt"
	"hash/maphash"
	"strings"
	"sync"

	"github.com/gocampus/hark/internal/controller/expiring"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/display/shorten"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// If a key's reconciles make the very same change to an object again and again,
// another writer must be undoing it. That is a fight, and this file detects it.
// Controllers that merely take turns are not fighting, because each of their
// steps writes something new. A fight is only reported: the other writer's
// changes are never slowed down.
//
// Suppose that a reconcile keeps setting spec.replicas to 3, and an autoscaler
// keeps setting it to 5. Only the reconcile's changes are counted:
//
//	1 to 30    are not looked at
//	31         is hashed, as "spec.replicas 3"
//	32 to 50   have the same hash, so the 50th is reported
//
// The count goes back to zero after a change that has another hash or cannot be
// hashed, and when the entry expires because the object has stopped changing.

const (
	// uncheckedChanges is how often a key may change an object before its changes
	// are compared. A comparison decodes the object twice, which is too costly to
	// do for every write.
	uncheckedChanges = 30
	// fightRepeats is the number of equal changes in a row that make a fight.
	fightRepeats = 20
	// fightThreshold is the count of changes at which a fight is reported.
	fightThreshold = uncheckedChanges + fightRepeats

	// maxFieldBytes limits telemetry.Fight.Field.
	maxFieldBytes = 1024
)

// Fight describes a fight to Options.OnFight.
type Fight struct {
	// Change is the newest change that the key has made, and Repeats how often it
	// has made it in a row.
	Change  telemetry.Cause
	Repeats int
	// Fields is the result of Change.ChangedFields, which is costly to repeat for
	// each key. It must not be modified.
	Fields []string
	// Writer is the field manager of the last other writer, or "" if that is not
	// known.
	Writer string
}

// fights detects fights. It is safe for concurrent use.
type fights struct {
	// Both maps have their own locks. mu is needed all the same, because record
	// reads an entry and writes it back.
	mu sync.Mutex
	// histories is indexed by a hash of a key and of the object that it changes.
	histories expiring.Map[uint64, changeHistory]
	// current holds the fights that have reached fightThreshold, under the same
	// hashes. Their field Since is unset: status fills it in.
	current ongoing[uint64, telemetry.Fight]

	// lastChange is the newest change that was looked at: see lazyChangeOf.
	lastChange lazyChange
}

// lazyChange is a change whose objects are decoded only on demand. Each of its
// functions does that work at most once.
type lazyChange struct {
	cause  telemetry.Cause
	hash   func() (hash uint64, fields []string) // the result of hashOfChange
	writer func() string                         // the result of writerOf
}

// changeHistory is what is known of the changes that a key makes to one object.
type changeHistory struct {
	// changes counts the key's own changes to the object. It is reset when one
	// differs from the previous one.
	changes int
	// lastHash is the hash of the newest own change. It is set only when changes
	// has exceeded uncheckedChanges.
	lastHash uint64
	// writer becomes Fight.Writer. It is set by another writer's change, once
	// changes has reached uncheckedChanges.
	writer string
}

var fightSeed = maphash.MakeSeed()

// DetectFight counts a change that concerns a key, and calls Options.OnFight if
// the change makes a fight certain. author says whether the key has made the
// change itself. The caller must hold no lock.
func (r *Reporter) DetectFight(k Key, cause telemetry.Cause, author workqueue.Author) {
	// Only the events of a watch count. One from a list may span the changes of
	// several writers.
	if cause.Reason != telemetry.ReasonWatch || cause.Kind == nil {
		return
	}
	if fight, isNew := r.fights.record(k, &cause, author); isNew {
		r.options.OnFight(k, fight)
	}
}

// record counts a change. isNew is true for the one that makes a fight certain.
func (f *fights) record(
	k Key, cause *telemetry.Cause, author workqueue.Author,
) (fight Fight, isNew bool) {
	changed := Key{Resource: cause.Kind.GVR.Resource, Key: cause.Key}
	id := maphash.Comparable(fightSeed, [2]Key{k, changed})

	f.mu.Lock()
	defer f.mu.Unlock()
	history, _ := f.histories.Get(id)

	// The key's first changes are only counted.
	if history.changes < uncheckedChanges {
		if author != workqueue.Other {
			history.changes++
			f.histories.Set(id, history)
		}
		return Fight{}, false
	}

	// Another writer's change leaves the count alone. It only tells who the
	// opponent is.
	change := f.lazyChangeOf(*cause)
	if author == workqueue.Other {
		history.writer = change.writer()
		f.histories.Set(id, history)
		return Fight{}, false
	}

	// A change that is no repeat starts the count again. The first checked change
	// has no predecessor to differ from.
	hash, fields := change.hash()
	differs := history.changes > uncheckedChanges && hash != history.lastHash
	if hash == unknownChange || differs {
		f.histories.Set(id, changeHistory{})
		f.current.end(id)
		return Fight{}, false
	}

	history.changes++
	history.lastHash = hash
	f.histories.Set(id, history)
	if history.changes < fightThreshold {
		return Fight{}, false
	}

	fight = Fight{Change: *cause, Repeats: fightRepeats, Fields: fields, Writer: history.writer}
	f.current.note(id, statusOfFight(k, &fight))
	return fight, history.changes == fightThreshold
}

// lazyChangeOf returns the lazyChange for a cause, and remembers it for the next
// call. An event may concern many keys, and its handler must not decode the
// objects again for each. The caller holds mu.
func (f *fights) lazyChangeOf(cause telemetry.Cause) lazyChange {
	if cause != f.lastChange.cause {
		f.lastChange = lazyChange{
			cause:  cause,
			hash:   sync.OnceValues(func() (uint64, []string) { return hashOfChange(&cause) }),
			writer: sync.OnceValue(cause.Author),
		}
	}
	return f.lastChange
}

// statusOfFight describes a fight for the observers. The result may be kept for
// long, so it shares no memory with the objects.
func statusOfFight(k Key, fight *Fight) telemetry.Fight {
	status := telemetry.Fight{
		Key:    k.Key.Clone(),
		Kind:   fight.Change.Kind,
		Object: fight.Change.Key.Clone(),
		Writer: fight.Writer,
	}
	if len(fight.Fields) > 0 {
		status.Field = strings.Clone(shorten.Middle(fight.Fields[0], maxFieldBytes))
	}
	return status
}

// status returns the current fights, the oldest first.
func (f *fights) status() []telemetry.Fight {
	var all []telemetry.Fight
	for _, p := range f.current.pruneAndList() {
		fight := p.value
		fight.Since = p.firstSeen
		all = append(all, fight)
	}
	return all
}

// unknownChange is the hash of an event that does not show what changed.
const unknownChange = 0

// hashOfChange returns the same number for changes that set the same fields to
// the same values. All creations hash alike, and so do all deletions. It
// returns unknownChange if the objects cannot be decoded, or show no
// difference. fields holds the paths of the changed fields.
func hashOfChange(cause *telemetry.Cause) (hash uint64, fields []string) {
	if cause.Type != watch.EventModified {
		return maphash.String(fightSeed, string(cause.Type)), nil
	}

	// The generation is left out, because it grows with each change of the spec,
	// and would make equal changes look different.
	var text []byte
	for _, change := range diff.Compare(cause.DecodeVersions()) {
		fields = append(fields, change.Path)
		if change.Path != "metadata.generation" {
			text = fmt.Appendln(text, change.Path, change.New)
		}
	}
	if len(text) == 0 {
		return unknownChange, fields
	}
	return maphash.Bytes(fightSeed, text), fields
}
