package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/display/redact"
)

// This file formats the values of fields for the reports of harktest.Check. It
// shortens long values, and keeps the contents of Secrets out of the test's
// log.

// maxShown bounds the characters of a value in a report.
const maxShown = 100

// maxShownItemFields bounds the fields shown of a list item. It is enough for a
// condition.
const maxShownItemFields = 5

// showValues formats the values of a field.
func showValues(values []string) string {
	if len(values) == 0 {
		return "nothing"
	}
	return shorten([]rune(strings.Join(values, ", ")))
}

// shorten cuts a text off after maxShown characters.
func shorten(text []rune) string {
	if len(text) > maxShown {
		return string(text[:maxShown]) + "…"
	}
	return string(text)
}

// showDifference returns the text of a Difference in a field or item. Long
// values are shown from shortly before they differ.
func showDifference(got, want fieldValues, path string) string {
	gotText := []rune(strings.Join(got[path], ", "))
	wantText := []rune(strings.Join(want[path], ", "))
	if len(gotText) > 0 && slices.Equal(gotText, wantText) {
		// The values are known to differ, so the difference is in a hidden part.
		return "a value of a Secret differs"
	}

	const lead = maxShown / 4 // equal characters before the difference
	common := commonPrefixLength(gotText, wantText)
	if common <= maxShown-lead {
		return fmt.Sprintf("%s instead of %s", showItem(got, path), showItem(want, path))
	}
	from := common - lead
	return fmt.Sprintf("…%s instead of …%s", shorten(gotText[from:]), shorten(wantText[from:]))
}

func commonPrefixLength(a, b []rune) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// showItem returns the values of a field, or else the fields of the item of a
// list that has this path.
func showItem(fields fieldValues, item string) string {
	if fields[item] != nil || !strings.HasSuffix(item, "]") {
		return showValues(fields[item])
	}

	var shown []string
	for _, path := range slices.Sorted(maps.Keys(fields)) {
		if below, isBelow := strings.CutPrefix(path, item); isBelow {
			shown = append(shown, strings.TrimPrefix(below, ".")+"="+showValues(fields[path]))
		}
	}

	switch {
	case len(shown) == 0:
		return "nothing"
	case len(shown) > maxShownItemFields:
		shown = append(shown[:maxShownItemFields], "…")
	}
	return "{" + strings.Join(shown, ", ") + "}"
}

// withoutSecrets returns the fields of the object id whose paths begin with
// prefix, with the values of Secrets hidden. The result is only for display:
// the values of each field are joined into one text.
func (c Comparison) withoutSecrets(id, prefix string, fields fieldValues) fieldValues {
	shown := fieldValues{}
	for path, values := range fields {
		switch {
		case !strings.HasPrefix(path, prefix):
			// The caller has not asked for this field.
		case strings.HasPrefix(id, "secrets/") && strings.HasPrefix(path, "data."):
			shown[path] = []string{"a hidden value"}
		default:
			shown[path] = []string{c.HideSecrets(strings.Join(values, ", "))}
		}
	}
	return shown
}

// HideSecrets masks in a text the values of the Secrets in the run, and in the
// first run without a fault. Like redact.Text, it is a best effort, and does
// not find very short values.
func (c Comparison) HideSecrets(text string) string {
	var secrets []map[string]any
	for _, change := range slices.Concat(c.run.Changes, c.runs[0].Changes) {
		if change.Resource != "secrets" || change.New == nil {
			continue
		}
		secret := change.New.Object().(*corev1.Secret)
		fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(secret) // cannot fail
		secrets = append(secrets, fields, c.canonicalSecret(secret))
	}
	return redact.Text(text, secrets...)
}

// canonicalSecret returns an unstructured Secret with the values of secret as
// Canonical returns them, since a report may also show that form. It omits
// values shorter than minUniqueLength. Such a value may be a mere placeholder,
// which would then be hidden wherever it occurs.
func (c Comparison) canonicalSecret(secret *corev1.Secret) map[string]any {
	values := map[string]any{}
	for name, value := range secret.Data {
		if canonical := c.Canonical(string(value)); len(canonical) >= minUniqueLength {
			values[name] = canonical
		}
	}
	return map[string]any{"stringData": values}
}

// Canonical replaces the random parts of a text, such as generated names and
// times, by placeholders.
func (c Comparison) Canonical(text string) string { return c.run.clean(text) }
