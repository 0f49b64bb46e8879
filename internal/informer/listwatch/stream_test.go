package listwatch

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/kube"
)

// open opens a watch of pods.
func open(t testing.TB, client *kube.Client) protocol.Stream {
	t.Helper()
	stream, err := New(client, podKind, Options{}).Watch(t.Context(), protocol.WatchOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stream.Close() })
	return stream
}

func bookmark(version string, end bool) *corev1.Pod {
	b := &corev1.Pod{ResourceVersion: version}
	if end {
		b.Annotations = map[string]string{"k8s.io/initial-events-end": "true"}
	}
	return b
}

func TestWatch_deliversEventsInBothEncodings(t *testing.T) {
	both(t, func(t *testing.T, mediaType string) {
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", mediaType+";stream=watch")
			writeEvent(t, w, mediaType, "ADDED", wiretest.Pod("a", "1"))
			writeEvent(t, w, mediaType, "BOOKMARK", bookmark("5", true))
			writeEvent(t, w, mediaType, "MODIFIED", wiretest.Pod("a", "6"))
			writeEvent(t, w, mediaType, "BOOKMARK", bookmark("7", false))
			writeEvent(t, w, mediaType, "DELETED", wiretest.Pod("a", "8"))
		})

		stream := open(t, client)
		var got []string
		for {
			event, err := stream.Next()
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Fatal(err)
			}

			line := string(event.Type) + " " + event.ResourceVersion
			if event.Object != nil {
				line += event.Object.Key().String() + "@" + event.Object.ResourceVersion()
			}
			if event.InitialEventsEnd {
				line += " end"
			}
			got = append(got, line)
		}

		want := []string{
			"ADDED default/a@1",
			"BOOKMARK 5 end",
			"MODIFIED default/a@6",
			"BOOKMARK 7",
			"DELETED default/a@8",
		}
		if diff := cmp.Diff(got, want); diff != "" {
			t.Errorf("the events are (-got +want):\n%s", diff)
		}

		if _, err := stream.Next(); err != io.EOF {
			t.Errorf("Next after the end: %v; want io.EOF again", err)
		}
	})
}

// frames returns events as they are on the wire.
func frames(t testing.TB, mediaType string, objects ...*corev1.Pod) []byte {
	t.Helper()
	var all bytes.Buffer
	for _, object := range objects {
		writeEvent(t, &all, mediaType, "ADDED", object)
	}
	return all.Bytes()
}

func TestWatch_reportsATruncatedStream(t *testing.T) {
	both(t, func(t *testing.T, mediaType string) {
		whole := frames(t, mediaType, wiretest.Pod("a", "1"))
		for _, tc := range []struct {
			name  string
			abort bool // the connection breaks; otherwise the body ends regularly
			bytes []byte
			want  error // io.EOF or nil for unavailable
		}{
			{"in order, between frames", false, whole, io.EOF},
			{"in order, within a frame", false, append(whole, whole[:len(whole)/2]...), nil},
			{"by breaking, between frames", true, whole, nil},
			{"by breaking, within a frame", true, append(whole, whole[:len(whole)/2]...), nil},
			{"in order, within the length of a frame", false, append(whole, whole[:2]...), nil},
		} {
			t.Run(tc.name, func(t *testing.T) {
				client := serve(t, func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Content-Type", mediaType)
					w.Write(tc.bytes)
					w.(http.Flusher).Flush()
					if tc.abort {
						panic(http.ErrAbortHandler)
					}
				})

				stream := open(t, client)
				if event, err := stream.Next(); err != nil || event.Object.ResourceVersion() != "1" {
					t.Fatalf("the first event is %+v, %v", event, err)
				}

				_, err := stream.Next()
				if tc.want != nil {
					if err != tc.want {
						t.Errorf("the end is %v; want %v", err, tc.want)
					}
					return
				}
				if e := watchError(t, err); e.Type != watcherr.Unavailable ||
					!strings.Contains(e.Message, "connection was lost") {
					t.Errorf("the end is %s, %q; want unavailable, and that the connection was lost",
						e.Type, e.Message)
				}
				if _, again := stream.Next(); again != err {
					t.Errorf("Next after the end: %v; want %v again", again, err)
				}
			})
		}
	})
}

