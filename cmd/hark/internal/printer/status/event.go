package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"
)

// Both the core API and events.k8s.io serve every Event, with different names
// for most fields. The functions in this file accept the names of either.

// eventStatus returns the columns of "kubectl get events", and how often the
// Event has happened:
//
//	last-seen=55m Warning BackOff pod/web: Back-off restarting … (x3)
func eventStatus(o map[string]any, now time.Time) string {
	columns := joinNonEmpty(" ",
		formatKeyValue("last-seen", eventAge(o, now)),
		textAt(o, "type"),
		textAt(o, "reason"),
		cmp.Or(objectReferenceAt(o, "involvedObject"), objectReferenceAt(o, "regarding")))
	message := cmp.Or(textAt(o, "message"), textAt(o, "note"))
	summary := joinNonEmpty(": ", columns, redactURLPasswords(message))

	for _, path := range [...][]string{{"series", "count"}, {"count"}, {"deprecatedCount"}} {
		if n, _ := intAt(o, path...); n > 1 {
			return fmt.Sprintf("%s (x%d)", summary, n)
		}
	}
	return summary
}

// eventTimePaths lists the fields that may say when an Event last happened, in
// the order in which kubectl prefers them.
var eventTimePaths = [][]string{
	{"series", "lastObservedTime"},
	{"lastTimestamp"}, {"deprecatedLastTimestamp"},
	{"firstTimestamp"}, {"deprecatedFirstTimestamp"},
	{"eventTime"},
}

// eventAge returns how long before now an Event last happened, such as "55m". It
// returns "" if the Event does not say.
func eventAge(o map[string]any, now time.Time) string {
	for _, path := range eventTimePaths {
		if at, err := time.Parse(time.RFC3339, textAt(o, path...)); err == nil {
			// The clock of the Event's source may be ahead of ours.
			return duration.HumanDuration(max(0, now.Sub(at)))
		}
	}
	return ""
}

// objectReferenceAt returns the object that a field refers to, such as "pod/web",
// or "" if there is none.
func objectReferenceAt(o map[string]any, field string) string {
	return joinNonEmpty("/", strings.ToLower(textAt(o, field, "kind")), textAt(o, field, "name"))
}

func joinNonEmpty(separator string, parts ...string) string {
	isEmpty := func(part string) bool { return part == "" }
	return strings.Join(slices.DeleteFunc(parts, isEmpty), separator)
}
