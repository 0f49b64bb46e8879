package listwatch

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// getResponseBody sends a GET request and returns the body of a successful
// response. A list first waits for the rate limit. The error is a *watch.Error,
// or the cause of ctx.
func (s *Source) getResponseBody(
	ctx context.Context, r connection.Request, target *url.URL, accept string,
) (*responseBody, error) {
	if r.Verb == "list" && !r.SkipRateLimit {
		if err := s.connection.Limiter.Wait(ctx); err != nil {
			return nil, cmp.Or[error](context.Cause(ctx), r.TransportError(err))
		}
	}

	// The timeout covers only the wait for the response, and not its body. So it
	// is a timer that can be stopped, and no deadline of the context.
	requestCtx, cancel := context.WithCancelCause(ctx)
	patience := time.AfterFunc(s.connection.ResponseTimeout, func() {
		cancel(connection.ErrNoAnswer)
	})
	b, err := s.send(requestCtx, r, target, accept)

	// If the timer has fired, even a successful response is useless, because its
	// context is about to be canceled.
	inTime := patience.Stop()
	if err == nil {
		b.cancel = cancel
		b.unwatch = context.AfterFunc(requestCtx, b.closeIfReadHangs)
		if inTime {
			return b, nil
		}
		_ = b.Close()
	}

	cancel(nil)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case !inTime:
		return nil, r.TimeoutError(s.connection.ResponseTimeout)
	}
	return nil, err
}

// send sends the request, and checks the status and the media type of its
// response.
func (s *Source) send(
	ctx context.Context, r connection.Request, target *url.URL, accept string,
) (*responseBody, error) {
	// Remember the connection for closeIfReadHangs.
	var conn net.Conn
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { conn = info.Conn },
	})

	httpRequest := (&http.Request{
		Method: http.MethodGet,
		URL:    target,
		Host:   target.Host,
		Header: http.Header{"Accept": {accept}},
	}).WithContext(ctx)
	response, err := s.connection.Do(httpRequest)
	if err != nil {
		return nil, r.TransportError(err)
	}
	s.handleWarnings(ctx, response.Header)

	if response.StatusCode < http.StatusOK || response.StatusCode > http.StatusPartialContent {
		defer response.Body.Close()
		return nil, r.ResponseError(response)
	}

	contentType := response.Header.Get("Content-Type")
	encoding, err := wire.EncodingOf(cmp.Or(contentType, wire.ContentTypeJSON))
	if err != nil {
		defer response.Body.Close()
		return nil, r.NotAPIServerError(contentType, err, response.Body)
	}

	return &responseBody{
		request:  r,
		encoding: encoding,
		stream:   response.Body,
		conn:     conn,
		cause:    func() error { return context.Cause(ctx) },
	}, nil
}

// handleWarnings passes the server's warnings to the configuration's handler,
// or else to client-go's log.
func (s *Source) handleWarnings(ctx context.Context, header http.Header) {
	// Malformed warnings are left out.
	warnings, _ := utilnet.ParseWarningHeaders(header["Warning"])
	config := s.connection.Config
	for _, w := range warnings {
		if config.WarningHandlerWithContext != nil {
			config.WarningHandlerWithContext.HandleWarningHeaderWithContext(
				ctx, w.Code, w.Agent, w.Text,
			)
		} else if config.WarningHandler != nil {
			config.WarningHandler.HandleWarningHeader(w.Code, w.Agent, w.Text)
		} else {
			rest.WarningLogger{}.HandleWarningHeaderWithContext(ctx, w.Code, w.Agent, w.Text)
		}
	}
}
