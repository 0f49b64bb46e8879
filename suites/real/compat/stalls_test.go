package compat

import (
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/support/sleep"
)

// stalls records when the machine was too busy to run this process or a real server. A stall may hit the
// client of one side and miss the other, so the limits in real time grow by its length.
type stalls struct {
	mu   sync.Mutex
	past []stall
	// probeDue is when the probe that has not ended yet was due. If that is long ago, a stall goes on.
	probeDue time.Time
}

type stall struct{ start, end time.Time }

const (
	probeInterval = 250 * time.Millisecond
	// shortestStall is above the time of a probe on an idle machine, where the limits therefore do not grow.
	shortestStall = 100 * time.Millisecond
)

// measureStalls sends small requests to a server until the test ends. One that ends late is a stall.
// One that fails is none, because a row has killed the server.
func measureStalls(t *testing.T, config *rest.Config) *stalls {
	s := &stalls{probeDue: time.Now()}
	api := kubernetes.NewForConfigOrDie(config).RESTClient()
	var probing sync.WaitGroup
	t.Cleanup(probing.Wait)
	probing.Go(func() {
		for {
			err := api.Get().AbsPath("/api/v1/namespaces/default").MaxRetries(0).Do(t.Context()).Error()
			s.endProbe(err == nil)
			if sleep.For(t.Context(), probeInterval) != nil {
				return
			}
		}
	})
	return s
}

func (s *stalls) endProbe(succeeded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if succeeded && now.Sub(s.probeDue) >= shortestStall {
		s.past = append(s.past, stall{s.probeDue, now})
	}
	s.probeDue = now.Add(probeInterval)
}

// longest returns the longest part of a stall that lies between two times. It is 0 if s is nil.
func (s *stalls) longest(from, to time.Time) time.Duration {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	longest := time.Duration(0)
	for _, each := range append(s.past, stall{s.probeDue, time.Now()}) {
		start := max(each.start.Sub(from), 0)
		end := min(each.end.Sub(from), to.Sub(from))
		longest = max(longest, end-start)
	}
	return longest
}
