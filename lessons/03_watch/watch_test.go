package main

import (
	"context"
	"log"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
)

func TestWatch_printsTheLinesOfTheChapter(t *testing.T) {
	withBothEngines(t, func(t *testing.T, server *harktest.Server, printed *output) {
		begin := time.Now()
		runPodLifecycle(t, server)
		after := func(seconds int) string {
			return begin.Add(time.Duration(seconds) * time.Second).Format("[15:04:05] ")
		}
		want := []string{
			after(1) + "Added    default/tmp",
			after(2) + "Modified default/tmp phase=Pending",
			after(3) + "Modified default/tmp phase=Running",
			after(4) + "Deleted  default/tmp",
		}
		if diff := cmp.Diff(want, printed.take()); diff != "" {
			t.Errorf("printed (-want +got):\n%s", diff)
		}
	})
}

func TestWatch_printsEveryChangeToASlowTerminal(t *testing.T) {
	withBothEngines(t, func(t *testing.T, server *harktest.Server, printed *output) {
		printed.setPause(10 * time.Second)
		runPodLifecycle(t, server)
		time.Sleep(time.Minute)
		if n := len(printed.take()); n != 4 {
			t.Errorf("%d lines; want 4", n)
		}
	})
}

func TestResync_printsALineWithoutARequest(t *testing.T) {
	withBothEngines(t, func(t *testing.T, server *harktest.Server, printed *output) {
		must(t, server.Create(t.Context(), pod("tmp")))
		time.Sleep(time.Second)
		printed.take()
		server.ForgetRequests()
		time.Sleep(resyncPeriod)
		if diff := cmp.Diff([]string{"Modified default/tmp phase=Pending (resync)"}, withoutTime(printed.take())); diff != "" {
			t.Errorf("printed (-want +got):\n%s", diff)
		}
		if requests := server.Requests(); len(requests) != 0 {
			t.Errorf("%d requests, the first %+v; want none", len(requests), requests[0])
		}
	})
}

// The pod is deleted while the watch is broken, so only the next list shows it. In this case
// client-go passes a tombstone instead of a pod.
func TestWatch_printsADeletionDuringADisconnection(t *testing.T) {
	withBothEngines(t, func(t *testing.T, server *harktest.Server, printed *output) {
		must(t, server.Create(t.Context(), pod("tmp")))
		time.Sleep(time.Second)
		printed.take()
		repair := server.Inject(harktest.Fault{Refuse: true})
		server.Restart(harktest.RestartOptions{}) // breaks the watch
		must(t, server.Delete(t.Context(), pod("tmp")))
		server.Compact() // without its history the server cannot resume the watch
		repair()
		time.Sleep(10 * time.Second)
		if diff := cmp.Diff([]string{"Deleted  default/tmp"}, withoutTime(printed.take())); diff != "" {
			t.Errorf("printed (-want +got):\n%s", diff)
		}
	})
}

// withBothEngines runs a test once for each engine.
func withBothEngines(t *testing.T, test func(t *testing.T, server *harktest.Server, printed *output)) {
	for name, watchPods := range engines {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := harktest.StartWith(t, harktest.Options{InMemory: true})
				var printed output
				start(t, func(ctx context.Context) {
					if err := watchPods(ctx, server.Config(), "default", printed.print); err != nil {
						t.Error(err)
					}
				})
				synctest.Wait()
				test(t, server, &printed)
			})
		})
	}
}

// runPodLifecycle makes the changes of the lesson, one per second: a pod is created, scheduled,
// started and deleted.
func runPodLifecycle(t *testing.T, server *harktest.Server) {
	t.Helper()
	tmp := pod("tmp")
	steps := []func() error{
		func() error { return server.Create(t.Context(), tmp) },
		func() error {
			return server.ChangeStatus(t.Context(), tmp, func() {
				tmp.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}}
			})
		},
		func() error {
			return server.ChangeStatus(t.Context(), tmp, func() { tmp.Status.Phase = corev1.PodRunning })
		},
		func() error { return server.Delete(t.Context(), tmp) },
	}
	for _, step := range steps {
		time.Sleep(time.Second)
		must(t, step())
		synctest.Wait()
	}
}

func pod(name string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "default", Name: name,
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "nginx", Image: "nginx:1.27"}}},
	}
}

// start runs f until stop is called or the test ends. The function stop waits for the end of f.
func start(t *testing.T, f func(context.Context)) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// output records the printed lines.
type output struct {
	mu    sync.Mutex
	lines []string
	pause time.Duration // time for each line
}

func (p *output) print(line string) {
	p.mu.Lock()
	p.lines = append(p.lines, line)
	pause := p.pause
	p.mu.Unlock()
	time.Sleep(pause)
}

func (p *output) setPause(pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pause = pause
}

func (p *output) take() []string {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	lines := p.lines
	p.lines = nil
	return lines
}

func withoutTime(lines []string) []string {
	var out []string
	for _, line := range lines {
		_, text, _ := strings.Cut(line, "] ")
		out = append(out, text)
	}
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestWatchWithHark_logsAMissingPermissionAtOnceAndOnlyOnce(t *testing.T) {
	var logged strings.Builder
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		server.Inject(harktest.Fault{Resource: "pods", Code: 403})
		stop := start(t, func(ctx context.Context) {
			if err := watchWithHark(ctx, server.Config(), "default", func(string) {}); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait() // no time has passed
		if got := strings.Count(logged.String(), "pods is forbidden"); got != 1 {
			t.Errorf("logged %d times at once; want once: %q", got, logged.String())
		}
		time.Sleep(time.Minute)
		stop()
		if got := strings.Count(logged.String(), "pods is forbidden"); got != 1 {
			t.Errorf("logged %d times in a minute; want once: %q", got, logged.String())
		}
	})
}
