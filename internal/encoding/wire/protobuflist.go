package wire

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// protobufListReader is the source of a ListReader for protobuf. It reads one
// field at a time, so that the whole list is never in memory. The body looks
// like this:
//
//	"k8s\x00"
//	runtime.Unknown     the envelope
//	  1: typeMeta       its kind is, for example, "PodList"
//	  2: raw            the list
//	    1: metadata
//	    2: items        once for each item
type protobufListReader struct {
	streamWindow
	limit int // of the size of one item

	// inList is set while the fields belong to the list, not to the envelope.
	inList bool

	// end is the offset in the stream at which the list ends. Outside the list
	// it is math.MaxInt64, because the envelope has no length.
	end int64

	// listEnded is set at the end of the list. If the stream ends before that,
	// the body is truncated, and must not pass for a complete list.
	listEnded bool

	// These are empty until their fields have been read.
	kind string // of the body, such as "PodList" or "Status"
	meta ListMeta
}

// Field numbers from the generated.proto files of k8s.io/apimachinery.
const (
	// Any list, such as a PodList.
	listMetadata = 1
	listItems    = 2

	// metav1.ListMeta.
	listResourceVersion = 2
	listContinue        = 3

	// metav1.Status.
	statusMessage = 3
)

func newProtobufListReader(r io.Reader, limit int) *protobufListReader {
	return &protobufListReader{r: r, limit: limit, end: math.MaxInt64}
}

func (p *protobufListReader) listMeta() ListMeta { return p.meta }

// next implements frameSource. It reads fields until it finds an item or the
// end of the body.
func (p *protobufListReader) next(f *frame) error {
	if p.offset == 0 {
		if err := p.readPrefix(); err != nil {
			return err
		}
	}

	for {
		// More fields of the envelope may follow the list.
		if p.inList && p.offset == p.end {
			p.inList = false
			p.listEnded = true
			p.end = math.MaxInt64
		}

		mayEnd := p.listEnded && !p.inList
		num, length, err := p.readFieldHeader()
		switch {
		case err == io.EOF && mayEnd:
			return err
		case err != nil:
			return p.unexpectedEOFError(err, "a list")
		case p.inList && num == listItems:
			return p.readItem(f, length)
		case p.inList && num == listMetadata:
			err = p.readListMeta(length)
		case !p.inList && num == unknownTypeMeta:
			err = p.readTypeMeta(length)
		case !p.inList && num == unknownRaw:
			err = p.enterBodyObject(length)
		default:
			err = p.unexpectedEOFError(p.discard(length), "a list")
		}
		if err != nil {
			// A bad item can be skipped, but without its kind or its metadata the
			// whole list is of no use.
			return markFinal(err)
		}
	}
}

// readPrefix consumes the magic bytes with which the body begins.
func (p *protobufListReader) readPrefix() error {
	if err := p.fillAtLeast(len(envelopePrefix)); err != nil {
		return p.unexpectedEOFError(err, "the prefix of a list")
	}
	if string(p.bytes()[:len(envelopePrefix)]) != envelopePrefix {
		return notAListError(0, `it does not begin with "k8s\x00"`)
	}
	p.skip(len(envelopePrefix))
	return nil
}

// readFieldHeader reads the tag and length of the next field. It consumes a
// varint field entirely, and returns 0 as its number and length. It returns
// io.EOF only if the stream ends before the field.
func (p *protobufListReader) readFieldHeader() (num protowire.Number, length int64, err error) {
	began := p.offset

	// Try to parse the header from the bytes that have arrived. value is the
	// length of a BytesType field, or the value of a varint field. protowire
	// returns a negative size as an error code, so the smaller of the two sizes
	// is an error if either is.
	num, typ, tagSize := protowire.ConsumeTag(p.bytes())
	value, valueSize := protowire.ConsumeVarint(p.bytes()[max(tagSize, 0):])
	isKnownType := typ == protowire.BytesType || typ == protowire.VarintType
	switch err := protowire.ParseError(min(tagSize, valueSize)); {
	case err == io.ErrUnexpectedEOF:
		// The header has not fully arrived. Read more, and start over.
		if err := p.fillHeader(); err != nil {
			return 0, 0, err
		}
		return p.readFieldHeader()
	case err != nil || !isKnownType:
		return 0, 0, &Error{Offset: began, What: "malformed protobuf field"}
	case typ == protowire.VarintType:
		// No field of interest is a varint, so let next skip it.
		num = 0
		value = 0
	}

	p.skip(tagSize + valueSize)

	// The field must end within the list. The header itself may cross the end,
	// which is tested first, because a negative remainder would become a huge
	// unsigned number.
	if p.offset > p.end || value > uint64(p.end-p.offset) {
		return 0, 0, &Error{
			Offset: began,
			What:   "protobuf field is longer than the message around it",
		}
	}
	return num, int64(value), nil
}

