package httpapi

import (
	"net/http"
	"strings"

	authenticationv1 "k8s.io/api/authentication/v1"

	"github.com/gocampus/hark/harktest/internal/service"
)

// callerOf returns the client of a request, with a function that sends it warnings.
func callerOf(w http.ResponseWriter, r *http.Request) service.Caller {
	return service.Caller{User: userOf(r), Warn: newWarningFunc(w)}
}

// userOf returns the user that a request impersonates. Without one it returns the
// service account of the token, the user of the client's certificate, or else the
// administrator. Nothing is verified: all have the same rights.
func userOf(r *http.Request) authenticationv1.UserInfo {
	const everybody = "system:authenticated"
	if name := r.Header.Get(authenticationv1.ImpersonateUserHeader); name != "" {
		return authenticationv1.UserInfo{
			Username: name, UID: r.Header.Get(authenticationv1.ImpersonateUIDHeader),
			Groups: append(r.Header.Values(authenticationv1.ImpersonateGroupHeader), everybody),
		}
	}
	if account := serviceAccountUser(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")); account != nil {
		return *account
	}
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		if subject := r.TLS.PeerCertificates[0].Subject; subject.CommonName != "" {
			return authenticationv1.UserInfo{Username: subject.CommonName, Groups: append(subject.Organization, everybody)}
		}
	}
	return service.Admin
}

// accountPrefix begins the user names of service accounts. The token of a service
// account is its user name.
const accountPrefix = "system:serviceaccount:"

// defaultAudience is that of tokens for the API server itself.
const defaultAudience = "https://kubernetes.default.svc"

// serviceAccountUser returns the user of a service account's token, or nil.
func serviceAccountUser(token string) *authenticationv1.UserInfo {
	account, issued := strings.CutPrefix(token, accountPrefix)
	namespace, name, _ := strings.Cut(account, ":")
	if !issued || name == "" {
		return nil
	}
	return &authenticationv1.UserInfo{Username: token, Groups: []string{"system:serviceaccounts", "system:serviceaccounts:" + namespace, "system:authenticated"}}
}
