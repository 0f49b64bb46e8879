package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

var errWrong = errors.New("went wrong")

// describe returns a request in one line: its type, key and #attempt, and then
// each cause in brackets, with its resourceVersion and its changed fields.
func describe(r *hook.Request) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s #%d", r.Type, r.Key, r.Attempt)
	if r.Merged > 0 {
		fmt.Fprintf(&b, " merged %d", r.Merged)
	}
	if r.Last != nil {
		b.WriteString(" last")
	}

	for _, c := range r.Causes {
		fmt.Fprintf(&b, " [%s %s %s", c.Type, c.Cause, c.ResourceVersion)
		if c.Diff != nil {
			for _, change := range *c.Diff {
				fmt.Fprintf(&b, " %s %v→%v", change.Path, change.Old, change.New)
			}
		}
		if c.Own {
			b.WriteString(" own")
		}
		b.WriteString("]")
	}
	return b.String()
}

func expectRequests(t *testing.T, runs []*hook.Request, want ...string) {
	t.Helper()
	var got []string
	for _, r := range runs {
		got = append(got, describe(r))
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

func TestEngine_givesARunItsCauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{}, nil)

		w.deliver(pods, "a", watch.CauseInitial)
		synctest.Wait()
		w.set(pods, "a")
		synctest.Wait()
		w.remove(pods, "a")

		expectRequests(t, w.expectRuns(3),
			"ADDED pods/default/a #1 [ADDED initial 1]",
			"MODIFIED pods/default/a #1 [MODIFIED watch 2 spec 1→2]",
			"DELETED pods/default/a #1 last [DELETED watch 2]")
	})
}

func TestEngine_mergesChangesDuringARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{}, func(context.Context, *hook.Request) (hook.Result, error) {
			time.Sleep(time.Second)
			return hook.Result{}, nil
		})
		w.set(pods, "a")
		synctest.Wait()

		for range 20 {
			w.set(pods, "a")
		}
		time.Sleep(5 * time.Second)

		// A run gets at most 8 causes, so the last one stands for all later
		// changes.
		runs := w.expectRuns(2)
		r := runs[1]
		if len(r.Causes) != 8 || r.Merged != 19 {
			t.Errorf("%d causes, merged %d; want %d and 19", len(r.Causes), r.Merged, 8)
		}

		last := (*r.Causes[8-1].Diff)[0]
		if first := (*r.Causes[0].Diff)[0]; first.Old != int64(1) ||
			last.Old != int64(8) || last.New != int64(21) {
			t.Errorf("the diffs go from %v to %v→%v; want 1 to 8→21", first.Old, last.Old, last.New)
		}
		if r.Object["spec"] != int64(21) {
			t.Errorf("the object is %v; want the newest", r.Object)
		}
	})
}

func TestEngine_givesARetryTheNewChangesToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mended atomic.Bool
		w := begin(t, settings{Backoff: workqueue.Backoff{Base: time.Minute}},
			func(context.Context, *hook.Request) (hook.Result, error) {
				if !mended.Load() {
					return hook.Result{}, errWrong
				}
				return hook.Result{}, nil
			})
		w.synced()

		w.set(pods, "a")
		synctest.Wait()
		if s := w.engine.Summary(); len(s.FailingKeys) != 1 ||
			s.FailingKeys[0].Error != errWrong.Error() || s.Clean() {
			t.Errorf("summary %+v; want one that fails", s)
		}

		w.set(pods, "a") // a change is run at once
		synctest.Wait()

		mended.Store(true)
		time.Sleep(time.Hour)
		expectRequests(t, w.expectRuns(3),
			"ADDED pods/default/a #1 [ADDED watch 1]",
			"ADDED pods/default/a #2 merged 1 [ADDED watch 1] [MODIFIED watch 2 spec 1→2]",
			"ADDED pods/default/a #3 merged 1 [ADDED watch 1] [MODIFIED watch 2 spec 1→2]")
		if s := w.end(); !s.Clean() || s.Done != 1 || s.Runs != 3 {
			t.Errorf("summary %+v", s)
		}
	})
}

