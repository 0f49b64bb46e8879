package harkctrl

import (
	"net/http"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/gocampus/hark/internal/informer/dropin"
	"github.com/gocampus/hark/observe"
)

// NewManager is like manager.New, with the same options and errors. It returns controller-runtime's own manager, with
// the cache of [NewCache]. observers, such as the dashboard of package observe/dash, see the informers of that cache.
//
// Reads show the writes of all clients that are made from the manager's GetConfig or GetHTTPClient, but not from config
// itself. If the options have a NewCache, let that function call [NewCache] in the place of cache.New.
func NewManager(config *rest.Config, options manager.Options, observers ...observe.Observer) (manager.Manager, error) {
	if config == nil {
		return manager.New(config, options) // for its error
	}
	config, hub := dropin.WrapConfig(config)
	if options.Cache.HTTPClient != nil {
		options.Cache.HTTPClient = withTransport(options.Cache.HTTPClient, hub.Wrap)
	}
	if options.Client.HTTPClient != nil {
		options.Client.HTTPClient = withTransport(options.Client.HTTPClient, hub.Wrap)
	}
	if options.NewCache == nil {
		options.NewCache = func(config *rest.Config, o cache.Options) (cache.Cache, error) { return newCache(config, o, observers) }
	}
	return manager.New(config, options)
}

// withTransport returns a copy of a client with a wrapped transport.
func withTransport(client *http.Client, wrap func(http.RoundTripper) http.RoundTripper) *http.Client {
	wrapped := *client
	if wrapped.Transport == nil {
		wrapped.Transport = http.DefaultTransport
	}
	wrapped.Transport = wrap(wrapped.Transport)
	return &wrapped
}
