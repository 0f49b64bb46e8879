// Package gunzip decompresses the responses of an API server with a faster library than
// net/http does. A server compresses large lists, and the standard library takes a sixth of
// an informer's start to undo that.
//
// The requests are the same as without it, and so are the responses that the layers above
// it get.
package gunzip

import (
	"net/http"
	"reflect"
	"strings"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
)

// Install puts the decompression below all wrappers of a configuration, which is where
// net/http would do it.
func Install(config *rest.Config) {
	wrappers := config.WrapTransport
	config.WrapTransport = wrap
	config.Wrap(wrappers)
}

// wrap takes the decompression over from net/http, if that would do it.
func wrap(next http.RoundTripper) http.RoundTripper {
	if base, isPlain := withoutHolders(next).(*http.Transport); isPlain && !base.DisableCompression {
		return transport{next}
	}
	return next
}

// withoutHolders looks through the layers in which client-go keeps a transport or adds
// credentials. It stops at any other layer, because that may read the bodies.
func withoutHolders(t http.RoundTripper) http.RoundTripper {
	holder, isWrapper := t.(utilnet.RoundTripperWrapper)
	if !isWrapper {
		return t
	}

	origin := reflect.Indirect(reflect.ValueOf(t)).Type().PkgPath()
	isAuthPlugin := strings.HasPrefix(origin, "k8s.io/client-go/plugin/pkg/client/auth/")
	if origin == "k8s.io/client-go/transport" || isAuthPlugin {
		return withoutHolders(holder.WrappedRoundTripper())
	}
	return t
}

type transport struct{ next http.RoundTripper }

// WrappedRoundTripper lets client-go find the connections.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	// Only lists and watches are large. As in net/http, a caller that chooses an encoding
	// or a range gets the server's own bytes.
	wantsRawBytes := request.Header.Get("Accept-Encoding") != "" || request.Header.Get("Range") != ""
	if request.Method != http.MethodGet || wantsRawBytes {
		return t.next.RoundTrip(request)
	}

	asking := utilnet.CloneRequest(request)
	asking.Header.Set("Accept-Encoding", "gzip")
	response, err := t.next.RoundTrip(asking)
	if err != nil {
		return response, err
	}

	response.Request = request
	if strings.EqualFold(response.Header.Get("Content-Encoding"), "gzip") {
		response.Header.Del("Content-Encoding")
		response.Header.Del("Content-Length")
		response.ContentLength = -1
		response.Uncompressed = true
		response.Body = &body{compressed: response.Body}
	}
	return response, nil
}
