package dropin_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// expireWatch makes the informer list again, and returns when that list has begun.
func expireWatch(w *contract.World) {
	time.Sleep(time.Minute)
	w.Server.ForgetRequests()
	w.Server.Inject(harktest.Fault{Verb: "watch", Code: 410, Times: 1})
	w.Server.CloseWatches()
	for countLists(w) == 0 {
		rig.Settle(100 * time.Millisecond)
	}
}

func countLists(w *contract.World) (n int) {
	for _, r := range w.Server.Requests() {
		if r.Verb == "list" || (r.Query.Has("sendInitialEvents") && !w.IsOld) {
			n++
		}
	}
	return n
}

func TestRelist_isNotRepeatedForADeletionDuringIt(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		for n := range 50 {
			w.Put(fmt.Sprintf("o%02d=1", n))
		}
		w.Start()

		w.Server.Inject(harktest.Fault{Verb: "watch", BytesPerSecond: 500})
		w.Server.Inject(harktest.Fault{Verb: "list", BytesPerSecond: 500})
		expireWatch(w)
		w.Delete("o49")

		rig.Settle(2 * time.Minute)
		contract.Expect(w, "1 49", countLists(w), len(w.Store.List()))
	})
}

// When a CRD gets a default, its objects have new content under their old versions.
func TestRelist_showsNewContentOfAnObjectThatStaysDecoded(t *testing.T) {
	type summary struct {
		metav1.ObjectMeta
		Replicas int32
	}

	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		var replicas atomic.Int32
		rig.Must(w, w.Informer.SetTransform(func(o any) (any, error) {
			if m, ok := o.(*corev1.ConfigMap); ok {
				return &summary{m.ObjectMeta, replicas.Load()}, nil
			}
			return o, nil
		}))
		w.Put("a=1")
		events := w.Handle()
		w.Start()
		events.Take()

		expireWatch(w)
		contract.Expect(w, "1", len(events.Take()))

		replicas.Store(3)
		expireWatch(w)
		contract.Expect(w, "1 3", len(events.Take()), w.Store.List()[0].(*summary).Replicas)
	})
}

func TestInformer_listsIfTheBookmarkOfAStreamingListLacksItsMark(t *testing.T) {
	contract.OnBoth(t, contract.Plain[:1], func(w *contract.World) {
		w.Put("a=1")
		w.Server.Inject(harktest.Fault{Verb: "watch", NoInitialEnd: true})
		w.Start()

		// The server sends an ordinary bookmark each minute.
		rig.Settle(90 * time.Second)
		contract.Expect(w, w.Differs("unmarked-bookmark", "false []", "true [a=1]"), w.Informer.HasSynced(), w.Cached())
	})
}

func TestFirstList_becomesVisibleInOneStep(t *testing.T) {
	streaming := []contract.Backend{contract.Plain[0], contract.WithOwnWrites[0]}
	contract.OnEachClient(t, streaming, func(w *contract.World) {
		w.Put("a=1", "b=1", "c=1")
		lift := w.Server.Inject(harktest.Fault{Verb: "watch", Silent: true, AfterEvents: 2})
		var sizes contract.Record
		w.Add(cache.ResourceEventHandlerFuncs{AddFunc: func(any) { sizes.Add("%d", len(w.Store.List())) }})
		w.Start()
		rig.Settle(time.Second)
		contract.Expect(w, "false [] []", w.Informer.HasSynced(), w.Cached(), sizes.Take())

		lift()
		w.Factory.WaitForCacheSync(w.Context().Done())
		contract.Expect(w, "[3 3 3]", sizes.Take())
	})
}

