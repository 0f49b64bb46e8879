package compat

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/flaky"
)

// bend answers a request in place of the server. It stands in for a proxy or an aggregated API.
type bend func(*request) (*http.Response, error)

type request struct {
	*http.Request
	next http.RoundTripper
	at   time.Duration // since the client's start
}

func forward(r *request) (*http.Response, error) { return r.next.RoundTrip(r.Request) }

// match selects requests.
type match func(*request) bool

func discovery(r *request) bool { return !strings.Contains(r.URL.Path, "/namespaces/") }
func leases(r *request) bool    { return strings.Contains(r.URL.Path, "/leases") }
func watches(r *request) bool   { return r.URL.Query().Has("watch") }
func lists(r *request) bool     { return !watches(r) && !discovery(r) && !leases(r) }
func protobuf(r *request) bool  { return strings.Contains(r.Header.Get("Accept"), "protobuf") }

var streams = with("sendInitialEvents")

func with(parameter string) match {
	return func(r *request) bool { return r.URL.Query().Has(parameter) }
}

func not(m match) match { return func(r *request) bool { return !m(r) } }

// between selects a time in seconds.
func between(from, to float64) match {
	return func(r *request) bool { return r.at.Seconds() >= from && r.at.Seconds() < to }
}

// on limits b to the requests that all matches select.
func (b bend) on(matches ...match) bend {
	return func(r *request) (*http.Response, error) {
		if slices.ContainsFunc(matches, func(m match) bool { return !m(r) }) {
			return forward(r)
		}
		return b(r)
	}
}

// then puts inner between b and the server.
func (b bend) then(inner bend) bend {
	return func(r *request) (*http.Response, error) {
		wrap := flaky.Intercept(func(next http.RoundTripper, bent *http.Request) (*http.Response, error) {
			return inner(&request{bent, next, r.at})
		})
		return b(&request{r.Request, wrap(r.next), r.at})
	}
}

// edit changes the responses of b.
func (b bend) edit(change func(*http.Response)) bend {
	return func(r *request) (*http.Response, error) {
		response, err := b(r)
		if err == nil {
			change(response)
		}
		return response, err
	}
}

func (b bend) header(name, value string) bend {
	return b.edit(func(r *http.Response) { r.Header.Set(name, value) })
}

func answer(code int, body string) bend {
	return func(r *request) (*http.Response, error) { return flaky.Respond(r.Request, code, body), nil }
}

func status(code int, reason string) string {
	return fmt.Sprintf(`{"kind":"Status","apiVersion":"v1","status":"Failure","code":%d,"reason":%q}`, code, reason)
}

func refuse(code int) bend { return answer(code, status(code, "")) }

func errorEvent(code int) bend { return answer(200, `{"type":"ERROR","object":`+status(code, "")+`}`) }

func fail(err error) bend { return func(*request) (*http.Response, error) { return nil, err } }

func delay(d time.Duration) bend {
	return func(r *request) (*http.Response, error) {
		if err := sleep.For(r.Context(), d); err != nil {
			return nil, err
		}
		return forward(r)
	}
}

// set replaces a parameter. An empty value removes it.
func set(parameter, value string) bend {
	return func(r *request) (*http.Response, error) {
		query := r.URL.Query()
		query.Set(parameter, value)
		if value == "" {
			query.Del(parameter)
		}
		r.URL.RawQuery = query.Encode()
		return forward(r)
	}
}

// pipe replaces a body by what produce writes.
func pipe(r *http.Response, produce func(to io.Writer, from io.ReadCloser) error) {
	from := r.Body
	reader, writer := io.Pipe()
	r.Body, r.ContentLength = reader, -1
	go func() {
		defer from.Close()
		writer.CloseWithError(produce(writer, from))
	}()
}

// cut ends watches after a time with an error.
func cut(after time.Duration, err error) bend {
	return bend(forward).edit(func(r *http.Response) {
		pipe(r, func(to io.Writer, from io.ReadCloser) error {
			defer time.AfterFunc(after, func() { _ = from.Close() }).Stop()
			_, _ = io.Copy(to, from)
			return err
		})
	}).on(watches)
}

type tree = map[string]any

// rewrite answers in JSON, and changes each list and event.
func rewrite(change func(document tree)) bend {
	return bend(func(r *request) (*http.Response, error) {
		r.Header.Set("Accept", "application/json")
		return forward(r)
	}).edit(func(r *http.Response) {
		pipe(r, func(to io.Writer, from io.ReadCloser) error {
			for decoder := json.NewDecoder(from); ; {
				var document tree
				if err := decoder.Decode(&document); err != nil {
					return err
				}
				change(document)
				if err := json.NewEncoder(to).Encode(document); err != nil {
					return err
				}
			}
		})
	})
}

// rewriteMetadata changes the metadata of each object.
func rewriteMetadata(change func(metadata tree)) bend {
	return rewrite(func(document tree) {
		objects, _ := document["items"].([]any)
		for _, object := range append(objects, document["object"]) {
			if object, ok := object.(tree); ok {
				change(object["metadata"].(tree))
			}
		}
	})
}

// prepend sends an event at the start of each watch.
func prepend(event string) bend {
	return rewrite(func(tree) {}).edit(func(r *http.Response) {
		pipe(r, func(to io.Writer, from io.ReadCloser) error {
			_, err := io.Copy(to, io.MultiReader(strings.NewReader(event+"\n"), from))
			return err
		})
	}).on(watches, not(streams))
}
