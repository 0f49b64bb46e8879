package clientgo_test

// These tests follow the documentation of client-go's SharedIndexInformer, ResourceEventHandler, Indexer and
// TransformFunc. Each runs on client-go too, so client-go decides what is right.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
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
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestInformer_runsOnce(t *testing.T) {
	onEachClient(t, backends, func(w *world) {
		w.put("a=1")
		i := w.informer
		i.GetController().RunWithContext(w.Context()) // does nothing
		expect(w, "[] false false false", w.cached(), i.HasSynced(), cache.IsDone(i.HasSyncedChecker()), i.IsStopped(), i.LastSyncResourceVersion())
		stop := w.start()
		i.RunWithContext(w.Context()) // returns at once
		expect(w, "[a=1] true true false", w.cached(), i.HasSynced(), cache.IsDone(i.HasSyncedChecker()), i.IsStopped())
		expect(w, "informer has already started", i.SetTransform(nil))
		expect(w, "informer has already started", i.SetWatchErrorHandler(nil))
		stop()
		w.put("b=1")
		i.RunWithContext(w.Context())
		_, err := i.AddEventHandler(new(record))
		expect(w, "[a=1] true true true", w.cached(), i.HasSynced(), i.IsStopped(), err != nil)
		expect(w, "indexer was not added because it has stopped already", i.AddIndexers(byLetter))
	})
}

func TestInformer_holdsAnExactCopy(t *testing.T) {
	onBoth(t, backends, func(w *world) {
		w.put("listed=1")
		w.start()
		w.put("watched=1")
		rig.Settle(5 * time.Minute) // nothing stays decoded
		for _, name := range []string{"listed", "watched"} {
			want, _ := w.client.CoreV1().ConfigMaps("default").Get(w.Context(), name, metav1.GetOptions{})
			got, err := w.lister.ConfigMaps("default").Get(name)
			expect(w, "<nil>", err, cmp.Diff(want, got))
		}
	})
}

func TestInformer_reportsTheVersionOfADeletion(t *testing.T) {
	onEachClient(t, servers, func(w *world) {
		var versions record
		w.add(cache.ResourceEventHandlerFuncs{DeleteFunc: func(obj any) { versions.add("%s", obj.(metav1.Object).GetResourceVersion()) }})
		w.put("a=1")
		w.start()
		w.delete("a")
		expect(w, fmt.Sprintf("[%d] %[1]d %[1]d", w.server.Version()), versions.take(), w.informer.LastSyncResourceVersion(), w.store.LastStoreSyncResourceVersion())
	})
}

func TestInformer_catchesUpAfterAnOutage(t *testing.T) {
	onEachClient(t, servers, func(w *world) {
		w.put("changed=1", "gone=1", "recreated=1", "same=1")
		events := w.handle()
		w.start()
		events.take()
		lift := w.server.Inject(harktest.Fault{Code: 503})
		w.server.CloseWatches()
		rig.Must(w, w.server.Drop(object("gone"), object("recreated")))
		rig.Must(w, w.server.Update(w.Context(), object("changed=2")))
		rig.Must(w, w.server.Put(object("new=2"), object("recreated=2")))
		w.server.Compact()
		rig.Settle(5 * time.Minute)
		expect(w, "true [changed=1 gone=1 recreated=1 same=1]", w.informer.HasSynced(), w.cached())
		lift()
		rig.Settle(2 * time.Minute)
		expect(w, "[changed=2 new=2 recreated=2 same=1]", w.cached())
		expect(w, w.differs(
			"[add:new=2 changed=1>changed=2 delete:tombstone(default/gone,gone=1) recreated=1>recreated=2 same=1>same=1]",
			"[add:new=2 add:recreated=2 changed=1>changed=2 delete:tombstone(default/gone,gone=1) delete:tombstone(default/recreated,recreated=1)]",
		), sorted(events.take()))
	})
}

func TestInformer_callsTheLastHandlerOfWatchErrorsAndRetries(t *testing.T) {
	for _, verb := range []string{"", "watch"} {
		onEachClient(t, servers, func(w *world) {
			var calls record
			rig.Must(w, w.informer.SetWatchErrorHandler(func(*cache.Reflector, error) { calls.add("replaced") }))
			rig.Must(w, w.informer.SetWatchErrorHandlerWithContext(func(_ context.Context, r *cache.Reflector, err error) {
				calls.add("%s %s", r.TypeDescription(), apierrors.ReasonForError(err))
			}))
			lift := w.server.Inject(harktest.Fault{Verb: verb, Code: 403})
			stop := w.start()
			description := fmt.Sprintf("%T", w.convert(object("a")))
			if w.clientType == dynamicClient {
				description = w.differs(configMaps.String(), description)
			}
			expect(w, fmt.Sprintf("[%s Forbidden] %t", description, verb == "watch"), calls.take(), w.informer.HasSynced())
			lift()
			rig.Settle(time.Minute)
			w.server.CloseWatches()
			rig.Settle(time.Minute)
			stop()
			expect(w, "[] true", calls.take(), w.informer.HasSynced())
		})
	}
}

