package renew

import (
	"bytes"
	"crypto/tls"
	"net/http"
	"slices"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport"
)

// A program may copy a configuration, and give the copy another user's client
// certificate, or no credentials at all. Nothing in a request shows that, so this
// file compares the transport's certificate with that of the configuration.

// certificateCheck returns a function that reports whether a new transport is
// known to present the client certificate of config, or has none like config.
// That function may run a credential plugin, so it is for use after a request.
//
// loaded is the certificate that the files of config held at first, or nil. It
// counts too, because a program that has called rest.LoadTLSFiles keeps presenting
// it after the files have changed.
//
// The answer is always false behind a wrapper through which client-go cannot
// reach the TLS settings. That also keeps a renewal from bypassing such a wrapper.
func certificateCheck(base http.RoundTripper, config *rest.Config, loaded *tls.Config) func() bool {
	// An auth provider adds its own token to each request. So a request without a
	// token comes from a copy that has dropped the provider.
	if config.AuthProvider != nil && authorizationHeader(config) == "" {
		return func() bool { return false }
	}

	var accepted []*tls.Config
	if loaded != nil {
		accepted = append(accepted, loaded)
	}
	if current, err := clientTLS(config); err == nil {
		accepted = append(accepted, current)
	}

	isAccepted := func() bool {
		got, err := utilnet.TLSClientConfig(base)
		isSame := func(want *tls.Config) bool { return sameCertificate(got, want) }
		return err == nil && slices.ContainsFunc(accepted, isSame)
	}

	// A new login may remove the files of a certificate, so compare those now. That
	// runs a plugin only if a copy of config has replaced the files by one.
	if config.CertFile != "" && isAccepted() {
		return func() bool { return true }
	}
	return isAccepted
}

// loadCertificateFiles returns the certificate that the files of config hold now.
// It returns nil if config has no such files, or they cannot be read.
func loadCertificateFiles(config *rest.Config) *tls.Config {
	if config.CertFile == "" && config.KeyFile == "" {
		return nil
	}

	// Either the certificate or its key may be embedded instead.
	loaded := &rest.Config{TLSClientConfig: config.TLSClientConfig}
	loaded.CAFile = ""
	if rest.LoadTLSFiles(loaded) != nil {
		return nil
	}

	certificate, err := tls.X509KeyPair(loaded.CertData, loaded.KeyData)
	if err != nil {
		return nil
	}
	return &tls.Config{Certificates: []tls.Certificate{certificate}}
}

// clientTLS returns the TLS configuration of config without its certificate
// authorities, which are costly to parse, and whose file may be gone. The result
// may be nil.
func clientTLS(config *rest.Config) (*tls.Config, error) {
	settings, err := config.TransportConfig()
	if err != nil {
		return nil, err
	}
	settings.TLS.CAFile = ""
	settings.TLS.CAData = nil
	return transport.TLSConfigFor(settings)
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
