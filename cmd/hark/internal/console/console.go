// Package console quotes words for a shell, and notices a closed pipe.
package console

import (
	"path/filepath"
	"strings"
)

// plainWord lists the characters that a shell does not interpret. On Windows,
// they include the backslash.
const plainWord = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:,@%" +
	string(filepath.Separator)

// Quote returns a path as one word for a POSIX shell. It adds quotes only if
// they are needed.
func Quote(path string) string {
	special := func(r rune) bool { return !strings.ContainsRune(plainWord, r) }
	if path != "" && !strings.ContainsFunc(path, special) {
		return path
	}

	// Nothing can be escaped within single quotes, so a quote in the path goes
	// between two quoted parts: it's becomes 'it'\''s'.
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