func TestWhen_endsTheRetriesAtAnIgnoredDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{
			Backoff: workqueue.Backoff{Base: time.Minute},
			When:    func(object, _ map[string]any) (bool, error) { return object != nil, nil },
		}, func(_ context.Context, r *hook.Request) (hook.Result, error) {
			if r.Key.Name == "slow" {
				time.Sleep(time.Second)
			}
			return hook.Result{}, errWrong
		})
		w.synced()

		w.set(pods, "a")
		w.set(pods, "slow")
		synctest.Wait()

		w.remove(pods, "a")
		w.remove(pods, "slow") // during its run
		if s := w.engine.Summary(); len(s.FailingKeys) != 0 {
			t.Errorf("%+v is said to fail; want nothing", s.FailingKeys)
		}

		time.Sleep(time.Hour)
		w.expectRuns(2)
		if s := w.end(); !s.Clean() {
			t.Errorf("summary %+v; want that nothing is left", s)
		}
	})
}

func TestEngine_takesTheOutcomeFromTheResultOfTheProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tries := map[string]int{}
		w := begin(t, settings{MaxTries: 3, Workers: 1},
			func(_ context.Context, r *hook.Request) (hook.Result, error) {
				tries[r.Key.Name]++
				switch r.Key.Name {
				case "fails":
					return hook.Result{}, errWrong
				case "again":
					if tries["again"] < 6 {
						return hook.Result{}, hook.ErrAgain
					}
				case "park":
					return hook.Result{}, &hook.ParkError{Reason: "no such team"}
				case "later":
					if tries["later"] < 3 {
						return hook.Result{RequeueAfter: time.Hour}, nil
					}
				}
				return hook.Result{}, nil
			})

		for _, name := range []string{"fails", "again", "park", "later"} {
			w.set(pods, name)
		}
		synctest.Sleep(24 * time.Hour)
		want := map[string]int{"fails": 3, "again": 6, "park": 1, "later": 3}
		if d := cmp.Diff(want, tries); d != "" {
			t.Errorf("runs (-want +got):\n%s", d)
		}

		status := w.engine.Status()
		if r := status.Counts; r.Succeeded != 2 || r.Requeued != 2 || r.Failures != 4 ||
			r.Parked != 2 || status.Queue.Parked != 2 {
			t.Errorf("status %+v", status)
		}

		s := w.end()
		if s.Runs != 13 || s.Done != 2 || s.Undone() != 2 || s.Clean() {
			t.Errorf("summary %+v", s)
		}

		outcomes := map[workqueue.Outcome]int{}
		for _, r := range w.outcomes() {
			outcomes[r.Outcome]++
		}
		if d := cmp.Diff(map[workqueue.Outcome]int{
			workqueue.Succeeded: 2,
			workqueue.Requeued:  2,
			workqueue.Retried:   7,
			workqueue.Parked:    2,
		}, outcomes); d != "" {
			t.Errorf("outcomes (-want +got):\n%s", d)
		}

		if len(s.ParkedKeys) != 2 || s.ParkedKeys[0].Tries != 3 ||
			s.ParkedKeys[0].Error != errWrong.Error() || s.ParkedKeys[1].Error != "no such team" {
			t.Errorf("parked %+v", s.ParkedKeys)
		}
	})
}

func TestEngine_runsAParkedKeyAgainWhenItsObjectChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{}, func(_ context.Context, r *hook.Request) (hook.Result, error) {
			return hook.Result{}, &hook.ParkError{Reason: "no"}
		})

		w.set(pods, "a")
		synctest.Wait()
		w.resync(pods, "a")
		w.expectRuns(1)

		// A change that comes right after the run could be the program's own.
		time.Sleep(ownWriteWindow)
		w.set(pods, "a")
		expectRequests(t, w.expectRuns(2)[1:], "MODIFIED pods/default/a #1 [MODIFIED watch 2 spec 1→2]")

		w.remove(pods, "a")
		w.expectRuns(3)
		if s := w.end(); len(s.ParkedKeys) != 1 {
			t.Errorf("parked %+v", s.ParkedKeys)
		}
	})
}

