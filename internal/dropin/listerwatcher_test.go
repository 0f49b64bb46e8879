package dropin_test

// These tests follow the branches of client-go's reflector.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// script is a handwritten ListerWatcher with empty lists.
type script struct {
	version string                                 // of each list
	onCall  func(ctx context.Context, verb string) // may be nil
	calls   contract.Record
	watches chan *watch.RaceFreeFakeWatcher
}

// run replaces the world's informer by one for the script, and starts it.
func (s *script) run(w *contract.World, example runtime.Object) {
	s.watches = make(chan *watch.RaceFreeFakeWatcher, 100)
	if s.onCall == nil {
		s.onCall = func(context.Context, string) {}
	}
	lw := &cache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}
	runInformer(w, lw, example)
}

// runInformer replaces the world's informer by one for lw, and starts it.
func runInformer(w *contract.World, lw *cache.ListWatch, example runtime.Object) {
	newInformer := cache.NewSharedIndexInformer
	if w.IsHark {
		newInformer = clientgo.NewSharedIndexInformer
	}
	w.Informer = newInformer(cache.ToListWatcherWithWatchListSemantics(lw, w.Client), example, 0, nil)
	w.Store = w.Informer.GetIndexer()
	go w.Informer.RunWithContext(w.Context())
	synctest.Wait()
}

func (s *script) list(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
	s.calls.Add("list")
	s.onCall(ctx, "list")
	return &corev1.ConfigMapList{ResourceVersion: s.version}, ctx.Err()
}

func (s *script) watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	s.calls.Add("watch@%s", o.ResourceVersion)
	s.onCall(ctx, "watch")
	watcher := watch.NewRaceFreeFake()
	s.watches <- watcher
	return watcher, nil
}

// endWatch sends some events, ends the watch, and returns the calls that follow.
func (s *script) endWatch(events ...watch.Event) []string {
	s.calls.Take()

	watcher := <-s.watches
	for _, e := range events {
		watcher.Action(e.Type, e.Object)
	}
	watcher.Stop()

	time.Sleep(time.Minute)
	return s.calls.Take()
}

func eventAt(t watch.EventType, version string) watch.Event {
	o := contract.Object("a=" + version)
	o.ResourceVersion = version
	return watch.Event{Type: t, Object: o}
}

func errorEvent(err *apierrors.StatusError) watch.Event {
	return watch.Event{Type: watch.Error, Object: &err.ErrStatus}
}

func TestListerWatcher_resumesFromEventsIfItsListHasNoVersion(t *testing.T) {
	for _, version := range []string{"", "0"} {
		contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
			s := &script{version: version}
			s.run(w, &corev1.ConfigMap{})
			contract.Expect(w, "[list watch@"+version+"]", s.calls.Take())
			contract.Expect(w, version, w.Informer.LastSyncResourceVersion())

			// Such a watch begins with the existing objects, in any order.
			contract.Expect(w, "[watch@"+version+"]", s.endWatch(eventAt(watch.Added, "7")))
			contract.Expect(w, "[watch@8]", s.endWatch(eventAt(watch.Modified, "8")))
			contract.Expect(w, "[watch@9]", s.endWatch(eventAt(watch.Added, "9")))
			contract.Expect(w, "[watch@9]", s.endWatch())
		})
	}
}

func TestListerWatcher_resumesFromItsLastEventWhateverTheVersion(t *testing.T) {
	contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
		s := &script{version: "5"}
		s.run(w, &corev1.ConfigMap{})
		contract.Expect(w, "[watch@3]", s.endWatch(eventAt(watch.Added, "3")))
		contract.Expect(w, "[watch@2]", s.endWatch(eventAt(watch.Bookmark, "2")))
		contract.Expect(w, "[watch@x]", s.endWatch(eventAt(watch.Modified, "x")))
	})
}

func TestListerWatcher_isListedAfterAFailedWatch(t *testing.T) {
	for _, version := range []string{"", "0", "5"} {
		contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
			s := &script{version: version}
			s.run(w, &corev1.ConfigMap{})
			relist := "[list watch@" + version + "]"

			// A watch that ends within a second, without an event, counts as failed.
			contract.Expect(w, relist, s.endWatch())
			contract.Expect(w, relist, s.endWatch(errorEvent(apierrors.NewInternalError(errors.New("lost")))))
			contract.Expect(w, relist, s.endWatch(errorEvent(apierrors.NewResourceExpired("old"))))

			// Only after a 429 is the watch resumed without a list.
			contract.Expect(w, "[watch@"+version+"]",
				s.endWatch(errorEvent(apierrors.NewTooManyRequests("", 0))))
		})
	}
}

