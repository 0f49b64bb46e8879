package dash

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"unicode"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// This file groups failing keys by their errors, so that the overview shows a
// single line if a thousand keys fail for the same reason.

// maxFailureLines limits how many problems are listed for each of the three
// results of failureCode.
const maxFailureLines = 5

// panicPrefix is the beginning of the error of a run that panicked. The status
// of a key has only the text of its error, so the type cannot be checked.
var panicPrefix = strings.TrimSuffix((&workqueue.PanicError{}).Error(), "<nil>")

// failureShape is what the grouping knows of a failing key.
type failureShape struct {
	code string // see failureCode
	// pattern is the key's error without IDs and quoted words. anonymous also
	// lacks the key's own name and namespace. Both come from errorPatterns.
	pattern, anonymous string
}

// similarFailures holds the keys of one controller that have the same failureShape.
// They are part of its snapshot, so that a request need not visit each key.
type similarFailures struct {
	failureShape
	recorder *recorder
	keys     []*keyEntry

	// oldest is the key that has been failing longest, or that with the lowest ID among
	// several. oldestID is its recorder.keyID.
	oldest   *keyEntry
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

// collectFailures returns those of some keys that have failed since their last success.
func (r *recorder) collectFailures(keys []keyEntry) (all []*similarFailures) {
	byShape := map[failureShape]*similarFailures{}
	for i := range keys {
		k := &keys[i]
		if !k.Failing {
			continue
		}

		shape := failureShape{code: failureCode(k)}
		shape.pattern, shape.anonymous = errorPatterns(k.Error, k.name)
		f := byShape[shape]
		if f == nil {
			f = &similarFailures{failureShape: shape, recorder: r, oldest: k}
			byShape[shape] = f
			all = append(all, f)
		}

		f.keys = append(f.keys, k)
		age := k.failingSince.Compare(f.oldest.failingSince)
		if age < 0 || age == 0 && r.keyID(k.name) < r.keyID(f.oldest.name) {
			f.oldest = k
		}
	}

	for _, f := range all {
		f.oldestID = r.keyID(f.oldest.name)
	}
	return all
}

// groupFailingKeys returns a problem for each group of keys that fail in the
// same way, up to maxFailureLines for each code. A group may span controllers.
func groupFailingKeys(controllers []*recorder) (list []dashapi.Attention) {
	for code, failures := range failuresByCode(controllers) {
		list = append(list, describeFailures(code, groupByCause(code, failures))...)
	}
	return list
}

// keysWithFailure returns the keys in the failureGroup with the given id.
func keysWithFailure(controllers []*recorder, id string) sets.Set[controllerKey] {
	found := sets.Set[controllerKey]{}
	for code, failures := range failuresByCode(controllers) {
		for _, group := range groupByCause(code, failures) {
			if group.id != id {
				continue
			}
			for _, part := range group.parts {
				for _, k := range part.keys {
					found.Insert(controllerKey{part.recorder, k.name})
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
func failuresByCode(controllers []*recorder) map[string][]*similarFailures {
	byCode := map[string][]*similarFailures{}
	for _, r := range controllers {
		for _, f := range r.snapshot().failures {
			byCode[f.code] = append(byCode[f.code], f)
		}
	}
	return byCode
}

// failureCode returns the dashapi.Attention.Code for a failing key: "panic",
// "parked" (it is not retried until its object changes) or "retrying".
func failureCode(k *keyEntry) string {
	switch {
	case strings.HasPrefix(k.Error, panicPrefix):
		return "panic"
	case k.State == parked:
		return parked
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
		frequency[f.pattern] += len(f.keys)
		if f.anonymous != f.pattern {
			frequency[f.anonymous] += len(f.keys)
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
	g.keys += len(f.keys)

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

// errorPatterns reduces an error to the words that describe its cause. In
// pattern, URLs lose their paths, and quoted words and IDs become stars. In
// anonymous, so do the words that contain the key's name or namespace. For the
// key shop/web:
//
//	message    sync web-tls: job "a" got 503 from 10.0.0.7
//	pattern    sync web-tls job * got 503 from *
//	anonymous  sync * job * got 503 from *
func errorPatterns(message string, k watch.Key) (pattern, anonymous string) {
	words := make([]string, 0, 32) // most errors fit, and then it stays on the stack
	for word := range strings.FieldsFuncSeq(withoutURLPaths(message), separatesWords) {
		words = append(words, word)
	}

	for i, word := range words {
		// Short numbers stay, because 403 and 503 are different causes.
		const longestCode = 3
		isID := len(word) > longestCode && strings.ContainsFunc(word, isASCIIDigit)
		isQuoted := isQuote(word[0]) || isQuote(word[len(word)-1])
		if isID || isQuoted {
			words[i] = "*"
		}
	}
	pattern = strings.Join(words, " ")

	for i, word := range words {
		if hasName(word, k.Name) || hasName(word, k.Namespace) {
			words[i] = "*"
		}
	}
	return pattern, strings.Join(words, " ")
}

// withoutURLPaths replaces each URL, from its "://" on, by a space and its host. A
// regular expression would take as long as all the rest of errorPatterns.
func withoutURLPaths(text string) string {
	before, rest, hasURL := strings.Cut(text, "://")
	if !hasURL {
		return text
	}

	var result strings.Builder
	result.Grow(len(text))
	for hasURL {
		result.WriteString(before)
		result.WriteByte(' ')

		host := rest[:indexOrEnd(rest, "/"+urlEnds)]
		if host != "" {
			result.WriteString(host)

			// If a closing quote stayed next to the host, errorPatterns would take the
			// host for a quoted word and hide it.
			rest = strings.TrimPrefix(rest[indexOrEnd(rest, urlEnds):], `"`)
		}
		before, rest, hasURL = strings.Cut(rest, "://")
	}
	result.WriteString(before)
	return result.String()
}

// urlEnds holds the characters that end a URL in an error.
const urlEnds = "\" \t\n\f\r"

// indexOrEnd is like strings.IndexAny, but returns the length of text instead of -1.
func indexOrEnd(text, chars string) int {
	if i := strings.IndexAny(text, chars); i >= 0 {
		return i
	}
	return len(text)
}

func separatesWords(r rune) bool {
	switch r {
	case '-', '_', '.', '"', '\'':
		return false
	}
	return !unicode.IsLetter(r) && !unicode.IsDigit(r)
}

func isASCIIDigit(r rune) bool { return '0' <= r && r <= '9' }

func isQuote(c byte) bool { return c == '"' || c == '\'' }

// hasName reports whether a word is a name, or is made from it, as web-tls and
// web.shop.svc are from web.
func hasName(word, name string) bool {
	// With a hyphen at both ends, only whole parts match: web is not in webhook.
	delimit := func(text string) string { return "-" + strings.ReplaceAll(text, ".", "-") + "-" }
	return strings.Contains(word, name) && strings.Contains(delimit(word), delimit(name))
}
