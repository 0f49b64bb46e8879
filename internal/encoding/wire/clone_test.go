package wire

import (
	"bytes"
	"io"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/support/podgen"
)

// The reader overwrites its buffer with the next objects. Clones and compacted objects must not
// change.
func TestClone_isIndependentOfTheReadersBuffer(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		r := NewListReader(bytes.NewReader(podBody(t, encoding, 100)), encoding, Options{})
		var c Compactor
		var cloned, smaller, want []*Object
		for {
			o, err := r.Next()
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Fatal(err)
			}

			own, err := NewObject(encoding, o.AppendBytes(nil))
			if err != nil {
				t.Fatal(err)
			}
			cloned, smaller, want = append(cloned, o.Clone()), append(smaller, c.keep(o)), append(want, own)
		}
		if len(want) != 100 {
			t.Fatalf("%d objects; want 100", len(want))
		}

		compact := 0
		for i := range want {
			expectSame(t, cloned[i], want[i])
			expectSame(t, smaller[i], want[i])
			if smaller[i].patched {
				compact++
			}
		}
		if compact < 90 {
			t.Errorf("%d of 100 are compact", compact)
		}
	})
}

func TestClone_returnsAnObjectThatIsNotBorrowed(t *testing.T) {
	o, err := NewObject(JSON, []byte(`{"metadata":{"name":"a"}}`))
	if err != nil {
		t.Fatal(err)
	}
	if o.Clone() != o {
		t.Error("an object with bytes of its own was copied")
	}
}

// More is true only if the next event is completely in the buffer. The test cuts the second event
// at each byte.
func TestWatchReader_setsMoreIfTheNextEventIsBuffered(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		first, second := watchStream(t, encoding, sent{"ADDED", configMap("a")}),
			watchStream(t, encoding, sent{"ADDED", configMap("b")})
		if encoding == JSON {
			second = append(second, "\n\n"...)
		}

		for cut := range len(second) + 1 {
			buffered, rest := slices.Concat(first, second[:cut]),
				&countingReader{Reader: bytes.NewReader(second[cut:])}
			r := NewWatchReader(io.MultiReader(bytes.NewReader(buffered), rest), encoding, Options{})
			more := next(t, r).More
			next(t, r)

			if more && rest.reads > 0 {
				t.Fatalf("cut at %d of %d: More, and Next had to read", cut, len(second))
			}
			if !more && cut == len(second) {
				t.Error("the next event is buffered, but More is false")
			}
		}
	})
}

type countingReader struct {
	io.Reader
	reads int
}

func (c *countingReader) Read(p []byte) (int, error) {
	c.reads++
	return c.Reader.Read(p)
}

// podBody returns the body of a list of n generated pods.
func podBody(tb testing.TB, encoding Encoding, n int) []byte {
	tb.Helper()
	var pods []*corev1.Pod
	for i := range n {
		pods = append(pods, podgen.Pod(i, podgen.Options{}))
	}

	body, err := podgen.List(encoding == Protobuf, pods...)
	if err != nil {
		tb.Fatal(err)
	}
	return body
}