func TestInformer_asksAFakeOnlyForOneListAndOneWatch(t *testing.T) {
	onEachClient(t, fakes[:1], func(w *world) {
		logged.take() // ListWatch cannot tell a fake from a wrapper, so it logs a line.
		w.start()
		rig.Settle(24 * time.Hour)
		expect(w, "2 []", len(w.fake.Actions()), logged.take())
	})
}

func TestInformer_believesAFakeWatcher(t *testing.T) {
	onEachClient(t, fakes[:1], func(w *world) {
		watcher := watch.NewFake()
		w.fake.PrependWatchReactor("*", clienttesting.DefaultWatchReactor(watcher, nil))
		events := w.handle()
		stop := w.start()
		watcher.Modify(w.convert(object("a=1")))
		watcher.Add(w.convert(object("a=2")))
		watcher.Modify(w.convert(object("a=2")))
		watcher.Add(&corev1.Secret{})
		watcher.Delete(w.convert(object("a=3")))
		expect(w, "[add:a=1 a=1>a=2 a=2>a=2 delete:a=3]", events.take())
		watcher.Delete(w.convert(object("unknown=1")))
		expect(w, "[delete:unknown=1]", events.take())
		stop()
		expect(w, "true", watcher.IsStopped())
	})
}

func TestNewSharedIndexInformer_storesWhatTheListerWatcherReturns(t *testing.T) {
	onBoth(t, backends, func(w *world) {
		api := w.client.CoreV1().ConfigMaps("")
		lw := cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return api.List(ctx, o) },
			WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
				all, err := api.Watch(ctx, o)
				if err != nil {
					return nil, err
				}
				return watch.Filter(all, func(e watch.Event) (watch.Event, bool) {
					return e, e.Type != watch.Error && show(e.Object) != "hidden=1"
				}), nil
			},
		}, w.client)
		newInformer := cache.NewSharedIndexInformer
		if w.isHark {
			newInformer = clientgo.NewSharedIndexInformer
		}
		informer := newInformer(lw, &corev1.ConfigMap{}, 0, byLetter)
		w.put("a=1")
		go informer.Run(w.Context().Done())
		synctest.Wait()
		w.put("hidden=1", "b=1")
		synctest.Wait()
		expect(w, "[a=1 b=1]", showAll(informer.GetIndexer().ByIndex("letter", "1")))
	})
}

func TestHandler_getsEachChangeInOrderAtItsOwnPace(t *testing.T) {
	onEachClient(t, backends, func(w *world) {
		w.put("a=1")
		slow := &record{pause: time.Second}
		w.add(slow)
		quick := w.handle()
		w.start()
		w.put("a=2", "a=3")
		w.delete("a")
		w.put("a=4")
		expect(w, "[initial:a=1 a=1>a=2 a=2>a=3 delete:a=3 add:a=4] [a=4]", quick.take(), w.cached())
		time.Sleep(2 * time.Second)
		expect(w, "[initial:a=1 a=1>a=2]", slow.take())
		time.Sleep(3 * time.Second)
		expect(w, "[a=2>a=3 delete:a=3 add:a=4]", slow.take())
	})
}

func TestHandler_runsAfterTheIndexesHaveChanged(t *testing.T) {
	onEachClient(t, backends, func(w *world) {
		var seen record
		read := func(any) { seen.add("%v", showAll(w.genericLister().List(labels.Everything()))) }
		w.add(cache.ResourceEventHandlerFuncs{AddFunc: read, DeleteFunc: read})
		w.start()
		w.put("a=1")
		expect(w, "[[a=1]]", seen.take())
		w.delete("a")
		expect(w, "[[]]", seen.take())
	})
}

