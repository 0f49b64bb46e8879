package wire

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/gocampus/hark/internal/testing/randtest"
)

func TestWindow_returnsTheBytesOfTheStream(t *testing.T) {
	rng := randtest.New(t)
	for range 50 {
		data := make([]byte, rng.IntN(300_000))
		for i := range data {
			data[i] = byte(rng.Uint32())
		}

		w := streamWindow{r: iotest.HalfReader(bytes.NewReader(data))}
		for pos := 0; ; {
			if w.offset != int64(pos) {
				t.Fatalf("offset = %d; want %d", w.offset, pos)
			}

			if rng.IntN(3) == 0 {
				n := rng.IntN(40_000)
				if err := w.discard(int64(n)); err != nil {
					if err != io.EOF || pos+n <= len(data) {
						t.Fatalf("discard %d at %d of %d: %v", n, pos, len(data), err)
					}
					break
				}
				pos += n
				continue
			}

			n := rng.IntN(40_000)
			if err := w.fillAtLeast(n); err != nil {
				if err != io.EOF || pos+n <= len(data) {
					t.Fatalf("need %d at %d of %d: %v", n, pos, len(data), err)
				}
				break
			}
			if !bytes.Equal(w.bytes()[:n], data[pos:pos+n]) {
				t.Fatalf("%d bytes at %d are not those of the stream", n, pos)
			}

			used := rng.IntN(n + 1)
			w.skip(used)
			pos += used
			if len(w.buf) > 4*40_000 {
				t.Fatalf("a buffer of %d bytes for 40000", len(w.buf))
			}
		}
	}
}

func TestWindow_releasesALargeBufferWhenItIsEmpty(t *testing.T) {
	for _, size := range []int{busySize + 1, maxPooled, maxPooled + 1} {
		t.Run(fmt.Sprint(size), func(t *testing.T) { expectRelease(t, make([]byte, size)) })
	}
}

func expectRelease(t *testing.T, huge []byte) {
	w := streamWindow{r: io.MultiReader(bytes.NewReader(huge), bytes.NewReader([]byte("next")))}
	if err := w.fillAtLeast(len(huge)); err != nil {
		t.Fatal(err)
	}
	if len(w.buf) < len(huge) {
		t.Fatalf("the buffer has %d bytes; want %d at least", len(w.buf), len(huge))
	}

	w.skip(len(huge))
	if err := w.fillAtLeast(4); err != nil || string(w.bytes()) != "next" || len(w.buf) != bufferSize {
		t.Fatalf("then %q, %v, a buffer of %d bytes; want one of %d", w.bytes(), err, len(w.buf), bufferSize)
	}

	w.release(io.EOF)
	if w.buf != nil || w.fill(0) != io.EOF {
		t.Fatal("a released window still has a buffer, or reads")
	}
}

// A reader for one JSON object has that object's size as its limit, and may find the pools empty.
func TestScanner_growsItsBufferNoFurtherThanItsLimit(t *testing.T) {
	for _, size := range []int{busySize + 100, 300_000, maxPooled/2 + 100, maxPooled + 100} {
		s := newStreamScanner(strings.NewReader(`"`+strings.Repeat("x", size-2)+`"`), size)
		if !s.skipValue() {
			t.Fatal(s.err)
		}
		if got := len(s.src.buf); got > size+bufferSize {
			t.Errorf("a buffer of %d bytes for a limit of %d", got, size)
		}
	}
}

func TestWindow_roundsUpOnlyToASizeThatIsPooled(t *testing.T) {
	for size, want := range map[int]int{300_000: 512 << 10, 3 * maxPooled: 3 * maxPooled} {
		w := streamWindow{r: bytes.NewReader(make([]byte, size))}
		if err := w.fillAtLeast(size); err != nil || len(w.buf) != want {
			t.Errorf("%v, and a buffer of %d bytes for %d; want %d", err, len(w.buf), size, want)
		}
	}
}

func TestWindow_hasALargeBufferOnlyForBusyStreams(t *testing.T) {
	much := bytes.Repeat([]byte("0123456789"), 30_000)
	w := streamWindow{r: io.MultiReader(
		bytes.NewReader(much),
		bytes.NewReader([]byte("a few")),
		bytes.NewReader([]byte("more")),
	)}

	const frame = 100
	for range len(much) / frame {
		if err := w.fillAtLeast(frame); err != nil {
			t.Fatal(err)
		}
		w.skip(frame)
	}
	if len(w.buf) != busySize {
		t.Errorf("a buffer of %d bytes for many; want %d", len(w.buf), busySize)
	}

	// The first short read shows that the stream is quiet, and the second one
	// gets the small buffer.
	for _, text := range []string{"a few", "more"} {
		if err := w.fillAtLeast(len(text)); err != nil || string(w.bytes()) != text {
			t.Fatalf("%q, %v; want %q", w.bytes(), err, text)
		}
		w.skip(len(text))
	}
	if len(w.buf) != bufferSize {
		t.Errorf("a buffer of %d bytes for a few; want %d", len(w.buf), bufferSize)
	}
}

// A TLS connection returns at most one record per Read, which does not fill the large buffer.
func TestWindow_staysLargeWhileReadsAreLarge(t *testing.T) {
	const record, frame = bufferSize, bufferSize / 4
	w := streamWindow{r: &records{size: record, left: 50}}
	smaller := 0
	for before := 0; w.fillAtLeast(frame) == nil; w.skip(frame) {
		if len(w.buf) < before {
			smaller++
		}
		before = len(w.buf)
	}

	if smaller > 0 {
		t.Errorf("the buffer became smaller %d times while records of %d bytes came", smaller, record)
	}
}

// records is a reader that returns at most one record per Read.
type records struct{ size, rest, left int }

func (r *records) Read(p []byte) (int, error) {
	if r.rest == 0 {
		if r.left == 0 {
			return 0, io.EOF
		}
		r.left, r.rest = r.left-1, r.size
	}

	n := min(len(p), r.rest)
	r.rest -= n
	return n, nil
}

func TestReaders_releaseTheirBufferAtTheEnd(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		body := watchStream(t, encoding, sent{"ADDED", configMap("a")})
		r := NewWatchReader(bytes.NewReader(body), encoding, Options{})
		o := next(t, r).Object.Clone()
		kept := o.AppendBytes(nil)
		if _, err := r.Next(); err != io.EOF {
			t.Fatal(err)
		}

		var window *streamWindow
		switch frames := r.frames.(type) {
		case *jsonWatchReader:
			window = frames.src
		case *protobufWatchReader:
			window = &frames.streamWindow
		}
		if window.buf != nil {
			t.Errorf("the reader keeps a buffer of %d bytes", len(window.buf))
		}

		// Another reader overwrites the buffer. The clone must not change.
		for range 4 {
			other := NewWatchReader(bytes.NewReader(bytes.Repeat([]byte("x"), bufferSize)), JSON, Options{})
			if _, err := other.Next(); err == nil {
				t.Fatal("read an event from nothing")
			}
		}
		if !bytes.Equal(o.AppendBytes(nil), kept) ||
			o.UID() != "" || o.ResourceVersion() != "5" || o.Key().Name != "a" {
			t.Errorf("the object changed: %s", o.AppendBytes(nil))
		}
	})
}
