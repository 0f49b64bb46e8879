// Package shorten limits the size of error messages that are kept in memory or
// in a file.
package shorten

import "strings"

const ellipsis = "…"

// Middle returns a text of at most maxBytes bytes, which must be at least 4. It
// drops whole characters from the middle, because a message begins with what has
// failed, and ends with the cause.
func Middle(text string, maxBytes int) string {
	if len(text) <= maxBytes {
		return text
	}

	head := strings.ToValidUTF8(text[:maxBytes/3], "") + ellipsis
	tail := text[len(text)-(maxBytes-len(head)):]
	return head + strings.ToValidUTF8(tail, "")
}