// fillHeader reads more of a field's header. It returns io.EOF only if none of
// the header has arrived.
func (p *protobufListReader) fillHeader() error {
	err := p.fill(0)
	if p.size() > 0 {
		return p.unexpectedEOFError(err, "a protobuf field")
	}
	return err
}

// readMessage consumes the next length bytes, and returns a reader for them
// that is valid until the next field is read. what names the message in errors.
func (p *protobufListReader) readMessage(what string, length int64) (messageReader, error) {
	// A message over the limit is skipped, so that the next one can be read.
	if err := checkSize(what, p.offset, length, p.limit); err != nil {
		discardErr := p.discard(length)
		if discardErr != nil {
			return messageReader{}, p.unexpectedEOFError(discardErr, what)
		}
		return messageReader{}, err
	}

	if err := p.fillAtLeast(int(length)); err != nil {
		return messageReader{}, p.unexpectedEOFError(err, what)
	}

	m := messageReader{data: p.bytes()[:length], base: int(p.offset)}
	p.skip(int(length))
	return m, nil
}

// readItem reads one item into f.
func (p *protobufListReader) readItem(f *frame, length int64) error {
	f.offset = p.offset
	item, err := p.readMessage("item", length)
	f.object = item.data
	return err
}

// readTypeMeta reads the kind of the body into p.kind.
func (p *protobufListReader) readTypeMeta(length int64) error {
	m, err := p.readMessage("the type of a list", length)
	for err == nil && m.next() {
		if m.num == typeMetaKind {
			m.readString(&p.kind, "typeMeta.kind")
		}
	}

	// The string points into the window, which the next read may overwrite.
	p.kind = strings.Clone(p.kind)
	return cmp.Or(err, m.err)
}

// readListMeta reads the metadata of the list into p.meta.
func (p *protobufListReader) readListMeta(length int64) error {
	m, err := p.readMessage("the metadata of a list", length)
	for err == nil && m.next() {
		switch m.num {
		case listResourceVersion:
			m.readString(&p.meta.ResourceVersion, "metadata.resourceVersion")
		case listContinue:
			m.readString(&p.meta.Continue, "metadata.continue")
		}
	}

	// The strings point into the window, which the next read may overwrite.
	p.meta.ResourceVersion = strings.Clone(p.meta.ResourceVersion)
	p.meta.Continue = strings.Clone(p.meta.Continue)
	return cmp.Or(err, m.err)
}

// enterBodyObject enters the list in the envelope, whose length is given. It
// fails if the envelope has named a kind that is not a list, such as Status. An
// envelope without a kind is assumed to hold a list.
func (p *protobufListReader) enterBodyObject(length int64) error {
	switch {
	case p.kind == statusKind:
		return p.readStatus(length)
	case p.kind != "" && !strings.HasSuffix(p.kind, "List"):
		// All built-in lists have this suffix.
		return notAListError(p.offset, fmt.Sprintf("its kind is %q", p.kind))
	}

	p.inList = true
	p.end = p.offset + length
	return nil
}

// readStatus reads a Status, and returns an error with its message.
func (p *protobufListReader) readStatus(length int64) error {
	began := p.offset
	var text string
	m, err := p.readMessage("a Status", length)
	for err == nil && m.next() {
		if m.num == statusMessage {
			m.readString(&text, "a status's message")
		}
	}
	return cmp.Or(err, m.err, notAListError(began, "it is a Status: "+text))
}
