package dropin_test

// These tests follow the documentation of client-go's SharedIndexInformer,
// ResourceEventHandler, Indexer and TransformFunc. Each runs on client-go too,
// so client-go decides what is right.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/informers"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestInformer_runsOnce(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		w.Put("a=1")
		i := w.Informer
		i.GetController().RunWithContext(w.Context()) // does nothing
		contract.Expect(w, "[] false false false",
			w.Cached(), i.HasSynced(), cache.IsDone(i.HasSyncedChecker()), i.IsStopped(),
			i.LastSyncResourceVersion())

		stop := w.Start()
		i.RunWithContext(w.Context()) // returns at once
		contract.Expect(w, "[a=1] true true false",
			w.Cached(), i.HasSynced(), cache.IsDone(i.HasSyncedChecker()), i.IsStopped())
		contract.Expect(w, "informer has already started", i.SetTransform(nil))
		contract.Expect(w, "informer has already started", i.SetWatchErrorHandler(nil))

		stop()
		w.Put("b=1")
		i.RunWithContext(w.Context())
		contract.Expect(w, "[a=1] true true", w.Cached(), i.HasSynced(), i.IsStopped())
		_, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{})
		contract.Expect(w,
			"handler {<nil> <nil> <nil>} was not added to shared informer because it has stopped already", err)
		contract.Expect(w, "indexer was not added because it has stopped already", i.AddIndexers(byLetter))
	})
}

func TestInformer_holdsAnExactCopy(t *testing.T) {
	contract.OnBoth(t, contract.Backends, func(w *contract.World) {
		w.Put("listed=1")
		w.Start()
		w.Put("watched=1")
		rig.Settle(5 * time.Minute)
		heaptest.Collect() // frees the values that arrived, so that reads must decode the stored form

		for _, name := range []string{"listed", "watched"} {
			want, _ := w.Client.CoreV1().ConfigMaps("default").Get(w.Context(), name, metav1.GetOptions{})
			got, err := w.Lister.ConfigMaps("default").Get(name)
			contract.Expect(w, "<nil>", err, cmp.Diff(want, got))
		}
	})
}

func TestInformer_reportsTheVersionOfADeletion(t *testing.T) {
	contract.OnEachClient(t, contract.Servers, func(w *contract.World) {
		var versions contract.Record
		w.Add(cache.ResourceEventHandlerFuncs{
			DeleteFunc: func(obj any) { versions.Add("%s", obj.(metav1.Object).GetResourceVersion()) },
		})
		w.Put("a=1")
		w.Start()

		w.Delete("a")
		contract.Expect(w, fmt.Sprintf("[%d] %[1]d %[1]d", w.Server.Version()),
			versions.Take(), w.Informer.LastSyncResourceVersion(), w.Store.LastStoreSyncResourceVersion())
	})
}

func TestInformer_catchesUpAfterAnOutage(t *testing.T) {
	contract.OnEachClient(t, contract.Servers, func(w *contract.World) {
		w.Put("changed=1", "gone=1", "recreated=1", "same=1")
		events := w.Handle()
		w.Start()
		events.Take()

		// The compaction discards these events, so the informer has to relist.
		lift := w.Server.Inject(harktest.Fault{Code: 503})
		w.Server.CloseWatches()
		rig.Must(w, w.Server.Drop(contract.Object("gone"), contract.Object("recreated")))
		rig.Must(w, w.Server.Update(w.Context(), contract.Object("changed=2")))
		rig.Must(w, w.Server.Put(contract.Object("new=2"), contract.Object("recreated=2")))
		w.Server.Compact()
		rig.Settle(5 * time.Minute)
		contract.Expect(w, "true [changed=1 gone=1 recreated=1 same=1]", w.Informer.HasSynced(), w.Cached())

		lift()
		rig.Settle(2 * time.Minute)
		contract.Expect(w, "[changed=2 new=2 recreated=2 same=1]", w.Cached())

		// client-go delivers a streaming list in a random order (difference: order).
		contract.Expect(w, "[add:new=2 changed=1>changed=2 delete:tombstone(default/gone,gone=1) "+
			"recreated=1>recreated=2 same=1>same=1]", contract.Sorted(events.Take()))
	})
}