func TestHandler_isSyncedAfterItsInitialList(t *testing.T) {
	onEachClient(t, backends, func(w *world) {
		w.put("a=1", "b=1")
		early := w.add(&record{pause: time.Second})
		expect(w, "false", early.HasSynced())
		w.start()
		events := &record{pause: time.Second}
		late := w.add(events)
		w.put("c=1")
		rig.Settle(time.Second)
		expect(w, "true false false false", w.informer.HasSynced(), early.HasSynced(), late.HasSynced(), cache.IsDone(late.HasSyncedChecker()))
		rig.Settle(time.Second)
		expect(w, "true true true", early.HasSynced(), late.HasSynced(), cache.IsDone(late.HasSyncedChecker()))
		time.Sleep(time.Second)
		expect(w, "[add:c=1 initial:a=1 initial:b=1]", sorted(events.take()))
	})
}

func TestHandler_canRemoveItselfAndAddAnother(t *testing.T) {
	onEachClient(t, backends, func(w *world) {
		var events record
		var own cache.ResourceEventHandlerRegistration
		own = w.add(cache.ResourceEventHandlerFuncs{AddFunc: func(any) {
			expect(w, "<nil> <nil>", w.informer.RemoveEventHandler(own), w.informer.RemoveEventHandler(own))
			w.add(&events)
		}})
		w.start()
		w.put("a=1")
		expect(w, "[initial:a=1]", events.take())
		w.put("b=1")
		expect(w, "[add:b=1] true", events.take(), w.informer.RemoveEventHandler(nil) != nil)
	})
}

