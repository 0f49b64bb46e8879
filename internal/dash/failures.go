package dash

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// This file groups failing keys by their errors, so that the overview shows a
// single line if a thousand keys fail for the same reason.

// maxFailureLines limits how many problems are listed for each of the
// results of failureCode.
const maxFailureLines = 5

// panicPrefix is the beginning of the error of a run that panicked. The status
// of a key has only the text of its error, so the type cannot be checked.
var panicPrefix = strings.TrimSuffix((&workqueue.PanicError{}).Error(), "<nil>")

// failureShape is what the grouping knows of a failing key.
type failureShape struct {
	code string // see failureCode
	// pattern is the key's error without IDs and quoted words. anonymous also
	// lacks the key's own name and namespace. Both come from errorPatterns.set.
	pattern, anonymous string
}

// similarFailures holds the keys of one controller that have the same failureShape.
// They are part of its snapshot, so that a request need not visit each key.
type similarFailures struct {
	failureShape
	recorder *recorder
	keys     int
	names    []watch.Key // of these keys, only in a full snapshot

	// oldest is the key that has been failing longest, or that with the lowest ID among
	// several. oldestID is its recorder.keyID.
	oldest   keyEntry
	oldestID string
}

// failureGroup holds the keys that fail in the same way.
type failureGroup struct {
	// id is the same in each request, as long as the keys fail in this way.
	id    string
	parts []*similarFailures
	keys  int              // in all parts
	first *similarFailures // the part with the oldest key, which represents the group
}

// failureCollector sorts the failing keys of a controller by their failureShape.
type failureCollector struct {
	recorder   *recorder
	keepsNames bool
	all        []*similarFailures
	byShape    map[string]*similarFailures

	// Most keys have a known shape, which these buffers find without an allocation.
	patterns errorPatterns
	shapeID  []byte
}

func newFailureCollector(r *recorder, keepsNames bool) *failureCollector {
	return &failureCollector{recorder: r, keepsNames: keepsNames, byShape: map[string]*similarFailures{}}
}

// add adds a key that has failed since its last success.
func (c *failureCollector) add(k *keyEntry) {
	code := failureCode(k)
	c.patterns.set(k.Error, k.name)
	c.shapeID = c.patterns.appendTo(append(c.shapeID[:0], code...))
	f := c.byShape[string(c.shapeID)]
	if f == nil {
		shape := failureShape{code, string(c.patterns.pattern), string(c.patterns.anonymous)}
		f = &similarFailures{failureShape: shape, recorder: c.recorder, oldest: *k}
		c.byShape[string(c.shapeID)] = f
		c.all = append(c.all, f)
	}

	f.keys++
	if c.keepsNames {
		f.names = append(f.names, k.name)
	}

	age := k.failingSince.Compare(f.oldest.failingSince)
	if age < 0 || age == 0 && c.recorder.keyID(k.name) < c.recorder.keyID(f.oldest.name) {
		f.oldest = *k
	}
}

// finish returns the failures of all added keys.
func (c *failureCollector) finish() []*similarFailures {
	for _, f := range c.all {
		f.oldestID = c.recorder.keyID(f.oldest.name)
	}
	return c.all
}

// groupFailingKeys returns a problem for each group of keys that fail in the
// same way, up to maxFailureLines for each code. A group may span controllers.
func groupFailingKeys(controllers []*recorder) (list []dashapi.Attention) {
	for code, failures := range failuresByCode(controllers, (*recorder).snapshot) {
		list = append(list, describeFailures(code, groupByCause(code, failures))...)
	}
	return list
}

// keysWithFailure returns the keys in the failureGroup with the given id. If id is the
// code of a problem or a notice instead, it returns all keys to which that applies.
func keysWithFailure(controllers []*recorder, id string) sets.Set[controllerKey] {
	found := sets.Set[controllerKey]{}
	for _, r := range controllers {
		for _, name := range r.keysThatRepeat(id, time.Now()) {
			found.Insert(controllerKey{r, name})
		}
	}

	for code, failures := range failuresByCode(controllers, (*recorder).fullSnapshot) {
		for _, group := range groupByCause(code, failures) {
			if group.id != id && code != id {
				continue
			}
			for _, part := range group.parts {
				for _, name := range part.names {
					found.Insert(controllerKey{part.recorder, name})
				}
			}
		}
	}
	return found
}

// controllerKey is a key of a certain controller.
type controllerKey struct {
	recorder *recorder
	name     watch.Key
}

// failuresByCode returns the failures of all controllers by their failureCode.
func failuresByCode(
	controllers []*recorder, snapshotOf func(*recorder) *controllerSnapshot,
) map[string][]*similarFailures {
	byCode := map[string][]*similarFailures{}
	for _, r := range controllers {
		for _, f := range snapshotOf(r).failures {
			byCode[f.code] = append(byCode[f.code], f)
		}
	}
	return byCode
}

// failureCode returns the dashapi.Attention.Code for a failing key: "panic",
// "retrying", or the state of a key that this process does not retry.
func failureCode(k *keyEntry) string {
	switch {
	case strings.HasPrefix(k.Error, panicPrefix):
		return "panic"
	case k.State == parked, k.State == abandoned, k.State == unfinished, k.State == filterFailed:
		return k.State
	}
	return retrying
}

// groupByCause groups keys whose errors differ only in names and ids, the
// largest group first.
//
// errorPatterns gives each key two patterns, one of which hides the key's name.
// Hiding it is not always right: an object named "timeout" would lose that word
// from an error that many others have too. So each key takes the pattern that
// more keys share.
func groupByCause(code string, failures []*similarFailures) (groups []*failureGroup) {
	frequency := map[string]int{}
	for _, f := range failures {
		frequency[f.pattern] += f.keys
		if f.anonymous != f.pattern {
			frequency[f.anonymous] += f.keys
		}
	}

	byCause := map[string]*failureGroup{}
	for _, f := range failures {
		cause := f.pattern
		if frequency[f.anonymous] > frequency[cause] {
			cause = f.anonymous
		}

		group := byCause[cause]
		if group == nil {
			hash := sha256.Sum256([]byte(code + " " + cause))
			group = &failureGroup{id: hex.EncodeToString(hash[:8]), first: f}
			byCause[cause] = group
			groups = append(groups, group)
		}
		group.add(f)
	}

	slices.SortFunc(groups, func(a, b *failureGroup) int {
		return cmp.Or(b.keys-a.keys, cmp.Compare(a.first.oldestID, b.first.oldestID))
	})
	return groups
}

func (g *failureGroup) add(f *similarFailures) {
	g.parts = append(g.parts, f)
	g.keys += f.keys

	age := f.oldest.failingSince.Compare(g.first.oldest.failingSince)
	if cmp.Or(age, cmp.Compare(f.oldestID, g.first.oldestID)) < 0 {
		g.first = f
	}
}

// describeFailures returns a problem for each of the first maxFailureLines
// groups, with the error of the group's first key as an example. The keys of
// any further groups are counted in the field More of the last problem.
func describeFailures(code string, groups []*failureGroup) (list []dashapi.Attention) {
	for _, group := range groups {
		if len(list) == maxFailureLines {
			list[maxFailureLines-1].More += group.keys
			continue
		}

		a := dashapi.Attention{
			Code:    code,
			Failure: group.id,
			Keys:    group.keys,
			Error:   group.first.oldest.Error,
			Since:   group.first.oldest.failingSince,
		}
		if group.keys == 1 {
			a.Key = group.first.oldestID
		}
		list = append(list, a)
	}
	return list
}