func TestInformer_callsTheLastHandlerOfWatchErrorsAndRetries(t *testing.T) {
	// Without a verb, all requests fail. If only watches do, a list still syncs
	// the informer.
	for _, verb := range []string{"", "watch"} {
		contract.OnEachClient(t, contract.Servers, func(w *contract.World) {
			var calls contract.Record
			rig.Must(w, w.Informer.SetWatchErrorHandler(
				func(*cache.Reflector, error) { calls.Add("replaced") }))
			rig.Must(w, w.Informer.SetWatchErrorHandlerWithContext(
				func(_ context.Context, r *cache.Reflector, err error) {
					calls.Add("%s %s", r.TypeDescription(), apierrors.ReasonForError(err))
				},
			))

			lift := w.Server.Inject(harktest.Fault{Verb: verb, Code: 403})
			stop := w.Start()

			description := fmt.Sprintf("%T", w.Convert(contract.Object("a")))
			if w.ClientType == contract.DynamicClient {
				description = contract.ConfigMaps.String()
			}
			contract.Expect(w, fmt.Sprintf("[%s Forbidden] %t", description, verb == "watch"),
				calls.Take(), w.Informer.HasSynced())

			// The ordinary end of a watch is not an error.
			lift()
			rig.Settle(time.Minute)
			w.Server.CloseWatches()
			rig.Settle(time.Minute)
			stop()
			contract.Expect(w, "[] true", calls.Take(), w.Informer.HasSynced())
		})
	}
}

func TestWatchErrorHandler_learnsTheLastVersionFromItsReflector(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		var versions contract.Record
		rig.Must(w, w.Informer.SetWatchErrorHandler(func(r *cache.Reflector, _ error) {
			versions.Add("%q", r.LastSyncResourceVersion())
		}))
		lift := w.Server.Inject(harktest.Fault{Code: 403})
		w.Start()
		contract.Expect(w, `[""]`, versions.Take())

		lift()
		rig.Settle(time.Minute)
		w.Put("a=1")
		rig.Settle(time.Second)
		w.Server.Inject(harktest.Fault{Code: 403})
		w.Server.CloseWatches()
		contract.Expect(w, fmt.Sprintf(`["%d"]`, w.Server.Version()), versions.Take())
	})
}

func TestInformer_asksAFakeOnlyForOneListAndOneWatch(t *testing.T) {
	contract.OnEachClient(t, contract.Fakes[:1], func(w *contract.World) {
		w.Logged.Take() // ListWatch cannot tell a fake from a wrapper, so it logs a line.
		w.Start()
		rig.Settle(24 * time.Hour)
		contract.Expect(w, "2 []", len(w.Fake.Actions()), w.Logged.Take())
	})
}

func TestInformer_believesAFakeWatcher(t *testing.T) {
	contract.OnEachClient(t, contract.Fakes[:1], func(w *contract.World) {
		watcher := watch.NewFake()
		w.Fake.PrependWatchReactor("*", clienttesting.DefaultWatchReactor(watcher, nil))
		events := w.Handle()
		stop := w.Start()

		// Whether a handler gets an addition or an update depends on the store, not
		// on the type of the event. An object of another Go type is dropped.
		watcher.Modify(w.Convert(contract.Object("a=1")))
		watcher.Add(w.Convert(contract.Object("a=2")))
		watcher.Modify(w.Convert(contract.Object("a=2")))
		watcher.Add(&corev1.Secret{})
		watcher.Delete(w.Convert(contract.Object("a=3")))
		contract.Expect(w, "[add:a=1 a=1>a=2 a=2>a=2 delete:a=3]", events.Take())

		watcher.Delete(w.Convert(contract.Object("unknown=1")))
		contract.Expect(w, "[delete:unknown=1]", events.Take())

		stop()
		contract.Expect(w, "true", watcher.IsStopped())
	})
}