func TestHandler_endsBeforeRunReturns(t *testing.T) {
	onEachClient(t, backends, func(w *world) {
		w.put("a=1")
		events := &record{pause: time.Minute}
		w.add(events)
		stop := w.start()
		stop()
		expect(w, "[initial:a=1]", events.take())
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
		{3 * time.Second, new(time.Millisecond), "13"},
		{0, new(time.Second), "0"},
	} {
		onEachClient(t, wrapped, func(w *world) {
			w.build("", nil, informers.WithCustomResyncConfig(map[metav1.Object]time.Duration{&corev1.ConfigMap{}: c.informer}))
			var events record
			_, err := w.informer.AddEventHandlerWithOptions(&events, cache.HandlerOptions{ResyncPeriod: c.handler})
			rig.Must(w, err)
			w.put("a=1")
			w.start()
			w.server.ForgetRequests()
			time.Sleep(13 * time.Second)
			expect(w, c.want+" []", events.takeCount("a=1>a=1"), w.server.Requests())
		})
	}
}

var byLetter = cache.Indexers{"letter": func(obj any) ([]string, error) {
	return strings.Split(obj.(metav1.Object).GetLabels()["v"], ""), nil
}}

func TestIndexer_findsObjects(t *testing.T) {
	onEachClient(t, backends, func(w *world) {
		w.put("a=xyx", "b=q", "gone=r", "none=")
		w.start()
		s := w.store
		rig.Must(w, w.informer.AddIndexers(byLetter))
		w.put("b=y", "kube-system/c=z")
		w.delete("gone")
		synctest.Wait()
		expect(w, "[default/a default/b default/none kube-system/c]", sorted(s.ListKeys()))
		expect(w, "[a=xyx] []", showAll(s.ByIndex("letter", "x")), showAll(s.ByIndex("letter", "q")))
		expect(w, "[a=xyx b=y] []", showAll(s.Index("letter", object("o=xy"))), showAll(s.Index("letter", object("o="))))
		expect(w, "[default/a default/b] <nil>", fmt.Sprint(s.IndexKeys("letter", "y")))
		expect(w, "[x y z] []", sorted(s.ListIndexFuncValues("letter")), s.ListIndexFuncValues("other"))
		expect(w, "indexer conflict: map[letter:{}] 2", s.AddIndexers(byLetter), len(s.GetIndexers()))
		expect(w, "Index with name other does not exist", showAll(s.ByIndex("other", "x")))
		expect(w, "Index with name other does not exist", showAll(s.Index("other", object("o"))))
		for _, key := range []any{object("b"), cache.ExplicitKey("default/b"), cache.DeletedFinalStateUnknown{Key: "default/b"}} {
			found, exists, err := w.informer.GetStore().Get(key)
			expect(w, "b=y true <nil>", show(found), exists, err)
		}
		for _, key := range []string{"", "b", "/b", "default/", "default/b/"} {
			expect(w, "<nil> false <nil>", fmt.Sprint(s.GetByKey(key)))
		}
		_, _, err := s.Get(7)
		expect(w, "true", errors.As(err, new(cache.KeyError)))
	})
}

func TestIndexer_canBeFilledByATest(t *testing.T) {
	for _, isRunning := range []bool{false, true} {
		onEachClient(t, fakes[:1], func(w *world) {
			s := w.store
			events := w.handle()
			if isRunning {
				w.start()
			}
			a := object("a=x")
			rig.Must(w, errors.Join(s.AddIndexers(byLetter), s.Add(a), s.Update(object("b=y")), s.Add(object("b=x")), s.Resync()))
			found, _ := w.genericLister().Get("a")
			expect(w, "true [a=x b=x]", found == a, showAll(s.ByIndex("letter", "x")))
			rig.Must(w, errors.Join(s.Update(object("a=y")), s.Delete(object("b")), s.Delete(object("unknown"))))
			expect(w, "[a=y] [a=y]", w.cached(), showAll(s.ByIndex("letter", "y")))
			rig.Must(w, s.Replace([]any{object("/c=z")}, "7"))
			expect(w, "[c] [z] 7", s.ListKeys(), s.ListIndexFuncValues("letter"), s.LastStoreSyncResourceVersion())
			s.Bookmark("8")
			expect(w, "8 [] true", s.LastStoreSyncResourceVersion(), events.take(), errors.As(s.Add(7), new(cache.KeyError)))
		})
	}
}

// The tests of sample-controller put their objects into both the fake and the indexer, and then start the factory.
func TestIndexer_isReplacedByTheFirstList(t *testing.T) {
	onEachClient(t, fakes, func(w *world) {
		w.put("a=2")
		rig.Must(w, errors.Join(w.store.Add(object("a=1")), w.store.Add(object("b=1"))))
		events := new(record)
		registration := w.add(events)
		w.start()
		expect(w, "[a=2] true", w.cached(), registration.HasSynced())
		expect(w, "[a=1>a=2 delete:tombstone(default/b,b=1)]", sorted(events.take()))
	})
}

// appendT is a transform in place that is not idempotent.
func appendT(obj any) (any, error) {
	o := obj.(metav1.Object)
	o.SetLabels(map[string]string{"v": o.GetLabels()["v"] + "t"})
	return obj, nil
}

func TestTransform_seesEachObjectFirstAndOnce(t *testing.T) {
	onEachClient(t, backends, func(w *world) {
		w.build("", nil, informers.WithTransform(appendT))
		rig.Must(w, w.informer.AddIndexers(byLetter))
		events := w.handle()
		w.start()
		w.put("a=1", "a=2")
		rig.Settle(resync)
		expect(w, "[add:a=1t a=1t>a=2t a=2t>a=2t] [a=2t]", events.take(), showAll(w.store.ByIndex("letter", "t")))
	})
}

func TestTransform_mayReturnAnotherTypeWithoutAVersion(t *testing.T) {
	onEachClient(t, backends, func(w *world) {
		rig.Must(w, w.informer.SetTransform(func(obj any) (any, error) {
			o := obj.(metav1.Object)
			return &metav1.ObjectMeta{Namespace: o.GetNamespace(), Name: o.GetName(), Labels: map[string]string{"v": "t"}}, nil
		}))
		events := w.handle()
		w.put("a=1")
		w.start()
		expect(w, "*v1.ObjectMeta", fmt.Sprintf("%T", w.store.List()...))
		w.put("a=2")
		w.delete("a")
		expect(w, "[initial:a=t a=t>a=t delete:a=t] []", events.take(), w.cached())
	})
}

func TestTransform_failsAListButOnlyOneEventOfAWatch(t *testing.T) {
	onEachClient(t, backends, func(w *world) {
		rig.Must(w, w.informer.SetTransform(func(obj any) (any, error) {
			if show(obj) == "a=bad" {
				return nil, errors.New("a bad value")
			}
			return obj, nil
		}))
		w.put("a=bad")
		w.start()
		rig.Settle(10 * time.Second)
		isStreamed := w.server != nil && !w.isOld
		expect(w, fmt.Sprint(isStreamed, true), w.informer.HasSynced(), logged.takeCount("a bad value") > 0)
		w.put("a=1")
		rig.Settle(time.Minute)
		logged.take()
		w.put("a=bad", "b=1")
		expect(w, "true [a=1 b=1]", logged.takeCount("a bad value") > 0, w.cached())
	})
}

// missEvents makes changes that the informer learns only from a relist.
func (w *world) missEvents(change func()) {
	lift := w.server.Inject(harktest.Fault{Verb: "watch", Code: 429})
	w.server.CloseWatches()
	synctest.Wait()
	change()
	w.server.Compact()
	lift()
	time.Sleep(3 * time.Minute)
}

func TestRelist_deliversDeletionsFirst(t *testing.T) {
	onEachClient(t, servers, func(w *world) {
		w.put("old=1")
		events := w.handle()
		w.start()
		events.take()
		w.missEvents(func() {
			rig.Must(w, w.server.Delete(w.Context(), object("old")))
			w.put("new=1")
		})
		expect(w, "[delete:tombstone(default/old,old=1) add:new=1]", events.take())
	})
}

func TestRelist_deliversADeadObjectBeforeItsSuccessor(t *testing.T) {
	onEachClient(t, wrapped, func(w *world) {
		events := w.handle()
		w.start()
		w.missEvents(func() {
			w.put("z=1")
			w.delete("z")
			w.put("a=1")
		})
		expect(w, w.differs("[add:a=1]", "[add:z=1 delete:tombstone(default/z,z=1) add:a=1]"), events.take())
	})
}

func TestRelist_hidesAWrittenObjectFromTheHandlerOfItsDeletion(t *testing.T) {
	onEachClient(t, wrapped, func(w *world) {
		w.put("a=1", "unwritten=1")
		var found record
		w.add(cache.ResourceEventHandlerFuncs{DeleteFunc: func(any) { found.add("%v", w.cached()) }})
		w.start()
		w.missEvents(func() {
			w.put("a=2")
			rig.Must(w, w.server.Delete(w.Context(), object("a")))
			rig.Must(w, w.server.Delete(w.Context(), object("unwritten")))
			rig.Must(w, w.server.Create(w.Context(), object("b=1")))
		})
		expect(w, "[[b=1] [b=1]]", found.take())
	})
}

func TestIndexer_takesWritesThatFollowAWriteToTheServer(t *testing.T) {
	onEachClient(t, wrapped, func(w *world) {
		w.put("a=1", "b=1", "c=1")
		w.start()
		deleted, err := w.genericLister().Get("c")
		rig.Must(w, err)
		w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})

		w.put("a=2", "b=2")
		w.delete("c")
		rig.Must(w, errors.Join(w.store.Delete(object("a")), w.store.Update(object("b=mine")), w.store.Add(deleted)))
		expect(w, "[b=mine c=1]", w.cached())

		w.put("d=2")
		rig.Must(w, w.store.Replace([]any{object("b=only")}, ""))
		expect(w, "[b=only]", w.cached())

		rig.Settle(2 * time.Minute)
		expect(w, "[a=2 b=2 d=2]", w.cached())
	})
}

