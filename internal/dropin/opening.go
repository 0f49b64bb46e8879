package dropin

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// errNoAnswer marks the errors that client-go hides from its reflector.
var errNoAnswer = errors.New("no answer from the server")

// responseTimeout limits the wait for the server's response to a watch.
const responseTimeout = 2 * time.Minute

// openingWatch supervises a watch until it is open. client-go's REST client makes
// up to eleven attempts without telling its caller, and waits for the rate limiter
// between them. Only the transport sees these attempts, so it calls attempt for
// each.
type openingWatch struct {
	cancel context.CancelCauseFunc

	// timer calls abort after timeout. It stands still between the attempts,
	// because time in the rate limiter says nothing about the server.
	timer   *time.Timer
	timeout time.Duration

	followsOutage bool // see source.wasCutOff
}

// openingKey is the context key of an *openingWatch.
type openingKey struct{}

// superviseWatch returns the context for a watch. The caller must call finish when
// the ListerWatcher has returned.
func (s *source) superviseWatch(
	ctx context.Context, o metav1.ListOptions,
) (supervised context.Context, finish func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	w := &openingWatch{cancel: cancel, timeout: responseTimeout, followsOutage: s.wasCutOff}

	// As in client-go, a list may take any time.
	if o.SendInitialEvents != nil {
		w.timeout = math.MaxInt64
	}
	w.timer = time.AfterFunc(w.timeout, func() { w.abort(os.ErrDeadlineExceeded) })
	return context.WithValue(ctx, openingKey{}, w), func() { w.timer.Stop() }
}

// abort cancels the watch, with a cause that openWatch passes to the reflector.
func (w *openingWatch) abort(err error) { w.cancel(fmt.Errorf("%w: %w", errNoAnswer, err)) }

// attempt sends the watch once, and aborts it if the reflector is in a better
// position to retry than the REST client.
func (w *openingWatch) attempt(next http.RoundTripper, request *http.Request) (*http.Response, error) {
	w.timer.Reset(w.timeout)
	response, err := next.RoundTrip(request)
	w.timer.Stop()

	switch {
	case utilnet.IsProbableEOF(err), utilnet.IsTimeout(err):
		// client-go would retry for minutes, and would then drop the error. These are
		// its own conditions, and so not those of package neterr. An error that they
		// miss, such as a reset on Windows, is not hidden.
		w.abort(err)
	case err == nil && w.followsOutage:
		// All informers return from an outage together, and a server that is starting
		// turns them all away. A retry by the reflector takes no token.
		if refusal := retriableRefusal(response); refusal != nil {
			w.abort(refusal)
		}
	}
	return response, err
}

// retriableRefusal returns the error for a response after which the REST client
// would make another attempt, and otherwise nil.
func retriableRefusal(response *http.Response) *apierrors.StatusError {
	code := response.StatusCode
	isRetriable := code == http.StatusTooManyRequests || code >= http.StatusInternalServerError
	seconds, err := strconv.Atoi(response.Header.Get("Retry-After"))
	if !isRetriable || err != nil {
		return nil
	}

	// To the reflector, 0 would mean that the server has not asked for a retry.
	seconds = max(seconds, 1)
	return apierrors.NewGenericServerResponse(
		code, http.MethodGet, schema.GroupResource{}, "", response.Status, seconds, false)
}
