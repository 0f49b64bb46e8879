package table

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// age is the time since an object's creation, as kubectl shows it.
func age(m metav1.Object) string { return formatTimeSince(m.GetCreationTimestamp()) }

// creationTime returns the creation time. The API shows it for kinds without
// columns of their own.
func creationTime(m metav1.Object) string {
	return m.GetCreationTimestamp().UTC().Format(time.RFC3339)
}

func formatTimeSince(t metav1.Time) string {
	if t.IsZero() {
		return "<unknown>"
	}
	return duration.HumanDuration(time.Since(t.Time))
}

// formatBool formats a boolean as the API does.
func formatBool(value *bool) string {
	switch {
	case value == nil:
		return "<unset>"
	case *value:
		return "True"
	}
	return "False"
}

func formatLabels(set map[string]string) string {
	return orNone(metav1.FormatLabelSelector(&metav1.LabelSelector{MatchLabels: set}))
}

// joinFirstThree joins the first three texts, and adds the number of further
// ones. It returns none for an empty list.
func joinFirstThree(list []string, none string) string {
	const shown = 3
	if len(list) == 0 {
		return none
	}
	if len(list) > shown {
		return fmt.Sprintf("%s + %d more...", strings.Join(list[:shown], ","), len(list)-shown)
	}
	return strings.Join(list, ",")
}

func orNone(text string) string { return cmp.Or(text, "<none>") }

func orUnknown(text string) string { return cmp.Or(text, "<unknown>") }

func orNotApplicable(value *intstr.IntOrString) string {
	if value == nil {
		return "N/A"
	}
	return value.String()
}

// deref returns *p, or missing if p is nil.
func deref[T any](p *T, missing T) T {
	if p == nil {
		return missing
	}
	return *p
}