func TestWatch_goesOnAfterABadFrame(t *testing.T) {
	nameless := wiretest.Pod("", "2")
	both(t, func(t *testing.T, mediaType string) {
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", mediaType)
			w.Write(frames(t, mediaType, wiretest.Pod("a", "1"), nameless, wiretest.Pod("c", "3")))
		})

		stream := open(t, client)
		stream.Next()
		_, err := stream.Next()
		if e := watchError(t, err); e.Type != watcherr.BadObject {
			t.Errorf("the second frame: %s; want a bad object", e.Type)
		}

		if event, err := stream.Next(); err != nil || event.Object.Key().Name != "c" {
			t.Errorf("the third event is %+v, %v; want c", event, err)
		}
	})
}

func TestWatch_reportsAFrameOverTheLimitAsABadObject(t *testing.T) {
	both(t, func(t *testing.T, mediaType string) {
		huge := wiretest.Pod("huge", "2")
		huge.Annotations = map[string]string{"x": strings.Repeat("x", 10<<10)}
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", mediaType)
			w.Write(frames(t, mediaType, huge, wiretest.Pod("a", "3")))
		})
		stream, err := New(client, podKind, Options{MaxObject: 4 << 10}).
			Watch(t.Context(), protocol.WatchOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()

		_, err = stream.Next()
		if e := watchError(t, err); e.Type != watcherr.BadObject {
			t.Errorf("the huge frame: %s (%v); want a bad object", e.Type, err)
		}

		if event, err := stream.Next(); err != nil || event.Object.Key().Name != "a" {
			t.Errorf("the next event is %+v, %v; want a", event, err)
		}
	})
}

func TestWatch_reportsBytesThatAreNotFrames(t *testing.T) {
	for _, tc := range []struct {
		mediaType string
		body      string
		want      watcherr.Type
	}{
		{wire.ContentTypeJSON, "<html>not what the header says</html>", watcherr.Malformed},

		// The length of this frame is valid, so only its object is bad.
		{wire.ContentTypeProtobuf, "\x00\x00\x00\x04\xff\xff\xff\xff", watcherr.BadObject},

		// This length announces more bytes than the stream has.
		{wire.ContentTypeProtobuf, "\xff\xff\xff\xff", watcherr.Unavailable},
	} {
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", tc.mediaType)
			io.WriteString(w, tc.body)
		})

		_, err := open(t, client).Next()
		if e := watchError(t, err); e.Type != tc.want {
			t.Errorf("%s %q: %s (%v); want %s", tc.mediaType, tc.body, e.Type, err, tc.want)
		}
	}
}

func TestClose_makesABlockedNextReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		event := bytes.NewReader(frames(t, wire.ContentTypeJSON, wiretest.Pod("a", "1")))
		client := connect(t, &rest.Config{
			Host: "server.test",
			Transport: transport(func(r *http.Request) (*http.Response, error) {
				// After one event, a read blocks until the request ends.
				silent, w := io.Pipe()
				context.AfterFunc(r.Context(), func() { w.CloseWithError(r.Context().Err()) })
				a := answer(http.StatusOK, wire.ContentTypeJSON, "")
				a.Body = io.NopCloser(io.MultiReader(event, silent))
				return a, nil
			}),
		}, kube.Options{})
		stream := open(t, client)
		if _, err := stream.Next(); err != nil {
			t.Fatal(err)
		}

		blocked := make(chan error)
		go func() {
			_, err := stream.Next()
			blocked <- err
		}()
		synctest.Wait()
		stream.Close()
		if err := watchError(t, <-blocked); err.Type != watcherr.Unavailable || !errors.Is(err, net.ErrClosed) {
			t.Errorf("the blocked Next returned %s, %v; want that it was closed", err.Type, err)
		}

		if _, err := stream.Next(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Next after Close: %v; want net.ErrClosed", err)
		}
		if err := stream.Close(); err != nil {
			t.Errorf("a second Close: %v", err)
		}
	})
}

func TestWatch_endsWithItsContextWhenHalfOpen(t *testing.T) {
	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", wire.ContentTypeProtobuf)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})

	timeout := errors.New("timeout")
	ctx, cancel := context.WithCancelCause(t.Context())
	stream, err := New(client, podKind, Options{}).Watch(ctx, protocol.WatchOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()

	go cancel(timeout)
	if _, err := stream.Next(); err != timeout {
		t.Errorf("Next: %v; want the cause of the context, unwrapped", err)
	}
}

// The body must be closed once, and not during a read.
func TestClose_neverOverlapsARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 200 {
			guarded := &guardedBody{t: t}
			client := connect(t, &rest.Config{
				Host: "server.test",
				Transport: transport(func(r *http.Request) (*http.Response, error) {
					a := answer(http.StatusOK, wire.ContentTypeJSON, "")
					guarded.ctx = r.Context
					a.Body = guarded
					return a, nil
				}),
			}, kube.Options{})
			stream := open(t, client)

			var all sync.WaitGroup
			all.Go(func() {
				for {
					if _, err := stream.Next(); err != nil {
						return
					}
				}
			})
			all.Go(func() { stream.Close() })
			all.Go(func() { stream.Close() })
			all.Wait()

			if guarded.closed != 1 {
				t.Fatalf("the body was closed %d times; want once", guarded.closed)
			}
		}
	})
}