func TestNewSharedIndexInformer_storesWhatTheListerWatcherReturns(t *testing.T) {
	contract.OnBoth(t, contract.Backends, func(w *contract.World) {
		api := w.Client.CoreV1().ConfigMaps("")
		lw := cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				return api.List(ctx, o)
			},
			WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
				all, err := api.Watch(ctx, o)
				if err != nil {
					return nil, err
				}
				return watch.Filter(all, func(e watch.Event) (watch.Event, bool) {
					return e, e.Type != watch.Error && contract.Show(e.Object) != "hidden=1"
				}), nil
			},
		}, w.Client)

		newInformer := cache.NewSharedIndexInformer
		if w.IsHark {
			newInformer = clientgo.NewSharedIndexInformer
		}
		informer := newInformer(lw, &corev1.ConfigMap{}, 0, byLetter)

		w.Put("a=1")
		go informer.Run(w.Context().Done())
		synctest.Wait()

		w.Put("hidden=1", "b=1")
		synctest.Wait()
		contract.Expect(w, "[a=1 b=1]", contract.ShowAll(informer.GetIndexer().ByIndex("letter", "1")))
	})
}

func TestHandler_getsEachChangeInOrderAtItsOwnPace(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		w.Put("a=1")
		slow := &contract.Record{Pause: time.Second}
		w.Add(slow)
		quick := w.Handle()
		w.Start()

		w.Put("a=2", "a=3")
		w.Delete("a")
		w.Put("a=4")
		contract.Expect(w, "[initial:a=1 a=1>a=2 a=2>a=3 delete:a=3 add:a=4] [a=4]", quick.Take(), w.Cached())

		time.Sleep(2 * time.Second)
		contract.Expect(w, "[initial:a=1 a=1>a=2]", slow.Take())

		time.Sleep(3 * time.Second)
		contract.Expect(w, "[a=2>a=3 delete:a=3 add:a=4]", slow.Take())
	})
}

func TestHandler_runsAfterTheIndexesHaveChanged(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		var seen contract.Record
		read := func(any) { seen.Add("%v", contract.ShowAll(w.GenericLister().List(labels.Everything()))) }
		w.Add(cache.ResourceEventHandlerFuncs{AddFunc: read, DeleteFunc: read})
		w.Start()

		w.Put("a=1")
		contract.Expect(w, "[[a=1]]", seen.Take())

		w.Delete("a")
		contract.Expect(w, "[[]]", seen.Take())
	})
}

func TestHandler_isSyncedAfterItsInitialList(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		w.Put("a=1", "b=1")
		early := w.Add(&contract.Record{Pause: time.Second})
		contract.Expect(w, "false", early.HasSynced())

		w.Start()
		events := &contract.Record{Pause: time.Second}
		late := w.Add(events)
		w.Put("c=1")

		// Each handler needs two seconds for the two objects of its initial list.
		rig.Settle(time.Second)
		contract.Expect(w, "true false false false",
			w.Informer.HasSynced(), early.HasSynced(),
			late.HasSynced(), cache.IsDone(late.HasSyncedChecker()))

		rig.Settle(time.Second)
		contract.Expect(w, "true true true",
			early.HasSynced(), late.HasSynced(), cache.IsDone(late.HasSyncedChecker()))

		time.Sleep(time.Second)
		contract.Expect(w, "[add:c=1 initial:a=1 initial:b=1]", contract.Sorted(events.Take()))
	})
}

func TestHandler_canRemoveItselfAndAddAnother(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		var events contract.Record
		var own cache.ResourceEventHandlerRegistration
		own = w.Add(cache.ResourceEventHandlerFuncs{AddFunc: func(any) {
			contract.Expect(w, "<nil> <nil>",
				w.Informer.RemoveEventHandler(own), w.Informer.RemoveEventHandler(own))
			w.Add(&events)
		}})
		w.Start()

		w.Put("a=1")
		contract.Expect(w, "[initial:a=1]", events.Take())

		w.Put("b=1")
		contract.Expect(w, "[add:b=1] true", events.Take(), w.Informer.RemoveEventHandler(nil) != nil)
	})
}