func TestListerWatcher_mayBeSlowAndKeepItsContext(t *testing.T) {
	contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
		var ended contract.Record
		s := &script{version: "5", onCall: func(ctx context.Context, verb string) {
			context.AfterFunc(ctx, func() { ended.Add("%s", verb) })
			select {
			case <-time.After(time.Hour):
			case <-ctx.Done():
			}
		}}

		s.run(w, &corev1.ConfigMap{})
		time.Sleep(3 * time.Hour)
		contract.Expect(w, "[list watch@5] [] true", s.calls.Take(), ended.Take(), w.Informer.HasSynced())
	})
}

func TestListerWatcher_cannotSendAnotherUnstructuredKind(t *testing.T) {
	ofKind := func(kind string) *unstructured.Unstructured {
		o := new(unstructured.Unstructured)
		o.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind))
		o.SetName(kind)
		return o
	}

	contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
		s := &script{version: "5"}
		s.run(w, ofKind("Pod"))

		watcher := <-s.watches
		watcher.Add(ofKind("Node"))
		watcher.Add(ofKind("Pod"))
		synctest.Wait()
		contract.Expect(w, "[Pod]", w.Store.ListKeys())
	})
}

// survivePanics turns ReallyCrash off, and records what the PanicHandlers get.
func survivePanics(t *testing.T) *contract.Record {
	handlers := utilruntime.PanicHandlers
	t.Cleanup(func() {
		utilruntime.ReallyCrash = true
		utilruntime.PanicHandlers = handlers
	})

	panics := new(contract.Record)
	utilruntime.ReallyCrash = false
	utilruntime.PanicHandlers = []func(context.Context, any){
		func(_ context.Context, value any) { panics.Add("%v", value) },
	}
	return panics
}

func TestListerWatcher_isListedAgainAfterAPanic(t *testing.T) {
	panics := survivePanics(t)
	for panicking, want := range map[string]string{
		"list":  "[list list watch@5] [list]",
		"watch": "[list watch@5 list watch@5] [watch]",
	} {
		contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
			var once sync.Once
			s := &script{version: "5", onCall: func(_ context.Context, verb string) {
				if verb == panicking {
					once.Do(func() { panic(verb) })
				}
			}}

			s.run(w, &corev1.ConfigMap{})
			time.Sleep(time.Minute)
			contract.Expect(w, want, s.calls.Take(), panics.Take())
			contract.Expect(w, "0", w.Logged.TakeCount("Failed to watch"))
		})
	}
}

func TestHandler_pausesAfterAPanic(t *testing.T) {
	panics := survivePanics(t)
	contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
		w.Add(cache.ResourceEventHandlerFuncs{AddFunc: func(obj any) { panic(contract.Show(obj)) }})
		w.Start()

		w.Put("a=1", "b=1")
		contract.Expect(w, "[a=1]", panics.Take())

		time.Sleep(time.Second)
		contract.Expect(w, "[b=1]", panics.Take())
	})
}

func TestWatchErrorHandler_mayBeSlowAndPanic(t *testing.T) {
	panics := survivePanics(t)
	for _, fault := range []harktest.Fault{{Code: 403}, {Verb: "watch", Code: 403}} {
		contract.OnBoth(t, contract.Servers, func(w *contract.World) {
			handler := func(ctx context.Context, _ *cache.Reflector, _ error) {
				time.Sleep(time.Hour)
				panic(fmt.Sprint("context: ", ctx.Err()))
			}
			rig.Must(w, w.Informer.SetWatchErrorHandlerWithContext(handler))
			lift := w.Server.Inject(fault)
			w.Start()
			lift()

			rig.Must(w, w.Server.Put(contract.Object("a=1")))
			time.Sleep(time.Hour + time.Minute)
			contract.Expect(w, "[context: <nil>] [a=1]", panics.Take(), w.Cached())
		})
	}
}