// closingBody closes its stream in the middle of a read that succeeds.
type closingBody struct {
	closeCounter
	stream protocol.Stream
}

func (c *closingBody) Read(p []byte) (int, error) {
	if c.stream != nil {
		c.stream.Close()
	}
	return c.closeCounter.Read(p)
}

func TestClose_freesTheConnectionDuringAReadThatSucceeds(t *testing.T) {
	body := &closingBody{
		Reader: bytes.NewReader(frames(t, wire.ContentTypeJSON, wiretest.Pod("a", "1"))),
	}
	client := connect(t, &rest.Config{
		Host: "server.test",
		Transport: transport(func(*http.Request) (*http.Response, error) {
			a := answer(http.StatusOK, wire.ContentTypeJSON, "")
			a.Body = body
			return a, nil
		}),
	}, kube.Options{})
	body.stream = open(t, client)

	if event, err := body.stream.Next(); err != nil || event.Object.Key().Name != "a" || body.closed != 1 {
		t.Errorf("Next returned %+v, %v and the body was closed %d times; want the event, and once",
			event, err, body.closed)
	}
	if _, err := body.stream.Next(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the next Next: %v; want that it was closed", err)
	}
}

// guardedBody repeats an event, and detects a Close during a read.
type guardedBody struct {
	t      *testing.T
	ctx    func() context.Context
	frame  []byte
	mu     sync.Mutex
	closed int
}

func (g *guardedBody) Read(p []byte) (int, error) {
	if !g.mu.TryLock() {
		g.t.Error("Read met Close")
		g.mu.Lock()
	}
	defer g.mu.Unlock()

	if err := g.ctx().Err(); err != nil {
		return 0, err
	}
	if g.closed > 0 {
		g.t.Error("Read after Close")
	}

	if len(g.frame) == 0 {
		g.frame = frames(g.t, wire.ContentTypeJSON, wiretest.Pod("a", "1"))
	}
	n := copy(p, g.frame[:min(len(g.frame), 100)])
	g.frame = g.frame[n:]
	return n, nil
}

func (g *guardedBody) Close() error {
	if !g.mu.TryLock() {
		g.t.Error("Close met a Read")
		g.mu.Lock()
	}
	defer g.mu.Unlock()
	g.closed++
	return nil
}

// endless repeats bytes.
type endless struct {
	frame []byte
	at    int
}

func (e *endless) Read(p []byte) (int, error) {
	n := copy(p, e.frame[e.at:])
	e.at = (e.at + n) % len(e.frame)
	return n, nil
}

func (e *endless) Close() error { return nil }

func TestWatch_allocatesNoMoreThanItsReader(t *testing.T) {
	both(t, func(t *testing.T, mediaType string) {
		raw := frames(t, mediaType, wiretest.Pod("a", "1"))
		encoding, _ := wire.EncodingOf(mediaType)
		reader := wire.NewWatchReader(&endless{frame: raw}, encoding, wire.Options{})
		bare := testing.AllocsPerRun(1000, func() {
			if _, err := reader.Next(); err != nil {
				t.Fatal(err)
			}
		})

		client := connect(t, &rest.Config{
			Host: "server.test",
			Transport: transport(func(*http.Request) (*http.Response, error) {
				a := answer(http.StatusOK, mediaType, "")
				a.Body = &endless{frame: raw}
				return a, nil
			}),
		}, kube.Options{})
		stream := open(t, client)
		wrapped := testing.AllocsPerRun(1000, func() {
			if _, err := stream.Next(); err != nil {
				t.Fatal(err)
			}
		})

		t.Logf("%.0f allocations an event", wrapped)
		if wrapped > bare {
			t.Errorf("an event takes %.1f allocations; the reader alone %.1f", wrapped, bare)
		}
	})
}
