package runner

import (
	"fmt"
	"os"
	"strings"
	"time"

	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/internal/client/renew"
)

// programLogin follows the user's kubeconfig, and decides which of its logins the
// program gets. It is not safe for concurrent use.
type programLogin struct {
	connection *connect.Flags

	// config has the newest login that the program may use. Its server and
	// impersonation never change.
	config *rest.Config

	// fingerprint is that of the kubeconfig at the last reload. It begins empty, so
	// the first poll reloads, because the files may have changed since config was read.
	fingerprint string

	// caTime is when the file with the CA was modified, as of the last poll.
	caTime time.Time
}

// poll brings config up to date, and returns true if it has read the kubeconfig again.
// It does so at least once an hour.
func (l *programLogin) poll() (hasReloaded bool) {
	// A CA may be rotated within its file, and the connection must see each step.
	if ca, err := os.Stat(l.config.CAFile); err == nil && !ca.ModTime().Equal(l.caTime) {
		l.caTime = ca.ModTime()
		l.connection.AcceptCA(l.config)
	}

	fingerprint := kubeconfigFingerprint(l.connection)
	if fingerprint == l.fingerprint {
		return false
	}
	l.fingerprint = fingerprint
	l.reload()
	return true
}

// reload takes the login that the user's kubeconfig has now. It keeps the current one
// if that cannot be loaded, or if the user has logged out, or has switched to another
// cluster or to a login with a refresh token.
func (l *programLogin) reload() {
	newer, err := l.connection.Loader().ClientConfig()
	if err != nil {
		return
	}

	// The CA comes first, because a new one must be noted even during a logout.
	isSameCluster := newer.Host == l.config.Host && l.connection.AcceptCA(newer)
	if !isSameCluster || renew.IsLogout(l.config, newer) || hasRefreshToken(newer) {
		return
	}

	newer.Impersonate = l.config.Impersonate
	l.config = newer
}

// hasRefreshToken reports whether config has an OIDC refresh token, which a
// program must never get. Some issuers accept each one only once, so a program
// that used its copy would end the login of hark and of the user.
func hasRefreshToken(config *rest.Config) bool {
	return config.AuthProvider != nil && config.AuthProvider.Config["refresh-token"] != ""
}

// kubeconfigFingerprint returns a text that changes when one of the user's
// kubeconfig files is modified. It also changes every hour, at which
// syncKubeconfigCredentials touches the program's files.
func kubeconfigFingerprint(c *connect.Flags) string {
	var fingerprint strings.Builder
	fingerprint.WriteString(fmt.Sprint(time.Now().Hour()))
	for _, file := range c.Loader().ConfigAccess().GetLoadingPrecedence() {
		if info, err := os.Stat(file); err == nil {
			fingerprint.WriteString(fmt.Sprintln(file, info.ModTime(), info.Size()))
		}
	}
	return fingerprint.String()
}
