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

// maxShown bounds the characters of a value in a report.
const maxShown = 100

// maxShownItemFields is enough for a condition.
const maxShownItemFields = 5

func showValues(values []string) string {
	text := []rune(strings.Join(values, ", "))
	switch {
	case len(values) == 0:
		return "nothing"
	case len(text) > maxShown:
		return string(text[:maxShown]) + "…"
	}
	return string(text)
}

// showDifference returns the text of a Difference in a field or item. Long
// values are shown from shortly before they differ.
func showDifference(got, want map[string][]string, path string) string {
	a, b := []rune(strings.Join(got[path], ", ")), []rune(strings.Join(want[path], ", "))
	if len(a) > 0 && slices.Equal(a, b) {
		// The values are known to differ, so the difference is in a hidden part.
		return "a value of a Secret differs"
	}

	common := 0
	for common < min(len(a), len(b)) && a[common] == b[common] {
		common++
	}

	const lead = maxShown / 4 // equal characters before the difference
	if common <= maxShown-lead {
		return fmt.Sprintf("%s instead of %s", showItem(got, path), showItem(want, path))
	}
	from := common - lead
	return fmt.Sprintf("…%s instead of …%s",
		showValues([]string{string(a[from:])}), showValues([]string{string(b[from:])}))
}

// showItem returns the values of a field, or else the fields of the item of a
// list that has this path.
func showItem(fields map[string][]string, item string) string {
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

// withoutSecrets returns the fields of an object that begin with a path, as a
// report may show them.
func (c Comparison) withoutSecrets(
	id, prefix string, fields map[string][]string,
) map[string][]string {
	shown := map[string][]string{}
	for path, values := range fields {
		switch {
		case !strings.HasPrefix(path, prefix):
		case strings.HasPrefix(id, "secrets/") && strings.HasPrefix(path, "data."):
			shown[path] = []string{"a hidden value"}
		default:
			shown[path] = []string{c.HideSecrets(strings.Join(values, ", "))}
		}
	}
	return shown
}

// HideSecrets removes the values of the Secrets in the run and in the first
// reference from a text.
func (c Comparison) HideSecrets(text string) string {
	var secrets []map[string]any
	for _, change := range slices.Concat(c.run.Changes, c.runs[0].Changes) {
		if change.Resource == "secrets" && change.New != nil {
			// A Secret always converts.
			secret, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(change.New.Object())

			// A report may also show a value in its canonical form, so that is hidden
			// too, unless it is so short that it may be a mere placeholder.
			masked := map[string]any{}
			for name, value := range change.New.Object().(*corev1.Secret).Data {
				if form := c.run.clean(string(value)); len(form) >= minUniqueLength {
					masked[name] = form
				}
			}
			secrets = append(secrets, secret, map[string]any{"stringData": masked})
		}
	}
	return redact.Text(text, secrets...)
}

// Canonical removes the random parts of the run from a text.
func (c Comparison) Canonical(text string) string { return c.run.clean(text) }
