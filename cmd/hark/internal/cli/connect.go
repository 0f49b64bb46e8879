package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/renew"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/metrics"
)

// connection holds the flags that select a cluster.
type connection struct {
	session    *session
	kubeconfig string
	namespaces []string // of --namespace, sorted; the first is in overrides
	overrides  clientcmd.ConfigOverrides
	metrics    prometheus.Registerer // counts the requests of client; nil counts none
	resolved   *rest.Config          // the last result of config, without hark's own settings
}

// connectTimeout limits each of the first requests to a server, so that a wrong
// address is reported within 10 seconds.
const connectTimeout = 8 * time.Second

// errNoAnswer is the cause of a step that took too long.
var errNoAnswer = errors.New("no answer within " + connectTimeout.String())

// newConnection adds client-go's flags to a command.
func newConnection(s *session, cmd *cobra.Command) *connection {
	c := &connection{session: s, overrides: clientcmd.ConfigOverrides{ClusterDefaults: clientcmd.ClusterDefaults}}
	names := clientcmd.RecommendedConfigOverrideFlags("")
	names.ClusterOverrideFlags.APIServer.ShortName = "s"
	names.AuthOverrideFlags.Username.LongName = "" // no server takes passwords
	names.AuthOverrideFlags.Password.LongName = ""
	names.ContextOverrideFlags.Namespace.LongName = ""
	cmd.Flags().FuncP("namespace", "n", "", c.addNamespaces)
	set := pflag.NewFlagSet("connection", pflag.ContinueOnError)
	clientcmd.BindOverrideFlags(&c.overrides, set, names)
	set.StringVar(&c.kubeconfig, "kubeconfig", "", "")
	set.VisitAll(func(flag *pflag.Flag) {
		flag.Annotations = map[string][]string{connectionFlag: {}}
		cmd.Flags().AddFlag(flag)
	})
	return c
}

// addNamespaces takes one value of --namespace. The order of the names has no effect, so
// processes with the same set find the same Lease.
func (c *connection) addNamespaces(list string) error {
	if list == "" { // as for kubectl
		return nil
	}
	for name := range strings.SplitSeq(list, ",") {
		name, err := clientcmd.RemoveNamespacesPrefix(strings.TrimSpace(name))
		if err != nil || name == "" {
			return errors.New("a namespace may not be empty")
		}
		c.namespaces = append(c.namespaces, name)
	}
	slices.Sort(c.namespaces)
	c.namespaces = slices.Compact(c.namespaces)
	c.overrides.Context.Namespace = c.namespaces[0]
	return nil
}

// loader reads the kubeconfig and applies the flags to it.
func (c *connection) loader() clientcmd.ClientConfig {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.DefaultClientConfig = &clientcmd.DefaultClientConfig
	rules.ExplicitPath = c.kubeconfig
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &c.overrides)
}

// config returns the cluster's configuration and the namespace.
func (c *connection) config() (*rest.Config, string, error) {
	loader := c.loader()
	config, err := loader.ClientConfig()
	if err != nil {
		return nil, "", &configError{err}
	}
	for _, path := range []string{config.CAFile, config.CertFile, config.KeyFile} {
		if isEndless(path) {
			return nil, "", newFailure(c.session.say(text.LargeCertificate, "file", path), c.session.say(text.TryFile, "file", shellWord(path)), nil)
		}
	}
	if c.unconfigured(config) {
		_, _, err := kube.LoadConfig(kube.ConfigOptions{
			Kubeconfig: c.kubeconfig, Context: c.overrides.CurrentContext,
		})
		if missing, ok := errors.AsType[*kube.NoConfigError](err); ok {
			return nil, "", missing
		}
	}
	namespace, _, err := loader.Namespace()
	if err != nil {
		return nil, "", &configError{err}
	}
	for _, namespace := range append([]string{namespace}, c.namespaces...) {
		if wrong := content.IsPathSegmentName(namespace); len(wrong) > 0 {
			return nil, "", usageError(fmt.Sprintf("invalid namespace %q: %v", namespace, wrong), "kubectl get namespaces")
		}
	}
	if raw, err := loader.RawConfig(); err == nil && c.overrides.CurrentContext == "" {
		c.overrides.CurrentContext = raw.CurrentContext // even if the kubeconfig changes later
	}
	c.resolved = rest.CopyConfig(config)
	renew.Credentials(config, func() (*rest.Config, error) { return c.loader().ClientConfig() })
	config.QPS, config.Burst = 50, 300 // as kubectl: discovery asks for each group
	config.WarningHandler = rest.NoWarnings{}
	return config, namespace, nil
}

