package record

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
)

// MaxFrame is the maximum size of a frame, compressed or not. A Recorder writes
// frames of about 1 MiB, or of one large object. Other programs may write larger
// frames when they compress a recording again: decompress such a file before
// reading it.
const MaxFrame = 64 << 20

// maxBlock is the maximum size of a block in a frame (RFC 8878, 3.1.1.2.4).
const maxBlock = 128 << 10

// frameReader reads a file frame by frame. It returns only whole frames whose checksum
// is right. An uncompressed file is read line by line.
type frameReader struct {
	in      *bufio.Reader
	decoder *zstd.Decoder
	plain   bool
	began   bool
	offset  int64 // start of the next frame
	start   int64 // start of the last returned frame
	packed  []byte
	content []byte
}

func newFrameReader(in io.Reader) *frameReader {
	return &frameReader{in: bufio.NewReaderSize(in, maxBlock)}
}

// next returns the content of the next frame, valid until the next call. At the
// end of the file it returns io.EOF.
func (f *frameReader) next() ([]byte, error) {
	if !f.began {
		f.began = true
		first, err := f.in.Peek(1)
		if err != nil {
			return nil, err
		}
		f.plain = first[0] == '{'
	}
	f.start = f.offset
	if f.plain {
		return f.readLine()
	}
	for {
		skipped, err := f.readCompressedFrame()
		if err != nil {
			return nil, err
		}
		if !skipped {
			break
		}
		f.start = f.offset
	}
	return f.decompress()
}

// readLine reads one line of an uncompressed file, with its line feed. A line without
// a line feed was cut off.
func (f *frameReader) readLine() ([]byte, error) {
	f.content = f.content[:0]
	for {
		part, err := f.in.ReadSlice('\n')
		f.content = append(f.content, part...)
		switch {
		case err == nil:
			f.offset += int64(len(f.content))
			return f.content, nil
		case err == io.EOF && len(f.content) > 0:
			return nil, io.ErrUnexpectedEOF
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		case len(f.content) > MaxFrame:
			return nil, fmt.Errorf("a line is longer than %d bytes", MaxFrame)
		}
	}
}

// readCompressedFrame reads the bytes of one frame into packed, up to its end. The buffer grows
// with the bytes read, not with the size that the frame claims.
func (f *frameReader) readCompressedFrame() (skipped bool, err error) {
	f.packed = f.packed[:0]
	var header zstd.Header
	begin, err := f.in.Peek(zstd.HeaderMaxSize)
	switch {
	case err == io.EOF && len(begin) == 0:
		return false, io.EOF
	case err != nil && err != io.EOF:
		return false, err
	}
	if err := header.Decode(begin); err != nil {
		return false, err
	}
	if header.Skippable {
		size := int64(header.HeaderSize) + int64(header.SkippableSize)
		n, err := io.CopyN(io.Discard, f.in, size)
		f.offset += n
		return true, noEOF(err)
	}
	if err := f.readBytes(header.HeaderSize); err != nil {
		return false, err
	}
	for last := false; !last; {
		if last, err = f.readBlock(); err != nil {
			return false, err
		}
	}
	if header.HasCheckSum {
		if err := f.readBytes(4); err != nil {
			return false, err
		}
	}
	f.offset += int64(len(f.packed))
	return false, nil
}

// readBlock reads one block: a header of three bytes with type and size, then the
// content (RFC 8878, 3.1.1.2).
func (f *frameReader) readBlock() (last bool, err error) {
	if err := f.readBytes(3); err != nil {
		return false, err
	}
	var four [4]byte
	copy(four[:], f.packed[len(f.packed)-3:])
	header := binary.LittleEndian.Uint32(four[:])
	size := int(header >> 3)
	switch kind := header >> 1 & 3; {
	case kind == 1:
		size = 1 // one byte, repeated
	case kind == 3 || size > maxBlock:
		return false, fmt.Errorf("a block has the invalid type %d or size %d", kind, size)
	}
	return header&1 == 1, f.readBytes(size)
}

// readBytes appends n bytes of the file to packed.
func (f *frameReader) readBytes(n int) error {
	if len(f.packed)+n > MaxFrame {
		return fmt.Errorf("a frame is longer than %d bytes", MaxFrame)
	}
	have := len(f.packed)
	f.packed = append(f.packed, make([]byte, n)...)
	_, err := io.ReadFull(f.in, f.packed[have:])
	return noEOF(err)
}

// decompress decodes packed and checks its checksum.
func (f *frameReader) decompress() ([]byte, error) {
	if f.decoder == nil {
		var err error
		f.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(MaxFrame), zstd.WithDecoderLowmem(true))
		if err != nil {
			return nil, err
		}
	}
	var err error
	f.content, err = f.decoder.DecodeAll(f.packed, f.content[:0])
	return f.content, err
}

// noEOF turns io.EOF within a frame into io.ErrUnexpectedEOF.
func noEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// close frees the decoder.
func (f *frameReader) close() {
	if f.decoder != nil {
		f.decoder.Close()
	}
}
