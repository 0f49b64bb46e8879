//go:build unix

package hook

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"os"
	"testing"

	"github.com/gocampus/hark/internal/support/podgen"
	"github.com/gocampus/hark/internal/testing/cputime"
	"github.com/gocampus/hark/internal/testing/must"
)

func init() {
	roles["skim"] = func() { // answers each request without decoding it
		in := bufio.NewScanner(os.Stdin)
		in.Buffer(nil, 1<<26)
		results := must.Get(os.OpenFile(os.Getenv(resultVariable), os.O_WRONLY, 0))
		for in.Scan() {
			_, rest, _ := bytes.Cut(in.Bytes(), []byte(`"id":"`))
			id, _, _ := bytes.Cut(rest, []byte(`"`))
			must.Get(io.WriteString(results, withID("{}\n", string(id))))
		}
	}
}

// BenchmarkStream_related sends requests without related objects and with 100 pods. It
// reports the CPU time of this process, without that of the program.
func BenchmarkStream_related(b *testing.B) {
	withPods := question("web")
	withPods.Related = map[string][]json.RawMessage{}
	for n := range 100 {
		pod := podgen.Pod(n, podgen.Options{})
		pod.ManagedFields = nil
		withPods.Related["all"] = append(withPods.Related["all"], must.Get(Encode(pod)))
	}

	for name, request := range map[string]*Request{"plain": question("web"), "pods": withPods} {
		b.Run(name, func(b *testing.B) {
			stream := &Stream{Command: command("skim"), Output: &collected{}}
			defer func() { must.Get(0, stream.Close()) }()
			must.Get(stream.Run(b.Context(), request))

			b.ReportAllocs()
			began := cputime.Used()
			for b.Loop() {
				must.Get(stream.Run(b.Context(), request))
			}
			b.ReportMetric(float64(cputime.Used()-began)/float64(b.N), "cpu-ns/op")
		})
	}
}
