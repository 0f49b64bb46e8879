package connect

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http/httptrace"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"
)

// RefuseOtherCA keeps the client from taking new credentials that AcceptCA
// refuses, and must be called before Client. If requests with the returned context
// fail while the kubeconfig has such credentials, onFailure is called.
func (f *Flags) RefuseOtherCA(ctx context.Context, onFailure func()) context.Context {
	f.onOtherCA = onFailure

	// A client with tokens from a credential plugin or an auth provider never calls
	// reload, so only its handshakes show that the server has changed too.
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) {
			hasProvider := f.Resolved.ExecProvider != nil || f.Resolved.AuthProvider != nil
			if hasProvider && isCertificateError(err) && f.hasOtherCA.Load() {
				onFailure()
			}
		},
	})
}

// reload reads the kubeconfig again, after the client's credentials have failed.
func (f *Flags) reload() (*rest.Config, error) {
	newer, err := f.Loader().ClientConfig()
	if err != nil {
		return nil, err
	}

	// Package renew ignores the credentials for another address.
	mustCheck := f.onOtherCA != nil && newer.Host == f.Resolved.Host
	if mustCheck && !f.AcceptCA(newer) {
		f.onOtherCA()
		return nil, errors.New("the kubeconfig has another certificate authority")
	}
	return newer, f.applyPluginPolicy(newer)
}

// AcceptCA adds the certificate authorities of newer to those that are known for
// the server of Resolved, because a rotation lists the old and the new one together
// before it drops the old one. If newer has only unknown ones, it may lead to
// another cluster at the same address. AcceptCA then adds none, and returns false.
func (f *Flags) AcceptCA(newer *rest.Config) bool {
	// Resolved is read each time, because its CA may be a file that is rotated in place.
	original, keys := authorityKeys(f.Resolved), authorityKeys(newer)

	f.mu.Lock()
	defer f.mu.Unlock()

	known := f.acceptedCAs.Union(original)
	canCompare := known.Len() > 0 && keys.Len() > 0
	isOther := canCompare && known.Intersection(keys).Len() == 0
	f.hasOtherCA.Store(isOther)
	if isOther {
		return false
	}

	f.acceptedCAs = known.Union(keys)
	return true
}

// authorityKeys returns the public keys of the certificate authorities of config,
// as far as they can be read. A key stays the same if its certificate is renewed.
func authorityKeys(config *rest.Config) sets.Set[string] {
	authorities, err := cert.ParseCertsPEM(config.CAData)
	if err != nil {
		authorities, _ = cert.CertsFromFile(config.CAFile)
	}

	keys := sets.New[string]()
	for _, authority := range authorities {
		keys.Insert(string(authority.RawSubjectPublicKeyInfo))
	}
	return keys
}
