package recordfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"

	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/discovery"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/cli/connect"
	"github.com/gocampus/hark/cmd/hark/internal/cli/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/console"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/record"
)

// RecordDuring runs a function and records meanwhile, if that was requested. When the
// recording fails, a command that only records ends, and others go on.
func (f *Flags) RecordDuring(ctx context.Context, env *cmdutil.Env, client *kube.Client, found []selection.ResolvedTarget, do func(context.Context, *record.Recorder) error) error {
	if f.path == "" {
		return do(ctx, nil)
	}
	recorder, err := f.openRecorder(env, serverVersion(ctx, client), knownStreams(found))
	if err != nil {
		return err
	}
	if !f.recordOnly {
		env.LogMessage(text.AlsoRecording, "file", f.DisplayName())
	}
	doing, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var writeErr error
	var writing sync.WaitGroup
	writing.Go(func() {
		if writeErr = recorder.Run(running); writeErr == nil {
			return
		}
		if f.recordOnly {
			cancel(writeErr)
		} else {
			env.LogMessage(text.RecordStopped, "reason", systemErrorText(writeErr))
		}
	})
	err = do(doing, recorder)
	stop() // no more events can arrive
	writing.Wait()
	return f.recordingResult(ctx, env, recorder.Stats(), err, writeErr)
}

// knownStreams returns the streams that are known from the beginning.
func knownStreams(found []selection.ResolvedTarget) []record.Stream {
	var streams []record.Stream
	for _, f := range found {
		if f.Missing == nil {
			streams = append(streams, record.StreamOf(f.Kind, f.SourceOptions()))
		}
	}
	return streams
}

// recordingResult returns the result of a recording. Its error counts even if the
// command went on.
func (f *Flags) recordingResult(ctx context.Context, env *cmdutil.Env, stats record.Stats, err, writeErr error) error {
	if writeErr == nil {
		env.LogMessage(text.Recorded, "events", fmt.Sprint(stats.Events), "bytes", fmt.Sprint(stats.Bytes), "file", f.DisplayName())
		if f.recordOnly && f.path != standardOutput {
			env.LogMessage(text.TryShow, "command", env.ProgramName, "file", f.DisplayName())
		}
		return err
	}
	if ended := cmdutil.IgnoreEnd(ctx, err); ended != nil && !errors.Is(ended, writeErr) {
		return ended
	}
	if console.ReaderGone(writeErr) {
		return writeErr
	}
	return f.failure(env, writeErr)
}

// failure returns the failure of a recording, with advice for a full disk.
func (f *Flags) failure(env *cmdutil.Env, writeErr error) error {
	out := cmdutil.NewFailure(env.Say(text.RecordBroken, "reason", systemErrorText(writeErr)), "", writeErr)
	if f.path != standardOutput {
		out.Try = env.Say(text.TryShowBroken, "folder", console.Quote(filepath.Dir(f.path)), "command", env.ProgramName, "file", f.DisplayName())
	}
	return out
}

// systemErrorText returns the system's error of a file.
func systemErrorText(err error) string {
	if wrong, ok := errors.AsType[*record.WriteError](err); ok {
		return wrong.Err.Error()
	}
	return err.Error()
}

// openRecorder opens the file to record to. The caller runs the recorder.
func (f *Flags) openRecorder(env *cmdutil.Env, server string, streams []record.Stream) (*record.Recorder, error) {
	o := record.Options{Server: server, Streams: streams, Redact: f.redact, OpenFile: env.Hooks.OpenRecording}
	if f.path == standardOutput {
		return record.New(env.Stdout, o)
	}
	recorder, err := record.Create(f.path, o)
	if taken, ok := errors.AsType[*record.NotEmptyError](err); ok {
		return nil, cmdutil.NewFailure(env.Say(text.RecordExists, "file", taken.Path), env.Say(text.TryAnotherFile, "file", console.Quote(taken.Path)), err)
	}
	if wrong, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fileError(env, filepath.Dir(f.path), wrong)
	}
	return recorder, err
}

// serverVersion returns the server's version, or "" after an error.
func serverVersion(ctx context.Context, client *kube.Client) string {
	info, err := connect.WithTimeout(ctx, client, connect.DefaultTimeout, func(ctx context.Context) (*version.Info, error) {
		api, err := discovery.NewDiscoveryClientForConfigAndClient(client.Config(), client.HTTP())
		if err != nil {
			return nil, err
		}
		return api.ServerVersionWithContext(ctx)
	})
	if err != nil {
		return ""
	}
	return info.GitVersion
}