func TestHandler_endsBeforeRunReturns(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		w.Put("a=1")
		events := &contract.Record{Pause: time.Minute}
		w.Add(events)
		stop := w.Start()
		stop()
		contract.Expect(w, "[initial:a=1]", events.Take())
	})
}

func TestHandler_getsResyncsAtItsPeriod(t *testing.T) {
	for _, c := range []struct {
		informer time.Duration
		handler  *time.Duration
		want     string // in 13 s
	}{
		{3 * time.Second, nil, "4"},
		{3 * time.Second, new(time.Duration(0)), "0"},
		{3 * time.Second, new(6 * time.Second), "2"},
		// A period is at least a second.
		{3 * time.Second, new(time.Millisecond), "13"},
		// If the informer has no period, its handlers get no resyncs.
		{0, new(time.Second), "0"},
	} {
		contract.OnEachClient(t, contract.Plain, func(w *contract.World) {
			w.Build("", nil, informers.WithCustomResyncConfig(
				map[metav1.Object]time.Duration{&corev1.ConfigMap{}: c.informer}))
			var events contract.Record
			_, err := w.Informer.AddEventHandlerWithOptions(&events,
				cache.HandlerOptions{ResyncPeriod: c.handler})
			rig.Must(w, err)
			w.Put("a=1")
			w.Start()

			w.Server.ForgetRequests()
			time.Sleep(13 * time.Second)
			contract.Expect(w, c.want+" []", events.TakeCount("a=1>a=1"), w.Server.Requests())
		})
	}
}

// byLetter indexes an object under each letter of its label v.
var byLetter = cache.Indexers{"letter": func(obj any) ([]string, error) {
	return strings.Split(obj.(metav1.Object).GetLabels()["v"], ""), nil
}}

func TestIndexer_findsObjects(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		w.Put("a=xyx", "b=q", "gone=r", "none=")
		w.Start()
		s := w.Store
		rig.Must(w, w.Informer.AddIndexers(byLetter))
		w.Put("b=y", "kube-system/c=z")
		w.Delete("gone")
		synctest.Wait()

		contract.Expect(w, "[default/a default/b default/none kube-system/c]", contract.Sorted(s.ListKeys()))
		contract.Expect(w, "[a=xyx] []",
			contract.ShowAll(s.ByIndex("letter", "x")),
			contract.ShowAll(s.ByIndex("letter", "q")))
		contract.Expect(w, "[a=xyx b=y] []",
			contract.ShowAll(s.Index("letter", contract.Object("o=xy"))),
			contract.ShowAll(s.Index("letter", contract.Object("o="))))
		contract.Expect(w, "[default/a default/b] <nil>", fmt.Sprint(s.IndexKeys("letter", "y")))
		contract.Expect(w, "[x y z] []",
			contract.Sorted(s.ListIndexFuncValues("letter")), s.ListIndexFuncValues("other"))

		contract.Expect(w, "indexer conflict: map[letter:{}] 2", s.AddIndexers(byLetter), len(s.GetIndexers()))
		contract.Expect(w, "Index with name other does not exist", contract.ShowAll(s.ByIndex("other", "x")))
		contract.Expect(w, "Index with name other does not exist",
			contract.ShowAll(s.Index("other", contract.Object("o"))))

		for _, key := range []any{
			contract.Object("b"),
			cache.ExplicitKey("default/b"),
			cache.DeletedFinalStateUnknown{Key: "default/b"},
		} {
			found, exists, err := w.Informer.GetStore().Get(key)
			contract.Expect(w, "b=y true <nil>", contract.Show(found), exists, err)
		}
		for _, key := range []string{"", "b", "/b", "default/", "default/b/"} {
			contract.Expect(w, "<nil> false <nil>", fmt.Sprint(s.GetByKey(key)))
		}

		_, _, err := s.Get(7)
		contract.Expect(w, "true", errors.As(err, new(cache.KeyError)))
	})
}

