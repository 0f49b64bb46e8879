package history

import (
	"cmp"
	"regexp"
	"strings"
)

// Difference is one way in which a run differs from those without a fault.
type Difference struct {
	Verdict Verdict
	Object  string // a canonical name, such as "pods/default/web-*"
	Path    string // of a field, if the Verdict is Differs
	Text    string // says what was found, and what was expected
	// Excuse says why the difference may be harmless, so that it is only logged.
	// It is "" for a difference that can fail the test.
	Excuse string
}

// Verdict classifies a Difference. Lower values say more about the cause, and
// are reported first.
type Verdict uint8

// The verdicts.
const (
	Surplus  Verdict = iota // more objects exist, or were created or deleted
	Restless                // the controller keeps changing an object
	Missing                 // fewer objects exist
	Kept                    // an object was not replaced
	Differs                 // a field has another value
)

var verdictNames = []string{
	Surplus:  "surplus",
	Restless: "restless",
	Missing:  "missing",
	Kept:     "kept",
	Differs:  "differs",
}

// The values of Difference.Excuse.
const (
	byCount     = "the objects at the end are the same"
	byChoice    = "another value may be as good"
	byCluster   = "the simulated cluster writes it"
	byWording   = "it only tells how the status came about"
	byLateStart = "it depends on a state that the controller has not seen"
	ByChance    = "runs without a fault differ in it too"
)

// excuseIf returns excuse if it applies, and "" otherwise.
func excuseIf(applies bool, excuse string) string {
	if applies {
		return excuse
	}
	return ""
}

// String returns a line for a report.
func (d Difference) String() string { return d.subject() + ": " + d.Text }

// Name returns the same text for the same difference in any run, such as
// "missing secrets/default/tls". The names of surplus objects lose their hashes
// and counters, since one defect makes objects with many of them.
func (d Difference) Name() string {
	if d.Verdict == Surplus {
		d.Object = numberedSuffix.ReplaceAllString(d.Object, "-*")
	}
	return verdictNames[d.Verdict] + " " + d.subject()
}

// numberedSuffix matches the last parts of a name that have a digit, or are
// generated.
var numberedSuffix = regexp.MustCompile(`(-[a-z]*[0-9*][a-z0-9]*)+$`)

// subject returns the name of the object, followed by a space and the path of
// the field if there is one.
func (d Difference) subject() string { return strings.TrimSpace(d.Object + " " + d.Path) }

// compareDifferences puts causes before their effects, as far as that can be
// guessed: a status follows from the rest. Of two differences in the same field,
// one without an excuse comes first, so that removing duplicates keeps it.
func compareDifferences(a, b Difference) int {
	rank := func(d Difference) Verdict {
		if strings.HasPrefix(d.Path, "status") {
			return Differs + 1 // after all verdicts
		}
		return d.Verdict
	}
	return cmp.Or(
		cmp.Compare(rank(a), rank(b)),
		cmp.Compare(a.Object, b.Object),
		cmp.Compare(a.Path, b.Path),
		cmp.Compare(a.Excuse, b.Excuse),
	)
}
