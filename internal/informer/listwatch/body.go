package listwatch

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// responseBody is the body of a successful list or watch. It makes sure that
// the connection is freed exactly once, however the request ends.
//
// watchStream and listStream embed it. One goroutine reads it, and puts each
// read between beginRead and either endRead or failRead. Close may be called
// from another goroutine, also during a read.
type responseBody struct {
	source  *Source
	request connection.Request // names the request in errors

	encoding wire.Encoding
	stream   io.ReadCloser
	conn     net.Conn // the connection below stream, or nil if it is unknown

	// cause returns why the request's context has ended, or nil while it has not.
	cause func() error
	// cancel ends the request's context.
	cancel context.CancelCauseFunc
	// stopHangCheck keeps the end of that context from calling closeIfReadHangs.
	// It is called when no further read can run.
	stopHangCheck func() bool

	// state is idle, reading, closing or closed.
	state atomic.Int32
	// finalErr is nil until a read ends the stream, and then the result of every
	// further read. Only the reading goroutine uses it, so it needs no lock.
	finalErr error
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

// beginRead begins a read. It returns an error if the body is closed, or an
// earlier read has ended the stream. The caller must not read then.
func (b *responseBody) beginRead() error {
	switch {
	case b.finalErr != nil:
		return b.finalErr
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

// failRead ends a failed read, and returns the error for the caller. If only
// one object was unreadable, the stream goes on. Any other error ends it,
// including io.EOF, and failRead frees the connection.
func (b *responseBody) failRead(err error) error {
	err = b.translateError(err)
	e, ok := err.(*watcherr.Error)

	// If this server's protobuf has never been readable, ask for JSON next time.
	isMalformedProtobuf := ok && e.Type == watcherr.Malformed && b.encoding == wire.Protobuf
	if isMalformedProtobuf && !b.source.hasReadObject.Load() {
		b.source.jsonOnly.Store(true)
	}

	if ok && e.Type == watcherr.BadObject {
		b.endRead()
		return err
	}

	// The read has returned, so canceling the request needs no hang check.
	b.finalErr = err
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

// Close ends the request and frees the connection. If a read is running, Close
// makes it return, and leaves the connection to the reading goroutine. It may
// be called more than once.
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

// closeIfReadHangs is called when the request's context ends. If a read is
// still running a second later, it closes the whole connection, because an
// HTTP/2 transport would go on waiting for a server that does not respond.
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
// allows. If the request was canceled, err is only a result of that, so the
// cause of the cancellation is returned. io.EOF is always kept.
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

// closedError returns the error of a read during or after Close.
func (b *responseBody) closedError() error {
	return &watcherr.Error{
		Type:    watcherr.Unavailable,
		Message: b.request.String() + ": the stream was closed",
		Err:     net.ErrClosed,
	}
}
