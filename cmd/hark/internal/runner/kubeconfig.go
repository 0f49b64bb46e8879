package runner

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/cmd/hark/internal/atomicfile"
	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/support/sleep"
)

// ShareConnection gives the program a kubeconfig that contains hark's
// connection and nothing else, so that a kubectl in the program talks to the
// cluster that hark watches. namespace becomes its default namespace. The
// credentials in the file are renewed until stop is called.
//
// It returns an error for a login with a refresh token. A dry run starts no
// program, so it accepts any login, and no file is written for it.
func (r *Runner) ShareConnection(c *connect.Flags, namespace string) (stop func(), err error) {
	if r.flags.DryRun {
		return func() {}, nil
	}
	if hasRefreshToken(c.Resolved) {
		message := r.env.Say(text.RefreshTokenNotShared)
		return nil, cmdutil.NewFailure(message, r.env.Say(text.TryOtherLogin), nil)
	}

	content, err := connect.KubeconfigFor(c.Resolved, c.Overrides.CurrentContext, namespace)
	if err != nil {
		return nil, &connect.ConfigError{Err: err}
	}
	path, err := r.writeProgramKubeconfig(content)
	if err != nil {
		// A pod may have no writable directory. The program can do without the
		// file if it finds the same connection by default.
		if c.InPod() && connect.IsDefaultConnection(r.env, content) {
			return func() {}, nil
		}
		return nil, err
	}

	ctx, cancel := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	renewing.Go(func() { r.syncKubeconfigCredentials(ctx, c, namespace, path) })
	return func() {
		cancel()
		renewing.Wait()
	}, nil
}

// hasRefreshToken reports whether config has an OIDC refresh token, which a
// program must never get. Some issuers accept each one only once, so a program
// that used its copy would end the login of hark and of the user.
func hasRefreshToken(config *rest.Config) bool {
	return config.AuthProvider != nil && config.AuthProvider.Config["refresh-token"] != ""
}

// writeProgramKubeconfig writes a temporary file, and names it in the program's
// KUBECONFIG.
func (r *Runner) writeProgramKubeconfig(content []byte) (path string, err error) {
	env := r.env
	path, err = env.WritePrivate(content)
	if err != nil {
		return "", err
	}

	// KUBECONFIG is a list of paths, so it cannot hold one with the separator.
	if strings.ContainsRune(path, filepath.ListSeparator) {
		try := env.Say(text.TryOtherTempDir,
			"command", env.CommandPath, "separator", string(filepath.ListSeparator))
		return "", cmdutil.NewFailure(env.Say(text.KubeconfigPathIsList, "file", path), try, nil)
	}

	r.Command.Env = append(r.Command.Env, "KUBECONFIG="+path)
	return path, nil
}

// syncKubeconfigCredentials copies new credentials from the user's kubeconfig
// to the program's, until ctx ends. Server, namespace and impersonation never
// change. It also writes the file once an hour, because systems remove old
// temporary files.
func (r *Runner) syncKubeconfigCredentials(
	ctx context.Context, c *connect.Flags, namespace, path string,
) {
	config := c.Resolved

	// A fingerprint is never empty, so the first round always reloads the
	// kubeconfig. That is needed because it may have changed since c.Resolved was
	// read.
	seen := ""
	for sleep.For(ctx, r.env.PollInterval()) == nil {
		fingerprint := kubeconfigFingerprint(c)
		if fingerprint == seen {
			continue
		}
		seen = fingerprint

		// Keep the old credentials if the kubeconfig cannot be loaded, or if the
		// user has switched to another server or to a login with a refresh token.
		newer, err := c.Loader().ClientConfig()
		if err == nil && newer.Host == config.Host && !hasRefreshToken(newer) {
			newer.Impersonate = config.Impersonate
			config = newer
		}

		content, err := connect.KubeconfigFor(config, c.Overrides.CurrentContext, namespace)
		if err == nil {
			err = atomicfile.Write(path, content, 0o600)
		}
		if err != nil {
			r.env.Warn(r.env.Say(text.KubeconfigFailed, "reason", err.Error()),
				text.TryFixKubeconfig)
		}
	}
}

// kubeconfigFingerprint returns a text that changes when one of the user's
// kubeconfig files is modified. It also changes every hour, which causes the
// hourly write of syncKubeconfigCredentials.
func kubeconfigFingerprint(c *connect.Flags) string {
	fingerprint := fmt.Sprint(time.Now().Hour())
	for _, file := range c.Loader().ConfigAccess().GetLoadingPrecedence() {
		if info, err := os.Stat(file); err == nil {
			fingerprint += fmt.Sprintln(file, info.ModTime(), info.Size())
		}
	}
	return fingerprint
}
