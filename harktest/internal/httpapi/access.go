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

// checkAccess returns an error for a request that is refused: one from a web
// page, or one without the token.
func (h *Handler) checkAccess(r *http.Request) error {
	switch {
	case isCrossOrigin(r):
		return forbiddenError("requests of web pages are refused")
	case isDNSRebinding(r):
		return forbiddenError(
			fmt.Sprintf("the host %q is not this server: use 127.0.0.1 or localhost", r.Host))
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

func forbiddenError(message string) error {
	const isUnexpectedResponse = true
	return apierrors.NewGenericServerResponse(
		http.StatusForbidden, "", schema.GroupResource{}, "", message, 0, isUnexpectedResponse)
}

// isCrossOrigin reports whether a browser sent a request for a page of another
// origin.
func isCrossOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site != "same-origin" && site != "none"
	}

	// Not every browser sends Sec-Fetch-Site, so fall back on the origin.
	origin := r.Header.Get("Origin")
	u, err := url.Parse(origin)
	return origin != "" && (err != nil || u.Host != r.Host)
}

// isDNSRebinding reports whether a request to a loopback address names another
// host. A web page of that host could send it (DNS rebinding).
func isDNSRebinding(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok || !local.IP.IsLoopback() {
		return false
	}

	name := (&url.URL{Host: r.Host}).Hostname()
	return name != "localhost" && !strings.HasSuffix(name, ".localhost") && net.ParseIP(name) == nil
}

// isPublic reports whether a real server answers a path without credentials.
func isPublic(path string) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return first == "healthz" || first == "livez" || first == "readyz" || path == "/version"
}