func TestIndex_doesNotWaitForATransform(t *testing.T) {
	onEachClient(t, wrapped, func(w *world) {
		returned := make(chan struct{})
		defer close(returned)
		rig.Must(w, w.informer.AddIndexers(cache.Indexers{"none": func(any) ([]string, error) { return nil, nil }}))
		rig.Must(w, w.informer.SetTransform(func(obj any) (any, error) {
			<-returned
			return obj, nil
		}))
		w.start()
		w.put("a=1")
		synctest.Wait()
		expect(w, "[]", showAll(w.store.Index("none", object("a"))))
	})
}

func TestTransform_maySpendMoreThanTheTimeoutOfAList(t *testing.T) {
	onEachClient(t, []backend{{name: "old server", isOld: true, timeout: 10 * time.Second}}, func(w *world) {
		for n := range 30 {
			o := object(fmt.Sprint("o", n))
			o.BinaryData = map[string][]byte{"noise": make([]byte, 50_000)} // no buffer holds the list
			rand.Read(o.BinaryData["noise"])
			rig.Must(w, w.server.Create(w.Context(), o))
		}
		rig.Must(w, w.informer.SetTransform(func(obj any) (any, error) {
			time.Sleep(time.Second)
			return obj, nil
		}))
		w.start()
		select {
		case <-w.informer.HasSyncedChecker().Done():
		case <-time.After(5 * time.Minute):
			w.Error("the informer has not synced")
		}
	})
}

func TestInformer_pollsASourceThatCannotWatch(t *testing.T) {
	onBoth(t, fakes[:2], func(w *world) {
		client := w.client.(*fakeClientset)
		client.PrependWatchReactor("*", clienttesting.DefaultWatchReactor(nil, errors.New("no watch")))
		began := time.Now()
		client.PrependReactor("list", "*", func(clienttesting.Action) (bool, runtime.Object, error) {
			list := &corev1.ConfigMapList{ListMeta: metav1.ListMeta{ResourceVersion: w.versions[0]}}
			if time.Since(began) > time.Minute {
				list.Items = append(list.Items, *object("a=1"))
			}
			return true, list, nil
		})
		w.start()
		time.Sleep(5 * time.Minute)
		expect(w, "[a=1]", w.cached())
	})
}
