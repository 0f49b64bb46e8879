package tour

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/watch"
)

func TestEventWaiter_meetsAnExpectationOnce(t *testing.T) {
	var a eventWaiter
	added := a.expect(func(e informer.Event) bool { return e.Type == watch.EventAdded })

	a.markPrinted(informer.Event{Type: watch.EventModified})
	if chans.IsClosed(added) {
		t.Fatal("met by something else")
	}

	a.markPrinted(informer.Event{Type: watch.EventAdded})
	a.markPrinted(informer.Event{Type: watch.EventAdded})
	if !chans.IsClosed(added) {
		t.Error("not met by what matches")
	}
}

func TestAwait_timesOutAndNamesThePartOfTheDemo(t *testing.T) {
	for lang, want := range map[text.Lang]string{
		"en": "error: part 2 of the demo made no progress within 30s: context deadline exceeded",
		"zh": "error: 演示的第 2 部分在 30s 内没有进展：context deadline exceeded",
	} {
		synctest.Test(t, func(t *testing.T) {
			started := time.Now()
			p := &player{part: 2, options: Options{Lang: lang}}
			if err := p.await(t.Context(), make(chan struct{})); err == nil || err.Error() != want {
				t.Errorf("await: %v; want %s", err, want)
			}
			if took := time.Since(started); took != stepTimeout {
				t.Errorf("given up after %s; want %s", took, stepTimeout)
			}
		})
	}
}

func TestPrintedVersions_waitsUntilAVersionIsPrinted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pods := schema.GroupVersionResource{Version: "v1", Resource: "pods"}
		var s printedVersions
		s.wait(t.Context(), pods, 7) // returns, because no pods are shown at all
		s.advance(pods, 0)
		s.advance(pods, 5)
		s.wait(t.Context(), pods, 5) // was already shown

		acted := make(chan struct{})
		go func() {
			s.wait(t.Context(), pods, 7)
			close(acted)
		}()
		for _, version := range []uint64{6, 3} {
			s.advance(pods, version)
			synctest.Wait()
			if chans.IsClosed(acted) {
				t.Fatalf("acted upon version 7 when %d was shown", version)
			}
		}

		s.advance(pods, 8)
		synctest.Wait()
		if !chans.IsClosed(acted) {
			t.Error("did not act although version 8 was shown")
		}

		started := time.Now()
		s.wait(t.Context(), pods, 9)
		if took := time.Since(started); took != printTimeout {
			t.Errorf("a line that never came was waited for %s; want %s", took, printTimeout)
		}
	})
}

func TestTaskGroup_ignoresTheEndOfTheDemo(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	tasks := &taskGroup{cancel: cancel}
	tasks.start(ctx, func(ctx context.Context) error {
		<-ctx.Done()
		return fmt.Errorf("GET pods: %w", ctx.Err()) // HTTP clients return ctx.Err, not the cause
	})

	cancel(errors.New("the time is up"))
	tasks.running.Wait()
	if err := tasks.firstError(); err != nil {
		t.Errorf("the task failed: %v", err)
	}
}

func TestCheckSettings_failsInTheLanguageOfTheDemo(t *testing.T) {
	p := &player{options: Options{Lang: text.Chinese}}
	_, err := p.reconcileSettings(t.Context(), nil, watch.Key{},
		&corev1.ConfigMap{Data: map[string]string{workersField: "three"}})
	if want := `data.workers："three" 不是数字`; fmt.Sprint(err) != want {
		t.Errorf("got %v; want %s", err, want)
	}
}
