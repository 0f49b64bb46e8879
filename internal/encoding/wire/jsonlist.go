package wire

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

// jsonListReader reads a list in JSON: an object whose member "items" is an array.
// Members may come in any order.
type jsonListReader struct {
	scanner
	begun      bool // the list was entered
	inItems    bool
	first      bool // the next member or item is the first one
	listed     bool // the items were read
	apiVersion string
	kind       string
	message    string // if the body is a Status
	meta       ListMeta
}

func (j *jsonListReader) listMeta() ListMeta { return j.meta }

func (j *jsonListReader) next(f *frame) error {
	s := &j.scanner
	if !j.begun {
		if err := j.enterBodyObject(); err != nil {
			return err
		}
	}

	for s.err == nil {
		first := j.first
		j.first = false
		switch {
		case j.inItems && s.nextElement(first):
			return j.readItem(f)
		case j.inItems:
			j.inItems = false
			j.listed = true
		case s.advanceToKey(first):
			if err := j.readMember(); err != nil {
				return err
			}
		case s.err == nil:
			return j.finishList()
		}
	}
	return s.err
}

// enterBodyObject goes into the body's object.
func (j *jsonListReader) enterBodyObject() error {
	s := &j.scanner
	if err := s.nextDocument(); err != nil {
		return s.src.unexpectedEOFError(err, "a list")
	}
	if c := s.peek(); c != '{' {
		return notAListError(s.base, fmt.Sprintf("it begins with %q", c))
	}

	j.begun = true
	j.first = s.enterObjectOrArray()
	return nil
}

// readMember reads a member of the list, or goes into its items.
func (j *jsonListReader) readMember() error {
	s := &j.scanner
	s.beginValue()
	key, ok := s.scanString()
	if !ok {
		return s.err
	}

	// The name is copied, because reading on may change the buffer. It is empty
	// if the key is over the limit.
	name := strings.Clone(s.keyBytes(key))
	if !s.consumeColon() {
		return s.err
	}

	s.beginValue()
	at := s.base
	var into any
	switch {
	case name == "apiVersion":
		into = &j.apiVersion
	case name == "kind":
		into = &j.kind
	case name == "metadata":
		into = &j.meta
	case name == "message" && j.kind == statusKind:
		into = &j.message
	case name == "items" && j.listed:
		return &Error{Offset: at, What: "list has items twice"}
	case name == "items" && s.peek() == '[':
		j.inItems = true
		j.first = s.enterObjectOrArray()
		return nil
	case name == "items" && s.peek() != 'n':
		return notAListError(at, fmt.Sprintf("its items begin with %q", s.peek()))
	case name == "items":
		// The items are null, which is an empty list.
		j.listed = true
	}

	// The other members are small, so encoding/json decodes those of interest.
	s.skipValue()
	if into == nil || s.err != nil {
		return s.err
	}
	if err := checkSize("the list's "+name, at, s.base+int64(s.pos)-at, s.limit); err != nil {
		return asListError(err)
	}
	if json.Unmarshal(s.buf[:s.pos], into) != nil {
		return &Error{Offset: at, What: "the list has a malformed " + name}
	}
	return nil
}

// readItem reads the current value into f.
func (j *jsonListReader) readItem(f *frame) error {
	s := &j.scanner
	s.beginValue()
	began := s.base
	f.offset = began

	var bad error
	if s.peek() == '{' {
		bad = s.scanFrameObject(f)
	} else {
		bad = s.valueError("item is not an object")
		s.skipValue()
	}

	size := s.base + int64(s.pos) - began
	if err := cmp.Or(s.err, checkSize("item", began, size, s.limit)); err != nil {
		return err
	}
	f.object = s.buf[:s.pos]
	return bad
}

// finishList is called after the closing brace of the body. It returns io.EOF if
// the body was a list and nothing follows it, and another error otherwise.
func (j *jsonListReader) finishList() error {
	s := &j.scanner
	switch {
	case j.kind == statusKind:
		return notAListError(0, "it is a Status: "+j.message)
	case !j.listed && !strings.HasSuffix(j.kind, "List"):
		return notAListError(0, fmt.Sprintf("it has no items, and its kind is %q", j.kind))
	}

	// This is where a well-formed body gives io.EOF.
	if err := s.nextDocument(); err != nil {
		return err
	}
	return &Error{Offset: s.base, What: fmt.Sprintf("body has %q after the list", s.peek())}
}
