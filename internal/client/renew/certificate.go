package renew

import (
	"bytes"
	"crypto/tls"
	"net/http"
	"slices"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
)

// A program may copy a configuration, and give the copy another user's client
// certificate, or no credentials at all. Nothing in a request shows that, so this
// file compares the transport's certificate with that of the configuration.

// certificateCheck returns a function that reports whether a new transport is
// known to present the client certificate of config, or has none like config.
// That function may run a credential plugin, so it is for use after a request.
//
// The answer is always false behind a wrapper that lacks the method
// WrappedRoundTripper. That also keeps a renewal from bypassing such a wrapper.
func certificateCheck(transport http.RoundTripper, config *rest.Config) func() bool {
	never := func() bool { return false }

	// An auth provider adds its own token to each request. So a request without a
	// token comes from a copy that has dropped the provider.
	if config.AuthProvider != nil && authorizationHeader(config) == "" {
		return never
	}

	got, err := utilnet.TLSClientConfig(transport)
	if err != nil {
		return never
	}
	want, err := rest.TLSConfigFor(config)
	if err != nil {
		return never
	}

	// A new login may remove the files of a certificate, so compare those now.
	if config.CertFile != "" && sameCertificate(got, want) {
		return func() bool { return true }
	}
	return func() bool { return sameCertificate(got, want) }
}

// sameCertificate reports whether two TLS configurations present the same client
// certificate. It compares the whole chain, because anybody can make a certificate
// with the same subject.
func sameCertificate(a, b *tls.Config) bool {
	// A credential plugin is asked for a certificate even if it supplies a token.
	// Its user thus differs from an anonymous one, although both present nothing.
	if !offersCertificate(a) || !offersCertificate(b) {
		return offersCertificate(a) == offersCertificate(b)
	}

	first, err := certificateIn(a)
	if err != nil {
		return false
	}
	second, err := certificateIn(b)
	if err != nil {
		return false
	}
	return slices.EqualFunc(first.Certificate, second.Certificate, bytes.Equal)
}

// offersCertificate reports whether c has a client certificate, or a way to get
// one. c may be nil.
func offersCertificate(c *tls.Config) bool {
	return c != nil && (c.GetClientCertificate != nil || len(c.Certificates) > 0)
}

// certificateIn returns the client certificate of c, for which offersCertificate
// must be true. It may read files, or run a credential plugin.
func certificateIn(c *tls.Config) (*tls.Certificate, error) {
	if c.GetClientCertificate == nil {
		return &c.Certificates[0], nil
	}
	return c.GetClientCertificate(&tls.CertificateRequestInfo{})
}
