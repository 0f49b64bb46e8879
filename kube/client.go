package kube

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/watch"
)

// Options of a Client. The zero value is ready to use.
type Options struct {
	// ResponseTimeout limits the time until the server begins to answer a request. It does
	// not limit how long a list or watch takes. 0 means the configuration's Timeout, or
	// 2 minutes without one.
	ResponseTimeout time.Duration
	// RediscoverInterval is the time between two discoveries that unknown kinds cause; 0
	// means 5 s.
	RediscoverInterval time.Duration
	// Scheme maps Go types to kinds. Nil means client-go's scheme with all built-in kinds.
	Scheme *runtime.Scheme
	// Partition and Partitions select a part of the namespaces for all lists and watches: Partition is
	// from 0 to Partitions-1. A server with the feature ShardedListAndWatch sends no other
	// objects. Cluster-scoped kinds are always read whole: see InPartition. 0 Partitions means all
	// namespaces.
	Partition, Partitions int
}

const (
	defaultResponseTimeout    = 2 * time.Minute
	defaultRediscoverInterval = 5 * time.Second
	maxRedirects              = 10
)

// Client talks to one API server as one user. It is safe for concurrent use.
type Client struct {
	config          *rest.Config
	http            *http.Client
	base            *url.URL // its path ends without a slash
	limiter         flowcontrol.RateLimiter
	responseTimeout time.Duration
	scheme          *runtime.Scheme
	discovery       *discoveryCache
	partition       *namespaceHashRange // nil means all namespaces
}

// New returns a Client for a configuration. It sends nothing. The Client uses the
// configuration's transport, authentication, proxies, user agent and rate limit. The default
// user agent is client-go's, which begins with the program's name. The configuration's Timeout
// limits only the time until a response begins: see Options.ResponseTimeout. As in client-go,
// watches do not wait for the rate limit. New returns an error if cfg is nil, if its host, TLS
// settings or credentials are invalid, or if Options.Partition is out of range.
func New(cfg *rest.Config, o Options) (*Client, error) {
	if cfg == nil {
		return nil, errors.New("kube: no configuration")
	}
	partition, err := newNamespaceRange(o.Partition, o.Partitions)
	if err != nil {
		return nil, err
	}
	config := rest.CopyConfig(cfg)
	if config.UserAgent == "" {
		config.UserAgent = rest.DefaultKubernetesUserAgent()
	}
	timeout := firstPositive(o.ResponseTimeout, config.Timeout, defaultResponseTimeout)
	config.Timeout = 0

	base, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, fmt.Errorf("kube: server address %q: %w", config.Host, err)
	}
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, fmt.Errorf("kube: connection to %s: %w", base.Host, err)
	}
	client = withoutCrossHostRedirects(client)
	if config.ExecProvider != nil {
		client.Transport = cancelableTransport{client.Transport}
	}
	return &Client{
		config:          config,
		http:            client,
		base:            &url.URL{Scheme: base.Scheme, Host: base.Host, Path: strings.TrimRight(base.Path, "/")},
		limiter:         limiterOf(config),
		responseTimeout: timeout,
		scheme:          cmp.Or(o.Scheme, scheme.Scheme),
		discovery:       newDiscoveryCache(config, client, timeout, firstPositive(o.RediscoverInterval, defaultRediscoverInterval)),
		partition:       partition,
	}, nil
}

// Config returns a copy of the configuration, for other clients of the same server.
func (c *Client) Config() *rest.Config { return rest.CopyConfig(c.config) }

// Unrestricted returns a client with the same connections, without the rate limit and Options.Partition.
func (c *Client) Unrestricted() *Client {
	whole := *c
	whole.limiter, whole.partition = flowcontrol.NewFakeAlwaysRateLimiter(), nil
	return &whole
}

// HTTP returns the http.Client, so that a typed clientset can share its connections: see
// NewForConfigAndClient of client-go. It follows no redirect to another host.
func (c *Client) HTTP() *http.Client { return c.http }

// InPartition reports whether a key belongs to Options.Partition. A cluster-scoped object belongs to
// the partition of the namespace with its name. A Controller reconciles only keys of its partition.
func (c *Client) InPartition(k watch.Key) bool {
	return c.partition == nil || c.partition.has(cmp.Or(k.Namespace, k.Name))
}

// CloseIdle closes idle connections. Other clients with the same configuration may share
// them.
func (c *Client) CloseIdle() {
	utilnet.CloseIdleConnectionsFor(c.http.Transport)
}

// limiterOf returns the rate limiter that client-go would use.
func limiterOf(config *rest.Config) flowcontrol.RateLimiter {
	if config.RateLimiter != nil {
		return config.RateLimiter
	}
	qps, burst := cmp.Or(config.QPS, rest.DefaultQPS), cmp.Or(config.Burst, rest.DefaultBurst)
	if qps < 0 {
		return flowcontrol.NewFakeAlwaysRateLimiter()
	}
	return flowcontrol.NewTokenBucketRateLimiter(qps, burst)
}

// withoutCrossHostRedirects returns a copy of client that does not follow a redirect to another host:
// client-go would send the user's credentials there.
func withoutCrossHostRedirects(client *http.Client) *http.Client {
	c := *client
	c.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		first := via[0].URL
		if len(via) >= maxRedirects || next.URL.Host != first.Host || next.URL.Scheme != first.Scheme {
			return http.ErrUseLastResponse
		}
		return nil
	}
	return &c
}

func firstPositive(durations ...time.Duration) time.Duration {
	for _, d := range durations {
		if d > 0 {
			return d
		}
	}
	return 0
}
