// Package connection holds what the packages kube and listwatch share: the
// connection of a kube.Client, and the translation of failed requests into a
// *watch.Error.
package connection

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	clientmetrics "k8s.io/client-go/tools/metrics"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/internal/informer/reflector/restore"
	"github.com/gocampus/hark/internal/writes"
)

// Connection leads to one API server as one user. Its fields do not change.
type Connection struct {
	Config *rest.Config
	HTTP   *http.Client

	// Base is the address of the server. Its path ends without a slash.
	Base *url.URL

	// Limiter limits the rate of lists.
	Limiter flowcontrol.RateLimiter

	// ResponseTimeout limits the time until a response begins.
	ResponseTimeout time.Duration

	// Discovery is asked when the server does not find a resource.
	Discovery Discovery

	// Writes passes the writes of HTTP, and of all clients that are made from
	// Config, on to the informers.
	Writes *writes.Hub

	// Restores lets one informer tell the others that the server may have been
	// restored from a backup.
	Restores *restore.Notifier
}

// Do sends a request with HTTP, and reports it to client-go's global counter,
// as a rest.Request does. controller-runtime and k8s.io/component-base export
// that counter as rest_client_requests_total.
func (c *Connection) Do(request *http.Request) (*http.Response, error) {
	response, err := c.HTTP.Do(request)

	code := "<error>"
	if err == nil {
		code = strconv.Itoa(response.StatusCode)
	}
	clientmetrics.RequestResult.Increment(request.Context(), code, request.Method, c.Base.Host)
	return response, err
}

// Discovery explains why a server does not find a resource.
type Discovery interface {
	// FindOtherVersion returns the kind of a resource in another version, if the
	// server has one.
	FindOtherVersion(context.Context, schema.GroupVersionResource) (schema.GroupVersionKind, bool)

	// IsGone reports whether a recent discovery shows that the server has a kind
	// in no version.
	IsGone(context.Context, schema.GroupVersionResource, schema.GroupVersionKind) bool
}
