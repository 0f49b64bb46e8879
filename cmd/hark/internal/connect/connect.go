// Package connect turns the flags of kubectl into a client, and explains errors
// of the connection.
package connect

import (
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/renew"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/metrics"
)

// Flags holds the flags that select a cluster.
type Flags struct {
	Env        *cmdutil.Env
	Kubeconfig string
	// Namespaces holds the values of --namespace, sorted and without duplicates.
	// The first is also the namespace in Overrides.
	Namespaces []string

	Overrides clientcmd.ConfigOverrides
	// Metrics, if not nil, counts the requests of the result of Client.
	Metrics prometheus.Registerer
	// Resolved is the last result of Config, without hark's own settings such as
	// the rate limit.
	Resolved *rest.Config
}

// Loader reads the kubeconfig and applies the flags to it.
func (c *Flags) Loader() clientcmd.ClientConfig {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.DefaultClientConfig = &clientcmd.DefaultClientConfig
	rules.ExplicitPath = c.Kubeconfig
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &c.Overrides)
}

// Config returns the cluster's configuration and the namespace.
func (c *Flags) Config() (*rest.Config, string, error) {
	loader := c.Loader()
	config, err := loader.ClientConfig()
	if err != nil {
		return nil, "", &ConfigError{Err: err}
	}

	for _, path := range []string{config.CAFile, config.CertFile, config.KeyFile} {
		if isTooLargeOrDevice(path) {
			return nil, "", cmdutil.NewFailure(
				c.Env.Say(text.LargeCertificate, "file", path),
				c.Env.Say(text.TryFile, "file", console.Quote(path)),
				nil)
		}
	}

	// Without any configuration, client-go tries localhost:8080. It is more
	// helpful to say where a kubeconfig was looked for.
	if c.isLocalhostFallback(config) {
		_, _, err := kube.LoadConfig(kube.ConfigOptions{
			Kubeconfig: c.Kubeconfig,
			Context:    c.Overrides.CurrentContext,
		})
		if missing, ok := errors.AsType[*kube.NoConfigError](err); ok {
			return nil, "", missing
		}
	}

	namespace, _, err := loader.Namespace()
	if err != nil {
		return nil, "", &ConfigError{Err: err}
	}
	for _, namespace := range append([]string{namespace}, c.Namespaces...) {
		if wrong := content.IsPathSegmentName(namespace); len(wrong) > 0 {
			return nil, "", cmdutil.UsageError(
				fmt.Sprintf("invalid namespace %q: %v", namespace, wrong), "kubectl get namespaces")
		}
	}

	// Pin the context. The kubeconfig is read again to renew credentials, and by
	// then the user may have switched to another context.
	if raw, err := loader.RawConfig(); err == nil && c.Overrides.CurrentContext == "" {
		c.Overrides.CurrentContext = raw.CurrentContext
	}

	c.Resolved = rest.CopyConfig(config)
	renew.Credentials(config, func() (*rest.Config, error) { return c.Loader().ClientConfig() })

	// These limits are kubectl's. The burst is large because discovery may send
	// a request for each API group.
	config.QPS = 50
	config.Burst = 300
	config.WarningHandler = rest.NoWarnings{}
	return config, namespace, nil
}

// isLocalhostFallback reports whether the configuration is client-go's fallback, an
// insecure server on this machine.
func (c *Flags) isLocalhostFallback(config *rest.Config) bool {
	raw, err := c.Loader().RawConfig()
	return err == nil && len(raw.Clusters) == 0 && c.Overrides.ClusterInfo.Server == "" &&
		config.Host == fallbackServer && c.Env.Getenv("KUBERNETES_MASTER") == ""
}

// InPod reports whether the configuration is that of the pod that hark runs in.
func (c *Flags) InPod() bool {
	raw, err := c.Loader().RawConfig()
	return err == nil && len(raw.Clusters) == 0 && c.Overrides.ClusterInfo.Server == "" &&
		c.Env.Getenv("KUBERNETES_SERVICE_HOST") != ""
}

const fallbackServer = "http://localhost:8080"

// Client returns a client and the namespace. It sends no request.
func (c *Flags) Client() (*kube.Client, string, error) {
	config, namespace, err := c.Config()
	if err != nil {
		return nil, "", err
	}

	if c.Metrics != nil {
		config, err = metrics.CountRequests(config, c.Metrics)
		if err != nil {
			return nil, "", err
		}
	}

	client, err := kube.New(config, kube.Options{RediscoverInterval: c.Env.PollInterval()})
	if err != nil {
		return nil, "", &ConfigError{Err: err}
	}
	return client, namespace, nil
}

// ConfigError is the error of an invalid configuration.
type ConfigError struct{ Err error }

func (e *ConfigError) Error() string { return e.Err.Error() }

func (e *ConfigError) Unwrap() error { return e.Err }
