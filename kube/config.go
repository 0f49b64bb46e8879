package kube

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/client/renew"
)

// ConfigOptions select a configuration. The zero value follows kubectl's rules:
// $KUBECONFIG, else ~/.kube/config, else the service account of the pod that
// the program runs in.
type ConfigOptions struct {
	// Kubeconfig is the path of a file; "" follows kubectl's rules.
	Kubeconfig string
	// Context names a context of the kubeconfig; "" means its current context.
	Context string
	// Namespace replaces the configured namespace; "" keeps it.
	Namespace string
}

// NoConfigError is returned by LoadConfig if there is no configuration.
type NoConfigError struct {
	// Looked lists the places without a configuration, such as "$KUBECONFIG (not
	// set)".
	Looked []string
	// Err is client-go's error.
	Err error
}

// Error implements error.
func (e *NoConfigError) Error() string {
	return "no configuration for a Kubernetes cluster: " + strings.Join(e.Looked, "; ")
}

// Unwrap returns client-go's error.
func (e *NoConfigError) Unwrap() error { return e.Err }

// LoadConfig returns the configuration of a cluster and its default namespace.
// It does not contact the server. When the server answers 401 Unauthorized,
// clients read the configuration again, for renewed credentials. Clients whose
// tokens come from an exec plugin or an OIDC auth provider never do that, so they
// need a restart if the kubeconfig gets a new CA or user.
//
// Add wrappers with the configuration's Wrap method, because a new certificate, CA
// or plugin needs new connections, which cannot pass through a custom Transport. If
// you give a copy another user's credentials, clear its token too, or it gets the
// renewed one.
//
// The configuration has no client-side rate limit, as in controller-runtime.
// Set its QPS and Burst for one; client-go's default is 5 requests a second.
//
// The error is a *NoConfigError, or client-go's error with the file, context or
// field that is wrong. It leaves out a path that looks like the contents of a
// file, because those may be credentials.
func LoadConfig(o ConfigOptions) (*rest.Config, string, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = o.Kubeconfig
	rules.WarnIfAllMissing = false // NoConfigError reports that.
	overrides := &clientcmd.ConfigOverrides{CurrentContext: o.Context}
	overrides.Context.Namespace = o.Namespace
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, overrides)

	config, err := loader.ClientConfig()
	if err != nil {
		return nil, "", configError(err, o, rules)
	}

	// Pin the context for the renewals below, so that a later "kubectl config
	// use-context" does not change whose credentials are loaded.
	if raw, err := loader.RawConfig(); err == nil && o.Context == "" {
		overrides.CurrentContext = raw.CurrentContext
	}

	// A loader keeps what it has read, so each renewal needs a new one.
	renew.Credentials(config, func() (*rest.Config, error) {
		return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, overrides).ClientConfig()
	})
	config.QPS = -1 // no client-side rate limit

	namespace, _, err := loader.Namespace()
	if err != nil {
		return nil, "", fmt.Errorf("namespace of the configuration: %w", err)
	}
	return config, namespace, nil
}

// configError explains an error of client-go's loader.
func configError(err error, o ConfigOptions, rules *clientcmd.ClientConfigLoadingRules) error {
	if clientcmd.IsEmptyConfig(err) {
		return &NoConfigError{Looked: searchedLocations(o, rules), Err: err}
	}

	// This must come first, or contents would be quoted as a missing file.
	err = connection.RedactLoadError(err, o.Kubeconfig)

	// The missing file may also be one that the kubeconfig names, such as its CA.
	failed, ok := errors.AsType[*os.PathError](err)
	if ok && failed.Path == o.Kubeconfig && errors.Is(failed, os.ErrNotExist) {
		return fmt.Errorf("kubeconfig %s: %w", o.Kubeconfig, os.ErrNotExist)
	}
	return fmt.Errorf("configuration: %w", err)
}

// searchedLocations lists the places where a configuration was looked for, in
// order.
func searchedLocations(o ConfigOptions, rules *clientcmd.ClientConfigLoadingRules) []string {
	var looked []string
	variable := os.Getenv(clientcmd.RecommendedConfigPathEnvVar)
	switch {
	case o.Kubeconfig != "":
		looked = append(looked, fmt.Sprintf("kubeconfig %s (names no cluster)", o.Kubeconfig))
	case connection.IsContents(variable):
		looked = append(looked, fmt.Sprintf("$KUBECONFIG (%v)", connection.ErrContents))
	default:
		origin := "$KUBECONFIG"
		if variable == "" {
			looked = append(looked, "$KUBECONFIG (not set)")
			origin = "default file"
		}
		for _, path := range rules.Precedence {
			looked = append(looked, fmt.Sprintf("%s %s (%s)", origin, path, describeConfigFile(path)))
		}
	}

	return append(looked, "in-cluster service account (not in a pod)")
}

// describeConfigFile says why a file yielded no configuration.
func describeConfigFile(path string) string {
	if _, err := os.Stat(path); err != nil {
		if errors.Is(err, os.ErrNotExist) {
			return "does not exist"
		}
		return "cannot be read"
	}
	return "names no cluster"
}
