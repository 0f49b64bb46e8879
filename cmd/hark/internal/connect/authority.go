package connect

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http/httptrace"
	"sync"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"
)

// An address can come to lead to another cluster, for example when a tunnel is moved.
// The sign of that is a kubeconfig with another certificate authority (CA). This file
// tells such a change from the rotation of a CA.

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
			if hasProvider && isCertificateError(err) && f.authorities.hasRefusedLast() {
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

// AcceptCA shows f the CAs of newer, and returns false if they may belong to another
// cluster than that of Resolved. Call it for each step of a rotation.
func (f *Flags) AcceptCA(newer *rest.Config) bool {
	// Resolved is read each time, because its CA may be a file that is rotated in place.
	return f.authorities.accept(authorityKeys(f.Resolved), authorityKeys(newer))
}

// authorities holds the CAs that are known to belong to one cluster. A rotation lists
// the old CA and the new one together before it drops the old one, so each step shares
// a CA with an earlier one:
//
//	{A}, {A, B}, {B}  a rotation
//	{A}, {B}          perhaps another cluster
//
// The zero value knows none. It is safe for concurrent use.
type authorities struct {
	mu        sync.Mutex       // guards the fields below
	known     sets.Set[string] // public keys
	isRefused bool             // whether the last call of accept has returned false
}

// accept adds the keys of newer and returns true, unless none of them is known or in
// original. If either side has no keys, nothing shows that the clusters differ.
func (a *authorities) accept(original, newer sets.Set[string]) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	known := a.known.Union(original)
	canCompare := known.Len() > 0 && newer.Len() > 0
	a.isRefused = canCompare && known.Intersection(newer).Len() == 0
	if a.isRefused {
		return false
	}

	a.known = known.Union(newer)
	return true
}

// hasRefusedLast reports whether the last call of accept has returned false.
func (a *authorities) hasRefusedLast() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.isRefused
}

// authorityKeys returns the public keys of the certificate authorities of config,
// as far as they can be read. A key stays the same if its certificate is renewed.
func authorityKeys(config *rest.Config) sets.Set[string] {
	certificates, err := cert.ParseCertsPEM(config.CAData)
	if err != nil {
		certificates, _ = cert.CertsFromFile(config.CAFile)
	}

	keys := sets.New[string]()
	for _, certificate := range certificates {
		keys.Insert(string(certificate.RawSubjectPublicKeyInfo))
	}
	return keys
}
