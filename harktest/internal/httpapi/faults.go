package httpapi

import (
	"net/http"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/harktest/internal/fault"
	"github.com/gocampus/hark/internal/sleep"
)

// appliedFault is a fault and the request that it applies to.
type appliedFault struct {
	fault.Effect
	info RequestInfo
}

// serveWithFaults carries out the faults that apply to a request. It serves the
// request unless a fault has answered it.
func (h *Handler) serveWithFaults(w http.ResponseWriter, r *http.Request, info RequestInfo) {
	effects := h.matchFaults(r, info)
	if slices.ContainsFunc(effects, appliedFault.delaysResponse) && bufferBody(r) != nil {
		return // the client went away
	}

	for i := range effects {
		e := &effects[i]
		if e.Delay > 0 && sleep.For(r.Context(), e.Delay) != nil {
			return
		}

		// Silent watches and error events are left to applyInterruptFault, because
		// they may begin after some events.
		switch {
		case e.Refuse:
			abortConnection(w)
		case e.Silent && info.Verb != "watch":
			hangUntilLifted(r, e)
		case e.status() != nil && !e.EventError:
			h.writeError(w, r, &apierrors.StatusError{ErrStatus: *e.status()})
			return
		}

		if e.BytesPerSecond > 0 || e.CutAfterBytes > 0 {
			w = &throttledWriter{
				ResponseWriter: w,
				request:        r,
				effect:         &e.Rule,
				left:           e.CutAfterBytes,
			}
		}
	}

	h.serve(w, r, info, effects)
}

// matchFaults returns the faults that apply to a request.
func (h *Handler) matchFaults(r *http.Request, info RequestInfo) []appliedFault {
	if h.options.Faults == nil {
		return nil
	}

	matched := h.options.Faults.Apply(info.faultRequest())
	effects := make([]appliedFault, len(matched))
	for i, m := range matched {
		effects[i] = appliedFault{m, info}
	}
	return effects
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
func (e appliedFault) delaysResponse() bool { return e.Silent || e.Delay > 0 || e.BytesPerSecond > 0 }

// abortConnection closes the connection without a response.
func abortConnection(http.ResponseWriter) { panic(http.ErrAbortHandler) }

// hangUntilLifted blocks until the client gives up or the fault is lifted, and
// then closes the connection.
func hangUntilLifted(r *http.Request, e *appliedFault) {
	select {
	case <-r.Context().Done():
	case <-e.Lifted():
	}
	panic(http.ErrAbortHandler)
}

// removalDelay returns a function that waits for the RemovalDelay of the
// faults, or nil if they have none. If the client gives up, the function closes
// the connection, and the object stays.
func removalDelay(r *http.Request, effects []appliedFault) func() {
	if !slices.ContainsFunc(effects, func(e appliedFault) bool { return e.RemovalDelay > 0 }) {
		return nil
	}

	return func() {
		for _, e := range effects {
			if e.RemovalDelay == 0 {
				continue
			}
			select {
			case <-time.After(e.RemovalDelay):
			case <-e.Lifted():
			case <-r.Context().Done():
				panic(http.ErrAbortHandler)
			}
		}
	}
}

// throttledWriter simulates a connection that is slow, or that breaks.
type throttledWriter struct {
	http.ResponseWriter
	request *http.Request
	effect  *fault.Rule
	left    int // bytes until the connection breaks
}

// Unwrap lets http.ResponseController reach the connection.
func (w *throttledWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// ticksPerSecond is the number of pieces in which a second's bytes are sent.
const ticksPerSecond = 20

// Write implements io.Writer.
func (w *throttledWriter) Write(data []byte) (int, error) {
	written := 0
	for len(data) > 0 {
		piece := data
		if rate := w.effect.BytesPerSecond; rate > 0 {
			piece = data[:min(len(data), max(rate/ticksPerSecond, 1))]
			pause := time.Duration(len(piece)) * time.Second / time.Duration(rate)
			if sleep.For(w.request.Context(), pause) != nil {
				return written, w.request.Context().Err()
			}
		}

		cut := w.effect.CutAfterBytes > 0 && len(piece) >= w.left
		if cut {
			piece = piece[:w.left]
		}
		n, err := w.ResponseWriter.Write(piece)
		written += n
		w.left -= n
		data = data[len(piece):]

		// Without a flush, the piece would wait in the buffer of net/http.
		if cut || w.effect.BytesPerSecond > 0 {
			_ = http.NewResponseController(w.ResponseWriter).Flush()
		}
		if cut {
			panic(http.ErrAbortHandler)
		}
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