func TestRelist_reportsUnchangedObjectsToTheHandlersThatWereLastDue(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		addHandler := func(period time.Duration) *contract.Record {
			events := new(contract.Record)
			_, err := w.Informer.AddEventHandlerWithResyncPeriod(events, period)
			rig.Must(w, err)
			return events
		}
		each, second, never := addHandler(time.Hour), addHandler(2*time.Hour), addHandler(0)
		handlers := []*contract.Record{each, second, never}

		// relist returns how often each handler hears of the two objects.
		relist := func() (counts []string) {
			for _, h := range handlers {
				h.Take()
			}
			missEvents(w, func() { rig.Must(w, w.Server.Update(w.Context(), contract.Object("b="+rand.Text()))) })
			for _, h := range handlers {
				events := fmt.Sprint(h.Take())
				counts = append(counts, fmt.Sprint(strings.Count(events, ">a="), "+", strings.Count(events, ">b=")))
			}
			return counts
		}

		w.Put("a=1", "b=1")
		w.Start()
		contract.Expect(w, "[1+1 1+1 1+1]", relist())

		time.Sleep(time.Hour)
		handlers = append(handlers, addHandler(0))
		contract.Expect(w, "[1+1 0+1 0+1 1+1]", relist())

		time.Sleep(time.Hour)
		contract.Expect(w, "[1+1 1+1 0+1 0+1]", relist())
	})
}

// Some handlers skip resyncs by comparing pointers, and still get a relist.
func TestRelist_passesTwoPointersForAnUnchangedObject(t *testing.T) {
	contract.OnEachClient(t, contract.Servers, func(w *contract.World) {
		var updates contract.Record
		w.Add(cache.ResourceEventHandlerFuncs{UpdateFunc: func(old, obj any) {
			updates.Add("%t %t", old == obj, contract.Show(old) == contract.Show(obj))
		}})
		w.Put("a=1")
		w.Start()

		expireWatch(w)
		contract.Expect(w, "[false true]", updates.Take())
		rig.Settle(contract.ResyncPeriod)
		contract.Expect(w, "[true true]", updates.Take())
	})
}

// A program may change such a value under a lock of its own, so comparing it with
// the listed one could end the process.
func TestRelist_replacesAValueThatStaysDecodedWithoutComparingIt(t *testing.T) {
	type tally struct {
		metav1.ObjectMeta
		Counts map[string]int
	}

	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		rig.Must(w, w.Informer.SetTransform(func(o any) (any, error) {
			if m, ok := o.(*corev1.ConfigMap); ok {
				return &tally{m.ObjectMeta, map[string]int{}}, nil
			}
			return o, nil
		}))
		w.Put("a=1")
		w.Start()
		first := w.Store.List()[0]

		expireWatch(w)
		contract.Expect(w, "false", w.Store.List()[0] == first)
	})
}

func TestInformer_listsAfterTheSameFailuresAsClientGo(t *testing.T) {
	answer := func(code int, retryAfter string) flaky.Interceptor {
		return func(_ http.RoundTripper, r *http.Request) (*http.Response, error) {
			response := flaky.Refuse(r, code, metav1.StatusReasonUnknown)
			response.Header.Set("Retry-After", retryAfter)
			return response, nil
		}
	}
	fail := func(err error) flaky.Interceptor {
		return func(http.RoundTripper, *http.Request) (*http.Response, error) { return nil, err }
	}
	endAfter := func(d time.Duration, err error) flaky.Interceptor {
		return func(_ http.RoundTripper, r *http.Request) (*http.Response, error) {
			reader, writer := io.Pipe()
			time.AfterFunc(d, func() { writer.CloseWithError(err) })
			response := flaky.Respond(r, http.StatusOK, "")
			response.Body = reader
			return response, nil
		}
	}
	refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}

	for name, test := range map[string]struct {
		watches []flaky.Interceptor // the fates of the next ones
		lists   string
	}{
		"401":               {[]flaky.Interceptor{answer(401, "")}, "1"},
		"403":               {[]flaky.Interceptor{answer(403, "")}, "1"},
		"500":               {[]flaky.Interceptor{answer(500, "")}, "1"},
		"503":               {[]flaky.Interceptor{answer(503, "")}, "1"},
		"no route":          {[]flaky.Interceptor{fail(errors.New("no route to host"))}, "1"},
		"very short watch":  {[]flaky.Interceptor{endAfter(time.Millisecond, io.EOF)}, "1"},
		"failed ping":       {[]flaky.Interceptor{endAfter(time.Minute, errors.New("http2: client connection lost"))}, "1"},
		"429":               {[]flaky.Interceptor{answer(429, "")}, "0"},
		"503, then a retry": {[]flaky.Interceptor{answer(503, "1")}, "0"},
		"refused":           {[]flaky.Interceptor{fail(refused)}, "0"},
		"closed":            {[]flaky.Interceptor{fail(io.EOF)}, "0"},
		"short watch":       {[]flaky.Interceptor{endAfter(2*time.Second, io.EOF)}, "0"},
		"cut watch":         {[]flaky.Interceptor{endAfter(time.Minute, io.ErrUnexpectedEOF)}, "0"},
		"reset watch":       {[]flaky.Interceptor{endAfter(time.Minute, errors.New("connection reset by peer"))}, "0"},
		"ten retries after an outage": {
			append([]flaky.Interceptor{fail(refused)}, slices.Repeat([]flaky.Interceptor{answer(503, "1")}, 10)...), "0",
		},
		"more retries after an outage": {
			append([]flaky.Interceptor{fail(refused)}, slices.Repeat([]flaky.Interceptor{answer(503, "1")}, 11)...), "1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			contract.OnBoth(t, contract.Servers[:4], func(w *contract.World) {
				fates := make(chan flaky.Interceptor, len(test.watches))
				config := w.Server.Config()
				config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
					if r.URL.Query().Has("watch") && len(fates) > 0 {
						return (<-fates)(next, r)
					}
					return next.RoundTrip(r)
				}))
				reconnect(w, config)
				w.Put("a=1")
				events := w.Handle()
				w.Start()
				time.Sleep(time.Minute)

				for _, fate := range test.watches {
					fates <- fate
				}
				w.Server.CloseWatches()
				time.Sleep(4 * time.Minute)
				contract.Expect(w, test.lists, events.TakeCount("a=1>a=1"))
			})
		})
	}
}

