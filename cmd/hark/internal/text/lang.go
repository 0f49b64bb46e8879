package text

import (
	"cmp"
	"fmt"
	"strings"
)

// Lang is a language of the catalogue. The zero value prints English.
type Lang string

const (
	// English is the default language.
	English Lang = "en"
	// Chinese is written in simplified characters.
	Chinese Lang = "zh"
)

// ParseLang parses the value of a --lang flag: "en", "zh", or a locale of one of
// them ("zh_CN.UTF-8", "en-GB").
func ParseLang(value string) (Lang, error) {
	// The language is what precedes the region, the encoding or a modifier.
	code := value
	if end := strings.IndexAny(value, ".@_-"); end >= 0 {
		code = value[:end]
	}

	if lang := Lang(strings.ToLower(code)); lang == English || lang == Chinese {
		return lang, nil
	}
	return "", fmt.Errorf("invalid language %q: want en or zh", value)
}

// Detect returns the language in which a process prints. flag is the value of
// --lang, which wins if it is valid. Otherwise the locale decides, which is the
// first of LC_ALL, LC_MESSAGES and LANG that is not empty, as in POSIX. For a
// locale in any other language, or without one, the result is English.
func Detect(flag string, getenv func(string) string) Lang {
	if lang, err := ParseLang(flag); err == nil {
		return lang
	}

	locale := cmp.Or(getenv("LC_ALL"), getenv("LC_MESSAGES"), getenv("LANG"))
	if lang, err := ParseLang(locale); err == nil {
		return lang
	}
	return English
}
