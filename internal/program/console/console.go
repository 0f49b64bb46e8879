// Package console has what Hark's programs share: the user's language, quoting for shells, and
// noticing a closed pipe.
package console

import (
	"cmp"
	"path/filepath"
	"strings"
)

// Language returns "en" or "zh" for a locale such as zh_CN.UTF-8, and "" for other languages.
func Language(locale string) string {
	if end := strings.IndexAny(locale, ".@_-"); end >= 0 {
		locale = locale[:end]
	}
	if language := strings.ToLower(locale); language == "en" || language == "zh" {
		return language
	}
	return ""
}

// DetectLanguage returns the language of a flag, else that of the environment's locale, else "en".
func DetectLanguage(flag string, getenv func(string) string) string {
	if language := Language(flag); language != "" {
		return language
	}
	return cmp.Or(Language(cmp.Or(getenv("LC_ALL"), getenv("LC_MESSAGES"), getenv("LANG"))), "en")
}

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
