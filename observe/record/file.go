package record

import (
	"errors"
	"os"
)

// File is a Reader of a file. Its *DamageError has the path.
type File struct {
	*Reader
	file *os.File
}

// Open opens a recording. It returns the errors of os.Open and of Reader.Header.
func Open(path string) (*File, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	f := &File{NewReader(file), file}
	f.path = path
	if _, err := f.Reader.Header(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Header returns the header, which Open has read.
func (f *File) Header() Header { return f.header }

// Close closes the file, and returns the error of that.
func (f *File) Close() error {
	f.Reader.Close()
	return f.file.Close()
}
