package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"

	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/discovery"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/console"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/record"
)

// recorded runs a function and records meanwhile, if that was requested. When the
// recording fails, a command that only records ends, and others go on.
func (p *watchPlan) recorded(ctx context.Context, found []foundTarget, do func(context.Context, []foundTarget) error) error {
	if p.recording == nil || p.recording.path == "" {
		return do(ctx, found)
	}
	recorder, err := p.recording.open(p.session, p.serverVersion(ctx), p.streams(found))
	if err != nil {
		return err
	}
	p.recorder = recorder
	if !p.recordOnly {
		p.say(text.AlsoRecording, "file", p.recording.said(p.session))
	}
	doing, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var broken error
	var writing sync.WaitGroup
	writing.Go(func() {
		if broken = recorder.Run(running); broken == nil {
			return
		}
		if p.recordOnly {
			cancel(broken)
		} else {
			p.say(text.RecordStopped, "reason", brokenBy(broken))
		}
	})
	err = do(doing, found)
	stop() // no more events can arrive
	writing.Wait()
	return p.recordEnded(ctx, err, broken)
}

// streams returns the streams that are known from the beginning.
func (p *watchPlan) streams(found []foundTarget) []record.Stream {
	var streams []record.Stream
	for _, f := range found {
		if f.missing == nil {
			streams = append(streams, record.StreamOf(f.kind, f.SourceOptions()))
		}
	}
	return streams
}

// recordEnded returns the result of a recording. Its error counts even if the
// command went on.
func (p *watchPlan) recordEnded(ctx context.Context, err, broken error) error {
	stats := p.recorder.Stats()
	if broken == nil {
		p.say(text.Recorded, "events", fmt.Sprint(stats.Events), "bytes", fmt.Sprint(stats.Bytes), "file", p.recording.said(p.session))
		if p.recordOnly && p.recording.path != standardOutput {
			p.say(text.TryShow, "command", p.session.command, "file", p.recording.said(p.session))
		}
		return err
	}
	if ended := p.session.ended(ctx, err); ended != nil && !errors.Is(ended, broken) {
		return ended
	}
	if console.ReaderGone(broken) {
		return broken
	}
	return p.recording.failure(p.session, broken)
}

// failure returns the failure of a recording, with advice for a full disk.
func (f *recordFlags) failure(s *session, broken error) error {
	out := newFailure(s.say(text.RecordBroken, "reason", brokenBy(broken)), "", broken)
	if f.path != standardOutput {
		out.try = s.say(text.TryShowBroken, "folder", shellWord(filepath.Dir(f.path)), "command", s.command, "file", f.said(s))
	}
	return out
}

// brokenBy returns the system's error of a file.
func brokenBy(err error) string {
	if wrong, ok := errors.AsType[*record.WriteError](err); ok {
		return wrong.Err.Error()
	}
	return err.Error()
}

// open opens the file to record to. The caller runs the recorder.
func (f *recordFlags) open(s *session, server string, streams []record.Stream) (*record.Recorder, error) {
	o := record.Options{Server: server, Streams: streams, Redact: f.redact, OpenFile: s.hooks.recordTo}
	if f.path == standardOutput {
		return record.New(s.out, o)
	}
	recorder, err := record.Create(f.path, o)
	if taken, ok := errors.AsType[*record.NotEmptyError](err); ok {
		return nil, newFailure(s.say(text.RecordExists, "file", taken.Path), s.say(text.TryAnotherFile, "file", shellWord(taken.Path)), err)
	}
	if wrong, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, s.unreadable(filepath.Dir(f.path), wrong)
	}
	return recorder, err
}

// serverVersion returns the server's version, or "" after an error.
func (p *watchPlan) serverVersion(ctx context.Context) string { return serverVersion(ctx, p.client) }

func serverVersion(ctx context.Context, client *kube.Client) string {
	info, err := briefly(ctx, client, connectTimeout, func(ctx context.Context) (*version.Info, error) {
		api, err := discovery.NewDiscoveryClientForConfigAndClient(client.Config(), client.HTTP())
		if err != nil {
			return nil, err
		}
		raw, err := api.RESTClient().Get().AbsPath("/version").DoRaw(ctx)
		if err != nil {
			return nil, err
		}
		var info version.Info
		if err := json.Unmarshal(raw, &info); err != nil {
			return nil, err
		}
		return &info, nil
	})
	if err != nil {
		return ""
	}
	return info.GitVersion
}
