package record

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// frameWriter is the file being written. It is not safe for concurrent use.
type frameWriter struct {
	path string // "" for a writer
	out  Output
	size int64 // bytes of whole frames
}

// write writes a whole frame. After an error it truncates the file to the last
// whole frame, if the file can be truncated.
func (w *frameWriter) write(frame []byte) error {
	n, err := w.out.Write(frame)
	if err == nil && n < len(frame) {
		err = io.ErrShortWrite
	}
	if err != nil {
		if n > 0 {
			_ = w.out.Truncate(w.size) // if this fails, a reader reports the cut frame
		}
		return err
	}
	w.size += int64(n)
	return nil
}

// sync calls Sync on files that have it. Pipes and devices do not.
func (w *frameWriter) sync() error {
	err := w.out.Sync()
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrInvalid) || notSyncable(err) {
		return nil
	}
	return err
}

func (w *frameWriter) close() error {
	if w.out == nil {
		return nil
	}
	out := w.out
	w.out = nil
	return out.Close()
}

// nopCloseOutput turns an io.Writer into an Output. Close leaves the writer open.
type nopCloseOutput struct{ io.Writer }

// Close implements Output.
func (nopCloseOutput) Close() error { return nil }

// Truncate implements Output.
func (nopCloseOutput) Truncate(int64) error { return errors.ErrUnsupported }

// Sync implements Output.
func (nopCloseOutput) Sync() error { return nil }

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
// Errors: a *NotEmptyError, an error of the file, or one about Options.Redact.
func Create(path string, o Options) (*Recorder, error) {
	if o.OpenFile == nil {
		o.OpenFile = openNew
	}
	r, err := newRecorder(&frameWriter{path: path}, o)
	if err != nil {
		return nil, err
	}
	if r.out.out, err = o.OpenFile(path); err != nil {
		return nil, err
	}
	return r, nil
}