// Some programs pick the first object of a list, and rely on getting to all of them.
func TestIndexer_variesTheOrderOfAList(t *testing.T) {
	contract.OnBoth(t, contract.Plain[:1], func(w *contract.World) {
		w.Put("a=1", "b=1", "c=1")
		w.Start()

		ofAll, ofNamespace := map[string]bool{}, map[string]bool{}
		for range 500 {
			ofAll[contract.Show(w.Store.List()[0])] = true
			found, err := w.Lister.ConfigMaps("default").List(labels.Everything())
			rig.Must(w, err)
			ofNamespace[found[0].Name] = true
		}
		contract.Expect(w, "3 3", len(ofAll), len(ofNamespace))
	})
}

func TestIndexer_canBeFilledByATest(t *testing.T) {
	for _, isRunning := range []bool{false, true} {
		contract.OnEachClient(t, contract.Fakes[:1], func(w *contract.World) {
			s := w.Store
			events := w.Handle()
			if isRunning {
				w.Start()
			}

			a := contract.Object("a=x")
			rig.Must(w, errors.Join(
				s.AddIndexers(byLetter),
				s.Add(a),
				s.Update(contract.Object("b=y")),
				s.Add(contract.Object("b=x")),
				s.Resync(),
			))
			found, _ := w.GenericLister().Get("a")
			contract.Expect(w, "true [a=x b=x]", found == a, contract.ShowAll(s.ByIndex("letter", "x")))

			rig.Must(w, errors.Join(
				s.Update(contract.Object("a=y")),
				s.Delete(contract.Object("b")),
				s.Delete(contract.Object("unknown")),
			))
			contract.Expect(w, "[a=y] [a=y]", w.Cached(), contract.ShowAll(s.ByIndex("letter", "y")))

			rig.Must(w, s.Replace([]any{contract.Object("/c=z")}, "7"))
			contract.Expect(w, "[c] [z] 7",
				s.ListKeys(), s.ListIndexFuncValues("letter"), s.LastStoreSyncResourceVersion())

			s.Bookmark("8")
			contract.Expect(w, "8 [] true",
				s.LastStoreSyncResourceVersion(), events.Take(), errors.As(s.Add(7), new(cache.KeyError)))
		})
	}
}

// The tests of sample-controller put their objects into both the fake and the
// indexer, and then start the factory.
func TestIndexer_isReplacedByTheFirstList(t *testing.T) {
	contract.OnEachClient(t, contract.Fakes, func(w *contract.World) {
		w.Put("a=2")
		rig.Must(w, errors.Join(w.Store.Add(contract.Object("a=1")), w.Store.Add(contract.Object("b=1"))))
		events := new(contract.Record)
		registration := w.Add(events)

		w.Start()
		contract.Expect(w, "[a=2] true", w.Cached(), registration.HasSynced())
		contract.Expect(w, "[a=1>a=2 delete:tombstone(default/b,b=1)]", contract.Sorted(events.Take()))
	})
}

func TestTransform_seesEachObjectFirstAndOnce(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		w.Build("", nil, informers.WithTransform(contract.AppendT))
		rig.Must(w, w.Informer.AddIndexers(byLetter))
		events := w.Handle()
		w.Start()

		w.Put("a=1", "a=2")
		rig.Settle(contract.ResyncPeriod)
		contract.Expect(w, "[add:a=1t a=1t>a=2t a=2t>a=2t] [a=2t]",
			events.Take(), contract.ShowAll(w.Store.ByIndex("letter", "t")))
	})
}