// unconfigured reports whether the configuration is client-go's fallback, an
// insecure server on this machine.
func (c *connection) unconfigured(config *rest.Config) bool {
	raw, err := c.loader().RawConfig()
	return err == nil && len(raw.Clusters) == 0 && c.overrides.ClusterInfo.Server == "" &&
		config.Host == lastResort && c.session.Getenv("KUBERNETES_MASTER") == ""
}

// inPod reports whether the configuration is that of the pod that hark runs in.
func (c *connection) inPod() bool {
	raw, err := c.loader().RawConfig()
	return err == nil && len(raw.Clusters) == 0 && c.overrides.ClusterInfo.Server == "" && c.session.Getenv("KUBERNETES_SERVICE_HOST") != ""
}

const lastResort = "http://localhost:8080"

// client returns a client and the namespace. It sends no request.
func (c *connection) client() (*kube.Client, string, error) {
	config, namespace, err := c.config()
	if err != nil {
		return nil, "", err
	}
	if c.metrics != nil {
		config = metrics.CountRequests(config, c.metrics)
	}
	client, err := kube.New(config, kube.Options{RediscoverInterval: c.session.firstPoll()})
	if err != nil {
		return nil, "", &configError{err}
	}
	return client, namespace, nil
}

// configError is the error of an invalid configuration.
type configError struct{ err error }

func (e *configError) Error() string { return e.err.Error() }

func (e *configError) Unwrap() error { return e.err }

// patience returns the limit of briefly: connectTimeout, or a longer --request-timeout.
func (c *connection) patience() time.Duration {
	timeout, _ := clientcmd.ParseTimeout(c.overrides.Timeout) // config reports the error
	return max(timeout, connectTimeout)
}

// briefly runs one of the first requests to the server, with a time limit. The time of a
// credential plugin does not count: it may wait for a login in a browser. Errors: a *serverError,
// or the cause of ctx.
func briefly[T any](ctx context.Context, client *kube.Client, limit time.Duration, step func(context.Context) (T, error)) (T, error) {
	limited, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(limit, func() { cancel(errNoAnswer) })
	defer timer.Stop()
	var loggingIn atomic.Bool
	if client.Config().ExecProvider != nil {
		timer.Stop()
		loggingIn.Store(true)
		limited = httptrace.WithClientTrace(limited, &httptrace.ClientTrace{
			GetConn: func(string) {
				loggingIn.Store(false)
				timer.Reset(limit)
			},
			GotFirstResponseByte: func() { timer.Stop() }, // the plugin may run again
		})
	}
	result, err := step(limited)
	for loggingIn.Load() && errors.Is(err, os.ErrDeadlineExceeded) {
		result, err = step(limited)
	}
	switch {
	case err == nil:
		return result, nil
	case ctx.Err() != nil:
		return result, context.Cause(ctx)
	case limited.Err() != nil:
		err = errNoAnswer
	}
	return result, &serverError{host: client.Config().Host, limit: limit, err: err}
}

// serverError is an error of a request to a server.
type serverError struct {
	host  string
	limit time.Duration // for errNoAnswer
	err   error
}

func (e *serverError) Error() string { return e.host + ": " + e.err.Error() }

func (e *serverError) Unwrap() error { return e.err }
