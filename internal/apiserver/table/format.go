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

// This file formats the values that the tables of several kinds share. The
// placeholders for a missing value, such as "<none>" and "<unset>", differ
// between columns, as they do on a real server.

// age returns the time since an object's creation, as kubectl shows it.
func age(m metav1.Object) string { return formatTimeSince(m.GetCreationTimestamp()) }

// creationTime returns the cell of a "Created At" column.
func creationTime(m metav1.Object) string {
	return m.GetCreationTimestamp().UTC().Format(time.RFC3339)
}

// formatTimeSince returns the time since t as a rounded duration, such as
// "5m30s" or "12d". It returns "<unknown>" if t is not set.
func formatTimeSince(t metav1.Time) string {
	if t.IsZero() {
		return "<unknown>"
	}
	return duration.HumanDuration(time.Since(t.Time))
}

// formatBool returns "True" or "False", or "<unset>" for nil.
func formatBool(value *bool) string {
	switch {
	case value == nil:
		return "<unset>"
	case *value:
		return "True"
	}
	return "False"
}

// formatLabels formats labels as in "app=web,tier=front". It returns "<none>"
// if there are none.
func formatLabels(set map[string]string) string {
	return orNone(metav1.FormatLabelSelector(&metav1.LabelSelector{MatchLabels: set}))
}

// joinFirstThree joins the first three items and counts the rest, as in
// "a,b,c + 2 more...". It returns ifEmpty for an empty list.
func joinFirstThree(list []string, ifEmpty string) string {
	const shown = 3
	if len(list) == 0 {
		return ifEmpty
	}
	if len(list) > shown {
		return fmt.Sprintf("%s + %d more...", strings.Join(list[:shown], ","), len(list)-shown)
	}
	return strings.Join(list, ",")
}

func orNone(value string) string { return cmp.Or(value, "<none>") }

func orUnknown(value string) string { return cmp.Or(value, "<unknown>") }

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
