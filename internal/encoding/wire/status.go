package wire

import (
	"bytes"
	"slices"
)

// statusMask selects the status of an object in JSON.
var statusMask = func() *Mask {
	mask := NewMask()
	mask.KeepJSON("status")
	return mask
}()

// OnlyStatus is like Masked for an object in JSON, with a mask that selects its status.
//
// The API server sorts the members of a custom resource, so the status is usually the last
// one. It is then found from the end, and a large spec is never scanned.
func (o *Object) OnlyStatus() (*Object, error) {
	var withoutSpec []byte
	o.WithBytes(func(raw []byte) {
		last := raw[lastMemberAt(raw):]
		if o.metadataEnd > 0 && bytes.HasPrefix(last, []byte(`"status":`)) {
			withoutSpec = slices.Concat(raw[:o.metadataEnd], []byte(","), last)
		}
	})
	if withoutSpec == nil {
		return o.Masked(statusMask)
	}

	shorter, err := NewObject(JSON, withoutSpec)
	if err != nil {
		return nil, err
	}
	shorter.secret = o.secret
	return shorter.Masked(statusMask)
}

// lastMemberAt returns the position after the last comma that separates the members of a valid
// JSON object, or 0 if it has only one member.
func lastMemberAt(raw []byte) int {
	depth := 0
	for at := len(raw) - 1; at > 0; at-- {
		switch raw[at] {
		case '"':
			at = openingQuoteAt(raw[:at])
		case '}', ']':
			depth++
		case '{', '[':
			depth--
		case ',':
			if depth == 1 {
				return at + 1
			}
		}
	}
	return 0
}

// openingQuoteAt returns the position at which the string begins that raw ends in. Within a
// string a quote follows a backslash, and outside of one there are no backslashes.
func openingQuoteAt(raw []byte) int {
	at := bytes.LastIndexByte(raw, '"')
	for at > 0 && raw[at-1] == '\\' {
		at = bytes.LastIndexByte(raw[:at], '"')
	}
	return at
}
