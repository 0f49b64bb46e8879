package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/suites/real/cluster"
)

// kubeconfigVariable selects an existing control plane for the comparison,
// instead of a new one. Its controllers must be off. Scenarios about compaction
// always start a new server, because they restart it.
const kubeconfigVariable = "HARK_CONFORMANCE_KUBECONFIG"

// realServer returns the server with the correct responses. If it has to start one,
// that gets the flags.
func realServer(t *testing.T, flags ...string) *server {
	t.Helper()
	path := os.Getenv(kubeconfigVariable)
	if path == "" {
		c := cluster.Start(t, cluster.Options{APIServerArgs: flags})
		return serverOf(t, c.Config(), c.KubeconfigPath())
	}

	config, err := clientcmd.BuildConfigFromFlags("", path)
	if err != nil {
		t.Fatal(err)
	}
	return serverOf(t, config, path)
}

// compactingServer returns a real server whose history can be compacted.
func compactingServer(t *testing.T) *server {
	t.Helper()
	o := cluster.Options{}
	o.APIServerArgs = []string{"--etcd-compaction-interval=1s"}
	c := cluster.Start(t, o)
	s := serverOf(t, c.Config(), c.KubeconfigPath())

	s.compact = func(ctx context.Context) error {
		if err := s.awaitCompaction(ctx); err != nil {
			return err
		}
		return c.RestartAPIServer(ctx) // its cache still has versions that the store has compacted
	}
	return s
}

// startHarktest starts harktest. It has the real server's version, and tracks managed fields.
func startHarktest(t *testing.T) *server {
	s := harktest.StartWith(t, harktest.Options{
		TLS: true, TrackManagedFields: true, Version: cluster.BuiltVersions().Kubernetes,
	})
	config := filepath.Join(t.TempDir(), "kubeconfig")
	if err := s.WriteKubeconfig(config); err != nil {
		t.Fatal(err)
	}

	started := serverOf(t, s.Config(), config)
	started.compact = func(context.Context) error {
		s.Compact()
		return nil
	}
	return started
}

func serverOf(t *testing.T, config *rest.Config, kubeconfig string) *server {
	t.Helper()
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	client.CheckRedirect = func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}
	t.Cleanup(client.CloseIdleConnections)
	return &server{url: config.Host, client: client, kubeconfig: kubeconfig}
}

// compactionPoll is the interval at which awaitCompaction checks for a
// compaction.
const compactionPoll = 200 * time.Millisecond

// awaitCompaction waits until the server's current version is compacted. The
// server does this by itself, and offers no request for it.
func (s *server) awaitCompaction(ctx context.Context) error {
	version, _, err := s.listVersion(ctx, url.Values{"limit": {"1"}})
	if err != nil {
		return err
	}

	old := url.Values{"resourceVersion": {version}, "resourceVersionMatch": {"Exact"}}
	for {
		switch _, code, err := s.listVersion(ctx, old); {
		case err != nil:
			return err
		case code == http.StatusGone:
			return nil
		}

		select {
		case <-ctx.Done():
			return fmt.Errorf("version %s is not compacted: %w", version, context.Cause(ctx))
		case <-time.After(compactionPoll):
		}
	}
}

// listVersion returns the version of a list of secrets.
func (s *server) listVersion(
	ctx context.Context, query url.Values,
) (version string, code int, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet,
		s.url+"/api/v1/secrets?"+query.Encode(), nil)
	if err != nil {
		return "", 0, err
	}
	response, err := s.client.Do(r)
	if err != nil {
		return "", 0, err
	}
	defer response.Body.Close()

	var list struct {
		Metadata struct{ ResourceVersion string }
	}
	err = json.NewDecoder(response.Body).Decode(&list)
	return list.Metadata.ResourceVersion, response.StatusCode, err
}
