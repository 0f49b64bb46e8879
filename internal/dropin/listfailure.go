package dropin

import (
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// If the informer fails to read a lent list, it can leave the next one to client-go. But
// client-go holds all of it in memory, which may get a process with a low limit killed. So
// the informer does that only if client-go may succeed where it has failed:
//
//   - The content is something that only client-go can read.
//   - The informer reads too slowly, for example because of its transform, and so runs into
//     a timeout again and again. client-go takes the whole body before it does any work.
//
// After any other failure, the informer reads the next list itself.

const (
	// minHoldUp is how long the informer must have kept a response waiting before that can
	// be the reason for its failure.
	minHoldUp = time.Second

	// maxSlowLists is how many lists in a row may break off after such a wait. The informer
	// cannot tell the timeout of a server or proxy from an outage, except that it recurs.
	maxSlowLists = 3
)

// listFailures decides who reads the next list. The zero value is ready to use.
type listFailures struct {
	// leavesNextToClient is cleared by takeTurnOfClient.
	leavesNextToClient bool

	// isTurnOfClient says that client-go reads all pages of the current list.
	isTurnOfClient bool

	// mayBeOwnFault says that client-go might not have failed to read the current list.
	mayBeOwnFault bool

	slowLists int // see maxSlowLists
}

// takeTurnOfClient is called before each page of a list, and returns true if client-go must
// read it. A turn lasts for the whole list, because a failure of any page starts that again.
func (f *listFailures) takeTurnOfClient(isFirstPage bool) bool {
	if isFirstPage {
		f.isTurnOfClient = f.leavesNextToClient
		f.leavesNextToClient = false
	}
	f.mayBeOwnFault = false
	return f.isTurnOfClient
}

// noteUnreadable records that the informer cannot read the content of a list.
func (f *listFailures) noteUnreadable() {
	*f = listFailures{leavesNextToClient: true, mayBeOwnFault: true}
}

// noteEnd records why a page has ended. err is io.EOF if it is complete.
func (f *listFailures) noteEnd(err error, body *listBody, isLastPage bool) {
	_, isMalformed := errors.AsType[*wire.Error](err)
	isCutOff := body.hasFailed.Load() || errors.Is(err, io.ErrUnexpectedEOF)
	switch {
	case isMalformed && !isCutOff:
		f.noteUnreadable()
	case isCutOff && body.wasHeldUp.Load():
		f.slowLists++
		f.mayBeOwnFault = true

		// The client's own timeout is sure to recur.
		f.leavesNextToClient = f.slowLists >= maxSlowLists || errors.Is(err, os.ErrDeadlineExceeded)
	case isLastPage || !errors.Is(err, io.EOF):
		f.slowLists = 0
	}
}

// listBody notes whether the body of a list has failed, and who has waited for whom.
type listBody struct {
	io.ReadCloser
	began     time.Time
	inReading time.Duration // the total time within Read

	// These are set when the body ends. wasHeldUp says that the response has waited longer
	// for the informer than the informer for the response, and at least for minHoldUp.
	hasFailed, wasHeldUp atomic.Bool
}

func (b *listBody) Read(p []byte) (int, error) {
	called := time.Now()
	n, err := b.ReadCloser.Read(p)
	b.inReading += time.Since(called)

	if err != nil {
		holdUp := time.Since(b.began) - b.inReading
		b.wasHeldUp.Store(holdUp >= max(minHoldUp, b.inReading))
		b.hasFailed.Store(err != io.EOF)
	}
	return n, err
}