func TestInformer_repairsARestoreBehindABrief503(t *testing.T) {
	contract.OnEachClient(t, contract.Servers, func(w *contract.World) {
		w.Start()
		for n := range 40 {
			w.Put(fmt.Sprint("lost=", n))
		}
		time.Sleep(time.Minute)

		lift := w.Server.Inject(harktest.Fault{Code: 503})
		rig.Must(w, w.Server.Drop(contract.Object("lost")))
		w.Server.Restart(harktest.RestartOptions{Renumber: true})
		time.Sleep(5 * time.Second)
		lift()

		// The versions soon pass the old ones, after which no check could tell.
		for n := range 100 {
			rig.Must(w, w.Server.Put(contract.Object(fmt.Sprint("busy=", n))))
		}
		rig.Settle(time.Minute)
		contract.Expect(w, "[busy=99]", w.Cached())
	})
}

// The list is read and decoded ahead, so its old version of an object may be on the way to the
// store when the program writes that object.
func TestRelist_ofManyBatchesKeepsTheProgramsWrites(t *testing.T) {
	for _, b := range contract.WithOwnWrites {
		contract.RunInBubble(t, b.Title, func(t *testing.T) {
			w := contract.NewWorld(t, b, contract.Hark)
			config := w.Server.Config()
			config.DisableCompression = true
			w.Connect(w.Wrap(config))
			w.Build("", nil)

			names := preloadLongList(w)
			written := []string{"a", "map-300a", "z"}
			for _, name := range written {
				w.Put(name + "=0")
			}
			w.Start()

			w.Server.Inject(harktest.Fault{Verb: "watch", BytesPerSecond: 100_000})
			w.Server.Inject(harktest.Fault{Verb: "list", BytesPerSecond: 100_000})
			expireWatch(w)

			before := w.Informer.LastSyncResourceVersion()
			for version := 1; version <= 60; version++ {
				if version == 20 && w.Informer.LastSyncResourceVersion() != before {
					t.Fatal("the list has ended too early for this test")
				}
				for _, name := range written {
					want := fmt.Sprint(name, "=", version)
					w.Put(want)
					rig.Settle(200 * time.Millisecond)

					cached, err := w.Lister.ConfigMaps("default").Get(name)
					rig.Must(t, err)
					contract.Expect(t, want, contract.Show(cached))
				}
			}

			if w.Informer.LastSyncResourceVersion() == before {
				t.Fatal("the list has not ended")
			}
			contract.Expect(t, fmt.Sprint(1, len(names)+len(written)), countLists(w), len(w.Store.ListKeys()))
		})
	}
}
