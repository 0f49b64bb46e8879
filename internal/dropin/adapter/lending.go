package adapter

import (
	"cmp"
	"net/http"
	"net/url"
	"reflect"
	"runtime"
	"sync"
	"weak"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/writes"
)

// An informer has a low peak of memory only if its transport lends it the bodies of
// responses: see dropin.LendBodies. But it gets a finished client, whose transport
// others may be using at this moment. So it uses a copy of that client, with the same
// settings and rate limiter, whose transport lies on top of the original one.

// LendingCopy returns such a copy of a generated, dynamic or metadata client for one
// resource. These are "direct": known to return the server's responses unchanged.
// isDirect is false for fakes and wrappers, which may filter or change objects.
func LendingCopy(client any) (lending any, isDirect bool) {
	t := reflect.TypeOf(client)
	if t == nil || t.Kind() != reflect.Pointer {
		return nil, false
	}
	if !isPartOfAClient(t) && !isGeneratedClient(t.Elem()) {
		return nil, false
	}

	copied := reflect.New(t).Elem()
	copied.Set(reflect.ValueOf(client))
	isDirect = replaceRESTClients(copied)
	return copied.Interface(), isDirect
}

const gentypePackage = "k8s.io/client-go/gentype"

// isGeneratedClient reports whether t is a struct that only embeds a type of package gentype, as
// those of client-gen 0.31 and later do.
func isGeneratedClient(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || t.NumField() != 1 {
		return false
	}
	return t.Field(0).Anonymous && packageOfStruct(t.Field(0).Type) == gentypePackage
}

// isPartOfAClient reports whether t is, or points to, one of the structs that lie between
// the client of a resource and its REST client. These never change, so they can be copied.
func isPartOfAClient(t reflect.Type) bool {
	switch packageOfStruct(t) {
	case gentypePackage, "k8s.io/client-go/dynamic", "k8s.io/client-go/metadata":
		return true
	}
	return false
}

// packageOfStruct returns the import path of a struct or a pointer to one, and otherwise "".
func packageOfStruct(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return ""
	}
	return t.PkgPath()
}

// replaceRESTClients makes a struct, or a pointer to one, refer to lending REST clients.
// It changes nothing but the variable part, because it copies whatever that points to.
// It returns false if it finds no REST client that it can replace.
func replaceRESTClients(part reflect.Value) (hasReplaced bool) {
	if part.Kind() == reflect.Pointer {
		if part.IsNil() {
			return false
		}
		copied := reflect.New(part.Type().Elem())
		copied.Elem().Set(part.Elem())
		part.Set(copied)
		part = copied.Elem()
	}

	for _, field := range part.Fields() {
		field = exposed(field)
		if isPartOfAClient(field.Type()) {
			hasReplaced = replaceRESTClients(field) || hasReplaced
			continue
		}

		original, _ := reflect.TypeAssert[*rest.RESTClient](field)
		if lending := lendingRESTClient(original); lending != nil {
			field.Set(reflect.ValueOf(lending))
			hasReplaced = true
		}
	}
	return hasReplaced
}

// lendingRESTClient returns a client that sends the requests of the given one, and lends
// their bodies. It returns nil if the given one is nil, or cannot be read.
func lendingRESTClient(original *rest.RESTClient) *rest.RESTClient {
	settings, ok := settingsOf(original)
	if !ok || settings.base == nil {
		return nil
	}

	shared := cmp.Or(original.Client, http.DefaultClient)
	if dropin.HasLender(shared.Transport) {
		return original
	}
	httpClient := *shared
	if httpClient.Transport == nil {
		httpClient.Transport = http.DefaultTransport
	}
	httpClient.Transport = layersFor(shared, settings.base)(httpClient.Transport)

	// The struct is not simply copied, because other requests may be changing a flag in it.
	rebuilt, err := rest.NewRESTClient(
		settings.base, settings.apiPath, settings.content, original.GetRateLimiter(), &httpClient)
	if err != nil {
		return nil
	}
	*Field[rest.WarningHandlerWithContext](rebuilt, "warningHandler") = settings.warnings
	return rebuilt
}

// sharedLayers holds a transport.WrapperFunc for each connection, until its HTTP client
// is freed. The informers of a clientset must share one, because it limits the messages
// that all of them would log at once, and that client is all that they have in common.
var sharedLayers sync.Map

type connection struct {
	client weak.Pointer[http.Client]
	server string
}

// layersFor returns what dropin.WrapConfig would add to the transport of a client.
func layersFor(client *http.Client, server *url.URL) transport.WrapperFunc {
	config, _ := dropin.WrapConfig(&rest.Config{Host: server.String()}, writes.ForNobody)
	key := connection{client: weak.Make(client), server: config.Host}
	layers, wasKnown := sharedLayers.LoadOrStore(key, config.WrapTransport)
	if !wasKnown {
		runtime.AddCleanup(client, func(key connection) { sharedLayers.Delete(key) }, key)
	}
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
	ok = ReadField(&s.base, c, "base") &&
		ReadField(&s.apiPath, c, "versionedAPIPath") &&
		ReadField(&s.content, c, "content", "base") &&
		ReadField(&s.warnings, c, "warningHandler")
	return s, ok
}

// CanCopyClients reports whether this version of client-go has the fields that
// LendingCopy reads. Without them, an informer could need more memory than client-go's.
func CanCopyClients() bool {
	_, ok := settingsOf(new(rest.RESTClient))
	return ok
}
