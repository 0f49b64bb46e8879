package metrics_test

import (
	"net/http"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/observe/metrics"
)

func TestCountRequests_letsClientGoReachTheTransport(t *testing.T) {
	config, err := metrics.CountRequests(&rest.Config{}, prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := utilnet.DialerFor(config.WrapTransport(&http.Transport{})); err != nil {
		t.Error(err)
	}
}
