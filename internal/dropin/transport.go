package dropin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/writes"
)

// WrapConfig returns a copy of a configuration with two more layers in its
// transport. The hub passes the responses to writes on to the informers. It
// lies below the configuration's own wrappers, so it sees where a request
// really goes. LendBodies lies above them, so an informer reads a response as
// the client would get it.
func WrapConfig(config *rest.Config) (*rest.Config, *writes.Hub) {
	wrapped := rest.CopyConfig(config)
	hub := writes.Install(wrapped)
	wrapped.Wrap(LendBodies)
	return wrapped, hub
}

// LendBodies returns a transport that lets an informer read the successful
// responses to its own requests. client-go would hold a whole list in memory,
// twice. URLs, credentials, rate limits, retries and errors stay with
// client-go.
//
// The informer puts a channel into the context of a request (borrowBody), and
// calls the ListerWatcher as usual. The transport sends the body of the
// response on that channel, and gives client-go an emptyBody instead.
func LendBodies(next http.RoundTripper) http.RoundTripper { return lender{next} }

// lender is the transport of LendBodies.
type lender struct{ next http.RoundTripper }

// borrowerKey is the context key of borrowBody.
type borrowerKey struct{}

// borrowBody returns the context for a request, and a channel that gets the
// body if a lender has it. The context must end after the request.
func borrowBody(ctx context.Context) (context.Context, <-chan *lentBody) {
	borrower := make(chan *lentBody, 1)
	return context.WithValue(ctx, borrowerKey{}, borrower), borrower
}

// abortKey is the context key of abortOnHiddenError.
type abortKey struct{}

// abortOnHiddenError returns the context for a watch, which a lender cancels with
// the first timeout or reset. client-go would retry those silently for minutes,
// and would then drop the error. The reflector retries too, but reports it.
func abortOnHiddenError(ctx context.Context) context.Context {
	ctx, abort := context.WithCancelCause(ctx)
	return context.WithValue(ctx, abortKey{}, abort)
}

// abortIfHidden cancels a context of abortOnHiddenError if err is one that
// client-go would hide. It leaves any other context alone.
func abortIfHidden(ctx context.Context, err error) {
	abort, isWatch := ctx.Value(abortKey{}).(context.CancelCauseFunc)
	if !isWatch {
		return
	}
	if utilnet.IsProbableEOF(err) || utilnet.IsTimeout(err) {
		abort(fmt.Errorf("%w: %w", errNoAnswer, err))
	}
}

// errNoAnswer marks the errors that client-go hides from its reflector.
var errNoAnswer = errors.New("no answer from the server")

// WrappedRoundTripper lets client-go find the connections.
func (l lender) WrappedRoundTripper() http.RoundTripper { return l.next }

// RoundTrip implements http.RoundTripper.
func (l lender) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx := request.Context()
	borrower, isWanted := ctx.Value(borrowerKey{}).(chan *lentBody)
	if !isWanted {
		return l.next.RoundTrip(request)
	}

	// A second lender further down must leave the body alone.
	withoutBorrower := context.WithValue(ctx, borrowerKey{}, nil)
	response, err := l.next.RoundTrip(request.WithContext(withoutBorrower))
	abortIfHidden(ctx, err)
	if err != nil || response.StatusCode != http.StatusOK {
		return response, err
	}

	// An unknown encoding is left to client-go, which may be able to read it.
	encoding, err := wire.EncodingOf(response.Header.Get("Content-Type"))
	if err != nil {
		return response, nil
	}

	select {
	case borrower <- &lentBody{ReadCloser: response.Body, encoding: encoding}:
		response.Body = emptyBody{ended: ctx.Done()}
	default:
		// The channel still holds an earlier body, so client-go keeps this one.
	}
	return response, nil
}

// lentBody is the body of a response that the informer reads and closes itself.
type lentBody struct {
	io.ReadCloser
	encoding wire.Encoding
}

// emptyBody takes the place of a lent one. It ends only with the request,
// because a client with a timeout cancels the request at the end of its body.
type emptyBody struct{ ended <-chan struct{} }

func (b emptyBody) Read([]byte) (int, error) {
	<-b.ended
	return 0, io.EOF
}

func (emptyBody) Close() error { return nil }
