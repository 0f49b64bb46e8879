package connection

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// refusal is what the server says when it rejects a request: a response with an
// error code, or the ERROR event of a watch. An API server sends a
// metav1.Status, but a proxy in front of it may send any text.
//
// The three methods below read a refusal from their input, and refusalError
// turns it into a *watcherr.Error.
type refusal struct {
	status     metav1.Status // it has only a Code if the body is not a Status
	retryAfter time.Duration // from the Retry-After header, or 0
	text       string        // an excerpt of a body that is not a Status
}

// ResponseError returns the error for a response whose status code is not a
// success. It reads the body, but does not close it.
func (r Request) ResponseError(response *http.Response) *watcherr.Error {
	return r.refusalError(readRefusal(response))
}

// EventError returns the error for the object of an ERROR event.
func (r Request) EventError(object []byte) *watcherr.Error {
	status, text := parseStatus(object)
	return r.refusalError(refusal{status: status, text: text})
}

// StatusError returns the error for a Status that client-go has read.
func (r Request) StatusError(status metav1.Status) *watcherr.Error {
	return r.refusalError(refusal{status: status})
}

// maxStatusBody limits the bytes that are read of a refusal.
const maxStatusBody = 64 << 10

// readRefusal reads a response whose status code is not a success.
func readRefusal(response *http.Response) refusal {
	refused := refusal{retryAfter: parseRetryAfter(response.Header.Get("Retry-After"), time.Now())}

	// If the body cannot be read, the status code is enough.
	raw, _ := io.ReadAll(io.LimitReader(response.Body, maxStatusBody))

	// Only a body in one of the API's encodings can be a Status.
	if _, err := wire.EncodingOf(response.Header.Get("Content-Type")); err == nil {
		refused.status, refused.text = parseStatus(raw)
	} else {
		refused.text = excerpt(raw)
	}

	// The code of the response counts, whatever the body says.
	refused.status.Code = int32(response.StatusCode)

	// A redirect gets here if the client has refused to follow it. Its target
	// says more than its body.
	isRedirect := response.StatusCode/100 == 3
	if location := response.Header.Get("Location"); isRedirect && location != "" {
		refused.text = "a redirect that is not followed, to " + RedactURL(location)
	}
	return refused
}

// parseStatus reads a metav1.Status, in JSON or protobuf. For any other body, it
// returns an excerpt.
func parseStatus(body []byte) (status metav1.Status, text string) {
	// The error is dropped, because a body that cannot be decoded is quoted like
	// any other that is not a Status. The default covers a missing apiVersion.
	defaults := &schema.GroupVersionKind{Version: "v1"}
	object, _, _ := scheme.Codecs.UniversalDeserializer().Decode(body, defaults, nil)
	if status, ok := object.(*metav1.Status); ok {
		return *status, ""
	}
	return status, excerpt(body)
}

// maxRetryAfterHeader keeps a large number from overflowing a Duration.
const maxRetryAfterHeader = 24 * time.Hour

// parseRetryAfter reads a Retry-After header: seconds or an HTTP date (RFC 9110).
// It returns 0 for anything else.
func parseRetryAfter(header string, now time.Time) time.Duration {
	header = strings.TrimSpace(header)

	// For a number that is out of range, ParseUint returns the largest one.
	seconds, err := strconv.ParseUint(header, 10, 63)
	if err == nil || errors.Is(err, strconv.ErrRange) {
		return time.Duration(min(seconds, uint64(maxRetryAfterHeader/time.Second))) * time.Second
	}

	if date, err := http.ParseTime(header); err == nil {
		return min(max(0, date.Sub(now)), maxRetryAfterHeader)
	}
	return 0
}

// refusalError translates the server's refusal into an error. A Retry-After
// header takes precedence over the pause that the Status names.
func (r Request) refusalError(refused refusal) *watcherr.Error {
	if refused.retryAfter == 0 && refused.status.Details != nil {
		seconds := max(0, refused.status.Details.RetryAfterSeconds)
		refused.retryAfter = time.Duration(seconds) * time.Second
	}

	errorType := classifyStatus(refused.status)
	return &watcherr.Error{
		Type:       errorType,
		Code:       int(refused.status.Code),
		Message:    r.errorMessage(errorType, refused),
		RetryAfter: refused.retryAfter,
	}
}

// plainNotFound is an API server's response for an unknown path, such as that
// of a kind whose CRD was deleted. From Kubernetes 1.38 on, it is the message of a Status.
const plainNotFound = "404 page not found"

// errorMessage returns the message for a refusal: the request, followed by the
// server's message or a description of its response. The request is left out of
// a refusal by RBAC, which names it already.
func (r Request) errorMessage(errorType watcherr.Type, refused refusal) string {
	message := refused.status.Message
	isPlain := refused.text == "" || refused.text == strconv.Quote(plainNotFound) // as excerpt quotes it
	lacksDetails := message == plainNotFound || message == "" && isPlain
	switch {
	case errorType == watcherr.NotFound && lacksDetails:
		message = "the server could not find the requested resource"
	case message == "":
		message = "the server answered " + httpStatusText(int(refused.status.Code))
		if refused.text != "" {
			message += ": " + refused.text
		}
	case errorType == watcherr.Forbidden && strings.Contains(message, "cannot "+r.Verb+" "):
		// The message of RBAC names the request: User "x" cannot list resource ….
		return message
	}
	return r.String() + ": " + message
}

// httpStatusText completes the sentence "the server answered".
func httpStatusText(code int) string {
	if code == 0 {
		return "with an error and no reason"
	}
	return strings.TrimSpace(strconv.Itoa(code) + " " + http.StatusText(code))
}

// classifyStatus returns the error type of a Status. The code alone is not
// enough: 504 means either a timeout, or that the server has not reached the
// requested resourceVersion.
func classifyStatus(status metav1.Status) watcherr.Type {
	err := &apierrors.StatusError{ErrStatus: status}
	switch {
	case isTooLargeVersion(err):
		return watcherr.TooLargeVersion
	case apierrors.IsResourceExpired(err), apierrors.IsGone(err):
		return watcherr.Expired
	case apierrors.IsTooManyRequests(err):
		return watcherr.TooManyRequests
	case apierrors.IsUnauthorized(err):
		return watcherr.Unauthorized
	case apierrors.IsForbidden(err):
		return watcherr.Forbidden
	case apierrors.IsNotFound(err):
		return watcherr.NotFound
	case apierrors.IsBadRequest(err), apierrors.IsInvalid(err), apierrors.IsMethodNotSupported(err),
		apierrors.IsNotAcceptable(err), apierrors.IsUnsupportedMediaType(err):
		return watcherr.Invalid
	}
	return watcherr.Unavailable
}

// isTooLargeVersion reports whether the server has not reached the requested
// version. Servers before Kubernetes 1.19 say so only in a message.
func isTooLargeVersion(err *apierrors.StatusError) bool {
	const words = "Too large resource version"
	status := err.ErrStatus

	hasWords := func(c metav1.StatusCause) bool { return c.Message == words }
	if status.Details != nil && slices.ContainsFunc(status.Details.Causes, hasWords) {
		return true
	}
	if apierrors.HasStatusCause(err, metav1.CauseTypeResourceVersionTooLarge) {
		return true
	}

	isTimeout := apierrors.IsTimeout(err) || status.Code == http.StatusGatewayTimeout
	return isTimeout && strings.Contains(status.Message, words)
}
