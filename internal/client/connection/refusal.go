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

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// errorResponse is a response with an error, or the ERROR event of a watch.
type errorResponse struct {
	status     metav1.Status // it has only a Code if the body is not a Status
	retryAfter time.Duration
	text       string // an excerpt of a body that is not a Status
}

// ResponseError reads a response with the code of a failure, and returns its
// error.
func (r Request) ResponseError(response *http.Response) *watch.Error {
	return r.refusalError(readErrorResponse(response))
}

// EventError returns the error for the object of an ERROR event.
func (r Request) EventError(object []byte) *watch.Error {
	status, text := parseStatus(object)
	return r.refusalError(errorResponse{status: status, text: text})
}

// StatusError returns the error for a Status that client-go has read.
func (r Request) StatusError(status metav1.Status) *watch.Error {
	return r.refusalError(errorResponse{status: status})
}

// readErrorResponse reads a response with the code of a failure.
func readErrorResponse(response *http.Response) errorResponse {
	a := errorResponse{retryAfter: parseRetryAfter(response.Header.Get("Retry-After"), time.Now())}

	// If the body cannot be read, the status code is enough.
	raw, _ := io.ReadAll(io.LimitReader(response.Body, maxStatusBody))
	if _, err := wire.EncodingOf(response.Header.Get("Content-Type")); err == nil {
		a.status, a.text = parseStatus(raw)
	} else {
		a.text = excerpt(raw)
	}

	a.status.Code = int32(response.StatusCode)
	if location := response.Header.Get("Location"); location != "" && response.StatusCode/100 == 3 {
		a.text = "a redirect that is not followed, to " + RedactURL(location)
	}
	return a
}

// parseStatus reads a metav1.Status, in JSON or protobuf. Any other body gives
// an excerpt.
func parseStatus(body []byte) (status metav1.Status, text string) {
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
func (r Request) refusalError(a errorResponse) *watch.Error {
	if a.retryAfter == 0 && a.status.Details != nil {
		a.retryAfter = time.Duration(max(0, a.status.Details.RetryAfterSeconds)) * time.Second
	}

	kind := classifyStatus(a.status)
	return &watch.Error{
		Type:       kind,
		Code:       int(a.status.Code),
		Message:    r.errorMessage(kind, a),
		RetryAfter: a.retryAfter,
	}
}

// plainNotFound is an API server's response for an unknown path, such as that
// of a kind whose definition was deleted.
const plainNotFound = `"404 page not found"`

// errorMessage returns the message for a refusal. It does not repeat the
// request if the server's message names it.
func (r Request) errorMessage(kind watch.ErrorType, a errorResponse) string {
	message := a.status.Message
	lacksDetails := message == "" && (a.text == "" || a.text == plainNotFound)
	switch {
	case kind == watch.ErrorNotFound && lacksDetails:
		message = "the server could not find the requested resource"
	case message == "":
		message = "the server answered " + httpStatusText(int(a.status.Code))
		if a.text != "" {
			message += ": " + a.text
		}
	case kind == watch.ErrorForbidden && strings.Contains(message, "cannot "+r.Verb+" "):
		return message
	}
	return r.String() + ": " + message
}

func httpStatusText(code int) string {
	if code == 0 {
		return "with an error and no reason"
	}
	return strings.TrimSpace(strconv.Itoa(code) + " " + http.StatusText(code))
}

// classifyStatus returns the error type of a Status. It looks at the reason
// first, because a code can have several: 504 means a too large version or a
// timeout.
func classifyStatus(status metav1.Status) watch.ErrorType {
	err := &apierrors.StatusError{ErrStatus: status}
	switch {
	case isTooLargeVersion(err):
		return watch.ErrorTooLargeVersion
	case apierrors.IsResourceExpired(err), apierrors.IsGone(err):
		return watch.ErrorExpired
	case apierrors.IsTooManyRequests(err):
		return watch.ErrorTooManyRequests
	case apierrors.IsUnauthorized(err):
		return watch.ErrorUnauthorized
	case apierrors.IsForbidden(err):
		return watch.ErrorForbidden
	case apierrors.IsNotFound(err):
		return watch.ErrorNotFound
	case apierrors.IsBadRequest(err), apierrors.IsInvalid(err), apierrors.IsMethodNotSupported(err),
		apierrors.IsNotAcceptable(err), apierrors.IsUnsupportedMediaType(err):
		return watch.ErrorInvalid
	}
	return watch.ErrorUnavailable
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
