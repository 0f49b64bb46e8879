package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/observe/record"
)

// openedRecording is an open recording: a file or standard input.
type openedRecording struct {
	record.Events
	header record.Header
	name   string // for people
	path   string // as it was given
	close  func()
}

// openRecording opens a recording.
func (s *session) openRecording(path string) (*openedRecording, error) {
	if path == standardInput {
		reader := record.NewReader(s.In)
		header, err := reader.Header()
		if err != nil {
			reader.Close()
			return nil, s.notARecording("stdin", err)
		}
		return &openedRecording{Events: reader, header: header, name: "stdin", path: path, close: reader.Close}, nil
	}
	file, err := record.Open(path)
	if wrong, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, s.unreadable(path, wrong)
	}
	if err != nil {
		return nil, s.notARecording(path, err)
	}
	// The file was only read, so an error of closing is harmless.
	return &openedRecording{Events: file, header: file.Header(), name: path, path: path, close: func() { _ = file.Close() }}, nil
}

// notARecording returns the failure for a file that cannot be read at all.
func (s *session) notARecording(name string, err error) error {
	reason := err
	if damage, ok := errors.AsType[*record.DamageError](err); ok {
		reason = damage.Err
		if damage.Cut {
			reason = &record.DamageError{Offset: damage.Offset, Cut: true} // without the path
		}
	}
	try := s.say(text.TryFile, "file", shellWord(name))
	if name == "stdin" {
		try = s.command + " record -o - pods | " + s.path + " -"
	}
	return newFailure(s.say(text.NotARecording, "file", name, "reason", reason.Error()), try, err)
}

// openEnd reports on standard error that a recording has no end.
func (s *session) openEnd(t *openedRecording) {
	if !t.Ended() {
		s.note(s.say(text.RecordingOpen))
	}
}

// damaged reports where a recording is damaged. An end that was cut off, as by a
// crash, is no error: everything before it was played.
func (s *session) damaged(err error) error {
	damage, ok := errors.AsType[*record.DamageError](err)
	if !ok || errors.Is(err, io.EOF) {
		return err
	}
	name, offset := damage.Path, fmt.Sprint(damage.Offset)
	if name == "" {
		name = "stdin"
	}
	if damage.Cut {
		s.note(s.say(text.RecordingCut, "offset", offset, "file", name))
		return nil
	}
	return newFailure(s.say(text.RecordingDamage, "reason", err.Error()), s.say(text.TryWhole, "file", shellWord(name), "offset", offset), err)
}

// standardInput is the file name for standard input.
const standardInput = "-"

// unreadable returns the failure for a file that cannot be read.
func (s *session) unreadable(path string, err error) *failure {
	return newFailure(err.Error(), s.say(text.TryFile, "file", shellWord(path)), err)
}
