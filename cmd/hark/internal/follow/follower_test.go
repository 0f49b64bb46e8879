package follow

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
)

// valve is an output that blocks writes until it is opened. It sends each written line to lines.
type valve struct {
	reached chan struct{} // gets a value when a write blocks
	open    chan struct{}
	lines   chan string
}

func (v *valve) Write(p []byte) (int, error) {
	select {
	case <-v.open:
	case v.reached <- struct{}{}:
		<-v.open
	}
	v.lines <- string(p)
	return len(p), nil
}

type following struct {
	server *harktest.Server
	cancel context.CancelCauseFunc
	done   chan error
	said   func() string
}

// begin follows the ConfigMaps in the namespace default.
func begin(t *testing.T, o Options) *following {
	t.Helper()
	server := harktest.Start(t)
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		t.Fatal(err)
	}

	var mu sync.Mutex
	var said strings.Builder
	o.Client = client
	o.Say = func(line string) {
		mu.Lock()
		defer mu.Unlock()
		said.WriteString(line + "\n")
	}

	ctx, cancel := context.WithCancelCause(t.Context())
	f := &following{server: server, cancel: cancel, done: make(chan error, 1), said: func() string {
		mu.Lock()
		defer mu.Unlock()
		return said.String()
	}}

	target := Target{
		Resolve: func(ctx context.Context) (kube.Kind, error) {
			return client.Resolve(ctx, "configmaps")
		},
		Namespace: "default",
	}
	go func() { f.done <- New(o).Run(ctx, []Target{target}) }()
	t.Cleanup(client.CloseIdle)
	return f
}

func receive[T any](t *testing.T, from <-chan T) T {
	t.Helper()
	select {
	case value := <-from:
		return value
	case <-time.After(30 * time.Second):
		t.Fatal("nothing comes")
		panic("unreachable")
	}
}

func configMap(n int) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Namespace: "default", Name: "c",
		Data: map[string]string{"n": strconv.Itoa(n)},
	}
}

// If the reader blocks, memory stays limited: changes of one object are merged and counted.
func TestFollower_mergesAndCountsChangesForASlowOutput(t *testing.T) {
	const changes, waiting = 200, 8
	out := &valve{
		reached: make(chan struct{}),
		open:    make(chan struct{}),
		lines:   make(chan string, changes+1),
	}
	endArrived := make(chan struct{})
	f := begin(t, Options{
		Printer:    printer.New(printer.Options{Format: printer.JSON}),
		Out:        out,
		MaxPending: waiting,
		Attach: func(_ *listwatch.Source, i *informer.Informer) error {
			_, err := i.Handle(func(e informer.Event) {
				if e.Key.Name == "end" {
					close(endArrived)
				}
			}, informer.HandlerOptions{})
			return err
		},
	})

	// The first event blocks the output, so the following changes pile up.
	object := configMap(0)
	if err := f.server.Create(t.Context(), object); err != nil {
		t.Fatal(err)
	}
	receive(t, out.reached)
	for n := 1; n <= changes; n++ {
		if err := f.server.Change(t.Context(), object, func() {
			object.Data["n"] = strconv.Itoa(n)
		}); err != nil {
			t.Fatal(err)
		}
	}

	// A second object marks the end of the output. Once the informer has it, all
	// the changes are waiting.
	end := configMap(0)
	end.Name = "end"
	if err := f.server.Create(t.Context(), end); err != nil {
		t.Fatal(err)
	}
	receive(t, endArrived)
	close(out.open)

	events, merged, last := 0, 0, ""
	for {
		var event struct {
			Name   string
			Merged int
			Object struct{ Data struct{ N string } }
		}
		if err := json.Unmarshal([]byte(receive(t, out.lines)), &event); err != nil {
			t.Fatal(err)
		}
		if event.Name == "end" {
			break
		}
		events, merged, last = events+1, merged+event.Merged, event.Object.Data.N
	}

	if events+merged != changes+1 || last != strconv.Itoa(changes) {
		t.Errorf("%d events with %d merged changes, the last is %s; want %d changes in all",
			events, merged, last, changes)
	}
	if merged == 0 || f.said() != text.English.Say(text.ChangesMerged)+"\n" {
		t.Errorf("%d merged, and said %q; want some, and one notice", merged, f.said())
	}

	f.cancel(errEnough)
	if err := receive(t, f.done); !errors.Is(err, errEnough) {
		t.Errorf("Run: %v; want the cause of its context", err)
	}
}

var errEnough = errors.New("the test has seen enough")

func TestRun_returnsTheErrorOfTheOutput(t *testing.T) {
	reader, writer := io.Pipe()
	_ = reader.Close()
	f := begin(t, Options{Printer: printer.New(printer.Options{}), Out: writer})

	if err := f.server.Create(t.Context(), configMap(0)); err != nil {
		t.Fatal(err)
	}
	if err := receive(t, f.done); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("Run: %v; want that the pipe is closed", err)
	}
}

func TestRun_returnsTheErrorOfATarget(t *testing.T) {
	client, err := kube.New(harktest.Start(t).Config(), kube.Options{})
	if err != nil {
		t.Fatal(err)
	}
	f := New(Options{Client: client, Printer: printer.New(printer.Options{}), Out: io.Discard})

	err = f.Run(t.Context(), []Target{
		{Resolve: func(ctx context.Context) (kube.Kind, error) {
			<-ctx.Done()
			return kube.Kind{}, context.Cause(ctx)
		}},
		{Resolve: func(context.Context) (kube.Kind, error) { return kube.Kind{}, errEnough }},
	})
	if !errors.Is(err, errEnough) {
		t.Errorf("Run: %v; want the error of the one target", err)
	}
}

func TestFollower_reportsADuplicateTargetAsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		client, err := kube.New(server.Config(), kube.Options{})
		if err != nil {
			t.Fatal(err)
		}
		target := Target{Resolve: func(ctx context.Context) (kube.Kind, error) {
			return client.Resolve(ctx, "configmaps")
		}}

		var ready atomic.Int32
		f := New(Options{
			Client:  client,
			Printer: printer.New(printer.Options{}),
			Out:     io.Discard,
			Ready:   func() { ready.Add(1) },
		})

		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Minute, errEnough)
		defer cancel()
		if err := f.Run(ctx, []Target{target, target}); !errors.Is(err, errEnough) {
			t.Fatal(err)
		}
		if got := ready.Load(); got != 2 {
			t.Errorf("%d targets are ready; want 2", got)
		}
	})
}
