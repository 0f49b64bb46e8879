package recordfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/cli/follow"
	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/console"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
)

// File is an open recording: a file or standard input.
type File struct {
	*record.Reader
	Header record.Header
	Name   string // for people
	Path   string // as it was given
	Close  func()
}

// Open opens a recording.
func Open(env *cmdutil.Env, path string) (*File, error) {
	if path == StandardInput {
		reader := record.NewReader(env.In)
		header, err := reader.Header()
		if err != nil {
			reader.Close()
			return nil, notRecordingError(env, "stdin", err)
		}
		return &File{Reader: reader, Header: header, Name: "stdin", Path: path, Close: reader.Close}, nil
	}
	file, err := record.Open(path)
	if wrong, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fileError(env, path, wrong)
	}
	if err != nil {
		return nil, notRecordingError(env, path, err)
	}
	// The file was only read, so an error of closing is harmless.
	return &File{Reader: file.Reader, Header: file.Header(), Name: path, Path: path, Close: func() { _ = file.Close() }}, nil
}

// notRecordingError returns the failure for a file that cannot be read at all.
func notRecordingError(env *cmdutil.Env, name string, err error) error {
	reason := err
	if damage, ok := errors.AsType[*record.DamageError](err); ok {
		reason = damage.Err
		if damage.Cut {
			reason = &record.DamageError{Offset: damage.Offset, Cut: true} // without the path
		}
	}
	try := env.Say(text.TryFile, "file", console.Quote(name))
	if name == "stdin" {
		try = env.ProgramName + " record -o - pods | " + env.CommandPath + " -"
	}
	return cmdutil.NewFailure(env.Say(text.NotARecording, "file", name, "reason", reason.Error()), try, err)
}

// WarnIfUnfinished reports on standard error that a recording has no end.
func WarnIfUnfinished(env *cmdutil.Env, t *File) {
	if !t.Ended() {
		env.PrintNotice(env.Say(text.RecordingOpen))
	}
}

// CheckDamage reports where a recording is damaged. An end that was cut off, as by a
// crash, is no error: everything before it was played.
func CheckDamage(env *cmdutil.Env, err error) error {
	damage, ok := errors.AsType[*record.DamageError](err)
	if !ok || errors.Is(err, io.EOF) {
		return err
	}
	name, offset := cmp.Or(damage.Path, "stdin"), fmt.Sprint(damage.Offset)
	if damage.Cut {
		env.PrintNotice(env.Say(text.RecordingCut, "offset", offset, "file", name))
		return nil
	}
	return cmdutil.NewFailure(env.Say(text.RecordingDamage, "reason", err.Error()), env.Say(text.TryWhole, "file", console.Quote(name), "offset", offset), err)
}

// StandardInput is the file name for standard input.
const StandardInput = "-"

// fileError returns the failure for a file that cannot be read.
func fileError(env *cmdutil.Env, path string, err error) *cmdutil.Failure {
	return cmdutil.NewFailure(err.Error(), env.Say(text.TryFile, "file", console.Quote(path)), err)
}

// PrintedEvent converts a recorded event for the printer.
func PrintedEvent(p *printer.Printer, stream record.Stream, e record.Event, before *record.Event) printer.Event {
	event := follow.ToPrinterEvent(p, stream.Kind, InformerEvent(e, before), e.Time.Local())
	if e.Err != "" { // the object has nothing but its metadata
		event.Object, event.Err = nil, errors.New(e.Err)
	}
	return event
}

// InformerEvent converts a recorded event to that of an informer.
func InformerEvent(e record.Event, before *record.Event) informer.Event {
	event := informer.Event{Type: e.Type, Cause: e.Cause, Key: e.Key, Merged: e.Merged, FinalStateUnknown: e.FinalStateUnknown}
	if e.Type == watch.EventDeleted {
		event.Old = e.Object
		return event
	}
	event.New = e.Object
	if e.Type == watch.EventModified && before != nil {
		event.Old = before.Object
	}
	return event
}
