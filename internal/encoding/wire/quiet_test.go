package wire

import (
	"bytes"
	"io"
	"runtime"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/testing/heaptest"
)

// After a large event a reader that waits for the next event must release its large buffer.
func TestWatchReader_releasesALargeBufferWhileItWaits(t *testing.T) {
	const readers, huge = 8, 1 << 20
	large := configMap("large")
	large.Data = map[string]string{"text": strings.Repeat("x", huge)}
	managed := configMap("managed")
	managed.Data, managed.ManagedFields = large.Data, []metav1.ManagedFieldsEntry{{Manager: "m"}}

	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		for _, last := range []sent{{"ADDED", large}, {"ADDED", managed}, {"BOOKMARK", managed}} {
			body := watchStream(t, encoding, last)
			before := heaptest.Live()
			var open []*WatchReader
			for range readers {
				open = append(open, blocked(t, body, encoding, Options{}))
			}

			// If each reader kept its buffer, they would hold at least 8 MiB.
			if held := heaptest.Live() - before; held > 3*huge {
				t.Errorf("%d quiet watches hold %d bytes after %s %s",
					readers, held, last.eventType, last.object.(*corev1.ConfigMap).Name)
			}
			runtime.KeepAlive(open)
		}
	})
}

func TestWatchReader_keepsNoCopyOfTheLastObjectWithFreeIdleBuffer(t *testing.T) {
	const readers, size = 16, maxReusedBuffer / 4
	m := configMap("managed")
	m.Data = map[string]string{"text": strings.Repeat("x", size)}
	m.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "m"}}

	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		body := watchStream(t, encoding, sent{"MODIFIED", m})
		before := heaptest.Live()
		var open []*WatchReader
		for range readers {
			open = append(open, blocked(t, body, encoding, Options{FreeIdleBuffer: true}))
		}

		if held := heaptest.Live() - before; held > readers*size/4 {
			t.Errorf("%d quiet watches hold %d bytes", readers, held)
		}
		runtime.KeepAlive(open)
	})
}

// blocked returns a reader that has returned the only event of a body and waits for the next one.
func blocked(t *testing.T, body []byte, encoding Encoding, o Options) *WatchReader {
	t.Helper()
	silence, end := io.Pipe()
	t.Cleanup(func() { end.Close() })
	asked := make(chan struct{})
	r := NewWatchReader(io.MultiReader(bytes.NewReader(body), &announced{silence, asked}), encoding, o)

	next(t, r)
	go r.Next()
	<-asked
	return r
}

func TestWatchReader_readsAllEventsWithFreeIdleBuffer(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		var bursts []io.Reader
		var want [][]byte
		sizes := []int{0, idleSize, 10, bufferSize, 3 * busySize, 0, 2 * maxReusedBuffer, 100}
		for _, size := range sizes {
			m := configMap("a")
			m.Data = map[string]string{"text": strings.Repeat("x", size)}
			body := watchStream(t, encoding, sent{"ADDED", m}, sent{"MODIFIED", m})
			raw := next(t, NewWatchReader(bytes.NewReader(body), encoding, Options{})).Object.AppendBytes(nil)
			bursts = append(bursts, bytes.NewReader(body))
			want = append(want, raw, raw)
		}

		r := NewWatchReader(io.MultiReader(bursts...), encoding, Options{FreeIdleBuffer: true})
		for n, raw := range want {
			if !bytes.Equal(next(t, r).Object.AppendBytes(nil), raw) {
				t.Fatalf("event %d has other bytes", n)
			}
		}
		if _, err := r.Next(); err != io.EOF {
			t.Errorf("at the end: %v", err)
		}
	})
}

// A window returns its old buffer to a pool when it gets a larger one. The scanner must then use the
// new buffer, because other readers write to the old one.
func TestScanner_followsItsWindowToANewBuffer(t *testing.T) {
	// The unfinished string fills the first buffer exactly, so the window grows.
	s := newStreamScanner(strings.NewReader(`"`+strings.Repeat("x", bufferSize-1)), DefaultMaxObject)
	w := s.src
	if s.skipValue() || s.err == nil {
		t.Fatal("read a string without an end")
	}

	if len(w.buf) != busySize || len(s.buf) != bufferSize || &s.buf[0] != &w.buf[0] {
		t.Errorf("%d bytes of %d, not those of the window's %d", len(s.buf), bufferSize, len(w.buf))
	}
}

// announced closes asked before it reads.
type announced struct {
	io.Reader
	asked chan struct{}
}

func (a *announced) Read(p []byte) (int, error) {
	close(a.asked)
	return a.Reader.Read(p)
}
