package metrics

import (
	"fmt"
	"log/slog"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"
)

// CountRequests returns a copy of a client configuration whose requests are
// counted as rest_client_requests_total. Use it for kube.New and for clients of
// client-go. A request without a response has the code "<error>".
//
// controller-runtime's registry needs no such call, because its metric of that
// name counts Hark's requests too. If the registry has the metric already,
// CountRequests logs a warning and uses the prefix "hark_". It returns an error if
// both names are taken.
func CountRequests(config *rest.Config, registry prometheus.Registerer) (*rest.Config, error) {
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "rest_client_requests_total",
		Help: "Number of HTTP requests, partitioned by status code, method, and host.",
	}, []string{"code", "method", "host"})
	if registry.Register(requests) != nil {
		if err := prometheus.WrapRegistererWithPrefix(prefix, registry).Register(requests); err != nil {
			return nil, fmt.Errorf("metrics: %w", err)
		}
		slog.Warn("The registry already has rest_client_requests_total, so this count gets the prefix "+prefix,
			"hint", "with controller-runtime's registry, leave out metrics.CountRequests")
	}

	counted := rest.CopyConfig(config)
	counted.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return &countingTransport{next: next, requests: requests}
	})
	return counted, nil
}

// countingTransport counts the requests that it passes on to next.
type countingTransport struct {
	next     http.RoundTripper
	requests *prometheus.CounterVec
}

// RoundTrip implements http.RoundTripper.
func (t *countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	code := "<error>"
	if err == nil {
		code = strconv.Itoa(response.StatusCode)
	}
	t.requests.WithLabelValues(code, r.Method, r.URL.Host).Inc()
	return response, err
}

// WrappedRoundTripper lets client-go reach the underlying transport, to close
// its idle connections and to read its TLS settings.
func (t *countingTransport) WrappedRoundTripper() http.RoundTripper { return t.next }
