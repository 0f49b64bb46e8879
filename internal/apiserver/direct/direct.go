// Package direct passes a client's request to an http.Handler, without a
// connection. The handler thus sees the values in the request's context, by
// which harktest.Check marks the requests of the controller under test.
package direct

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
)

// errAborted is returned if the handler aborts before it sends a header.
var errAborted = errors.New("the server has broken the connection")

// RoundTrip calls a handler in a new goroutine, and returns when the handler
// has sent the header. It fails if the handler aborts before that. The body is
// streamed, so the caller must read or close it. The handler's context ends
// when the request's context does, or when the body of the response is closed.
func RoundTrip(h http.Handler, sent *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(sent.Context())
	received := sent.WithContext(ctx)
	if received.Body == nil {
		// A client may leave the body nil, but net/http promises handlers one.
		received.Body = http.NoBody
	}

	reader, writer := io.Pipe()
	w := &responseWriter{header: http.Header{}, body: writer, began: make(chan struct{})}

	// A pipe knows no context. Closing it releases a handler that is blocked in a
	// write, and a client that is blocked in a read.
	context.AfterFunc(ctx, func() { _ = writer.CloseWithError(context.Cause(ctx)) })
	go func() {
		defer cancel()
		defer received.Body.Close()
		w.serve(h, received)
	}()

	<-w.began
	if w.code == 0 {
		// The handler aborted before it sent a header.
		return nil, errors.Join(errAborted, context.Cause(sent.Context()))
	}
	return &http.Response{
		StatusCode:    w.code,
		Status:        strconv.Itoa(w.code) + " " + http.StatusText(w.code),
		Proto:         "HTTP/1.1",
		ProtoMajor:    1,
		ProtoMinor:    1,
		Header:        w.sentHeader,
		ContentLength: -1,
		Body:          body{Reader: reader, cancel: cancel},
		Request:       sent,
	}, nil
}

// body is the body of a response. Closing it cancels the handler's context.
type body struct {
	io.Reader
	cancel context.CancelFunc
}

func (b body) Close() error {
	b.cancel()
	return nil
}

// responseWriter implements http.ResponseWriter and http.Flusher.
type responseWriter struct {
	header http.Header
	body   *io.PipeWriter
	// began is closed once code and sentHeader are set, so RoundTrip may then
	// read them without a lock. It is also closed if the handler aborts before it
	// has sent a header; code then stays 0.
	began chan struct{}
	code  int
	// sentHeader is a copy of header for the client, since the handler may go on
	// changing the original.
	sentHeader http.Header
}

// serve calls the handler and ends the body. As in net/http, a panic with
// http.ErrAbortHandler looks like a broken connection to the client.
func (w *responseWriter) serve(h http.Handler, r *http.Request) {
	defer func() {
		failure := recover()
		if failure == nil {
			return
		}
		if err, _ := failure.(error); !errors.Is(err, http.ErrAbortHandler) {
			panic(failure)
		}
		_ = w.body.CloseWithError(io.ErrUnexpectedEOF)
		if w.code == 0 {
			close(w.began)
		}
	}()

	// If the handler writes nothing, Flush sends the status 200, and so releases
	// RoundTrip.
	h.ServeHTTP(w, r)
	w.Flush()
	_ = w.body.Close()
}

func (w *responseWriter) Header() http.Header { return w.header }

func (w *responseWriter) WriteHeader(code int) {
	if w.code != 0 {
		return
	}

	w.code = code
	w.sentHeader = w.header.Clone()
	close(w.began)
}

func (w *responseWriter) Write(data []byte) (int, error) {
	w.Flush()
	return w.body.Write(data)
}

// Flush sends the header, unless it has been sent. The body has no buffer to flush.
func (w *responseWriter) Flush() { w.WriteHeader(http.StatusOK) }