func TestEngine_delaysNoOtherKeyForAFailingOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Workers: 1, Backoff: workqueue.Backoff{Base: time.Second}},
			func(_ context.Context, r *hook.Request) (hook.Result, error) {
				if r.Key.Name == "bad" {
					return hook.Result{}, errWrong
				}
				return hook.Result{}, nil
			})
		w.set(pods, "bad")
		synctest.Wait()

		// No virtual time passes here, so the others run during the backoff of "bad".
		for i := range 100 {
			w.set(pods, fmt.Sprint("good-", i))
		}
		w.expectRuns(101)
	})
}

func TestEngine_separatesKindsWithOneObjectName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Workers: 4}, func(context.Context, *hook.Request) (hook.Result, error) {
			time.Sleep(time.Second)
			return hook.Result{}, nil
		})

		w.set(pods, "a")
		w.set(widgets, "a")
		expectRuns := w.expectRuns(2) // at the same time
		if expectRuns[0].Key == expectRuns[1].Key {
			t.Errorf("both are %s", expectRuns[0].Key)
		}
	})
}

func TestOnce_endsWhenExistingKeysAreDoneOrParked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Once: true, MaxTries: 2},
			func(_ context.Context, r *hook.Request) (hook.Result, error) {
				switch {
				case r.Key.Name == "bad":
					return hook.Result{}, errWrong
				case r.Key.Name == "slow" && r.Attempt < 2:
					return hook.Result{}, hook.ErrAgain
				case r.Key.Name == "later":
					return hook.Result{RequeueAfter: time.Second}, nil
				}
				return hook.Result{}, nil
			})

		for _, name := range []string{"bad", "slow", "later", "good"} {
			w.deliver(pods, name, watch.CauseInitial)
		}
		synctest.Wait()
		w.synced()
		// This change comes after the first list, so Once ignores it.
		w.set(pods, "good")

		s := w.finished()
		if s.Runs != 6 || len(s.ParkedKeys) != 1 || s.Done != 3 || w.err != nil {
			t.Errorf("summary %+v, error %v", s, w.err)
		}
	})
}

func TestOnce_endsAtOnceWithoutObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Once: true}, nil)
		w.synced()
		if s := w.finished(); s.Runs != 0 || !s.Clean() {
			t.Errorf("summary %+v", s)
		}
	})
}

func TestEngine_endsWithTheErrorOfItsFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{}, nil)
		w.feed <- errWrong
		w.finished()
		if w.err != errWrong {
			t.Errorf("error %v; want the feed's", w.err)
		}
	})
}

func TestGrace_letsRunsFinishUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Grace: time.Minute},
			func(ctx context.Context, r *hook.Request) (hook.Result, error) {
				wait := 30 * time.Second
				if r.Key.Name == "long" {
					wait = time.Hour
				}
				select {
				case <-time.After(wait):
					return hook.Result{}, nil
				case <-ctx.Done():
					return hook.Result{}, context.Cause(ctx)
				}
			})

		// The first two objects occupy both workers, so the third never runs.
		w.set(pods, "short")
		w.set(pods, "long")
		synctest.Wait()
		w.set(pods, "never")

		start := time.Now()
		s := w.end()
		if took := time.Since(start); took != time.Minute ||
			s.Runs != 2 || s.Done != 1 || s.Interrupted != 1 || s.NotRun != 1 || s.Clean() {
			t.Errorf("after %s: %+v", took, s)
		}
	})
}

func TestTimeout_failsARunThatTakesTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Timeout: time.Minute, MaxTries: 1},
			func(ctx context.Context, r *hook.Request) (hook.Result, error) {
				if left := time.Until(*r.Deadline); left != time.Minute {
					t.Errorf("the deadline is in %s; want a minute", left)
				}
				<-ctx.Done()
				return hook.Result{}, context.Cause(ctx)
			})

		w.set(pods, "a")
		time.Sleep(2 * time.Minute)
		if s := w.end(); len(s.ParkedKeys) != 1 || s.ParkedKeys[0].Error != "timed out after 1m0s" {
			t.Errorf("summary %+v", s)
		}
	})
}

