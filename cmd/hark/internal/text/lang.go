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
	// Chinese in simplified characters.
	Chinese Lang = "zh"
)

// ParseLang parses the value of a --lang flag: "en", "zh", or a locale of one of
// them ("zh_CN.UTF-8", "en-GB").
func ParseLang(value string) (Lang, error) {
	code := value
	if end := strings.IndexAny(value, ".@_-"); end >= 0 {
		code = value[:end]
	}

	if lang := Lang(strings.ToLower(code)); lang == English || lang == Chinese {
		return lang, nil
	}
	return "", fmt.Errorf("invalid language %q: want en or zh", value)
}

// Detect returns the language of a process: the flag if it is valid, else the
// language of the first non-empty variable among LC_ALL, LC_MESSAGES and LANG,
// else English.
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
