// Package console deals with the shell around a command. It quotes the words of
// commands that hark suggests to the user, and notices when the reader of a
// pipe has gone, as in "hark watch pods | head -1".
package console

import (
	"path/filepath"
	"runtime"
	"strings"
)

// plainCharacters lists the characters that a shell does not interpret. On
// Windows, they include the backslash.
const plainCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:,@%" +
	string(filepath.Separator)

// QuotePath quotes a path for the usual shells of this operating system.
func QuotePath(path string) string {
	quoted := Quote(path)
	if quoted != path && runtime.GOOS == "windows" {
		// cmd.exe has no single quotes, and a path cannot contain double ones.
		return `"` + path + `"`
	}
	return quoted
}

// Quote quotes a text so that a POSIX shell reads it as one word. It adds
// quotes only if the text is empty, or has a character outside plainCharacters.
func Quote(word string) string {
	special := func(r rune) bool { return !strings.ContainsRune(plainCharacters, r) }
	if word != "" && !strings.ContainsFunc(word, special) {
		return word
	}

	// Nothing can be escaped within single quotes, so a quote in the word goes
	// between two quoted parts: it's becomes 'it'\''s'.
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