func TestOnAndWhen_selectTheChangesThatCauseRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{
			On: map[watch.EventType]bool{watch.EventModified: true},
			When: func(object, old map[string]any) (bool, error) {
				if object["wrong"] != nil {
					return true, errWrong
				}
				return object["spec"] != int64(3) && old != nil, nil
			},
		}, nil)

		// On rejects the addition and the deletion, and When rejects version 3.
		w.set(pods, "a")
		w.set(pods, "a") // 2
		synctest.Wait()
		w.set(pods, "a") // 3
		synctest.Wait()
		w.set(pods, "a", map[string]any{"wrong": true}) // an error of the expression counts as a match
		synctest.Wait()
		w.remove(pods, "a")

		runs := w.expectRuns(2)
		expectRequests(t, runs[:1], "MODIFIED pods/default/a #1 [MODIFIED watch 2 spec 1→2]")
		if len(w.when) != 1 {
			t.Errorf("%d errors of the expression; want 1", len(w.when))
		}
	})
}

func TestOn_removesAQueuedRunAtAnIgnoredDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{
			On:       map[watch.EventType]bool{watch.EventAdded: true},
			Debounce: time.Second,
		}, nil)
		w.set(pods, "a")
		w.remove(pods, "a")
		time.Sleep(time.Minute)
		w.expectRuns(0)
	})
}

func TestDebounce_hasALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Debounce: time.Second}, nil)
		w.deliver(pods, "old", watch.CauseInitial)
		w.expectRuns(1) // without a delay

		start := time.Now()
		var first atomic.Int64
		w.does(func(context.Context, *hook.Request) (hook.Result, error) {
			first.CompareAndSwap(0, int64(time.Since(start)))
			return hook.Result{}, nil
		})

		// The object keeps changing for 18 s, but a run is put off for at most ten
		// times the debounce. Two runs share the 30 changes, so 28 are merged.
		for range 30 {
			w.set(pods, "a")
			time.Sleep(600 * time.Millisecond) // never at the same time as the start of a run
		}
		time.Sleep(time.Minute)

		runs := w.expectRuns(3)
		if first := time.Duration(first.Load()); first != 10*time.Second ||
			runs[1].Merged+runs[2].Merged != 28 {
			t.Errorf("the first run came after %s, with %d and %d merged; want 10s and 28 in all",
				first, runs[1].Merged, runs[2].Merged)
		}
	})
}

func TestResync_runsOnlyIdleKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fails atomic.Bool
		w := begin(t, settings{Backoff: workqueue.Backoff{Base: time.Hour}},
			func(context.Context, *hook.Request) (hook.Result, error) {
				if fails.Load() {
					return hook.Result{}, errWrong
				}
				return hook.Result{}, nil
			})
		w.set(pods, "a")
		synctest.Wait()

		fails.Store(true)
		w.resync(pods, "a")
		expectRequests(t, w.expectRuns(2)[1:], "MODIFIED pods/default/a #1 [MODIFIED resync 1]")

		w.resync(pods, "a") // this key waits for a retry, so the resync ignores it
		w.expectRuns(2)
	})
}

func TestEngine_parksAnObjectThatCannotBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{}, nil)
		broken := pods
		broken.GVK = schema.GroupVersionKind{} // its items have no kind either
		w.set(broken, "a")
		w.expectRuns(0)
		if s := w.end(); len(s.ParkedKeys) != 1 || s.Runs != 1 {
			t.Errorf("summary %+v", s)
		}
	})
}

func TestSummary_countsObjectsThatOnceDidNotRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Once: true, Workers: 2, Grace: time.Minute},
			func(context.Context, *hook.Request) (hook.Result, error) {
				time.Sleep(time.Second)
				return hook.Result{}, nil
			})

		for _, name := range []string{"a", "b", "c"} {
			w.deliver(pods, name, watch.CauseInitial)
		}
		w.synced()
		synctest.Wait()

		if s := w.end(); s.Done != 2 || s.NotRun != 1 || s.Clean() {
			t.Errorf("summary %+v; want 2 done and 1 not run", s)
		}
	})
}

