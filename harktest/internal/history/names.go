package history

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Names and values with random parts differ in every run of harktest.Check,
// which would make any two runs look different. This file gives them a
// canonical form, in which placeholders stand for those parts.

// vocabulary holds the words that occur in the names of objects in every run
// without a fault. Any other word is random, or is derived from something
// random, such as a hash of a UID.
//
// Suppose that one run has the objects "web-tls" and "web-5f7c", and another has
// "web-tls" and "web-9b2d". Then "web" and "tls" are in the vocabulary, and the
// canonical names are "web-tls" and "web-*" in both runs.
type vocabulary map[string]bool

// word matches a part of a name between two separators.
var word = regexp.MustCompile(`[^-.:_/]+`)

// vocabularyOf returns the words that all runs have in common, except times.
func vocabularyOf(runs []*Run) vocabulary {
	var namesOfRuns []keySet
	for _, r := range runs {
		names := keySet{}
		for _, c := range r.Changes {
			names[c.Key.String()+"/"+c.metadata().GetGenerateName()] = true
		}
		namesOfRuns = append(namesOfRuns, names)
	}

	common := commonWords(namesOfRuns)
	maps.DeleteFunc(common, func(w string, _ bool) bool { return timestamp.MatchString(w) })
	return common
}

// canonical replaces the random words of a name by "*".
func (v vocabulary) canonical(name string) string {
	return word.ReplaceAllStringFunc(name, func(w string) string {
		if v[w] {
			return w
		}
		return "*"
	})
}

// generatedLength is the number of characters that the server appends to a
// generateName.
const generatedLength = 5

// canonicalName returns the name of an object without its random parts.
func (v vocabulary) canonicalName(c *Change) string {
	// The server shortens a long generateName, so the name may have only a prefix
	// of it.
	base := c.metadata().GetGenerateName()
	cut := len(c.Key.Name) - generatedLength
	isGenerated := cut > 0 && cut <= len(base) && base[:cut] == c.Key.Name[:cut]

	// A suffix that occurs in every run is not random: the client has set the name
	// itself, in addition to generateName.
	if isGenerated && !v[c.Key.Name[cut:]] {
		return v.canonical(base) + "*"
	}
	return v.canonical(c.Key.Name)
}

// idOf returns the name by which an object is compared and shown, such as
// "pods/default/web-*".
func (v vocabulary) idOf(c *Change) string {
	if c.Key.Namespace == "" {
		return c.Resource + "/" + v.canonicalName(c)
	}
	return c.Resource + "/" + v.canonical(c.Key.Namespace) + "/" + v.canonicalName(c)
}

var (
	// timestamp matches the times that stem from the virtual clock, which starts on
	// 2000-01-01: RFC 3339 from 1999 to 2019, and around that first day also RFC
	// 1123, plain digits and Unix time (946684800). Other dates, which a step may
	// have set, do not match, and so are compared.
	timestamp = regexp.MustCompile(`(1999|20[01]\d)-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?Z?` +
		`|01 Jan 2000 [\d:]+` +
		`|\b20000101T?\d+` +
		`|\b946[67]\d{5}(\d{3}){0,3}\b`)
	uid = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
)

// textCleaner returns a function that replaces what is random in a run by
// placeholders: generated names, the addresses of pods, times and UIDs.
func (v vocabulary) textCleaner(r *Run) func(string) string {
	replacer := newLongestFirstReplacer(v.placeholdersOf(r))
	return func(text string) string { return maskTimesAndUIDs(replacer.Replace(text)) }
}

// placeholdersOf maps the random names and pod addresses of a run to their
// canonical forms.
func (v vocabulary) placeholdersOf(r *Run) map[string]string {
	replacements := map[string]string{}
	for i := range r.Changes {
		c := &r.Changes[i]
		if c.New == nil {
			continue
		}
		if c.Old == nil {
			if name := v.canonicalName(c); name != c.Key.Name {
				replacements[c.Key.Name] = name
			}
		}
		// A pod's address depends on the order in which the pods start.
		if c.Resource == "pods" && c.Subresource == "status" {
			if address := c.New.Object().(*corev1.Pod).Status.PodIP; address != "" {
				replacements[address] = "IP"
			}
		}
	}
	return replacements
}

// newLongestFirstReplacer returns a Replacer that prefers the longest match, so
// that the address 192.0.2.1 does not match the start of 192.0.2.10.
func newLongestFirstReplacer(replacements map[string]string) *strings.Replacer {
	var pairs []string
	longestFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b))
	}
	for _, text := range slices.SortedFunc(maps.Keys(replacements), longestFirst) {
		pairs = append(pairs, text, replacements[text])
	}
	return strings.NewReplacer(pairs...)
}

// maskTimesAndUIDs replaces the times in a text by "TIME", and the UIDs by "UID".
func maskTimesAndUIDs(text string) string {
	// The regular expressions are slow, so first look for what any match
	// contains: two hyphens in a date or a UID, the year 2000, or the first
	// digits of a Unix time. Keep this in step with timestamp and uid.
	mayMatch := strings.Count(text, "-") >= 2 ||
		strings.Contains(text, "2000") ||
		strings.Contains(text, "946")
	if !mayMatch {
		return text
	}
	return uid.ReplaceAllString(timestamp.ReplaceAllString(text, "TIME"), "UID")
}
