package dropin_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// paging has the lengths of a list's pages. The zero value leaves them to the client.
type paging struct{ first, later int }

// impose returns a request for a page of the wanted length.
func (p paging) impose(r *http.Request) *http.Request {
	query := r.URL.Query()
	if p == (paging{}) || query.Has("watch") {
		return r
	}

	query.Del("resourceVersion") // with "0", a server may ignore the limit
	query.Set("limit", fmt.Sprint(p.first))
	if query.Has("continue") {
		query.Set("limit", fmt.Sprint(p.later))
	}
	r = r.Clone(r.Context())
	r.URL.RawQuery = query.Encode()
	return r
}

// putMegabyte stores objects of 1 KB, and lets the World's clients get them uncompressed.
// wrapBody may replace the body of each ordinary list.
func putMegabyte(w *contract.World, pages paging, wrapBody func(io.ReadCloser) io.ReadCloser) {
	for n := range 1000 {
		rig.Must(w, w.Server.Put(rig.ConfigMap(fmt.Sprint("o", n), "text", strings.Repeat("a", 1000))))
	}

	config := w.Server.Config()
	config.DisableCompression = true
	config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		response, err := next.RoundTrip(pages.impose(r))
		if err == nil && !r.URL.Query().Has("watch") {
			response.Body = wrapBody(response.Body)
		}
		return response, err
	}))
	w.Connect(config)
	w.Build("", nil)
}

// watchedBody calls beforeRead, and fails if that does.
type watchedBody struct {
	io.ReadCloser
	beforeRead func() error
}

func (b watchedBody) Read(p []byte) (int, error) {
	if err := b.beforeRead(); err != nil {
		return 0, err
	}
	return b.ReadCloser.Read(p)
}

// The peak of memory is low if the transform runs while the list is still being read.
func TestList_isReadWhileItArrivesAfterOneWasCutOff(t *testing.T) {
	contract.OnBoth(t, contract.Plain[1:], func(w *contract.World) {
		var transformed atomic.Int32
		var overlaps [2]atomic.Bool
		var lists atomic.Int32
		putMegabyte(w, paging{}, func(body io.ReadCloser) io.ReadCloser {
			list, before := lists.Add(1)-1, transformed.Load()
			return watchedBody{body, func() error {
				overlaps[list].Store(transformed.Load() > before)
				return nil
			}}
		})
		rig.Must(w, w.Informer.SetTransform(func(object any) (any, error) {
			transformed.Add(1)
			return object, nil
		}))
		var errs contract.Record
		rig.Must(w, w.Informer.SetWatchErrorHandler(func(*cache.Reflector, error) { errs.Add("error") }))

		w.Server.Inject(harktest.Fault{Verb: "list", CutAfterBytes: 100_000, Times: 1})
		w.Start()
		rig.Settle(time.Minute)

		contract.Expect(w, "1000 2 [error]", len(w.Store.ListKeys()), lists.Load(), errs.Take())
		rig.WantEqual(w.T, overlaps[1].Load(), w.IsHark)
	})
}

// client-go takes the whole response before it calls the transform, so it meets no such limit.
func TestList_succeedsIfOnlyTheTransformExceedsTheTimeoutOfAProxy(t *testing.T) {
	for name, pages := range map[string]paging{
		"one page":           {},
		"two pages":          {first: 500, later: 500},
		"a short first page": {first: 10, later: 1000},
	} {
		t.Run(name, func(t *testing.T) {
			contract.OnBoth(t, contract.Plain[1:], func(w *contract.World) { expectSyncWithASlowTransform(w, pages) })
		})
	}
}

func expectSyncWithASlowTransform(w *contract.World, pages paging) {
	putMegabyte(w, pages, func(body io.ReadCloser) io.ReadCloser {
		began := time.Now()
		return watchedBody{body, func() error {
			if time.Since(began) > 5*time.Second {
				return io.ErrUnexpectedEOF
			}
			return nil
		}}
	})
	rig.Must(w, w.Informer.SetTransform(func(object any) (any, error) {
		time.Sleep(40 * time.Millisecond)
		return object, nil
	}))
	var errs contract.Record
	rig.Must(w, w.Informer.SetWatchErrorHandler(func(_ *cache.Reflector, err error) { errs.Add("%v", err) }))

	w.Start()
	select {
	case <-w.Informer.HasSyncedChecker().Done():
	case <-time.After(5 * time.Minute):
	}
	contract.Expect(w, "true []", w.Informer.HasSynced(), errs.Take())
}
