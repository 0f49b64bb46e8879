package store

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/support/podgen"
	"github.com/gocampus/hark/internal/testing/heaptest"
)

// BenchmarkHeap reports the heap for each object with all overhead: bytes, record, key, map and index.
func BenchmarkHeap(b *testing.B) {
	const n = 20_000
	for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
		for _, siblings := range []int{50, 5, 1} {
			b.Run(fmt.Sprintf("%s/siblings=%d", encoding, siblings), func(b *testing.B) {
				for b.Loop() {
					held := heapOf(n, podgen.Options{Siblings: siblings}, encoding)
					b.ReportMetric(float64(held)/n, "B/object")
				}
			})
		}
	}
}

// heapOf returns the heap that a store of n pods uses.
func heapOf(n int, o podgen.Options, encoding wire.Encoding) int {
	before := heaptest.Live()
	s, w := New(Options{Indexes: map[string]IndexFunc{NamespaceIndex: Namespace()}})
	for i := range n {
		w.Put(readPod(i, o, encoding))
	}
	held := heaptest.Live() - before
	runtime.KeepAlive(s)
	runtime.KeepAlive(w)
	return held
}

// readPod returns pod number i, as read from a list.
func readPod(i int, o podgen.Options, encoding wire.Encoding) *wire.Object {
	body, err := podgen.List(encoding == wire.Protobuf, podgen.Pod(i, o))
	if err != nil {
		panic(err)
	}

	object, err := wire.NewListReader(bytes.NewReader(body), encoding,
		wire.Options{KeepManagedFields: true}).Next()
	if err != nil {
		panic(err)
	}
	return object.Clone()
}
