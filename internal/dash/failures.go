package dash

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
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

// failingKey is a key that has failed since its last success.
type failingKey struct {
	*keyEntry
	id string // see recorder.keyID
	// pattern is the key's error without IDs and quoted words. anonymous also
	// lacks the key's own name and namespace. Both come from errorPatterns.
	pattern, anonymous string
}

// failureGroup holds the keys that fail in the same way, the oldest failure first.
type failureGroup struct {
	// id is the same in each request, as long as the keys fail in this way.
	id   string
	keys []failingKey
}

// groupFailingKeys returns a problem for each group of keys that fail in the
// same way, up to maxFailureLines for each code. A group may span controllers.
func groupFailingKeys(controllers []*recorder) (list []dashapi.Attention) {
	for code, keys := range failingKeysByCode(controllers) {
		list = append(list, describeFailures(code, groupByCause(code, keys))...)
	}
	return list
}

// keysWithFailure returns the IDs of the keys in the failureGroup with the given id.
func keysWithFailure(controllers []*recorder, id string) sets.Set[string] {
	found := sets.Set[string]{}
	for code, keys := range failingKeysByCode(controllers) {
		for _, group := range groupByCause(code, keys) {
			if group.id != id {
				continue
			}
			for _, k := range group.keys {
				found.Insert(k.id)
			}
		}
	}
	return found
}

// failingKeysByCode returns the failing keys of all controllers by their
// failureCode.
func failingKeysByCode(controllers []*recorder) map[string][]failingKey {
	byCode := map[string][]failingKey{}
	for _, r := range controllers {
		keys := r.snapshot().keys
		for i := range keys {
			k := &keys[i]
			if !k.Failing {
				continue
			}

			failed := failingKey{keyEntry: k, id: r.keyID(k.name)}
			failed.pattern, failed.anonymous = errorPatterns(k.Error, k.name)
			code := failureCode(k)
			byCode[code] = append(byCode[code], failed)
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
func groupByCause(code string, keys []failingKey) []failureGroup {
	// The first key of a group represents it, so the oldest failure goes first.
	slices.SortFunc(keys, func(a, b failingKey) int {
		return cmp.Or(a.failingSince.Compare(b.failingSince), cmp.Compare(a.id, b.id))
	})

	frequency := map[string]int{}
	for _, k := range keys {
		frequency[k.pattern]++
		if k.anonymous != k.pattern {
			frequency[k.anonymous]++
		}
	}

	byCause := map[string][]failingKey{}
	for _, k := range keys {
		cause := k.pattern
		if frequency[k.anonymous] > frequency[cause] {
			cause = k.anonymous
		}
		byCause[cause] = append(byCause[cause], k)
	}

	var groups []failureGroup
	for cause, keys := range byCause {
		hash := sha256.Sum256([]byte(code + " " + cause))
		groups = append(groups, failureGroup{id: hex.EncodeToString(hash[:8]), keys: keys})
	}
	slices.SortFunc(groups, func(a, b failureGroup) int {
		return cmp.Or(len(b.keys)-len(a.keys), cmp.Compare(a.keys[0].id, b.keys[0].id))
	})
	return groups
}

// describeFailures returns a problem for each of the first maxFailureLines
// groups, with the error of the group's first key as an example. The keys of
// any further groups are counted in the field More of the last problem.
func describeFailures(code string, groups []failureGroup) (list []dashapi.Attention) {
	for _, group := range groups {
		keys := group.keys
		if len(list) == maxFailureLines {
			list[maxFailureLines-1].More += len(keys)
			continue
		}

		a := dashapi.Attention{
			Code:    code,
			Failure: group.id,
			Keys:    len(keys),
			Error:   keys[0].Error,
			Since:   keys[0].failingSince,
		}
		if len(keys) == 1 {
			a.Key = keys[0].id
		}
		list = append(list, a)
	}
	return list
}

// urlWithPath matches a URL from its "://" on, and captures the host. The match
// includes a closing quote. If that quote stayed next to the host,
// errorPatterns would take the host for a quoted word and hide it.
var urlWithPath = regexp.MustCompile(`://([^/\s"]+)[^\s"]*"?`)

// errorPatterns reduces an error to the words that describe its cause. In
// pattern, URLs lose their paths, and quoted words and IDs become stars. In
// anonymous, so do the words that contain the key's name or namespace. For the
// key shop/web:
//
//	message    sync web-tls: job "a" got 503 from 10.0.0.7
//	pattern    sync web-tls job * got 503 from *
//	anonymous  sync * job * got 503 from *
func errorPatterns(message string, k watch.Key) (pattern, anonymous string) {
	words := strings.FieldsFunc(urlWithPath.ReplaceAllString(message, " $1"), func(r rune) bool {
		isAlphanumeric := unicode.IsLetter(r) || unicode.IsDigit(r)
		return !isAlphanumeric && !strings.ContainsRune(`-_."'`, r)
	})

	for i, word := range words {
		// Short numbers stay, because 403 and 503 are different causes.
		const longestCode = 3
		isID := len(word) > longestCode && strings.ContainsAny(word, "0123456789")
		isQuoted := strings.Trim(word, `"'`) != word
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

// hasName reports whether a word is a name, or is made from it, as web-tls and
// web.shop.svc are from web.
func hasName(word, name string) bool {
	// With a hyphen at both ends, only whole parts match: web is not in webhook.
	delimit := func(text string) string { return "-" + strings.ReplaceAll(text, ".", "-") + "-" }
	return strings.Contains(word, name) && strings.Contains(delimit(word), delimit(name))
}
