// Package console quotes words for a shell, and notices a closed pipe.
package console

import (
	"path/filepath"
	"strings"
)

// plainWord matches characters that a shell does not interpret. On Windows a
// backslash is one.
const plainWord = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:,@%" + string(filepath.Separator)

// Quote quotes a path for a shell.
func Quote(path string) string {
	special := func(r rune) bool { return !strings.ContainsRune(plainWord, r) }
	if path != "" && !strings.ContainsFunc(path, special) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
