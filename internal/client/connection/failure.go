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
	"syscall"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Request names a request in errors: "list", "pods in all namespaces".
type Request struct {
	Verb, What string
	// SkipRateLimit lets a list go without waiting for Connection.Limiter.
	SkipRateLimit bool
}

func (r Request) String() string { return r.Verb + " " + r.What }

// TransportError returns the error for a request without a response.
func (r Request) TransportError(err error) *watch.Error {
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
	} else if errors.Is(err, syscall.ECONNREFUSED) && host != "" {
		text = "the connection to the server " + host + " was refused"
	}
	return &watch.Error{Type: watch.ErrorUnavailable, Message: r.String() + ": " + text, Err: err}
}

// ErrNoAnswer is the cause of a request's end after the response timeout: a
// net.Error with a Timeout.
var ErrNoAnswer = fmt.Errorf("no answer in time: %w", os.ErrDeadlineExceeded)

// TimeoutError returns the error for a request whose response has not begun in
// time.
func (r Request) TimeoutError(after time.Duration) *watch.Error {
	return &watch.Error{
		Type:    watch.ErrorUnavailable,
		Message: fmt.Sprintf("%s: no answer within %s", r, after),
		Err:     ErrNoAnswer,
	}
}

// ReadError returns the error for a body that cannot be read. A wire.Error with
// a cause means that the connection has broken, which is ErrorUnavailable.
// Without a cause the content is wrong, which is ErrorMalformed.
func (r Request) ReadError(err error) *watch.Error {
	wireError, ok := errors.AsType[*wire.Error](err)
	switch {
	case ok && wireError.Object:
		return &watch.Error{
			Type:    watch.ErrorBadObject,
			Message: r.String() + ": " + err.Error(),
			Err:     err,
		}
	case ok && wireError.Err == nil:
		return &watch.Error{
			Type:    watch.ErrorMalformed,
			Message: r.String() + ": " + err.Error(),
			Err:     err,
		}
	}
	return &watch.Error{
		Type:    watch.ErrorUnavailable,
		Message: r.String() + ": the connection was lost: " + err.Error(),
		Err:     err,
	}
}

const (
	// maxStatusBody is how many bytes are read of a refusal.
	maxStatusBody = 64 << 10
	// maxSample is how many bytes are read of a response that is not an API object.
	maxSample = 4 << 10
)

// NotAPIServerError returns the error for a response that is not from an API
// server, such as the login page of a proxy.
func (r Request) NotAPIServerError(contentType string, err error, from io.Reader) *watch.Error {
	// Whatever can be read is enough for an excerpt.
	raw, _ := io.ReadAll(io.LimitReader(from, maxSample))
	text := r.String() + ": the answer is " + contentType + " and not an API object"
	if sample := excerpt(raw); sample != "" {
		text += ": " + sample
	}
	return &watch.Error{Type: watch.ErrorMalformed, Code: http.StatusOK, Message: text, Err: err}
}

// maxExcerpt is the number of characters that excerpt returns.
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
