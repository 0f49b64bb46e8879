package httpapi

import (
	"net/http"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/internal/apiserver/fault"
	"github.com/gocampus/hark/internal/support/sleep"
)

// This file carries out the injected faults that delay, fail or throttle a
// request. Those that change the events of a watch are in watchfaults.go and
// outbox.go.

// appliedFault is a fault that a test has injected, together with one request
// that the fault matches. harktest.Fault documents its fields. A fault is
// "lifted" when the test removes it.
type appliedFault struct {
	fault.Effect
	info RequestInfo
}

// serveWithFaults carries out the faults that apply to a request, in the order
// of their injection. It then serves the request, unless a fault has answered
// or aborted it, or the client has given up.
func (h *Handler) serveWithFaults(w http.ResponseWriter, r *http.Request, info RequestInfo) {
	faults := h.takeFaults(info)
	if slices.ContainsFunc(faults, appliedFault.delaysResponse) {
		// net/http notices that a client has disconnected only once the body has
		// been read, and a delay must end when that happens.
		if err := bufferBody(r); err != nil {
			return // the client went away
		}
	}

	for i := range faults {
		f := &faults[i]
		if f.Delay > 0 {
			if err := sleep.For(r.Context(), f.Delay); err != nil {
				return // the client went away
			}
		}

		if f.needsNameFromBody() {
			f.info.Name = h.nameInBody(w, r, info)
		}

		// A watch may deliver some events before it falls silent or sends an ERROR
		// event, so watchWriter.applyInterruptFault handles those two faults.
		status := f.status()
		switch {
		case f.Refuse:
			abortConnection()
		case f.Silent && info.Verb != "watch":
			hangThenAbort(r, f)
		case status != nil && !f.EventError:
			h.writeError(w, r, &apierrors.StatusError{ErrStatus: *status})
			return
		}

		if f.BytesPerSecond > 0 || f.CutAfterBytes > 0 {
			w = &throttledWriter{
				ResponseWriter: w,
				request:        r,
				rule:           &f.Rule,
				bytesUntilCut:  f.CutAfterBytes,
			}
		}
	}

	h.serve(w, r, info, faults)
}

// takeFaults returns the faults that apply to a request. It also counts the
// request against the Skip and Times of each matching fault, so it must be
// called only once for a request.
func (h *Handler) takeFaults(info RequestInfo) []appliedFault {
	matched := h.options.Faults.Apply(info.faultRequest())
	faults := make([]appliedFault, len(matched))
	for i, effect := range matched {
		faults[i] = appliedFault{Effect: effect, info: info}
	}
	return faults
}

// faultRequest returns the properties of the request that a fault can select.
func (i RequestInfo) faultRequest() fault.Request {
	return fault.Request{
		Verb:        i.Verb,
		Group:       i.Group,
		Resource:    i.Resource,
		Namespace:   i.Namespace,
		Name:        i.Name,
		Subresource: i.Subresource,
	}
}

// delaysResponse reports whether the fault delays the response.
func (f appliedFault) delaysResponse() bool {
	return f.Silent || f.Delay > 0 || f.BytesPerSecond > 0
}

// abortConnection breaks off the response. It does not return, but panics with
// the value that tells net/http to do so without logging.
func abortConnection() { panic(http.ErrAbortHandler) }

// hangThenAbort blocks until the client gives up or the fault is lifted, and
// then aborts the request. Like abortConnection, it never returns.
func hangThenAbort(r *http.Request, f *appliedFault) {
	select {
	case <-r.Context().Done():
	case <-f.Lifted():
	}
	abortConnection()
}

// removalDelay returns a function that waits for the RemovalDelay of each fault
// in turn, or nil if no fault has one. The service calls the function just
// before it removes an object, so that a test can let another write race with
// the deletion. If the client gives up during the wait, the function aborts the
// request, and the object stays.
func removalDelay(r *http.Request, faults []appliedFault) func() {
	if !slices.ContainsFunc(faults, func(f appliedFault) bool { return f.RemovalDelay > 0 }) {
		return nil
	}

	return func() {
		for _, f := range faults {
			if f.RemovalDelay == 0 {
				continue
			}
			select {
			case <-time.After(f.RemovalDelay):
			case <-f.Lifted():
			case <-r.Context().Done():
				abortConnection()
			}
		}
	}
}

// throttledWriter simulates a connection that is slow, or that breaks.
type throttledWriter struct {
	http.ResponseWriter
	request *http.Request // its context ends the pauses between pieces
	rule    *fault.Rule   // only BytesPerSecond and CutAfterBytes are used

	// bytesUntilCut is the number of bytes that may still be sent before the
	// connection breaks. It is meaningless if rule.CutAfterBytes is 0.
	bytesUntilCut int
}

// Unwrap lets http.ResponseController reach the connection.
func (w *throttledWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// piecesPerSecond is the number of pieces into which throttledWriter divides
// the bytes of one second.
const piecesPerSecond = 20

// Write sends data in pieces, at the rate that the rule allows.
func (w *throttledWriter) Write(data []byte) (int, error) {
	written := 0
	for len(data) > 0 {
		piece, err := w.waitForPiece(data)
		if err != nil {
			return written, err
		}

		n, err := w.writePiece(piece)
		written += n
		if err != nil {
			return written, err
		}
		data = data[len(piece):]
	}
	return written, nil
}

// waitForPiece returns the prefix of data to send next, after sleeping for as
// long as its transfer would take. It fails if the client gives up.
func (w *throttledWriter) waitForPiece(data []byte) ([]byte, error) {
	rate := w.rule.BytesPerSecond
	if rate <= 0 {
		return data, nil
	}

	size := min(len(data), max(rate/piecesPerSecond, 1))
	pause := time.Duration(size) * time.Second / time.Duration(rate)
	ctx := w.request.Context()
	if err := sleep.For(ctx, pause); err != nil {
		return nil, ctx.Err()
	}
	return data[:size], nil
}

// writePiece sends a piece. If the response thereby reaches CutAfterBytes, it
// sends only the bytes up to that limit, and aborts the request instead of
// returning.
func (w *throttledWriter) writePiece(piece []byte) (int, error) {
	cut := w.rule.CutAfterBytes > 0 && len(piece) >= w.bytesUntilCut
	if cut {
		piece = piece[:w.bytesUntilCut]
	}
	n, err := w.ResponseWriter.Write(piece)
	w.bytesUntilCut -= n

	// Without a flush, the piece would wait in the buffer of net/http. If the
	// flush fails because the client is gone, a later write reports that.
	if cut || w.rule.BytesPerSecond > 0 {
		_ = http.NewResponseController(w.ResponseWriter).Flush()
	}
	if cut {
		abortConnection()
	}
	return n, err
}