func TestSummary_isIncompleteBeforeTheEndOfTheList(t *testing.T) {
	for _, o := range []settings{{}, {Once: true}} {
		synctest.Test(t, func(t *testing.T) {
			w := begin(t, o, nil)
			w.deliver(pods, "a", watch.CauseInitial)
			synctest.Wait()
			if s := w.end(); s.Done != 1 || s.Complete || s.Clean() {
				t.Errorf("%+v: summary %+v; want that it is incomplete", o, s)
			}
		})
	}
}

func TestSummary_countsADeletedObjectOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{}, nil)
		w.synced()

		for _, name := range []string{"a", "b"} {
			w.set(pods, name)
			synctest.Wait()
		}
		w.remove(pods, "a")
		synctest.Wait()

		if s := w.end(); s.Runs != 3 || s.Done != 2 || !s.Clean() {
			t.Errorf("summary %+v; want 2 objects done in 3 runs", s)
		}
	})
}

func TestOnce_endsDespiteConstantRequeues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Once: true, MaxTries: 4},
			func(_ context.Context, r *hook.Request) (hook.Result, error) {
				if r.Key.Name == "again" {
					return hook.Result{}, hook.ErrAgain
				}
				return hook.Result{RequeueAfter: time.Second}, nil
			})

		w.set(pods, "again")
		w.set(pods, "later")
		synctest.Wait()
		w.synced()

		s := w.finished()
		if s.Runs != 5 || s.Done != 1 || len(s.ParkedKeys) != 1 || s.ParkedKeys[0].Tries != 4 {
			t.Errorf("summary %+v; want one parked after 4 tries, one done", s)
		}
	})
}

func TestEngine_endsWithTheStackOfAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{}, func(context.Context, *hook.Request) (hook.Result, error) {
			panic("no answer")
		})
		w.deliver(pods, "a", watch.CauseInitial)
		w.finished()
		if w.err == nil ||
			!strings.Contains(w.err.Error(), "no answer") || !strings.Contains(w.err.Error(), "engine_test.go") {
			t.Errorf("Run = %v; want the panic and its stack", w.err)
		}
	})
}

func TestEngine_retriesADeletionBeforeANewObjectOfItsName(t *testing.T) {
	for _, on := range []map[watch.EventType]bool{nil, {watch.EventDeleted: true}} {
		synctest.Test(t, func(t *testing.T) {
			w := begin(t, settings{On: on, Backoff: workqueue.Backoff{Base: time.Minute}},
				func(_ context.Context, r *hook.Request) (hook.Result, error) {
					if r.Type == watch.EventDeleted && r.Attempt == 1 {
						return hook.Result{}, errWrong
					}
					return hook.Result{}, nil
				})
			w.set(pods, "a")
			synctest.Wait()
			before := len(w.requests())

			w.remove(pods, "a")
			synctest.Wait()
			w.set(pods, "a")
			time.Sleep(time.Hour)

			want := []string{
				"DELETED pods/default/a #1 last [DELETED watch 1]",
				"DELETED pods/default/a #2 last [DELETED watch 1]",
			}
			if on == nil {
				want = append(want, "ADDED pods/default/a #1 [ADDED watch 2]")
			}
			expectRequests(t, w.requests()[before:], want...)
		})
	}
}

func TestEngine_keepsAnUpdateOfAnObjectThatLeavesAndReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{
			On:       map[watch.EventType]bool{watch.EventModified: true, watch.EventDeleted: true},
			Debounce: time.Second,
		}, nil)
		w.set(pods, "a")
		w.set(pods, "a")

		// The object returns with the same UID, as if it had only left the
		// selection.
		state := w.states[controller.Key{Resource: "pods", Key: keyOf("a")}]
		w.remove(pods, "a")
		w.tell(pods, informer.Event{
			Type: watch.EventAdded, Key: keyOf("a"), New: state, Cause: watch.CauseWatch,
		})

		time.Sleep(time.Minute)
		expectRequests(t, w.expectRuns(1), "MODIFIED pods/default/a #1 [MODIFIED watch 2 spec 1→2]")
	})
}

