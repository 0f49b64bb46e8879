package record

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/gocampus/hark/internal/atomicfile"
	"github.com/gocampus/hark/watch"
)

// part is the file being written. It is not safe for concurrent use.
type part struct {
	path  string // "" for a writer
	out   Output
	size  int64 // bytes of whole frames
	state int64 // bytes of the state at the beginning
}

// write writes a whole frame. After an error it truncates the file to the last
// whole frame, if the file can be truncated.
func (p *part) write(frame []byte) error {
	n, err := p.out.Write(frame)
	if err == nil && n < len(frame) {
		err = io.ErrShortWrite
	}
	if err != nil {
		if n > 0 {
			_ = p.out.Truncate(p.size) // if this fails, a reader reports the cut frame
		}
		return err
	}
	p.size += int64(n)
	return nil
}

// sync calls Sync on files that have it. Pipes and devices do not.
func (p *part) sync() error {
	err := p.out.Sync()
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrInvalid) || notSyncable(err) {
		return nil
	}
	return err
}

func (p *part) close() error {
	if p.out == nil {
		return nil
	}
	out := p.out
	p.out = nil
	return out.Close()
}

// plainWriter turns an io.Writer into an Output. Close leaves the writer open.
type plainWriter struct{ io.Writer }

// Close implements Output.
func (plainWriter) Close() error { return nil }

// Truncate implements Output.
func (plainWriter) Truncate(int64) error { return errors.ErrUnsupported }

// Sync implements Output.
func (plainWriter) Sync() error { return nil }

// NotEmptyError is returned when the file to record to already has content.
type NotEmptyError struct{ Path string }

// Error implements error.
func (e *NotEmptyError) Error() string {
	return fmt.Sprintf("record: %s exists and is not empty", e.Path)
}

// Is makes errors.Is(err, fs.ErrExist) true.
func (e *NotEmptyError) Is(target error) bool { return target == fs.ErrExist }

// openNew opens a file for writing, with mode 0600. An existing file must be
// empty, as after mktemp. Devices and pipes are always accepted.
func openNew(path string) (Output, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	switch {
	case err == nil && info.Mode().IsRegular() && info.Size() > 0:
		err = &NotEmptyError{Path: path}
	case err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0:
		err = file.Chmod(0o600)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// Create returns a recorder that writes to the file at path. The file is created
// with mode 0600, or must be empty. Nothing is written before Run, Flush or Close.
//
// When the file reaches Options.MaxSize it is renamed and a new one begins: FILE.1
// is the oldest part, FILE.2 the next, FILE the newest. Each part begins with the
// current state, so it can be read alone. Create fails if parts of an older
// recording exist.
//
// Errors: a *NotEmptyError, an error of the file, or one about Options.Redact.
func Create(path string, o Options) (*Recorder, error) {
	if o.OpenFile == nil {
		o.OpenFile = openNew
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		o.MaxSize = 0 // a pipe has no parts
	}
	var err error
	if o.MaxSize > 0 {
		if path, err = readyForParts(path); err != nil {
			return nil, err
		}
	}
	r, err := newRecorder(&part{path: path}, o)
	if err != nil {
		return nil, err
	}
	if r.out.out, err = o.OpenFile(path); err != nil {
		return nil, err
	}
	return r, nil
}

// partPath returns the name of a completed part.
func partPath(path string, number int) string { return path + "." + strconv.Itoa(number) }

// partOf splits the name FILE.N into FILE and N. It looks only at the name. N is 0
// for other names.
func partOf(name string) (file string, number int) {
	dot := strings.LastIndexByte(name, '.')
	if dot < 0 {
		return name, 0
	}
	number, err := strconv.Atoi(name[dot+1:])
	if err != nil || number <= 0 || strconv.Itoa(number) != name[dot+1:] {
		return name, 0
	}
	return name[:dot], number
}

// manyParts is an upper bound for the number of parts.
const manyParts = 99_999_999

// readyForParts resolves symbolic links, because rotation renames the file and not
// the link. It fails if files are in the way of parts.
func readyForParts(path string) (string, error) {
	target, err := atomicfile.Target(path)
	if err != nil {
		return "", err
	}
	if older := partsOf(target); len(older) > 0 {
		return "", &NotEmptyError{Path: partPath(target, older[0])} // rotation would replace this part
	}
	if _, err := os.Lstat(partPath(target, manyParts)); errors.Is(err, syscall.ENAMETOOLONG) {
		return "", &fs.PathError{Op: "rotate", Path: path, Err: errors.New("the names of the parts would be too long")}
	}
	return target, nil
}

// partsOf returns the sorted numbers of a file's completed parts.
func partsOf(path string) []int {
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil {
		return nil // opening the file returns the error
	}
	var numbers []int
	for _, entry := range entries {
		if base, number := partOf(entry.Name()); number > 0 && base == filepath.Base(path) {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// rotate begins the next part. The caller holds mu.
func (r *Recorder) rotate() {
	old := r.out
	r.fail(r.finishPart(old))
	if r.failure != nil {
		return
	}
	next := &part{path: old.path}
	var err error
	if next.out, err = r.options.OpenFile(next.path); err != nil {
		r.fail(err)
		return
	}
	r.out = next
	if gone := r.header.Part + 1 - r.options.Keep; r.options.Keep > 0 && gone > 0 {
		_ = os.Remove(partPath(old.path, gone)) // ignore the error: one part more does no harm
	}
	r.begin()
	next.state = next.size
}

// finishPart closes a part and gives it its name.
func (r *Recorder) finishPart(old *part) error {
	last := &line{Schema: Schema, Record: rotatedLine, Time: time.Now().UTC()}
	text, err := last.appendTo(nil)
	if err == nil {
		err = old.write(r.encoder.EncodeAll(text, nil))
	}
	if err == nil {
		err = old.sync()
	}
	if err = errors.Join(err, old.close()); err != nil {
		return err
	}
	return os.Rename(old.path, partPath(old.path, r.header.Part))
}

// begin writes the header of a part and the current state.
func (r *Recorder) begin() {
	r.rotating = true // do not rotate while the state is written
	defer func() { r.rotating = false }()
	r.header.Part++
	r.header.Time = time.Now()
	r.append(r.headerLine())
	for _, t := range r.taps {
		t.appendState(r.header.Time)
	}
	if r.failure == nil && len(r.buffer) > 0 {
		r.write()
	}
}

// appendState writes the state of a stream, ordered by key.
func (t *Tap) appendState(at time.Time) {
	keys := make([]watch.Key, 0, len(t.state))
	for k := range t.state {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, watch.Key.Compare)
	for _, k := range keys {
		l := t.line(stateLine, k, t.state[k])
		l.Time, l.Type, l.Cause = at, string(watch.EventAdded), watch.CauseInitial.String()
		t.recorder.append(l)
	}
	if t.synced {
		t.recorder.append(&line{Record: syncedLine, Time: at, Stream: &t.index})
	}
}
