package httpapi

import (
	"net/http/httptest"
	"testing"
)

func TestWatchWriter_flushesAFrameThatFilledTheBuffer(t *testing.T) {
	response := httptest.NewRecorder()
	w := newWatchWriter(response, frameEncoder{}, watchFaults{})
	w.buffer = make([]byte, watchBufferSize)

	w.writeBufferIfFull()
	w.flush()
	if !response.Flushed {
		t.Error("the response was not flushed, so the client may lack the end of the frame")
	}
}
