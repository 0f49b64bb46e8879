package wire

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field numbers of runtime.Unknown, of lists and of metav1.Status, from the
// generated.proto files of k8s.io/apimachinery.
const (
	unknownTypeMeta = 1
	unknownRaw      = 2
	typeMetaKind    = 2

	listMetadata        = 1
	listItems           = 2
	listResourceVersion = 2
	listContinue        = 3

	statusKind    = "Status"
	statusMessage = 3
)

// protobufListReader reads a list in protobuf, one field at a time, so that the
// whole list is never in memory. The body looks like this:
//
//	"k8s\x00"
//	runtime.Unknown     the envelope
//	  1: typeMeta       its kind is, for example, "PodList"
//	  2: raw            the list
//	    1: metadata
//	    2: items        once for each item
type protobufListReader struct {
	streamWindow
	limit int

	// inside is set while the fields belong to the list, not to the envelope.
	inside bool

	// end is the offset in the stream at which the list ends. Outside the list
	// it is math.MaxInt64, because the envelope has no length.
	end int64

	// listed is set at the end of the list. Only then may the stream end.
	listed bool

	kind string
	meta ListMeta
}

func newProtobufListReader(r io.Reader, limit int) *protobufListReader {
	return &protobufListReader{streamWindow: streamWindow{r: r}, limit: limit, end: math.MaxInt64}
}

func (p *protobufListReader) listMeta() ListMeta { return p.meta }

func (p *protobufListReader) next(f *frame) error {
	if p.offset == 0 {
		if err := p.readPrefix(); err != nil {
			return err
		}
	}

	for {
		// More fields of the envelope may follow the list.
		if p.inside && p.offset == p.end {
			p.inside = false
			p.listed = true
			p.end = math.MaxInt64
		}

		num, length, err := p.readFieldHeader()
		switch {
		case err == io.EOF && p.listed && !p.inside:
			return err
		case err != nil:
			return p.unexpectedEOFError(err, "a list")
		case p.inside && num == listItems:
			return p.readItem(f, length)
		case p.inside && num == listMetadata:
			err = p.readListMeta(length)
		case !p.inside && num == unknownTypeMeta:
			err = p.readTypeMeta(length)
		case !p.inside && num == unknownRaw:
			err = p.enterBodyObject(length)
		default:
			err = p.unexpectedEOFError(p.discard(length), "a list")
		}
		if err != nil {
			return asListError(err)
		}
	}
}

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
	num, typ, n := protowire.ConsumeTag(p.bytes())
	v, size := protowire.ConsumeVarint(p.bytes()[max(n, 0):])
	switch err := protowire.ParseError(min(n, size)); {
	case err == io.ErrUnexpectedEOF:
		// The header has not fully arrived. Read more, and start over.
		if err := p.fill(0); err != nil && p.size() > 0 {
			return 0, 0, p.unexpectedEOFError(err, "a protobuf field")
		} else if err != nil {
			return 0, 0, err
		}
		return p.readFieldHeader()
	case err != nil || typ != protowire.BytesType && typ != protowire.VarintType:
		return 0, 0, &Error{Offset: began, What: "malformed protobuf field"}
	case typ == protowire.VarintType:
		// No field of interest is a varint, so let next skip it.
		num = 0
		v = 0
	}

	p.skip(n + size)
	if p.offset > p.end || v > uint64(p.end-p.offset) {
		return 0, 0, &Error{
			Offset: began,
			What:   "protobuf field is longer than the message around it",
		}
	}
	return num, int64(v), nil
}

// readMessage reads a message. It is valid until the next field is read.
func (p *protobufListReader) readMessage(what string, length int64) (messageReader, error) {
	// A message over the limit is skipped, so that the next one can be read.
	if err := checkSize(what, p.offset, length, p.limit); err != nil {
		return messageReader{}, cmp.Or(p.unexpectedEOFError(p.discard(length), what), err)
	}

	if err := p.fillAtLeast(int(length)); err != nil {
		return messageReader{}, p.unexpectedEOFError(err, what)
	}

	m := messageReader{data: p.bytes()[:length], base: int(p.offset)}
	p.skip(int(length))
	return m, nil
}

func (p *protobufListReader) readItem(f *frame, length int64) error {
	f.offset = p.offset
	item, err := p.readMessage("item", length)
	f.object = item.data
	return err
}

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

// enterBodyObject enters the list in the envelope. It fails if the envelope
// holds something else, such as a Status.
func (p *protobufListReader) enterBodyObject(length int64) error {
	switch {
	case p.kind == statusKind:
		began, text := p.offset, ""
		m, err := p.readMessage("a Status", length)
		for err == nil && m.next() {
			if m.num == statusMessage {
				m.readString(&text, "a status's message")
			}
		}
		return cmp.Or(err, m.err, notAListError(began, "it is a Status: "+text))
	case p.kind != "" && !strings.HasSuffix(p.kind, "List"): // all built-in lists have this suffix
		return notAListError(p.offset, fmt.Sprintf("its kind is %q", p.kind))
	}

	p.inside = true
	p.end = p.offset + length
	return nil
}
