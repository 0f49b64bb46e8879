// Package ansi removes the escape sequences with which programs color their output.
package ansi

import (
	"regexp"
	"strings"
)

// sequence matches these forms of ECMA-48: a control sequence, such as a color; a
// command for the operating system, such as a link; and the choice of a character
// set, which "tput sgr0" prints, under tmux as the single byte SI. It also matches the
// ESC of any other sequence, and NUL, which neither terminals nor browsers show. In UTF-16,
// that stands between any two ASCII characters.
var sequence = regexp.MustCompile(`\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\a\x1b\n]*(?:\a|\x1b\\)|[()][0-~])?|[\x00\x0f]`)

// Strip returns text without its escape sequences. It is for legibility, and does not
// make a text safe for a terminal.
//
// A second call changes nothing, so it cannot join what package redact has seen apart.
func Strip(text string) string {
	if !strings.ContainsAny(text, "\x1b\x00\x0f") {
		return text
	}
	return sequence.ReplaceAllLiteralString(text, "")
}
