package wire

import (
	"strconv"
	"unique"
)

// Version is a parsed resourceVersion. Nearly all resourceVersions are
// integers, which a Version holds without an allocation. But the API allows any
// string, so other versions are kept as text.
//
// The zero Version stands for the empty string. Versions can be compared with
// ==.
type Version struct {
	// At most one field is set: number for a positive decimal integer that fits
	// and has no leading zero, and text for any other version.
	number uint64
	text   unique.Handle[string]
}

// ParseVersion parses a resourceVersion. Every text is valid.
func ParseVersion(text string) Version {
	if text == "" {
		return Version{}
	}

	// A version with a leading zero stays text, so that String returns it
	// unchanged.
	if text[0] > '0' && text[0] <= '9' {
		if number, err := strconv.ParseUint(text, 10, 64); err == nil {
			return Version{number: number}
		}
	}
	return Version{text: unique.Make(text)}
}

// String returns the version as the server wrote it.
func (v Version) String() string {
	switch {
	case v == Version{}:
		return ""
	case v.number == 0:
		return v.text.Value()
	}
	return strconv.FormatUint(v.number, 10)
}

// Number returns the version as an integer, or 0 if it is empty or is kept as
// text. The versions of built-in and custom resources are integers that only
// grow (KEP-5504).
func (v Version) Number() uint64 { return v.number }

// Older reports whether both versions are integers and v is the lower one.
func (v Version) Older(than Version) bool { return v.number != 0 && v.number < than.number }
