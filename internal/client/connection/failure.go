package connection

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/client/neterr"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// Request describes a request to the API server. It has a method for each way in
// which a request can fail. Each returns a *watcherr.Error, whose Type tells the
// caller how to react, and whose Message is for the user:
//
//	list pods in all namespaces: no answer within 2m0s
//
// This file covers requests without a usable response, and refusal.go those that
// the server rejects.
type Request struct {
	Verb string // such as "list"
	What string // such as "pods in all namespaces"

	// SkipRateLimit lets a list go without waiting for Connection.Limiter.
	SkipRateLimit bool
	// IsRetry says that the request repeats one that has failed.
	IsRetry bool
}

// String returns the request as messages name it: "list pods in all
// namespaces".
func (r Request) String() string { return r.Verb + " " + r.What }

// TransportError returns the error for a request without a response.
func (r Request) TransportError(err error) *watcherr.Error {
	var host string
	if urlError, ok := errors.AsType[*url.Error](err); ok {
		if u, parseErr := url.Parse(urlError.URL); parseErr == nil {
			host = u.Host
		}

		// Keep the URL and its parameters out of the message.
		err = urlError.Err
	}

	// "proxyconnect" is how net/http marks a failure to reach the proxy.
	text := err.Error()
	if proxy, ok := errors.AsType[*net.OpError](err); ok && proxy.Op == "proxyconnect" {
		text = "no connection to the proxy: " + proxy.Err.Error()
	} else if neterr.IsRefused(err) && host != "" {
		text = "the connection to the server " + host + " was refused"
	}
	return &watcherr.Error{Type: watcherr.Unavailable, Message: r.String() + ": " + text, Err: err}
}

// ErrNoAnswer is the cause with which a request is cancelled if its response
// does not begin in time. It wraps a net.Error, so that callers recognize it
// like any other timeout.
var ErrNoAnswer = fmt.Errorf("no answer in time: %w", os.ErrDeadlineExceeded)

// TimeoutError returns the error for a request whose response has not begun in
// time.
func (r Request) TimeoutError(after time.Duration) *watcherr.Error {
	return &watcherr.Error{
		Type:    watcherr.Unavailable,
		Message: fmt.Sprintf("%s: no answer within %s", r, after),
		Err:     ErrNoAnswer,
	}
}

// ErrConnectionLost is wrapped by the error for a body that has broken off. The
// cause alone would not tell, because HTTP/2 has private errors for that.
var ErrConnectionLost = errors.New("the connection was lost")

// ReadError returns the error for a body that cannot be read. Its type is
// BadObject if one object is at fault, Malformed if the content is
// otherwise wrong, and Unavailable if the connection broke.
func (r Request) ReadError(err error) *watcherr.Error {
	wireError, ok := errors.AsType[*wire.Error](err)
	switch {
	case ok && wireError.Object:
		return &watcherr.Error{
			Type:    watcherr.BadObject,
			Message: r.String() + ": " + err.Error(),
			Err:     err,
		}
	case ok && wireError.Err == nil:
		// Err would be the error of the connection. Without one, the bytes arrived
		// but made no sense.
		return &watcherr.Error{
			Type:    watcherr.Malformed,
			Message: r.String() + ": " + err.Error(),
			Err:     err,
		}
	}

	lost := fmt.Errorf("%w: %w", ErrConnectionLost, err)
	return &watcherr.Error{
		Type:    watcherr.Unavailable,
		Message: r.String() + ": " + lost.Error(),
		Err:     lost,
	}
}

// maxSample limits the bytes that are read of a body that is not an API object.
const maxSample = 4 << 10

// NotAPIServerError returns the error for a successful response that is not
// from an API server, such as the login page of a proxy. It wraps err, and
// quotes an excerpt of body.
func (r Request) NotAPIServerError(contentType string, err error, body io.Reader) *watcherr.Error {
	// Whatever can be read is enough for an excerpt.
	raw, _ := io.ReadAll(io.LimitReader(body, maxSample))
	text := r.String() + ": the answer is " + contentType + " and not an API object"
	if sample := excerpt(raw); sample != "" {
		text += ": " + sample
	}
	return &watcherr.Error{Type: watcherr.Malformed, Code: http.StatusOK, Message: text, Err: err}
}

// maxExcerpt limits the characters that excerpt quotes.
const maxExcerpt = 160

var htmlTitle = regexp.MustCompile(`(?is)<title>\s*([^\s<].*?)</title>`)

// excerpt quotes the title of an HTML page, or the beginning of another text on
// one line. It returns "" for an empty body.
func excerpt(body []byte) string {
	if title := htmlTitle.FindSubmatch(body); title != nil {
		body = title[1]
	}

	text := strings.Join(strings.Fields(string(body)), " ")
	if text == "" {
		return ""
	}

	if runes := []rune(text); len(runes) > maxExcerpt {
		text = string(runes[:maxExcerpt]) + "…"
	}
	return strconv.Quote(text)
}

// RedactURL removes the parts of an address that may contain a token.
func RedactURL(location string) string {
	u, err := url.Parse(location)
	if err != nil {
		return "an unreadable address"
	}

	u.RawQuery = ""
	u.Fragment = ""
	u.User = nil
	return u.String()
}
