package store

import (
	"bytes"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/support/podgen"
)

const benchPods = 2000

// forms runs a benchmark with many pods in a ReplicaSet and with one.
func forms(
	b *testing.B,
	bench func(b *testing.B, s *Store, w *Writer, pods podgen.Options, encoding wire.Encoding),
) {
	for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
		for _, siblings := range []int{50, 1} {
			b.Run(fmt.Sprintf("%s/siblings=%d", encoding, siblings), func(b *testing.B) {
				s, w := New(Options{Indexes: map[string]IndexFunc{NamespaceIndex: Namespace()}})
				b.ReportAllocs()
				bench(b, s, w, podgen.Options{Siblings: siblings}, encoding)
			})
		}
	}
}

// fill puts the pods of one generation into w.
func fill(b *testing.B, w *Writer, o podgen.Options, encoding wire.Encoding) {
	b.Helper()
	for i := range benchPods {
		w.Put(readPod(i, o, encoding))
	}
}

// BenchmarkUpdate reads a list of pods and replaces older versions by them. ns/op is for one pod.
func BenchmarkUpdate(b *testing.B) {
	forms(b, func(b *testing.B, _ *Store, w *Writer, o podgen.Options, encoding wire.Encoding) {
		var bodies [][]byte
		for o.Generation = range 2 {
			var pods []*corev1.Pod
			for i := range benchPods {
				pods = append(pods, podgen.Pod(i, o))
			}
			body, err := podgen.List(encoding == wire.Protobuf, pods...)
			if err != nil {
				b.Fatal(err)
			}
			bodies = append(bodies, body)
		}
		fill(b, w, o, encoding)

		var r *wire.ListReader
		left, round := 0, 0
		for b.Loop() {
			if left == 0 {
				r = wire.NewListReader(bytes.NewReader(bodies[round%2]), encoding,
					wire.Options{KeepManagedFields: true})
				left, round = benchPods, round+1
				w.BeginList(true)
			}

			left--
			object, err := r.Next()
			if err != nil {
				b.Fatal(err)
			}
			putObject(w, object, true)
		}
	})
}

// BenchmarkRead reads all bytes of a stored pod, as decoding does.
func BenchmarkRead(b *testing.B) {
	forms(b, func(b *testing.B, s *Store, w *Writer, o podgen.Options, encoding wire.Encoding) {
		fill(b, w, o, encoding)

		var buffer []byte
		for {
			for _, object := range s.Snapshot() {
				if !b.Loop() {
					return
				}
				buffer = object.AppendBytes(buffer[:0])
			}
		}
	})
}

// BenchmarkLabel reads one label of a stored pod.
func BenchmarkLabel(b *testing.B) {
	forms(b, func(b *testing.B, s *Store, w *Writer, o podgen.Options, encoding wire.Encoding) {
		fill(b, w, o, encoding)

		for {
			for _, object := range s.Snapshot() {
				if !b.Loop() {
					return
				}
				if _, ok := object.Label("app"); !ok {
					b.Fatal("a pod has no label")
				}
			}
		}
	})
}
