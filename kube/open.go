package kube

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

const (
	// maxStatusBody is how many bytes are read of a refusal.
	maxStatusBody = 64 << 10
	// maxSample is how many bytes are read of a response that is not an API object.
	maxSample = 4 << 10
)

// getResponseBody sends a GET request and returns the body of a successful response. It applies the response
// timeout. A list waits for the rate limit. Errors: a *watch.Error, or the cause of ctx.
func (c *Client) getResponseBody(ctx context.Context, r requestInfo, target *url.URL, accept string) (*responseBody, error) {
	if r.verb == "list" {
		if err := c.limiter.Wait(ctx); err != nil {
			return nil, cmp.Or[error](context.Cause(ctx), r.transportError(err))
		}
	}
	requestCtx, cancel := context.WithCancelCause(ctx)
	patience := time.AfterFunc(c.responseTimeout, func() { cancel(errNoAnswer) })
	b, err := c.send(requestCtx, r, target, accept)
	inTime := patience.Stop() // false also if the timer's function has yet to run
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
		return nil, r.timeoutError(c.responseTimeout)
	}
	return nil, err
}

func (c *Client) send(ctx context.Context, r requestInfo, target *url.URL, accept string) (*responseBody, error) {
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
	response, err := c.http.Do(httpRequest)
	if err != nil {
		return nil, r.transportError(err)
	}
	c.handleWarnings(ctx, response.Header)
	if response.StatusCode < http.StatusOK || response.StatusCode > http.StatusPartialContent {
		defer response.Body.Close()
		return nil, r.responseError(readErrorResponse(response))
	}
	contentType := response.Header.Get("Content-Type")
	encoding, err := wire.EncodingOf(cmp.Or(contentType, wire.ContentTypeJSON))
	if err != nil {
		defer response.Body.Close()
		return nil, r.notAPIServerError(contentType, err, response.Body)
	}
	return &responseBody{
		request:  r,
		encoding: encoding,
		stream:   response.Body,
		conn:     conn,
		cause:    func() error { return context.Cause(ctx) },
	}, nil
}

// readErrorResponse reads a response with the code of a failure.
func readErrorResponse(response *http.Response) errorResponse {
	a := errorResponse{retryAfter: parseRetryAfter(response.Header.Get("Retry-After"), time.Now())}
	raw, _ := io.ReadAll(io.LimitReader(response.Body, maxStatusBody)) // the code is enough
	if _, err := wire.EncodingOf(response.Header.Get("Content-Type")); err == nil {
		a.status, a.text = parseStatus(raw)
	} else {
		a.text = excerpt(raw)
	}
	a.status.Code = int32(response.StatusCode)
	if location := response.Header.Get("Location"); location != "" && response.StatusCode/100 == 3 {
		a.text = "a redirect that is not followed, to " + redactURL(location)
	}
	return a
}

// redactURL removes the parts of an address that may contain a token.
func redactURL(location string) string {
	u, err := url.Parse(location)
	if err != nil {
		return "an unreadable address"
	}
	u.RawQuery, u.Fragment, u.User = "", "", nil
	return u.String()
}

// notAPIServerError returns the error for a response that is not from an API server, such as the
// login page of a proxy.
func (r requestInfo) notAPIServerError(contentType string, err error, from io.Reader) *watch.Error {
	raw, _ := io.ReadAll(io.LimitReader(from, maxSample)) // for an excerpt
	text := r.String() + ": the answer is " + contentType + " and not an API object"
	if sample := excerpt(raw); sample != "" {
		text += ": " + sample
	}
	return &watch.Error{Type: watch.ErrorMalformed, Code: http.StatusOK, Message: text, Err: err}
}

// handleWarnings passes the server's warnings to the configuration's handler, or else to client-go's log.
func (c *Client) handleWarnings(ctx context.Context, header http.Header) {
	warnings, _ := utilnet.ParseWarningHeaders(header["Warning"]) // malformed ones are left out
	for _, w := range warnings {
		if c.config.WarningHandlerWithContext != nil {
			c.config.WarningHandlerWithContext.HandleWarningHeaderWithContext(ctx, w.Code, w.Agent, w.Text)
		} else if c.config.WarningHandler != nil {
			c.config.WarningHandler.HandleWarningHeader(w.Code, w.Agent, w.Text)
		} else {
			rest.WarningLogger{}.HandleWarningHeaderWithContext(ctx, w.Code, w.Agent, w.Text)
		}
	}
}
