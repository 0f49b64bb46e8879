package record

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

func TestValuesOfSecretsAndNamedFieldsNeverReachTheFile(t *testing.T) {
	secret := func(version int, password string) *watch.Object {
		data := map[string]any{
			"apiVersion": "v1", "kind": "Secret", "data": map[string]string{"password": password},
			"metadata": map[string]any{"namespace": "default", "name": "login", "uid": "u", "resourceVersion": fmt.Sprint(version),
				"annotations": map[string]string{"kubectl.kubernetes.io/last-applied-configuration": password, "plain": "x"}},
		}
		return (*watch.Object)(must(wire.NewObject(wire.JSON, must(json.Marshal(data))(t)))(t))
	}
	var out bytes.Buffer
	r := must(New(&out, Options{Redact: []string{"spec.tokens", "spec.users[*].name"}}))(t)
	tap := r.Tap(secrets, kube.SourceOptions{})
	v1, v2, v3 := secret(1, "cGFzc3dvcmQtb25l"), secret(2, "cGFzc3dvcmQtdHdv"), secret(3, "cGFzc3dvcmQtdHdv")
	for _, e := range []informer.Event{added(watch.CauseInitial, v1), modified(v1, v2), modified(v2, v3)} {
		tap.Record(time.Now(), e)
	}
	pod := object("a", 4, `,"spec":{"tokens":{"x":"token-value","n":12.50},"users":[{"name":"alice-b"},{"name":"carol-d"}],"keep":1.50}`)
	r.Tap(pods, kube.SourceOptions{}).Record(time.Now(), added(watch.CauseInitial, pod))
	plain := object("b", 5, `,"spec":{"keep":"<&>","n":1.50}`)
	r.Tap(pods, kube.SourceOptions{}).Record(time.Now(), added(watch.CauseInitial, plain))
	must(0, r.Close())(t)
	in := NewReader(bytes.NewReader(out.Bytes()))
	defer in.Close()
	recording := must(ReadAll(in, LoadOptions{}))(t)
	var marks []string
	for _, e := range append(recording.Initial[:1:1], recording.Events...) {
		var s struct{ Data map[string]string }
		must(0, json.Unmarshal((*wire.Object)(e.Object).AppendBytes(nil), &s))(t)
		marks = append(marks, s.Data["password"])
	}
	if len(marks) != 3 || !strings.HasPrefix(marks[0], "REDACTED/") || marks[0] == marks[1] || marks[1] != marks[2] {
		t.Errorf("marks %q; want two of three equal", marks)
	}
	for _, e := range append(recording.Initial, recording.Events...) {
		raw := string((*wire.Object)(e.Object).AppendBytes(nil))
		for _, secret := range []string{"cGFzc3", "token-value", "12.50", "alice-b", "carol-d"} {
			if strings.Contains(raw, secret) {
				t.Errorf("%s in %s", secret, raw)
			}
		}
		switch e.Key.Name {
		case "a":
			if !strings.Contains(raw, `"keep":1.50`) || !strings.Contains(raw, `"n":null`) {
				t.Errorf("other fields changed: %s", raw)
			}
		case "b":
			if !e.Object.Equal(plain) {
				t.Errorf("%s; want it as the server sent it", raw)
			}
		}
	}
}

func TestPlayer_keepsThePaceAndResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		r := &Recording{Header: Header{Time: began}}
		for _, seconds := range []time.Duration{10, 30, 30, 200} {
			r.Events = append(r.Events, Event{Time: began.Add(seconds * time.Second)})
		}
		var got []string
		player := NewPlayer(r, PlayerOptions{Speed: 2, OnEvents: func(events []Event) {
			got = append(got, fmt.Sprint(time.Since(began), " ", len(events)))
		}})
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if first, second := player.Run(ctx), player.Run(t.Context()); first != context.DeadlineExceeded || second != nil {
			t.Errorf("Run returned %v, then %v", first, second)
		}
		if d := cmp.Diff([]string{"5s 1", "15s 2", "1m45s 1"}, got); d != "" {
			t.Errorf("-want +got:\n%s", d)
		}
	})
}

func TestSpeedsScaleTime(t *testing.T) {
	for _, tc := range []struct {
		speed float64
		want  time.Duration
	}{{0, time.Minute}, {1, time.Minute}, {10, 6 * time.Second}, {0.5, 2 * time.Minute}, {-1, 0}, {1e-30, 1<<63 - 1}} {
		if got := Scaled(time.Minute, tc.speed); got != tc.want {
			t.Errorf("a minute at %v is %v; want %v", tc.speed, got, tc.want)
		}
	}
}

func TestLoad_hasLimits(t *testing.T) {
	var out bytes.Buffer
	r := must(New(&out, Options{}))(t)
	recordAll(t, r)
	must(0, r.Close())(t)
	in := NewReader(&out)
	defer in.Close()
	if _, err := ReadAll(in, LoadOptions{MaxBytes: 300}); !errors.Is(err, ErrTooLarge) {
		t.Errorf("%v; want ErrTooLarge", err)
	}
}

// FuzzReader reads any file to its end without a panic. The events that were read can be replayed.
func FuzzReader(f *testing.F) {
	var out bytes.Buffer
	r := must(New(&out, Options{}))(f)
	recordAll(f, r)
	must(0, r.Close())(f)
	f.Add(out.Bytes())
	f.Add(out.Bytes()[:out.Len()/2])
	f.Add([]byte(`{"schema":"hark.record/v1","record":"header","streams":[{"version":"v1","kind":"Pod","resource":"pods"}]}` + "\n" +
		`{"schema":"hark.record/v1","record":"event","stream":0,"type":"ADDED","cause":"relist","name":"a","object":{"metadata":{"name":"a","resourceVersion":"3"}}}` + "\n"))
	f.Fuzz(func(t *testing.T, file []byte) {
		in := NewReader(bytes.NewReader(file))
		defer in.Close()
		recording, err := ReadAll(in, LoadOptions{MaxBytes: 1 << 20})
		if err != nil {
			if !errors.Is(err, ErrTooLarge) {
				t.Errorf("%v", err)
			}
			return
		}
		played := 0
		player := NewPlayer(recording, PlayerOptions{Speed: -1, OnEvents: func(events []Event) { played += len(events) }})
		if err := player.Run(t.Context()); err != nil || played != len(recording.Events) {
			t.Errorf("played %d of %d events: %v", played, len(recording.Events), err)
		}
	})
}
