package engine

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/testing/testenv"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

func alwaysFails(context.Context, *hook.Request) (hook.Result, error) { return hook.Result{}, errWrong }

func TestState_keepsParkedKeysAndFailuresOverARestart(t *testing.T) {
	var kept *State
	options := settings{
		MaxTries: 5,
		Backoff:  workqueue.Backoff{Base: time.Hour, Max: 100 * time.Hour},
		Save:     func(s *State) error { kept = s; return nil },
	}

	synctest.Test(t, func(t *testing.T) {
		w := begin(t, options, func(_ context.Context, r *hook.Request) (hook.Result, error) {
			if r.Key.Name != "fails" {
				return hook.Result{}, &hook.ParkError{Reason: "no"}
			}
			return hook.Result{}, errWrong
		})

		for _, name := range []string{"fails", "parked", "changes", "goes"} {
			w.set(pods, name)
		}
		synctest.Wait()
		w.set(pods, "fails")
		w.expectRuns(5)

		synctest.Sleep(2 * time.Second)
		if kept == nil || len(kept.Keys) != 4 {
			t.Fatalf("after two seconds the saved state is %+v; want a parked and a failing key", kept)
		}
		w.end()
	})

	// After the restart, "fails" goes on with its third try and "parked" stays
	// parked. "goes" was deleted in the meantime.
	options.State = kept
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, options, alwaysFails)
		w.version = 1
		w.deliver(pods, "parked", watch.CauseInitial) // version 2, as before the restart
		w.deliver(pods, "changes", watch.CauseInitial)
		w.version = 9
		w.remove(pods, "changes")
		w.deliver(pods, "fails", watch.CauseInitial)
		w.synced()
		synctest.Wait()

		var requests []string
		for _, r := range w.requests() {
			requests = append(requests, describe(r))
		}
		joined := strings.Join(requests, "; ")
		if !strings.Contains(joined, "pods/default/fails #3") || strings.Contains(joined, "parked") {
			t.Errorf("run: %s", joined)
		}
		for _, r := range w.outcomes() {
			if r.Key.Name == "fails" && r.Next != 4*time.Hour {
				t.Errorf("the next try comes in %s; want the backoff continued, 4h", r.Next)
			}
		}
		w.end()
	})

	for _, k := range kept.Keys {
		if k.Name == "goes" {
			t.Error("the state of a deleted object is kept")
		}
	}
	isStillParked := func(k SavedKey) bool { return k.Name == "parked" && !k.Parked.IsZero() }
	if !slices.ContainsFunc(kept.Keys, isStillParked) {
		t.Error("the parked key is not parked after the restart")
	}
}

func TestState_keepsKeysThatNeedAChangeOverARestart(t *testing.T) {
	parked := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	kept := &State{Keys: []SavedKey{
		{
			Resource: "pods", Namespace: "default", Name: "fails", ResourceVersion: "7",
			Tries: 2, Failures: 2, Error: "no",
		},
		{
			Resource: "pods", Namespace: "default", Name: "parked", ResourceVersion: "2",
			Tries: 1, Failures: 1, Error: "no", Parked: parked,
		},
	}}
	options := settings{
		On:    map[watch.EventType]bool{watch.EventModified: true},
		State: kept,
		Save:  func(s *State) error { kept = s; return nil },
	}

	synctest.Test(t, func(t *testing.T) {
		w := begin(t, options, nil)
		w.deliver(pods, "fails", watch.CauseInitial)
		w.deliver(pods, "parked", watch.CauseInitial)
		w.deliver(pods, "well", watch.CauseInitial)
		w.synced()
		expectRequests(t, w.expectRuns(1), "ADDED pods/default/fails #3 [ADDED initial 1]")
		if s := w.end(); len(s.ParkedKeys) != 1 || s.ParkedKeys[0].Parked != parked {
			t.Errorf("summary %+v; want one that is still parked", s)
		}
	})

	if len(kept.Keys) != 1 || kept.Keys[0].Name != "parked" {
		t.Errorf("kept %+v; want only the parked key", kept.Keys)
	}
}

