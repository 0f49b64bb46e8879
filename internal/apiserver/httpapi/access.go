package httpapi

import (
	"crypto/subtle"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// checkAccess returns an error if a request must be refused. ServeHTTP calls it
// before it serves anything.
//
// A server on localhost is within reach of every page that is open in the
// user's browser, so requests from pages of other origins are refused. If
// Options.Token is set, the remaining requests must carry that bearer token,
// unless their path is public. There is no authorization beyond that.
func (h *Handler) checkAccess(r *http.Request) error {
	switch {
	case isCrossOrigin(r):
		return forbiddenError("requests of web pages are refused")
	case isDNSRebinding(r):
		message := fmt.Sprintf("the host %q is not this server: use 127.0.0.1 or localhost", r.Host)
		return forbiddenError(message)
	case h.options.Token == "" || isPublic(r.URL.Path):
		return nil
	}

	got := []byte(r.Header.Get("Authorization"))
	want := []byte("Bearer " + h.options.Token)
	if subtle.ConstantTimeCompare(got, want) == 0 {
		return apierrors.NewUnauthorized("Unauthorized")
	}
	return nil
}

// forbiddenError returns the error 403 with a message that names no object.
func forbiddenError(message string) error {
	return apierrors.NewGenericServerResponse(
		http.StatusForbidden, "", schema.GroupResource{}, "", message,
		0 /* retryAfterSeconds */, true, /* isUnexpectedResponse */
	)
}

// isCrossOrigin reports whether a browser sent a request for a page of another
// origin.
func isCrossOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		// "none" means that the user started the request, as by typing its URL.
		return site != "same-origin" && site != "none"
	}

	// Not every browser sends Sec-Fetch-Site, so fall back on the origin.
	origin := r.Header.Get("Origin")
	if origin == "" {
		return false
	}
	u, err := url.Parse(origin)
	return err != nil || u.Host != r.Host
}

// isDNSRebinding reports whether a request to a loopback address names another
// host. A web page can send such a request by making its own host name resolve
// to 127.0.0.1, and the browser then regards it as same-origin.
func isDNSRebinding(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok || !local.IP.IsLoopback() {
		return false
	}

	// The attack needs a name whose DNS record the page's owner controls. So an IP
	// address is safe, and so are the names that are reserved for localhost.
	name := (&url.URL{Host: r.Host}).Hostname()
	isLocalhost := name == "localhost" || strings.HasSuffix(name, ".localhost")
	return !isLocalhost && net.ParseIP(name) == nil
}

// isPublic reports whether a real server answers a path without credentials.
func isPublic(path string) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return isHealthCheck(first) || path == "/version"
}
