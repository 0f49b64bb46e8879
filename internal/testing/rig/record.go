package rig

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/logtest"
)

// This file has the types in which a test collects what a controller does on
// its own goroutines, in order to check it afterwards.

// Lines is a list of texts that is safe for concurrent use. The zero value is
// empty.
type Lines struct {
	mu  sync.Mutex
	all []string
}

// Add appends a line.
func (l *Lines) Add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, line)
}

// All returns a copy of the lines.
func (l *Lines) All() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.all)
}

// Clear removes all lines.
func (l *Lines) Clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = nil
}

// DropRepeats sorts the lines, and keeps one of each.
func (l *Lines) DropRepeats() {
	l.mu.Lock()
	defer l.mu.Unlock()
	slices.Sort(l.all)
	l.all = slices.Compact(l.all)
}

// Want checks that the lines, sorted and joined by ", ", equal want. It then
// clears them.
func (l *Lines) Want(t *testing.T, want string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	slices.Sort(l.all)
	if got := strings.Join(l.all, ", "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	l.all = nil
}

// WantLast checks that the newest line equals want. It then clears all lines.
func (l *Lines) WantLast(t *testing.T, want string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) == 0 || l.all[len(l.all)-1] != want {
		t.Errorf("got %q; want %q at the end", l.all, want)
	}
	l.all = nil
}

// Starts records when the reconciles of a controller start. It can also collect
// the controller's log; see Logger. The zero value is ready for concurrent use.
type Starts struct {
	logtest.Buffer // the output of Logger; Take does not clear it

	mu    sync.Mutex
	names []string    // of the reconciled objects, since the last Take
	times []time.Time // times[i] is when the reconcile of names[i] started
}

// Add records that a reconcile of k starts now.
func (s *Starts) Add(k hark.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names = append(s.names, k.Name)
	s.times = append(s.times, time.Now())
}

// Taking returns a Reconcile that records its start, sleeps for d even if its
// context ends, and then returns err.
func (s *Starts) Taking(d time.Duration, err error) hark.Reconcile[corev1.ConfigMap] {
	return func(_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
		s.Add(k)
		time.Sleep(d)
		return hark.Result{}, err
	}
}

// HangUntil returns a Reconcile that records its start. For the object "stuck",
// it then blocks until release is closed, even if its context ends. For other
// objects it returns at once.
func (s *Starts) HangUntil(release <-chan struct{}) hark.Reconcile[corev1.ConfigMap] {
	return func(_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
		s.Add(k)
		if k.Name == "stuck" {
			<-release
		}
		return hark.Result{}, nil
	}
}

// Take removes and returns the recorded starts, oldest first: the names of the
// objects, and the corresponding times.
func (s *Starts) Take() ([]string, []time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	names, times := s.names, s.times
	s.names, s.times = nil, nil
	return names, times
}

// Logged returns the lines of the log that contain a text.
func (s *Starts) Logged(text string) []string {
	return slices.DeleteFunc(strings.Split(s.String(), "\n"), func(line string) bool {
		return !strings.Contains(line, text)
	})
}

// LogTo returns a logger that writes text to log. Read log only while nothing
// is logging, because a strings.Builder has no lock.
func LogTo(log *strings.Builder) *slog.Logger { return slog.New(slog.NewTextHandler(log, nil)) }

// LogWarningsTo returns a logger that adds a line for each warning or error.
// The line has the message up to its first comma, and the attributes of the
// call. Groups and the attributes from Logger.With are left out.
func LogWarningsTo(l *Lines) *slog.Logger { return slog.New(warningsHandler{lines: l}) }

// warningsHandler is the slog.Handler of LogWarningsTo.
type warningsHandler struct{ lines *Lines }

func (h warningsHandler) WithAttrs([]slog.Attr) slog.Handler { return h }
func (h warningsHandler) WithGroup(string) slog.Handler      { return h }

func (h warningsHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (h warningsHandler) Handle(_ context.Context, r slog.Record) error {
	line, _, _ := strings.Cut(r.Message, ",")
	r.Attrs(func(a slog.Attr) bool {
		line += " " + a.String()
		return true
	})
	h.lines.Add(line)
	return nil
}

// WantEqual fails the test with a diff if two values differ.
func WantEqual[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("-got +want:\n%s", diff)
	}
}