func TestState_keepsARunThatAStopHasInterrupted(t *testing.T) {
	saved := SavedKey{Resource: "pods", Namespace: "default", Name: "a", ResourceVersion: "1", Tries: 1}
	parked := saved
	parked.Parked = time.Unix(1, 0)

	for name, keys := range map[string][]SavedKey{
		"a first run":           nil,
		"a retry":               {saved},
		"a run of a parked key": {parked},
	} {
		t.Run(name, func(t *testing.T) {
			options := settings{
				On:    map[watch.EventType]bool{watch.EventModified: true}, // an existing object causes no run
				State: &State{Keys: keys},
			}
			options.Save = func(s *State) error { options.State = s; return nil }

			synctest.Test(t, func(t *testing.T) {
				w := begin(t, options, func(ctx context.Context, _ *hook.Request) (hook.Result, error) {
					<-ctx.Done()
					return hook.Result{}, context.Cause(ctx)
				})
				w.deliver(pods, "a", watch.CauseInitial)
				w.synced()
				w.set(pods, "a")
				w.expectRuns(1)
				if s := w.end(); s.Interrupted != 1 {
					t.Errorf("summary %+v; want 1 interrupted", s)
				}
			})

			synctest.Test(t, func(t *testing.T) {
				w := begin(t, options, nil)
				w.deliver(pods, "a", watch.CauseInitial)
				w.synced()
				synctest.Wait()
				if s := w.end(); s.Done != 1 || len(options.State.Keys) != 0 {
					t.Errorf("summary %+v, state %+v; want 1 done, and nothing kept", s, options.State)
				}
			})
		})
	}
}

func TestState_wakesAParkedObjectThatChangedDuringAPassOfOnce(t *testing.T) {
	// This keeps the program's spec and its entry, and adds a field that nobody owns.
	withoutTrace := by("hark-run", "2000-01-01T00:00:00Z")
	withoutTrace["spec"] = 1
	withoutTrace["data"] = "fixed"

	for name, tc := range map[string]struct {
		delay  time.Duration // from the end of the object's run to the change
		fields map[string]any
		wakes  bool
	}{
		"a change by somebody else":    {delay: time.Second, wakes: true},
		"a change that --when rejects": {delay: time.Second, fields: map[string]any{"spec": "rejected"}},
		"a write by the program":       {delay: time.Second, fields: by("hark-run", "2000-01-01T00:00:01Z")},
		"a change just after the run":  {delay: time.Millisecond, wakes: true},
		"a change during the run":      {delay: -time.Millisecond, wakes: true},
		"a write during the run":       {delay: -time.Millisecond, fields: by("hark-run", "2000-01-01T00:00:01Z")},

		"a second write within a second":              {delay: time.Second, fields: by("hark-run", "2000-01-01T00:00:00Z")},
		"a change that leaves no trace after a write": {delay: time.Second, fields: withoutTrace, wakes: true},
	} {
		t.Run(name, func(t *testing.T) {
			options := settings{Once: true, Workers: 2}
			options.When = func(object, _ map[string]any) (bool, error) { return object["spec"] != "rejected", nil }
			options.Save = func(s *State) error { options.State = s; return nil }

			// "slow" keeps the first pass going while "a" changes.
			synctest.Test(t, func(t *testing.T) {
				w := begin(t, options, func(_ context.Context, r *hook.Request) (hook.Result, error) {
					if r.Key.Name == "a" {
						time.Sleep(time.Second)
						return hook.Result{}, &hook.ParkError{Reason: "no"}
					}
					time.Sleep(time.Minute)
					return hook.Result{}, nil
				})
				w.deliver(pods, "a", watch.CauseInitial, by("hark-run", "2000-01-01T00:00:00Z"))
				w.deliver(pods, "slow", watch.CauseInitial)
				w.synced()
				time.Sleep(time.Second + tc.delay)
				w.set(pods, "a", tc.fields)
				w.finished()
				w.expectRuns(2)
			})

			synctest.Test(t, func(t *testing.T) {
				w := begin(t, options, nil)
				w.version = 2
				w.deliver(pods, "a", watch.CauseInitial) // version 3, as after the change
				w.synced()
				if s := w.finished(); s.Clean() != tc.wakes || (s.Done == 1) != tc.wakes {
					t.Errorf("the next pass ends with %+v; want a run: %t", s, tc.wakes)
				}
			})
		})
	}
}

func TestState_keepsAnObjectParkedWhoseRunHasSeenItsChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Once: true, Workers: 1}, slowlyParks)
		w.deliver(pods, "a", watch.CauseInitial)
		w.deliver(pods, "b", watch.CauseInitial)
		w.synced()
		first := w.expectRuns(1)[0].Key.Name

		w.set(pods, map[string]string{"a": "b", "b": "a"}[first])
		w.finished()
		if kept := w.engine.Failures(); len(kept) != 2 || slices.ContainsFunc(kept, Failure.onlyRequestsRun) {
			t.Errorf("kept %+v; want two parked keys", kept)
		}
	})
}

func slowlyParks(context.Context, *hook.Request) (hook.Result, error) {
	time.Sleep(time.Minute)
	return hook.Result{}, &hook.ParkError{Reason: "no"}
}

