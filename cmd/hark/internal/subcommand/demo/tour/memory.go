package tour

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/harktest"
)

// playMemory plays the last part of the demo. It lets client-go's informer and
// Hark's, the two sides (see side), cache the same pods one after the other,
// and compares how much each makes the heap grow.
func (p *player) playMemory(ctx context.Context, tasks *taskGroup) error {
	p.screen.printTitle(text.DemoMemoryTitle, "pods", strconv.Itoa(p.options.Pods))
	server, err := newPrivateServer()
	if err != nil {
		return err
	}
	defer server.Close()

	// Both informers run until this function returns. If the first were freed
	// while the second is measured, the second would look too small.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(errFinished)

	workloads, err := preloadWorkloads(ctx, server, p.options.Pods)
	if err != nil {
		return err
	}
	p.screen.printExplanation(text.DemoMemorySetup, "workloads", strconv.Itoa(workloads))
	if err := warmUp(ctx, server); err != nil {
		return err
	}

	onClientGo, err := p.measureCache(ctx, tasks, server, clientGoSide)
	if err != nil {
		return err
	}
	onHark, err := p.measureCache(ctx, tasks, server, harkSide)
	if err != nil {
		return err
	}

	p.printMemoryVerdict(onClientGo, onHark)
	return nil
}

// warmUp lists all pods and discards the response. The server shares the heap
// with the informers, so whatever it keeps from its first response would
// otherwise count against the first of them.
func warmUp(ctx context.Context, server *harktest.Server) error {
	client, err := clientGoSide.connect(server)
	if err != nil {
		return err
	}
	body, err := client.RESTClient().Get().Resource("pods").Stream(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // the body is only read

	_, err = io.Copy(io.Discard, body)
	return err
}

// measureCache starts the informer of a side for all pods. It prints and
// returns the growth of the heap, in MiB.
func (p *player) measureCache(
	ctx context.Context, tasks *taskGroup, server *harktest.Server, s side,
) (float64, error) {
	client, err := s.connect(server)
	if err != nil {
		return 0, err
	}

	before := measureHeap()
	cached, err := p.cachePods(ctx, tasks, s, client.Pods(metav1.NamespaceAll))
	if err != nil {
		return 0, err
	}
	growth := measureHeap() - before

	p.screen.printExplanationWithTime(text.DemoMemoryHeap, "side", s.name,
		"pods", strconv.Itoa(len(cached.ListKeys())), "heap", fmt.Sprintf("%.1f", growth))
	return growth, nil
}

// measureHeap collects the garbage, and returns the remaining heap in MiB.
func measureHeap() float64 {
	// The buffers in a sync.Pool survive the first collection.
	runtime.GC()
	runtime.GC()

	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc) / (1 << 20)
}

// printMemoryVerdict prints the conclusion from the growth of the heap with
// each informer, in MiB.
func (p *player) printMemoryVerdict(onClientGo, onHark float64) {
	// Claim an advantage only if one was measured. If Hark's informer did not
	// make the heap grow at all, something else has freed memory meanwhile, and
	// the figure proves nothing.
	if onHark <= 0 || onHark >= onClientGo {
		p.screen.printExplanation(text.DemoNoAdvantage)
		return
	}

	percent := fmt.Sprintf("%.0f", 100*onHark/onClientGo)
	p.screen.printExplanation(text.DemoMemoryWhy, "percent", percent)
}
