package history

import (
	"cmp"
	"regexp"
	"strings"
)

// Difference is one way in which a run of harktest.Check with a fault differs
// from the runs without one. Comparison.At returns these.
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

// String returns the word with which the Name of a difference begins.
func (v Verdict) String() string { return verdictNames[v] }

// The values of Difference.Excuse. Reports show them to the user, after "no
// alarm:". Differences with the excuse byCluster are dropped instead.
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
// "missing secrets/default/tls". In the name of a surplus object, a trailing
// hash or counter becomes "*", because one defect may create many objects that
// differ only in that suffix.
func (d Difference) Name() string {
	if d.Verdict == Surplus {
		d.Object = numberedSuffix.ReplaceAllString(d.Object, "-*")
	}
	return d.Verdict.String() + " " + d.subject()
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