func TestSummary_countsAForeignChangeDuringTheLastRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Named: true, Grace: time.Minute},
			func(context.Context, *hook.Request) (hook.Result, error) {
				time.Sleep(time.Second)
				return hook.Result{}, nil
			})

		w.set(pods, "a")
		synctest.Wait()
		w.set(pods, "a", by("other", "2027-01-01T00:00:00Z"))
		if s := w.end(); s.NotRun != 1 {
			t.Errorf("summary %+v; want 1 not run", s)
		}
	})
}

// The program removes the label that selects its object, and then fails for one of them.
func TestSummary_countsObjectsThatHaveLeftTheSelection(t *testing.T) {
	for _, once := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			server := harktest.StartWith(t, harktest.Options{InMemory: true})
			object := func(name string, labels map[string]string) *corev1.ConfigMap {
				return &corev1.ConfigMap{
					Namespace: "default", Name: name, Labels: labels,
				}
			}
			client, err := kube.New(server.Config(), kube.Options{})

			w := begin(t, settings{Once: once},
				func(ctx context.Context, r *hook.Request) (hook.Result, error) {
					time.Sleep(time.Second)
					err := server.Update(ctx, object(r.Key.Name, nil))
					time.Sleep(time.Second)
					if r.Key.Name == "bad" {
						err = errWrong
					}
					return hook.Result{}, err
				})

			source := listwatch.New(client, kind("", "ConfigMap", "configmaps"),
				listwatch.Options{LabelSelector: "new"})
			i, labels := informer.New(source, informer.Options{}), map[string]string{"new": ""}
			if err := errors.Join(
				err,
				server.Put(object("good", labels), object("bad", labels)),
				w.engine.AddPrimary(source, i),
			); err != nil {
				t.Fatal(err)
			}
			go func() { _ = i.Run(t.Context()) }()
			w.synced()

			time.Sleep(time.Minute)
			if s := w.end(); s.Done != 1 || len(s.ParkedKeys) != 1 || s.Runs != 2 {
				t.Errorf("once %t: summary %+v; want 1 done and 1 parked", once, s)
			}
		})
	}
}

func TestBuildRequest_failsOnlyACleanupForAMalformedLastState(t *testing.T) {
	// 1e999 is valid JSON, but too large to be decoded into a float64.
	last, err := codec.Encode(&unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1",
		"kind":       "Pod",
		"metadata":   map[string]any{"name": "a"},
		"spec":       json.Number("1e999"),
	}})
	if err != nil {
		t.Fatal(err)
	}

	r := &controller.Reconcile{}
	r.Kind, r.Last, r.Absence = &pods, last, telemetry.Deleted
	for _, finalizer := range []string{"", "example.com/x"} {
		o := settings{}.options()
		o.Finalizer = finalizer
		if _, err := New(o).buildRequest(t.Context(), r, nil); (err != nil) != (finalizer != "") {
			t.Errorf("finalizer %q: error %v", finalizer, err)
		}
	}
}

func TestStop_runsWaitingDeletionsOrNamesThem(t *testing.T) {
	for grace, wantLeft := range map[time.Duration]int{time.Minute: 0, 2500 * time.Millisecond: 7} {
		synctest.Test(t, func(t *testing.T) {
			w := begin(t, settings{Workers: 1, Grace: grace},
				func(ctx context.Context, r *hook.Request) (hook.Result, error) {
					if r.Type == watch.EventDeleted {
						time.Sleep(time.Second)
					}
					return hook.Result{}, nil
				})

			w.synced()
			for i := range 10 {
				w.set(pods, fmt.Sprint("p", i))
			}
			w.expectRuns(10)

			// Each deletion takes a second, so three of them begin within 2.5 s. The
			// new object gets no run, however long the grace period is.
			for i := range 10 {
				w.remove(pods, fmt.Sprint("p", i))
			}
			w.set(pods, "never")
			if s := w.end(); len(w.left) != wantLeft || s.NotRun != wantLeft+1 {
				t.Errorf("--grace %v: left %v, summary %+v; want %d left", grace, w.left, s, wantLeft)
			}
		})
	}
}