func TestTransform_seesTheObjectsOfAStreamingList(t *testing.T) {
	contract.OnBoth(t, contract.Plain[:1], func(w *contract.World) {
		w.Build("", nil, informers.WithTransform(contract.AppendT))
		w.Put("a=1")
		w.Start()
		contract.Expect(w, w.Differs("transform-once", "[a=1tt]", "[a=1t]"), w.Cached())
	})
}

func TestTransform_thatFailsForADeletion(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		var isBroken atomic.Bool
		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			if isBroken.Load() {
				return nil, errors.New("broken")
			}
			return obj, nil
		}))
		w.Put("a=1")
		w.Start()

		isBroken.Store(true)
		w.Delete("a")
		synctest.Wait()
		contract.Expect(w, w.Differs("failed-transform", "[a=1]", "[]"), w.Cached())
	})
}

func TestTransform_mayReturnAnotherTypeWithoutAVersion(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			o := obj.(metav1.Object)
			return &metav1.ObjectMeta{
				Namespace: o.GetNamespace(),
				Name:      o.GetName(),
				Labels:    map[string]string{"v": "t"},
			}, nil
		}))
		events := w.Handle()

		w.Put("a=1")
		w.Start()
		contract.Expect(w, "*v1.ObjectMeta", fmt.Sprintf("%T", w.Store.List()...))

		w.Put("a=2")
		w.Delete("a")
		contract.Expect(w, "[initial:a=t a=t>a=t delete:a=t] []", events.Take(), w.Cached())
	})
}

func TestTransform_failsAListButOnlyOneEventOfAWatch(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			if contract.Show(obj) == "a=bad" {
				return nil, errors.New("a bad value")
			}
			return obj, nil
		}))

		// A streaming list is a watch, so it loses only the bad object, and syncs.
		w.Put("a=bad")
		w.Start()
		rig.Settle(10 * time.Second)
		isStreamed := w.Server != nil && !w.IsOld
		contract.Expect(w, fmt.Sprint(isStreamed, true),
			w.Informer.HasSynced(), w.Logged.TakeCount("a bad value") > 0)

		w.Put("a=1")
		rig.Settle(time.Minute)
		w.Logged.Take()
		w.Put("a=bad", "b=1")
		contract.Expect(w, "true [a=1 b=1]", w.Logged.TakeCount("a bad value") > 0, w.Cached())
	})
}

// missEvents makes changes that the informer learns only from a relist.
func missEvents(w *contract.World, change func()) {
	lift := w.Server.Inject(harktest.Fault{Verb: "watch", Code: 429})
	w.Server.CloseWatches()
	synctest.Wait()
	change()
	w.Server.Compact()
	lift()
	time.Sleep(3 * time.Minute)
}

func TestRelist_deliversDeletionsFirst(t *testing.T) {
	contract.OnEachClient(t, contract.Servers, func(w *contract.World) {
		w.Put("old=1")
		events := w.Handle()
		w.Start()
		events.Take()

		missEvents(w, func() {
			rig.Must(w, w.Server.Delete(w.Context(), contract.Object("old")))
			w.Put("new=1")
		})
		contract.Expect(w, "[delete:tombstone(default/old,old=1) add:new=1]", events.Take())
	})
}

func TestRelist_deliversADeadObjectBeforeItsSuccessor(t *testing.T) {
	contract.OnEachClient(t, contract.Servers, func(w *contract.World) {
		events := w.Handle()
		w.Start()

		missEvents(w, func() {
			w.Put("z=1")
			w.Delete("z")
			w.Put("a=1")
		})
		contract.Expect(w, w.ByChoice("[add:a=1]", "[add:z=1 delete:tombstone(default/z,z=1) add:a=1]"),
			events.Take())
	})
}

func TestRelist_hidesAWrittenObjectFromTheHandlerOfItsDeletion(t *testing.T) {
	contract.OnEachClient(t, contract.Servers, func(w *contract.World) {
		w.Put("a=1", "unwritten=1")
		var found contract.Record
		w.Add(cache.ResourceEventHandlerFuncs{DeleteFunc: func(any) { found.Add("%v", w.Cached()) }})
		w.Start()

		missEvents(w, func() {
			w.Put("a=2")
			rig.Must(w, w.Server.Delete(w.Context(), contract.Object("a")))
			rig.Must(w, w.Server.Delete(w.Context(), contract.Object("unwritten")))
			rig.Must(w, w.Server.Create(w.Context(), contract.Object("b=1")))
		})
		contract.Expect(w, "[[b=1] [b=1]]", found.Take())
	})
}

