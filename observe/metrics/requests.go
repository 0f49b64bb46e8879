package metrics

import (
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"
)

// CountRequests returns a copy of a client configuration whose requests are
// counted as rest_client_requests_total. Use it for kube.New and for clients of
// client-go. A request without a response has the code "<error>". If the
// registry has this metric already, as that of a controller-runtime manager
// does, the name gets the prefix "hark_". CountRequests returns an error if both
// names are taken.
func CountRequests(config *rest.Config, registry prometheus.Registerer) (*rest.Config, error) {
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "rest_client_requests_total",
		Help: "Number of HTTP requests, partitioned by status code, method, and host.",
	}, []string{"code", "method", "host"})
	if err := registerStandard(registry, requests); err != nil {
		return nil, err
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