func TestWatchErrorHandler_learnsOfListsThatAlwaysExpire(t *testing.T) {
	contract.OnBoth(t, contract.Plain[1:], func(w *contract.World) {
		var calls contract.Record
		rig.Must(w, w.Informer.SetWatchErrorHandler(func(*cache.Reflector, error) { calls.Add("error") }))
		w.Server.Inject(harktest.Fault{Verb: "list", Code: 410})
		w.Start()
		contract.Expect(w, "[error]", calls.Take())
	})
}

func TestTransform_mayDelayTheFirstListWithoutAnotherRequest(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		w.Put("a=1", "b=1")
		var once sync.Once
		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			once.Do(func() { time.Sleep(4 * time.Minute) })
			return obj, nil
		}))
		if w.IsOld && !w.IsHark {
			return // client-go would hold a mutex, which stops the virtual clock.
		}
		w.Start()

		w.Server.ForgetRequests()
		w.Server.Inject(harktest.Fault{Verb: "list", Code: 403})
		rig.Settle(4*time.Minute + time.Second)
		contract.Expect(w, "true [a=1 b=1]", w.Informer.HasSynced(), w.Cached())

		// A streaming list is a watch, so the fault does not stop it.
		for _, r := range w.Server.Requests() {
			if r.Query.Has("sendInitialEvents") {
				w.Errorf("another streaming list: %v", r.Query)
			}
		}
	})
}

// At the version 0 a server ignores the limit, so with client-go the missing token
// goes unnoticed.
func TestListerWatcher_mayForgetTheContinueToken(t *testing.T) {
	for _, ownLimit := range []int64{0, 1} {
		contract.OnBoth(t, []contract.Backend{{IsOld: true}}, func(w *contract.World) {
			w.Put("a=1", "b=1", "c=1")
			client := w.Client.CoreV1().ConfigMaps("")
			list := func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				// Pages of two objects stand for those of a large kind.
				o.Limit = max(min(o.Limit, 2), ownLimit)
				page, err := client.List(ctx, o)
				page.Continue = ""
				return page, err
			}

			runInformer(w, &cache.ListWatch{ListWithContextFunc: list, WatchFuncWithContext: client.Watch}, nil)
			contract.Expect(w, "[a=1 b=1 c=1]", w.Cached())
		})
	}
}

func TestTweak_mayRelyOnAVersionInTheFirstList(t *testing.T) {
	contract.OnBoth(t, []contract.Backend{{IsOld: true}}, func(w *contract.World) {
		w.Put("a=1")
		w.Build("", func(o *metav1.ListOptions) {
			if !o.AllowWatchBookmarks {
				o.ResourceVersionMatch = metav1.ResourceVersionMatchNotOlderThan
			}
		})
		w.Start()
		contract.Expect(w, "[a=1]", w.Cached())
	})
}

func TestListerWatcher_failsItsListWithAnObjectThatHasNoMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.Fakes[0], contract.Hark)

		// Only the first list is faulty.
		var item runtime.Object = &runtime.Unknown{}
		runInformer(w, &cache.ListWatch{
			ListWithContextFunc: func(context.Context, metav1.ListOptions) (runtime.Object, error) {
				list := &metav1.List{Items: []runtime.RawExtension{{Object: item}}}
				item = contract.Object("a=1")
				return list, nil
			},
			WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) {
				return watch.NewFake(), nil
			},
		}, &corev1.ConfigMap{})
		contract.Expect(w, "false []", w.Informer.HasSynced(), w.Cached())

		rig.Settle(time.Minute)
		contract.Expect(w, "true [a=1]", w.Informer.HasSynced(), w.Cached())
	})
}

// An aggregated API may list one name twice, as OLM does with its PackageManifests.
func TestListerWatcher_mayListOneNameTwice(t *testing.T) {
	contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
		mayList := make(chan struct{})
		runInformer(w, &cache.ListWatch{
			ListWithContextFunc: func(context.Context, metav1.ListOptions) (runtime.Object, error) {
				<-mayList
				return &corev1.ConfigMapList{
					Items: []corev1.ConfigMap{*contract.Object("a=1"), *contract.Object("a=2")},
				}, nil
			},
			WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) {
				return watch.NewRaceFreeFake(), nil
			},
		}, &corev1.ConfigMap{})

		events := w.Handle()
		close(mayList)
		synctest.Wait()
		contract.Expect(w, w.Differs("repeated-name", "[initial:a=1 initial:a=2]", "[initial:a=2]"), events.Take())
		contract.Expect(w, "[a=2]", w.Cached())
	})
}
