//go:build unix

package checkers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark"
)

const ruleCleanupOnlyAfterDeletion = "only a deletion causes a cleanup"

// entry is one line of the journal that all replicas write.
type entry struct {
	Type    entryType
	Process int
	Time    time.Time
	Key     hark.Key  `json:",omitzero"`
	UID     types.UID `json:",omitzero"`
	Text    string    `json:",omitzero"`
}

type entryType string

const (
	// These are from the controller that reads Secrets.
	began         entryType = "began"
	saw           entryType = "saw"            // Text is from describeInputs
	createdChild  entryType = "created child"  // Text is the value of the parent
	falselyAbsent entryType = "falsely absent" // Text says which permanent object is missing
	ended         entryType = "ended"

	// These are from the controller with the finalizer, and have a UID.
	finalizerSeen entryType = "finalizer seen"
	cleanedUp     entryType = "cleaned up"

	// counted is from the network. Text is the name of an amount.
	counted entryType = "counted"
)

// readJournal returns the complete lines. Those of one key and process are in
// the order of time.
func (s *shardsChecker) readJournal() []entry {
	content, err := os.ReadFile(s.journalPath())
	s.must(err)

	var entries []entry
	for line := range bytes.Lines(content) {
		// A replica may still be writing the last line.
		if bytes.HasSuffix(line, []byte("\n")) {
			var e entry
			s.must(json.Unmarshal(line, &e))
			entries = append(entries, e)
		}
	}
	return entries
}

// reconcile is one call of replica.reconcile.
type reconcile struct {
	interval // without an entry for the end, it lasts as long as its process
	process  int
	saw      string // "" unless it has succeeded
	child    string // "" unless it has created one
}

func (r *reconcile) String() string {
	const layout = "15:04:05.000"
	return fmt.Sprintf("process %d from %s to %s",
		r.process, r.start.Format(layout), r.end.Format(layout))
}

// reconcilesByKey returns the reconciles of each key, in the order in which
// they have begun.
func (s *shardsChecker) reconcilesByKey(entries []entry) map[hark.Key][]*reconcile {
	type keyInProcess struct {
		key     hark.Key
		process int
	}

	all := map[hark.Key][]*reconcile{}
	newest := map[keyInProcess]*reconcile{}
	for _, e := range entries {
		id := keyInProcess{e.Key, e.Process}
		switch e.Type {
		case began:
			newest[id] = &reconcile{
				interval: interval{e.Time, s.processes[e.Process].ended},
				process:  e.Process,
			}
			all[e.Key] = append(all[e.Key], newest[id])
		case saw:
			newest[id].saw = e.Text
		case createdChild:
			newest[id].child = e.Text
		case ended:
			newest[id].end = e.Time
		}
	}

	// The journal is in the order of time only within one process.
	for _, reconciles := range all {
		slices.SortStableFunc(reconciles, func(a, b *reconcile) int { return a.start.Compare(b.start) })
	}
	return all
}

// findOutdatedKeys compares what the last reconcile of each key has seen with
// the server.
func (s *shardsChecker) findOutdatedKeys() []string {
	reconciles := s.reconcilesByKey(s.readJournal())
	var found []string
	for _, secret := range s.list(secrets, "") {
		if secret.GetName() != permanent {
			continue
		}

		for _, object := range s.list(configMaps, secret.GetNamespace()) {
			key := keyOf(&object)
			want := describeInputs(&object, &secret)
			switch ofKey := reconciles[key]; {
			case object.GetDeletionTimestamp() != nil && object.GetLabels()["selected"] != "true":
				// The finalizer stays until the object is selected again.
			case object.GetDeletionTimestamp() != nil:
				found = append(found, fmt.Sprintf("%s is still terminating", key))
			case len(ofKey) == 0:
				found = append(found, fmt.Sprintf("%s has had no reconcile", key))
			case ofKey[len(ofKey)-1].saw != want:
				last := ofKey[len(ofKey)-1]
				found = append(found,
					fmt.Sprintf("%s: %v has seen %q; want %q", key, last, last.saw, want))
			}
		}
	}
	return found
}

// judgeJournal checks, after all processes have ended, that
//
//   - no cache has reported an object as absent because its shard or namespace moved;
//   - the reconciles of a key have not overlapped, and have created no child twice;
//   - each deleted object has had its cleanup, and no living one.
func (s *shardsChecker) judgeJournal() {
	entries := s.readJournal()
	for _, e := range entries {
		switch e.Type {
		case counted:
			s.amounts.increment(e.Text)
		case falselyAbsent:
			s.violate("unknown is not absent",
				"%s in process %d at %s: %s", e.Key, e.Process, e.Time, e.Text)
		}
	}

	for key, reconciles := range s.reconcilesByKey(entries) {
		s.amounts.add("reconciles", len(reconciles))
		s.judgeReconciles(key, slices.DeleteFunc(reconciles, s.mayHaveOutlivedLease))
	}
	s.judgeCleanups(entries)
}

// mayHaveOutlivedLease reports whether the process was paused in a reconcile
// for so long that guarantee G15 no longer rules out an overlap.
func (s *shardsChecker) mayHaveOutlivedLease(r *reconcile) bool {
	const grace = 3 * time.Second // from the end of the work until the Lease expires
	return slices.ContainsFunc(s.processes[r.process].pauses, func(pause interval) bool {
		return pause.end.Sub(pause.start) > grace && pause.overlaps(r.interval)
	})
}

// judgeReconciles checks that the reconciles of one key have not overlapped or
// created a child twice. A child does not count if its creation returned an
// error.
func (s *shardsChecker) judgeReconciles(key hark.Key, reconciles []*reconcile) {
	creators := map[string]*reconcile{}
	for i, r := range reconciles {
		if i > 0 && reconciles[i-1].overlaps(r.interval) {
			s.violate("the reconciles of a key do not overlap",
				"%s: %v, and %v", key, reconciles[i-1], r)
		}
		if i > 0 && reconciles[i-1].process != r.process {
			s.amounts.increment("keys that moved to another process")
		}

		if r.child == "" {
			continue
		}
		s.amounts.increment("children")
		if first := creators[r.child]; first != nil {
			s.violate("a reconcile sees the children of earlier ones",
				"%s, value %s: %v, and %v", key, r.child, first, r)
		}
		creators[r.child] = r
	}
}

func (s *shardsChecker) judgeCleanups(entries []entry) {
	needsCleanup := map[types.UID]hark.Key{}
	for _, e := range entries {
		if e.Type == finalizerSeen {
			needsCleanup[e.UID] = e.Key
		}
	}

	for _, e := range entries {
		if e.Type != cleanedUp {
			continue
		}
		s.amounts.increment("cleanups")
		delete(needsCleanup, e.UID)
		if !s.deletions.beganBefore(e.UID, e.Time) {
			s.violate(ruleCleanupOnlyAfterDeletion, "%s in process %d at %s", e.Key, e.Process, e.Time)
		}
	}

	// An object that still exists needs no cleanup yet.
	for _, object := range s.list(configMaps, "") {
		delete(needsCleanup, object.GetUID())
	}
	for uid, key := range needsCleanup {
		s.violate("each deleted object has had its cleanup", "%s with UID %s", key, uid)
	}
}
