package httpapi

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// flushHook is a response that calls a function when it is flushed.
type flushHook struct {
	http.ResponseWriter
	onFlush func()
}

func (f flushHook) Flush() { f.onFlush() }

func TestCloseWatches_endsAWatchThatHasJustSentItsHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHandler(t)
		response := flushHook{httptest.NewRecorder(), sync.OnceFunc(h.CloseWatches)}

		start := time.Now()
		h.ServeHTTP(response, httptest.NewRequest("GET", "/api/v1/pods?watch=1", nil))
		if elapsed := time.Since(start); elapsed > 0 {
			t.Errorf("the watch stayed open for %v; want it to end at once", elapsed)
		}
	})
}