func TestState_wakesAParkedObjectWhoseRelatedObjectChangedDuringItsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, follow := newRelating(t, settings{Once: true, Relations: []Relation{Owned}})
		f.does(slowlyParks)
		f.do(f.server.Create(t.Context(), selectedMap("a")))
		follow()
		time.Sleep(time.Second)

		f.do(f.server.Create(t.Context(), childOf(f.expectRuns(1)[0], "fix")))
		f.finished()
		if kept := f.engine.Failures(); len(kept) != 1 || !kept[0].onlyRequestsRun() {
			t.Errorf("kept %+v; want a key that runs in the next pass", kept)
		}
	})
}

func TestState_countsNoFailureForAWokenObjectThatLeavesBeforeItsTurn(t *testing.T) {
	// "a" has changed since it was parked. "b" is newer, and takes the only worker.
	options := settings{Workers: 1, State: &State{Keys: []SavedKey{{
		Resource: "configmaps", Namespace: "default", Name: "a", ResourceVersion: "0",
		Tries: 1, Parked: time.Unix(1, 0),
	}}}}
	slow := func(context.Context, *hook.Request) (hook.Result, error) {
		time.Sleep(time.Minute)
		return hook.Result{}, nil
	}

	for name, startAndLeave := range map[string]func(*testing.T) *world{
		"the selector": func(t *testing.T) *world {
			f := beginSelecting(t, options, slow, selectedMap("a"), selectedMap("b"))
			f.expectRuns(1)
			f.change("a", unselect)
			return f.world
		},
		"with its namespace": func(t *testing.T) *world {
			f := beginScoping(t, options, slow)
			f.scope.Set(nil)
			time.Sleep(time.Second)
			f.do(f.server.Create(t.Context(), selectedMap("a")))
			f.do(f.server.Create(t.Context(), selectedMap("b")))
			f.scope.Set(tenants)
			time.Sleep(time.Second)
			f.scope.Set(nil)
			return f.world
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := startAndLeave(t)
				time.Sleep(time.Hour)
				if s := w.end(); !s.Clean() {
					t.Errorf("summary %+v; want nothing undone", s)
				}
			})
		})
	}
}

func TestRetryParked_runsObjectsThatHaveNotChanged(t *testing.T) {
	var kept *State
	options := settings{
		On: map[watch.EventType]bool{watch.EventModified: true}, // an existing object causes no run
		State: &State{Keys: []SavedKey{{
			Resource: "pods", Namespace: "default", Name: "a", ResourceVersion: "1",
			Tries: 5, Failures: 5, Parked: time.Unix(1, 0),
		}}},
		Save: func(s *State) error { kept = s; return nil },
	}
	options.State.RetryParked()

	synctest.Test(t, func(t *testing.T) {
		w := begin(t, options, nil)
		w.deliver(pods, "a", watch.CauseInitial)
		w.synced()
		expectRequests(t, w.expectRuns(1), "ADDED pods/default/a #1 [ADDED initial 1]")
		if s := w.end(); !s.Clean() || s.Done != 1 {
			t.Errorf("summary %+v; want 1 done", s)
		}
	})

	if len(kept.Keys) != 0 {
		t.Errorf("kept %+v; want nothing", kept.Keys)
	}
}

func TestLockState_refusesASecondProcess(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	unlock, err := LockState(path)
	if err != nil {
		t.Fatal(err)
	}

	_, err = LockState(path)
	if used, ok := errors.AsType[*InUseError](err); !ok || used.Process != strconv.Itoa(os.Getpid()) {
		t.Errorf("second lock: %v; want that this process uses it", err)
	}

	unlock()
	unlock, err = LockState(path)
	if err != nil {
		t.Fatalf("after unlock: %v", err)
	}
	unlock()
}

func TestSave_isReportedAndRetriedAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		saves, complaints := 0, 0
		full := errors.New("no space left")
		w := begin(t, settings{
			Save:        func(*State) error { saves++; return full },
			OnSaveError: func(error) { complaints++ },
		}, alwaysFails)

		w.set(pods, "a")
		time.Sleep(10 * time.Second)
		w.end()

		// The error of the last save is returned by Run, and not passed to
		// OnSaveError.
		if w.err == nil || complaints < 5 || saves != complaints+1 {
			t.Errorf("error %v, %d saves, %d complaints", w.err, saves, complaints)
		}
	})
}

