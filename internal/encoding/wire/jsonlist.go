package wire

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

// jsonListReader is the source of a ListReader for JSON. It reads one item at a
// time, so that the whole list is never in memory. The body looks like this, but
// its members may come in any order:
//
//	{"kind":"PodList","apiVersion":"v1","metadata":{…},"items":[{…},{…}]}
//
// A server may also send a Status instead, whose message then becomes the error.
type jsonListReader struct {
	scanner

	// These say how far the body has been read.
	begun      bool  // the opening brace was consumed
	inItems    bool  // the scanner is inside the array of items
	itemsEnded bool  // the items have ended, or were null
	at         place // within the body, or within the items if inItems is set

	// These are the other members, as far as they have been read.
	apiVersion string
	kind       string
	message    string // of a Status
	meta       ListMeta
}

func (j *jsonListReader) listMeta() ListMeta { return j.meta }

// next implements frameSource. It reads on until it finds an item or the end of
// the body.
func (j *jsonListReader) next(f *frame) error {
	s := &j.scanner
	if !j.begun {
		if err := j.enterBodyObject(); err != nil {
			return err
		}
	}

	for s.err == nil {
		// Each round consumes one value, so the next round begins after a
		// value. The exception is a round that enters the items, in which
		// enterItems sets j.at back to atStart.
		at := j.at
		j.at = afterValue
		switch {
		case j.inItems && s.nextElement(at):
			return j.readItem(f)
		case j.inItems:
			// The array has ended, but more members may follow.
			j.inItems = false
			j.itemsEnded = true
		case s.advanceToKey(at):
			if err := j.readMember(); err != nil {
				return err
			}
		case s.err == nil:
			// There is neither a key nor an error, so the closing brace was consumed.
			return j.finishList()
		}
	}
	return s.err
}

// enterBodyObject consumes the opening brace of the body.
func (j *jsonListReader) enterBodyObject() error {
	s := &j.scanner
	if err := s.nextDocument(); err != nil {
		return s.src.unexpectedEOFError(err, "a list")
	}
	if c := s.peek(); c != '{' {
		return notAListError(s.base, fmt.Sprintf("it begins with %q", c))
	}

	j.begun = true
	j.at = atStart
	s.enterObjectOrArray()
	return nil
}

// readMember consumes the key of a member of the body, and then its value. For
// the member "items", it consumes only the beginning of the value, and leaves
// the items to later rounds of next.
func (j *jsonListReader) readMember() error {
	s := &j.scanner
	s.beginValue()
	key, ok := s.scanString()
	if !ok {
		return s.err
	}

	// The name is copied, because reading on may change the buffer. If the key
	// is over the size limit, the name is empty, and the member is skipped like
	// any unknown one.
	name := strings.Clone(s.keyText(key))
	if !s.consumeColon() {
		return s.err
	}

	// From here on, s.buf begins with the value, and s.base is its offset.
	s.beginValue()
	switch {
	case name == "items":
		return j.enterItems()
	case name == "apiVersion":
		return j.decodeValue(name, &j.apiVersion)
	case name == "kind":
		return j.decodeValue(name, &j.kind)
	case name == "metadata":
		return j.decodeValue(name, &j.meta)
	case name == "message" && j.kind == statusKind:
		return j.decodeValue(name, &j.message)
	}
	s.skipValue()
	return s.err
}

// enterItems consumes the beginning of the value of "items".
func (j *jsonListReader) enterItems() error {
	s := &j.scanner
	began := s.base
	if j.itemsEnded {
		return &Error{Offset: began, What: "list has items twice"}
	}

	switch c := s.peek(); c {
	case '[':
		j.inItems = true
		j.at = atStart
		s.enterObjectOrArray()
		return nil
	case 'n':
		// The items are null, which is an empty list.
		j.itemsEnded = true
		s.skipValue()
		return s.err
	default:
		return notAListError(began, fmt.Sprintf("its items begin with %q", c))
	}
}

// decodeValue consumes and decodes the value of the named member. The members
// other than the items are small, so encoding/json is fast enough for them. All
// errors are final, because the list is of no use without the member.
func (j *jsonListReader) decodeValue(name string, into any) error {
	s := &j.scanner
	began := s.base
	if !s.skipValue() {
		return s.err
	}

	if err := checkSize("the list's "+name, began, s.offset()-began, s.limit); err != nil {
		return markFinal(err)
	}
	if json.Unmarshal(s.buf[:s.pos], into) != nil {
		return &Error{Offset: began, What: "the list has a malformed " + name}
	}
	return nil
}

// readItem reads the current value into f.
func (j *jsonListReader) readItem(f *frame) error {
	s := &j.scanner
	s.beginValue()
	began := s.base
	f.offset = began

	// Even a bad item is consumed, so that the next one can be read.
	var itemErr error
	if s.peek() == '{' {
		itemErr = s.scanFrameObject(f)
	} else {
		itemErr = s.valueError("item is not an object")
		s.skipValue()
	}

	size := s.offset() - began
	if err := cmp.Or(s.err, checkSize("item", began, size, s.limit)); err != nil {
		return err
	}
	f.object = s.buf[:s.pos]
	return itemErr
}

// finishList is called after the closing brace of the body. It returns io.EOF if
// the body was a list and nothing follows it, and another error otherwise.
func (j *jsonListReader) finishList() error {
	s := &j.scanner
	switch {
	case j.kind == statusKind:
		return notAListError(0, "it is a Status: "+j.message)
	case !j.itemsEnded && !strings.HasSuffix(j.kind, "List"):
		// An empty list may omit its items, and is then recognized by its kind.
		// Any other object must not be mistaken for an empty list, or the
		// informer would delete everything that it has cached.
		return notAListError(0, fmt.Sprintf("it has no items, and its kind is %q", j.kind))
	}

	// For a well-formed body, nextDocument returns io.EOF.
	if err := s.nextDocument(); err != nil {
		return err
	}
	return &Error{Offset: s.base, What: fmt.Sprintf("body has %q after the list", s.peek())}
}
