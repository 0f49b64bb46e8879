package history

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// areAlike reports whether the values of a field are equal, except for the order of the items within each text. A controller
// often joins a list from its cache into one text, and that list has no order.
func areAlike(a, b []string) bool {
	return slices.Equal(a, b) || slices.Equal(withSortedItems(a), withSortedItems(b))
}

// withSortedItems applies sortItems to the texts among the values of a field, which are quoted. The result is sorted.
func withSortedItems(values []string) []string {
	sorted := slices.Clone(values)
	for i, value := range values {
		if text, err := strconv.Unquote(value); err == nil {
			sorted[i] = strconv.Quote(sortItems(text))
		}
	}
	slices.Sort(sorted)
	return sorted
}

// nesting matches the start of a JSON object, and a line that is indented or begins a section.
var nesting = regexp.MustCompile(`(?m)\A\{|^[ \t\[]|[{:]$`)

// sortItems sorts what is between the semicolons of a text, or else its lines, or else what is between its commas. It leaves a
// text with nesting as it is, such as YAML or JSON, because the place of an item then says what it belongs to.
func sortItems(text string) string {
	var separator string
	switch {
	case nesting.MatchString(text):
		return text
	case strings.Contains(text, ";"):
		separator = ";"
	case strings.Contains(strings.TrimSuffix(text, "\n"), "\n"):
		separator = "\n"
	case strings.ContainsAny(text, "[{"):
		return text
	default:
		separator = ","
	}
	items := strings.Split(text, separator)
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	slices.Sort(items)
	return strings.Join(items, separator)
}
