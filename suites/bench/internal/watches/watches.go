// Package watches lets a measured program decide when its watches end, and
// when its informers have to list again. It works in the program's HTTP
// transport, so it treats Hark and its peers alike.
package watches

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/suites/bench/internal/apiserver"
	"github.com/gocampus/hark/suites/bench/internal/process"
)

// Control ends the watches of one program. Its zero value is ready for AddTo.
// Only one goroutine may call its methods.
type Control struct {
	// NoStreaming rejects streaming lists, as a server without them does. Set it
	// before the first request.
	NoStreaming bool

	// mu is also held while Expire keeps the program from watching.
	mu sync.Mutex
	// opened has a function for each watch since the last call of endOpened.
	// Calling it with io.EOF ends that watch.
	opened []context.CancelCauseFunc
	// streamingLists counts the watches in opened that began with all objects.
	streamingLists int
	// isExpired is set from Expire until a watch has been answered with 410 Gone.
	isExpired bool
	// cursor is sent with each watch. A real server ignores it.
	cursor apiserver.Cursor
}

// minWatchAge is how long a watch must stay open. Both client-go and Hark take
// a watch that ends within a second, without events, for a failure.
const minWatchAge = 1100 * time.Millisecond

// AddTo wraps the transport of config, so that c sees its watches.
//
// The result is a plain http.Transport, as in a program that is not being measured.
// harkinformers.Wrap leaves gzip to net/http if it finds a layer that it does not know.
func (c *Control) AddTo(config *rest.Config) {
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		plain := &http.Transport{DisableCompression: config.DisableCompression, Protocols: new(http.Protocols)}
		plain.Protocols.SetHTTP1(true) // HTTP/2 would register itself for "https"
		plain.RegisterProtocol("http", transport{next: next, control: c})
		plain.RegisterProtocol("https", transport{next: next, control: c})
		return plain
	})
}

// EndStreamingLists brings the program into its steady state.
//
// An informer starts with a streaming list: a watch that first sends all
// objects, and then stays open for changes. The server compresses such a watch,
// and ends it after 5 to 10 minutes. From then on the informer uses plain,
// uncompressed watches, whose events have a different cost. EndStreamingLists
// ends the watches early, until the program has only plain ones.
func (c *Control) EndStreamingLists() {
	for {
		_, streamingLists := c.count()
		if streamingLists == 0 {
			return
		}

		time.Sleep(minWatchAge)
		c.mu.Lock()
		c.endOpened()
		c.mu.Unlock()

		for opened := 0; opened < streamingLists; opened, _ = c.count() {
			time.Sleep(10 * time.Millisecond)
		}
		process.WaitUntilIdle()
	}
}

// Play asks the server of package apiserver for the next step of its script,
// at rate events a second. It does not wait for the events.
func (c *Control) Play(rate float64) {
	time.Sleep(minWatchAge)
	c.mu.Lock()
	defer c.mu.Unlock()

	c.endOpened()
	c.cursor.Steps++
	c.cursor.Rate = rate
}

// Expire causes a relist in a program with one informer. It ends the watch, and
// answers the next one with 410 Gone. In between, the program misses the changes
// that meanwhile makes on a real server, or the next step of a script. Expire
// returns the error of meanwhile, and does not wait for the relist.
func (c *Control) Expire(meanwhile func() error) error {
	time.Sleep(minWatchAge)
	c.mu.Lock()
	defer c.mu.Unlock()

	c.endOpened()
	c.cursor.Steps++
	c.isExpired = true
	return meanwhile()
}

// endOpened ends all watches as a server would. The caller holds mu.
func (c *Control) endOpened() {
	for _, cancel := range c.opened {
		cancel(io.EOF)
	}
	c.opened = nil
	c.streamingLists = 0
}

func (c *Control) count() (opened, streamingLists int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.opened), c.streamingLists
}

// admit registers a watch. It returns the request to send in its place, or the
// error with which to reject it.
func (c *Control) admit(watch *http.Request) (*http.Request, *apierrors.StatusError) {
	c.mu.Lock()
	defer c.mu.Unlock()

	const parameter = "sendInitialEvents"
	isStreamingList := watch.URL.Query().Has(parameter)
	switch {
	case isStreamingList && c.NoStreaming:
		cause := field.Forbidden(field.NewPath(parameter), "the feature WatchList is off")
		return nil, apierrors.NewInvalid(schema.GroupKind{Kind: "ListOptions"}, "", field.ErrorList{cause})
	case isStreamingList:
		c.streamingLists++
	case c.isExpired:
		c.isExpired = false
		return nil, apierrors.NewResourceExpired("too old resource version")
	}

	ctx, cancel := context.WithCancelCause(watch.Context())
	c.opened = append(c.opened, cancel)
	watch = watch.Clone(ctx)
	c.cursor.AddTo(watch.Header)
	return watch, nil
}

// transport passes each watch through a Control.
type transport struct {
	next    http.RoundTripper
	control *Control
}

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if !request.URL.Query().Has("watch") {
		return t.next.RoundTrip(request)
	}

	request, rejection := t.control.admit(request)
	if rejection != nil {
		return responseOf(rejection)
	}
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}

	response.Body = endingBody{
		ReadCloser: response.Body,
		hasEnded:   func() bool { return context.Cause(request.Context()) == io.EOF },
	}
	return response, nil
}

// responseOf returns the response with which a server reports an error.
func responseOf(rejection *apierrors.StatusError) (*http.Response, error) {
	status := rejection.Status()
	status.APIVersion = "v1"
	status.Kind = "Status"

	recorder := httptest.NewRecorder()
	recorder.Header().Set("Content-Type", runtime.ContentTypeJSON)
	recorder.WriteHeader(int(status.Code))
	if err := json.NewEncoder(recorder).Encode(status); err != nil {
		return nil, err
	}
	return recorder.Result(), nil
}

// endingBody turns the cancellation by a Control into io.EOF, so that the
// program sees the regular end of a watch.
type endingBody struct {
	io.ReadCloser
	hasEnded func() bool
}

func (b endingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && b.hasEnded() {
		err = io.EOF
	}
	return n, err
}
