package record

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/gocampus/hark/internal/atomicfile"
)

// File reads a recording with all its parts, beginning with the oldest one. It is
// not safe for concurrent use.
type File struct {
	parts  []string // unread parts
	path   string   // path of the current part
	file   *os.File
	reader *Reader
	header Header // header of the first part
	before Header // header of the current part
	err    error  // final error of opening a part
}

// Open opens a recording. The parts FILE.1, FILE.2 and so on are read before FILE.
// If path names one of these parts, only that part is read. Open returns the
// errors of opening the file and of Header.
func Open(path string) (*File, error) {
	if target, err := atomicfile.Target(path); err == nil { // pipes and devices have no parts
		path = target
	}
	parts, err := chain(path)
	if err != nil {
		return nil, err
	}
	f := &File{parts: parts}
	if err := f.open(); err != nil {
		return nil, err
	}
	f.header = f.before
	return f, nil
}

// chain returns the paths of the parts of a recording, oldest first.
func chain(path string) ([]string, error) {
	newest, err := headerOf(path)
	numbers := partsOf(path)
	if between(err) && len(numbers) > 0 {
		last := numbers[len(numbers)-1]
		older, olderErr := headerOf(partPath(path, last))
		if olderErr == nil {
			parts := append(before(path, numbers[:len(numbers)-1], older), partPath(path, last))
			if !errors.Is(err, fs.ErrNotExist) {
				parts = append(parts, path) // its reader returns the error
			}
			return parts, nil
		}
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	// Open reports a file that cannot be read.
	return append(before(path, numbers, newest), path), nil
}

// between reports whether the recording ended between two parts, for example
// because the disk was full. The newest file, or its header, is then missing.
func between(err error) bool {
	damage, ok := errors.AsType[*DamageError](err)
	return errors.Is(err, fs.ErrNotExist) || ok && damage.Cut
}

// before returns the parts that precede a part without a gap.
func before(path string, numbers []int, newest Header) []string {
	var paths []string
	for number := newest.Part - 1; number > 0 && slices.Contains(numbers, number); number-- {
		older, err := headerOf(partPath(path, number))
		if err != nil || older.ID != newest.ID || older.Part != number {
			break
		}
		paths = append(paths, partPath(path, number))
	}
	slices.Reverse(paths)
	return paths
}

// headerOf reads the header of a file.
func headerOf(path string) (Header, error) {
	file, err := os.Open(path)
	if err != nil {
		return Header{}, err
	}
	defer func() { _ = file.Close() }() // it was only read
	r := NewReader(file)
	defer r.Close()
	return r.Header()
}

// open opens the next part.
func (f *File) open() error {
	path := f.parts[0]
	f.parts = f.parts[1:]
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	reader := NewReader(file)
	header, err := reader.Header()
	if err != nil {
		reader.Close()
		return errors.Join(named(err, path), file.Close())
	}
	reader.skipState = f.before.Part > 0 // the part before has the same state
	f.path, f.file, f.reader, f.before = path, file, reader, header
	return nil
}

// named adds the file's path to a *DamageError.
func named(err error, path string) error {
	if damage, ok := errors.AsType[*DamageError](err); ok {
		damage.Path = path
	}
	return err
}

// Header returns the header of the oldest part.
func (f *File) Header() Header { return f.header }

// Streams returns the streams found so far, ordered by index.
func (f *File) Streams() []Stream { return f.reader.Streams() }

// Ended reports whether the recording was closed properly. Otherwise its program
// crashed or is still recording. The result is valid once Next has returned
// io.EOF.
func (f *File) Ended() bool { return f.reader.Ended() }

// Continues reports whether the recording continues in another part that is missing
// or was not opened. The result is valid once Next has returned io.EOF.
func (f *File) Continues() bool { return f.reader.Continues() }

// Next returns the next event; see Reader.Next.
func (f *File) Next() (Event, error) {
	for {
		if f.err != nil {
			return Event{}, f.err
		}
		e, err := f.reader.Next()
		switch {
		case err == nil:
			return e, nil
		case err != io.EOF:
			return Event{}, named(err, f.path)
		case len(f.parts) == 0:
			return Event{}, io.EOF
		case !f.reader.rotated:
			return Event{}, &DamageError{Path: f.path, Cut: true, Offset: f.reader.frames.offset, Err: io.ErrUnexpectedEOF}
		}
		file, reader := f.file, f.reader
		if f.err = f.open(); f.err != nil {
			return Event{}, f.err
		}
		reader.Close()
		_ = file.Close() // it was only read
	}
}

// Close closes the file.
func (f *File) Close() error {
	f.reader.Close()
	return f.file.Close()
}
