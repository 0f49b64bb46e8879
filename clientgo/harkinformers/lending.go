package harkinformers

import (
	"cmp"
	"net/http"
	"net/url"
	"sync"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/dropin/generated"
	"github.com/gocampus/hark/internal/writes"
)

// An informer has a low peak of memory only if its transport lends it the bodies of
// responses: see dropin.LendBodies. Wrap gets a finished client, whose transport
// others may be using at this moment. So it builds a second client with the same
// settings and rate limiter, whose transport lies on top of the first one's.

// generatedClient is the client of one kind, unless that is a fake or a wrapper.
type generatedClient interface {
	GetClient() rest.Interface
	GetNamespace() string
}

// lending builds such clients for the informers of one factory.
type lending struct {
	// layers holds a transport.WrapperFunc for each server's URL. The informers share
	// it, because it limits the messages that all of them would log at once.
	layers sync.Map
}

// rebuild returns a client that sends the requests of the given one, and lends their
// bodies. It returns nil if the given one already does, or is not client-go's own.
func (l *lending) rebuild(client rest.Interface) rest.Interface {
	original, _ := client.(*rest.RESTClient)
	settings, ok := settingsOf(original)
	if !ok || settings.base == nil {
		return nil
	}

	httpClient := *cmp.Or(original.Client, http.DefaultClient)
	if dropin.HasLender(httpClient.Transport) {
		return nil
	}
	if httpClient.Transport == nil {
		httpClient.Transport = http.DefaultTransport
	}
	httpClient.Transport = l.layersFor(settings.base)(httpClient.Transport)

	rebuilt, err := rest.NewRESTClient(
		settings.base, settings.apiPath, settings.content, original.GetRateLimiter(), &httpClient)
	if err != nil {
		return nil
	}
	return clientWithWarnings{RESTClient: rebuilt, warnings: settings.warnings}
}

// layersFor returns what clientgo.WrapConfig adds to the transport for a server.
func (l *lending) layersFor(server *url.URL) transport.WrapperFunc {
	config, _ := dropin.WrapConfig(&rest.Config{Host: server.String()}, writes.ForNobody)
	layers, _ := l.layers.LoadOrStore(config.Host, config.WrapTransport)
	return layers.(transport.WrapperFunc)
}

// clientSettings are those of a rest.RESTClient that have no getter.
type clientSettings struct {
	base     *url.URL
	apiPath  string
	content  rest.ClientContentConfig
	warnings rest.WarningHandlerWithContext // nil stands for the default
}

// settingsOf reads private fields, which never change. It fails for nil.
func settingsOf(c *rest.RESTClient) (s clientSettings, ok bool) {
	ok = generated.ReadField(&s.base, c, "base") &&
		generated.ReadField(&s.apiPath, c, "versionedAPIPath") &&
		generated.ReadField(&s.content, c, "content", "base") &&
		generated.ReadField(&s.warnings, c, "warningHandler")
	return s, ok
}

// canRebuildClients reports whether this version of client-go has the fields that
// settingsOf reads.
func canRebuildClients() bool {
	_, ok := settingsOf(new(rest.RESTClient))
	return ok
}

// clientWithWarnings adds the one setting that rest.NewRESTClient does not take. It
// does so only for Get, because an informer only lists and watches.
type clientWithWarnings struct {
	*rest.RESTClient
	warnings rest.WarningHandlerWithContext
}

func (c clientWithWarnings) Get() *rest.Request {
	return c.RESTClient.Get().WarningHandlerWithContext(c.warnings)
}
