package clientgo_test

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
	"github.com/gocampus/hark/internal/testing/rig"
)

// script is a handwritten ListerWatcher with empty lists.
type script struct {
	version string                                 // of each list
	onCall  func(ctx context.Context, verb string) // may be nil
	calls   record
	watches chan *watch.RaceFreeFakeWatcher
}

// run replaces the world's informer by one for the script, and starts it.
func (s *script) run(w *world, example runtime.Object) {
	s.watches = make(chan *watch.RaceFreeFakeWatcher, 100)
	if s.onCall == nil {
		s.onCall = func(context.Context, string) {}
	}
	lw := &cache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}

	newInformer := cache.NewSharedIndexInformer
	if w.isHark {
		newInformer = clientgo.NewSharedIndexInformer
	}
	w.informer = newInformer(cache.ToListWatcherWithWatchListSemantics(lw, w.client), example, 0, nil)
	w.store = w.informer.GetIndexer()
	go w.informer.RunWithContext(w.Context())
	synctest.Wait()
}

func (s *script) list(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
	s.calls.add("list")
	s.onCall(ctx, "list")
	return &corev1.ConfigMapList{ListMeta: metav1.ListMeta{ResourceVersion: s.version}}, ctx.Err()
}

func (s *script) watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	s.calls.add("watch@%s", o.ResourceVersion)
	s.onCall(ctx, "watch")
	watcher := watch.NewRaceFreeFake()
	s.watches <- watcher
	return watcher, nil
}

// endWatch sends some events, ends the watch, and returns the calls that follow.
func (s *script) endWatch(events ...watch.Event) []string {
	s.calls.take()
	watcher := <-s.watches
	for _, e := range events {
		watcher.Action(e.Type, e.Object)
	}
	watcher.Stop()
	time.Sleep(time.Minute)
	return s.calls.take()
}

func eventAt(t watch.EventType, version string) watch.Event {
	o := object("a=" + version)
	o.ResourceVersion = version
	return watch.Event{Type: t, Object: o}
}

func errorEvent(err *apierrors.StatusError) watch.Event {
	return watch.Event{Type: watch.Error, Object: &err.ErrStatus}
}

func TestListerWatcher_resumesFromEventsIfItsListHasNoVersion(t *testing.T) {
	for _, version := range []string{"", "0"} {
		onBoth(t, fakes[:1], func(w *world) {
			s := &script{version: version}
			s.run(w, &corev1.ConfigMap{})
			expect(w, "[list watch@"+version+"]", s.calls.take())
			expect(w, version, w.informer.LastSyncResourceVersion())

			// Such a watch begins with the existing objects, in any order.
			expect(w, "[watch@"+version+"]", s.endWatch(eventAt(watch.Added, "7")))
			expect(w, "[watch@8]", s.endWatch(eventAt(watch.Modified, "8")))
			expect(w, "[watch@9]", s.endWatch(eventAt(watch.Added, "9")))
			expect(w, "[watch@9]", s.endWatch())
		})
	}
}

func TestListerWatcher_resumesFromItsLastEventWhateverTheVersion(t *testing.T) {
	onBoth(t, fakes[:1], func(w *world) {
		s := &script{version: "5"}
		s.run(w, &corev1.ConfigMap{})
		expect(w, "[watch@3]", s.endWatch(eventAt(watch.Added, "3")))
		expect(w, "[watch@2]", s.endWatch(eventAt(watch.Bookmark, "2")))
		expect(w, "[watch@x]", s.endWatch(eventAt(watch.Modified, "x")))
	})
}

func TestListerWatcher_isListedAfterAFailedWatch(t *testing.T) {
	for _, version := range []string{"", "0", "5"} {
		onBoth(t, fakes[:1], func(w *world) {
			s := &script{version: version}
			s.run(w, &corev1.ConfigMap{})
			relist := "[list watch@" + version + "]"

			expect(w, relist, s.endWatch()) // It has lasted less than a second.
			expect(w, relist, s.endWatch(errorEvent(apierrors.NewInternalError(errors.New("lost")))))
			expect(w, relist, s.endWatch(errorEvent(apierrors.NewResourceExpired("old"))))
			expect(w, "[watch@"+version+"]", s.endWatch(errorEvent(apierrors.NewTooManyRequests("", 0))))
		})
	}
}

func TestListerWatcher_mayBeSlowAndKeepItsContext(t *testing.T) {
	onBoth(t, fakes[:1], func(w *world) {
		var ended record
		s := &script{version: "5", onCall: func(ctx context.Context, verb string) {
			context.AfterFunc(ctx, func() { ended.add("%s", verb) })
			select {
			case <-time.After(time.Hour):
			case <-ctx.Done():
			}
		}}
		s.run(w, &corev1.ConfigMap{})
		time.Sleep(3 * time.Hour)
		expect(w, "[list watch@5] [] true", s.calls.take(), ended.take(), w.informer.HasSynced())
	})
}