func TestReadState_readsWhatWriteStateWrote(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	if s, err := ReadState(path); err != nil || len(s.Keys) != 0 {
		t.Errorf("no file: %+v, %v; want an empty state", s, err)
	}

	want := &State{
		Scope: &Scope{Cluster: "https://127.0.0.1:1", Types: "pods,nodes", Selector: "a=b"},
		Keys: []SavedKey{
			{
				Resource: "pods", Namespace: "default", Name: "a", ResourceVersion: "7",
				Tries: 3, Failures: 2, Error: "no\n\"x\"", Parked: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
			},
			{Resource: "nodes", Name: "b", Tries: 1},
		},
	}
	for range 2 { // the second time over the first file
		if err := WriteState(path, want); err != nil {
			t.Fatal(err)
		}
	}

	got, err := ReadState(path)
	if d := cmp.Diff(want, got); d != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, d)
	}
	if files, err := os.ReadDir(filepath.Dir(path)); err != nil || len(files) != 1 {
		t.Errorf("%d files are left, %v; want only the state file", len(files), err)
	}
}

func TestWriteState_keepsALinkToTheFile(t *testing.T) {
	testenv.NeedsSymlinks(t)
	dir := t.TempDir()
	link := filepath.Join(dir, "link")
	if err := os.Symlink("state", link); err != nil {
		t.Fatal(err)
	}

	for range 2 { // the file does not exist at first
		if err := WriteState(link, &State{}); err != nil {
			t.Fatal(err)
		}
	}

	if to, err := os.Readlink(link); err != nil || to != "state" {
		t.Errorf("the link leads to %q, %v; want it as it was", to, err)
	}
	if _, err := os.Stat(filepath.Join(dir, "state")); err != nil {
		t.Error(err)
	}
}

func TestReadState_rejectsADevice(t *testing.T) {
	if _, err := ReadState(os.DevNull); !errors.Is(err, ErrNoState) {
		t.Errorf("%v; want ErrNoState", err)
	}
}

func TestParseState_rejectsInvalidFiles(t *testing.T) {
	for _, content := range []string{
		"{]",
		`{"schema":"other"}`,
		`{"keys":[]}`,
		`{"schema":"` + stateSchema + `","keys":[{}]}`,
		"a diary",
	} {
		if _, err := parseState([]byte(content)); !errors.Is(err, ErrNoState) {
			t.Errorf("%s: %v; want ErrNoState", content, err)
		}
	}
}

func TestParseState_rejectsAResourceThatNoObjectHas(t *testing.T) {
	for resource, isValid := range map[string]bool{
		"configmaps": true, "s3-buckets.v2.example.com": true,
		"ConfigMaps": false, "configmaps.": false, " configmaps ": false, "ｐｏｄｓ": false,
	} {
		content := `{"schema":"` + stateSchema + `","keys":[{"resource":"` + resource + `","name":"a"}]}`
		_, err := parseState([]byte(content))
		isRefused := errors.Is(err, ErrNoState) && strings.Contains(err.Error(), resource)
		if isRefused == isValid {
			t.Errorf("%q: %v", resource, err)
		}
	}
}

func FuzzAStateFileNeverPanics(f *testing.F) {
	f.Add([]byte(`{"schema":"` + stateSchema +
		`","keys":[{"resource":"pods","name":"a","tries":1,"parked":"2026-01-02T03:04:05Z"}]}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		s, err := parseState(content)
		if (err == nil) != (s != nil) {
			t.Fatalf("%v, %v", s, err)
		}
		if err != nil {
			return
		}

		path := filepath.Join(t.TempDir(), "state")
		if err := WriteState(path, s); err != nil {
			t.Skip(err) // JSON cannot encode such a time
		}
		if _, err := ReadState(path); err != nil {
			t.Errorf("the written state cannot be read: %v", err)
		}
	})
}

func TestClip_keepsWholeCharacters(t *testing.T) {
	if got := truncate(strings.Repeat("错", 1000)); !utf8.ValidString(got) || len(got) < maxError-3 {
		t.Errorf("%d bytes that end in %q", len(got), got[len(got)-5:])
	}
}

func TestState_doesNotPassAFailedDeletionToANewObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{On: map[watch.EventType]bool{watch.EventDeleted: true}}, alwaysFails)
		w.set(pods, "a")
		w.remove(pods, "a")
		w.set(pods, "a")
		w.set(pods, "b")
		w.expectRuns(1)

		if kept := w.engine.Failures(); len(kept) != 0 {
			t.Errorf("kept %+v", kept)
		}
		if w.engine.Requeue(controller.Key{Resource: "pods", Key: keyOf("b")}) == nil {
			t.Error("a program for deletions can be run for a living object")
		}
	})
}

func TestState_wakesAParkedObjectThatWasUpdatedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{
			On: map[watch.EventType]bool{watch.EventModified: true},
			State: &State{Keys: []SavedKey{
				{Resource: "pods", Namespace: "default", Name: "a", ResourceVersion: "0", Parked: time.Unix(1, 0)},
			}},
		}, nil)
		w.deliver(pods, "a", watch.CauseInitial)
		w.expectRuns(1)
	})
}
