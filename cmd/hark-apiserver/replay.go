package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/server"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/console"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/observe/record/recordtest"
)

// recordings holds the recordings among the files for a server.
type recordings struct {
	session *session
	flags   *serverFlags

	others    []string // files that are no recordings
	playbacks []*playback
}

// playback is one recording with its stage.
type playback struct {
	recording *record.Recording
	stage     *recordtest.Stage // set when the server runs
	player    *record.Player
	cancel    context.CancelCauseFunc // set while it plays
}

// open finds the recordings among the files and reads them.
func (r *recordings) open() error {
	s := r.session
	for _, path := range r.flags.load {
		is, err := isRecording(path)
		switch {
		case err != nil:
			return s.readError(path, err)
		case !is:
			r.others = append(r.others, path)
		case !r.flags.replay:
			try := "hark-apiserver --load " + console.Quote(path) + " --replay"
			return usageError(s.localize("%v is a recording", "%v 是录制文件", path), try)
		default:
			if err := r.add(path); err != nil {
				return err
			}
		}
	}
	if r.flags.replay && len(r.playbacks) == 0 {
		return usageError(s.localize("--replay needs a recording: --load FILE", "--replay 需要录制文件：--load FILE"), tryHelp)
	}
	return nil
}

// add reads a recording. It reports damage and uses the events before it.
func (r *recordings) add(path string) error {
	s := r.session
	recording, err := record.Load(path, record.LoadOptions{})
	if err != nil {
		return s.readError(path, err)
	}
	if damage := recording.Damage; damage != nil {
		if !damage.Cut {
			return newFailure(damage.Error(), "zstd -t "+console.Quote(path))
		}
		fmt.Fprintln(s.err, s.localize("the recording ends here, the file is incomplete (byte %v): %v", "录制到此为止，文件不完整（第 %v 字节处）：%v", damage.Offset, path))
	}
	on := &playback{recording: recording}
	on.player = record.NewPlayer(recording, record.PlayerOptions{Speed: r.flags.pace, OnEvents: func(events []record.Event) {
		if err := on.stage.Apply(events); err != nil {
			on.cancel(fmt.Errorf("replay: %w", err))
		}
	}})
	r.playbacks = append(r.playbacks, on)
	return nil
}

// loadInitialStates stores the initial states.
func (r *recordings) loadInitialStates(running *server.Server) (objects int, err error) {
	for _, on := range r.playbacks {
		on.stage = recordtest.NewStage(stageServer{running}, on.recording)
		n, err := on.stage.Load()
		if objects += n; err != nil {
			return objects, fmt.Errorf("replay: %w", err)
		}
	}
	return objects, nil
}

// play plays all recordings at the same time. It returns nil at their end, or when
// ctx ends.
func (r *recordings) play(ctx context.Context) error {
	errs := make([]error, len(r.playbacks))
	var playing sync.WaitGroup
	for i, on := range r.playbacks {
		playing.Go(func() {
			playing, cancel := context.WithCancelCause(ctx)
			defer cancel(nil)
			on.cancel = cancel
			if err := on.player.Run(playing); ctx.Err() == nil {
				errs[i] = cmp.Or(err, context.Cause(playing)) // also of its last event
			}
		})
	}
	playing.Wait()
	return errors.Join(errs...)
}

// stageServer implements recordtest.Server, for the unstructured objects of a stage.
type stageServer struct{ server *server.Server }

func (s stageServer) Put(objects ...harktest.Object) error  { return forEach(objects, s.server.Put) }
func (s stageServer) Drop(objects ...harktest.Object) error { return forEach(objects, s.server.Drop) }

func forEach(objects []harktest.Object, write func(*unstructured.Unstructured) error) (err error) {
	for _, obj := range objects {
		err = errors.Join(err, write(obj.(*unstructured.Unstructured)))
	}
	return err
}

// Register defines a kind that allows all fields, unless the server has the kind.
func (s stageServer) Register(k harktest.Kind) error {
	if s.server.Serves(k.GroupVersionKind) {
		return nil
	}
	const definition = `{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
		"metadata": {"name": "%[1]s.%[2]s", "annotations": {"api-approved.kubernetes.io": "unapproved"}},
		"spec": {"group": %[2]q, "scope": %[3]q, "names": {"plural": %[1]q, "kind": %[4]q}, "versions": [{"name": %[5]q, "served": true, "storage": true,
			"subresources": {"status": {}}, "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}`
	scope := map[bool]string{false: "Namespaced", true: "Cluster"}[k.ClusterScoped]
	_, err := loadObjects(context.Background(), s.server, strings.NewReader(fmt.Sprintf(definition, k.Plural, k.Group, scope, k.Kind, k.Version)))
	return err
}

// isRecording checks the beginning of a file. Standard input is never a recording.
func isRecording(path string) (bool, error) {
	if path == standardInput {
		return false, nil
	}
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil // its parts may exist; loading reports a missing file
		}
		return false, err
	}
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }() // it was only read
	begin := make([]byte, 32)
	n, err := io.ReadFull(file, begin)
	if err != nil && err != io.EOF && !errors.Is(err, io.ErrUnexpectedEOF) {
		return false, err
	}
	return bytes.HasPrefix(begin[:n], []byte{0x28, 0xb5, 0x2f, 0xfd}) || bytes.HasPrefix(begin[:n], []byte(`{"schema":"hark.record/`)), nil
}