func TestIndexer_takesWritesThatFollowAWriteToTheServer(t *testing.T) {
	contract.OnEachClient(t, contract.Servers, func(w *contract.World) {
		w.Put("a=1", "b=1", "c=1")
		w.Start()
		deleted, err := w.GenericLister().Get("c")
		rig.Must(w, err)
		w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})

		w.Put("a=2", "b=2")
		w.Delete("c")
		rig.Must(w, errors.Join(
			w.Store.Delete(contract.Object("a")),
			w.Store.Update(contract.Object("b=mine")),
			w.Store.Add(deleted),
		))
		contract.Expect(w, "[b=mine c=1]", w.Cached())

		w.Put("d=2")
		rig.Must(w, w.Store.Replace([]any{contract.Object("b=only")}, ""))
		contract.Expect(w, "[b=only]", w.Cached())

		// When the events arrive, they replace what was written to the store.
		rig.Settle(2 * time.Minute)
		contract.Expect(w, "[a=2 b=2 d=2]", w.Cached())
	})
}

func TestIndex_doesNotWaitForATransform(t *testing.T) {
	contract.OnEachClient(t, contract.Servers, func(w *contract.World) {
		returned := make(chan struct{})
		defer close(returned)
		rig.Must(w, w.Informer.AddIndexers(cache.Indexers{
			"none": func(any) ([]string, error) { return nil, nil },
		}))
		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			<-returned
			return obj, nil
		}))
		w.Start()

		w.Put("a=1")
		synctest.Wait()
		contract.Expect(w, "[]", contract.ShowAll(w.Store.Index("none", contract.Object("a"))))
	})
}

func TestTransform_maySpendMoreThanTheTimeoutOfAList(t *testing.T) {
	contract.OnEachClient(t, []contract.Backend{
		{Title: "old server", IsOld: true, Timeout: 10 * time.Second},
	}, func(w *contract.World) {
		for n := range 30 {
			o := contract.Object(fmt.Sprint("o", n))

			// The list must be too large for any buffer, so that its request is still
			// open while the transform runs.
			o.BinaryData = map[string][]byte{"noise": make([]byte, 50_000)}
			rand.Read(o.BinaryData["noise"])
			rig.Must(w, w.Server.Create(w.Context(), o))
		}

		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			time.Sleep(time.Second)
			return obj, nil
		}))

		w.Start()
		select {
		case <-w.Informer.HasSyncedChecker().Done():
		case <-time.After(5 * time.Minute):
			w.Error("the informer has not synced")
		}
	})
}

func TestInformer_pollsASourceThatCannotWatch(t *testing.T) {
	for _, watcher := range []clienttesting.WatchReactionFunc{
		clienttesting.DefaultWatchReactor(nil, errors.New("no watch")),
		clienttesting.DefaultWatchReactor(watch.NewEmptyWatch(), nil),
	} {
		contract.OnBoth(t, contract.Fakes[:2], func(w *contract.World) {
			client := w.Client.(*contract.FakeClientset)
			client.PrependWatchReactor("*", watcher)
			began := time.Now()
			client.PrependReactor("list", "*", func(clienttesting.Action) (bool, runtime.Object, error) {
				list := &corev1.ConfigMapList{ResourceVersion: w.Versions[0]}
				if time.Since(began) > time.Minute {
					list.Items = append(list.Items, *contract.Object("a=1"))
				}
				return true, list, nil
			})

			w.Start()
			time.Sleep(5 * time.Minute)
			contract.Expect(w, "[a=1]", w.Cached())
		})
	}
}