func TestListerWatcher_cannotSendAnotherUnstructuredKind(t *testing.T) {
	ofKind := func(kind string) *unstructured.Unstructured {
		o := new(unstructured.Unstructured)
		o.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind))
		o.SetName(kind)
		return o
	}
	onBoth(t, fakes[:1], func(w *world) {
		s := &script{version: "5"}
		s.run(w, ofKind("Pod"))
		watcher := <-s.watches
		watcher.Add(ofKind("Node"))
		watcher.Add(ofKind("Pod"))
		synctest.Wait()
		expect(w, "[Pod]", w.store.ListKeys())
	})
}

// survivePanics turns ReallyCrash off, and records what the PanicHandlers get.
func survivePanics(t *testing.T) *record {
	handlers := utilruntime.PanicHandlers
	t.Cleanup(func() {
		utilruntime.ReallyCrash = true
		utilruntime.PanicHandlers = handlers
	})

	panics := new(record)
	utilruntime.ReallyCrash = false
	utilruntime.PanicHandlers = []func(context.Context, any){
		func(_ context.Context, value any) { panics.add("%v", value) },
	}
	return panics
}

func TestListerWatcher_isListedAgainAfterAPanic(t *testing.T) {
	panics := survivePanics(t)
	for panicking, want := range map[string]string{
		"list":  "[list list watch@5] [list]",
		"watch": "[list watch@5 list watch@5] [watch]",
	} {
		onBoth(t, fakes[:1], func(w *world) {
			var once sync.Once
			s := &script{version: "5", onCall: func(_ context.Context, verb string) {
				if verb == panicking {
					once.Do(func() { panic(verb) })
				}
			}}
			s.run(w, &corev1.ConfigMap{})
			time.Sleep(time.Minute)
			expect(w, want, s.calls.take(), panics.take())
			expect(w, "0", logged.takeCount("Failed to watch"))
		})
	}
}

func TestHandler_pausesAfterAPanic(t *testing.T) {
	panics := survivePanics(t)
	onBoth(t, fakes[:1], func(w *world) {
		w.add(cache.ResourceEventHandlerFuncs{AddFunc: func(obj any) { panic(show(obj)) }})
		w.start()
		w.put("a=1", "b=1")
		expect(w, "[a=1]", panics.take())
		time.Sleep(time.Second)
		expect(w, "[b=1]", panics.take())
	})
}

func TestWatchErrorHandler_mayBeSlowAndPanic(t *testing.T) {
	panics := survivePanics(t)
	for _, fault := range []harktest.Fault{{Code: 403}, {Verb: "watch", Code: 403}} {
		onBoth(t, servers, func(w *world) {
			handler := func(ctx context.Context, _ *cache.Reflector, _ error) {
				time.Sleep(time.Hour)
				panic(fmt.Sprint("context: ", ctx.Err()))
			}
			rig.Must(w, w.informer.SetWatchErrorHandlerWithContext(handler))
			lift := w.server.Inject(fault)
			w.start()
			lift()

			rig.Must(w, w.server.Put(object("a=1")))
			time.Sleep(time.Hour + time.Minute)
			expect(w, "[context: <nil>] [a=1]", panics.take(), w.cached())
		})
	}
}

func TestWatchErrorHandler_learnsOfListsThatAlwaysExpire(t *testing.T) {
	onBoth(t, wrapped[1:], func(w *world) {
		var calls record
		rig.Must(w, w.informer.SetWatchErrorHandler(func(*cache.Reflector, error) { calls.add("error") }))
		w.server.Inject(harktest.Fault{Verb: "list", Code: 410})
		w.start()
		expect(w, "[error]", calls.take())
	})
}

func TestTransform_mayDelayTheFirstListWithoutAnotherRequest(t *testing.T) {
	onBoth(t, servers, func(w *world) {
		w.put("a=1", "b=1")
		var once sync.Once
		rig.Must(w, w.informer.SetTransform(func(obj any) (any, error) {
			once.Do(func() { time.Sleep(4 * time.Minute) })
			return obj, nil
		}))
		if w.isOld && !w.isHark {
			return // client-go would hold a mutex, which stops the virtual clock.
		}
		w.start()

		w.server.Inject(harktest.Fault{Verb: "list", Code: 403})
		rig.Settle(4*time.Minute + time.Second)
		expect(w, "true [a=1 b=1]", w.informer.HasSynced(), w.cached())
	})
}
