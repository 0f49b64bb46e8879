package listwatch

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// responseBody is the body of a successful list or watch. It makes sure that
// the connection is freed exactly once, however the request ends.
//
// One goroutine reads it, and puts each read between beginRead and either
// endRead or failRead. Close may be called from another goroutine, also during
// a read.
type responseBody struct {
	source  *Source
	request connection.Request // names the request in errors

	encoding wire.Encoding
	stream   io.ReadCloser
	conn     net.Conn // the connection below stream, or nil if it is unknown

	cause         func() error            // why the request's context ended, or nil
	cancel        context.CancelCauseFunc // ends the request
	stopHangCheck func() bool             // prevents closeIfReadHangs at the request's end

	state atomic.Int32 // idle, reading, closing or closed
	final error        // the result of every further read; only the reader uses it
}

// errClosed is the cause of a request's end after Close.
var errClosed = errors.New("closed by its reader")

// These are the states of a responseBody. The goroutine that sets closed also
// closes the stream, so that never happens during a read.
//
//	idle → reading → idle       an ordinary read
//	idle → closed               Close between two reads
//	reading → closing → closed  Close during a read; the reader cleans up
//	reading → closed            a read has failed, or reached the end
const (
	idle    = iota
	reading // inside Next
	closing // Close came during Next
	closed
)

// beginRead begins a read. It returns an error when the body is closed.
func (b *responseBody) beginRead() error {
	switch {
	case b.final != nil:
		return b.final
	case !b.state.CompareAndSwap(idle, reading):
		return b.closedError()
	}
	return nil
}

// endRead ends a successful read. If Close was called meanwhile, it frees the
// connection.
func (b *responseBody) endRead() {
	if !b.state.CompareAndSwap(reading, idle) {
		b.release()
	}
}

// failRead ends a failed read and returns the error for the caller. Unless the
// next object can be read, the error is final, and failRead frees the
// connection.
func (b *responseBody) failRead(err error) error {
	err = b.translateError(err)
	e, ok := err.(*watch.Error)

	// If this server's protobuf has never been readable, ask for JSON next time.
	isMalformedProtobuf := ok && e.Type == watch.ErrorMalformed && b.encoding == wire.Protobuf
	if isMalformedProtobuf && !b.source.hasReadObject.Load() {
		b.source.jsonOnly.Store(true)
	}

	if ok && e.Type == watch.ErrorBadObject {
		b.endRead()
		return err
	}

	b.final = err
	b.stopHangCheck()
	if err != io.EOF {
		// Cancel first, because closing the body could otherwise wait for the server.
		b.cancel(errClosed)
	}
	b.release()
	return err
}

// release frees the connection after a read. It closes the body before it ends
// the request, so that the connection can be reused.
func (b *responseBody) release() {
	b.state.Store(closed)
	b.stopHangCheck()
	_ = b.stream.Close() // the read has returned its own error
	b.cancel(errClosed)
}

// Close ends the request and a running read, and frees the connection.
func (b *responseBody) Close() error {
	// A swap fails if a read begins or ends at this moment. Then look again.
	for {
		switch b.state.Load() {
		case closing, closed:
			return nil
		case reading:
			if b.state.CompareAndSwap(reading, closing) {
				b.cancel(errClosed)
				return nil
			}
		default:
			if b.state.CompareAndSwap(idle, closed) {
				b.stopHangCheck()
				b.cancel(errClosed)
				return b.stream.Close()
			}
		}
	}
}

// closeIfReadHangs closes the connection if a read still runs a second after
// its request has ended. An HTTP/2 transport would wait for a server that does
// not respond.
func (b *responseBody) closeIfReadHangs() {
	time.AfterFunc(time.Second, func() {
		state := b.state.Load()
		isReading := state == reading || state == closing
		if isReading && b.conn != nil {
			_ = b.conn.Close()
		}
	})
}

// translateError turns the error of a read into one that protocol.Source
// allows. If the request was canceled, that cause takes precedence.
func (b *responseBody) translateError(err error) error {
	cause := b.cause()
	switch {
	case err == io.EOF:
		return err
	case cause == errClosed:
		return b.closedError()
	case cause != nil:
		return cause
	}
	return b.request.ReadError(err)
}

func (b *responseBody) closedError() error {
	return &watch.Error{
		Type:    watch.ErrorUnavailable,
		Message: b.request.String() + ": the stream was closed",
		Err:     net.ErrClosed,
	}
}
