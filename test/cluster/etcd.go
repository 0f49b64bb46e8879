package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
)

// Compact removes all old versions from etcd. The API server does that every five
// minutes. Afterwards lists of older versions get 410 Gone, unless the API
// server's cache still has them. RestartAPIServer empties that cache.
//
// Compact works even if the API server is down. It fails if the path of
// Options.TempDir is too long for a socket, about 70 bytes.
//
// Source:
// https://etcd.io/docs/v3.6/op-guide/maintenance/#history-compaction-v3-api-key-value-database
func (c *Cluster) Compact(ctx context.Context) error {
	client := etcdClient(filepath.Join(c.dir.path, etcdSocket))
	defer client.CloseIdleConnections()
	var status struct {
		Header struct {
			Revision string `json:"revision"`
		} `json:"header"`
	}
	if err := askEtcd(ctx, client, "maintenance/status", struct{}{}, &status); err != nil {
		return err
	}
	request := struct {
		Revision string `json:"revision"`
		Physical bool   `json:"physical"` // answer after the compaction, not before
	}{status.Header.Revision, true}
	err := askEtcd(ctx, client, "kv/compaction", request, nil)
	if err != nil && strings.Contains(err.Error(), "has been compacted") {
		return nil // nothing was written since the last time
	}
	return err
}

// etcdClient speaks HTTP to etcd's gateway on a socket.
func etcdClient(socket string) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", socket)
		},
	}}
}

// askEtcd posts a request to a method, and decodes the response unless answer is nil.
func askEtcd(ctx context.Context, client *http.Client, method string, request, answer any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return fmt.Errorf("cluster: etcd: %w", err)
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://etcd/v3/"+method, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("cluster: etcd: %w", err)
	}
	response, err := client.Do(post)
	if err != nil {
		return fmt.Errorf("cluster: etcd: %w", err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	if err != nil {
		return fmt.Errorf("cluster: etcd: %w", err)
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("cluster: etcd: %s: %s", response.Status, bytes.TrimSpace(text))
	}
	if answer == nil {
		return nil
	}
	if err := json.Unmarshal(text, answer); err != nil {
		return fmt.Errorf("cluster: etcd: %w", err)
	}
	return nil
}
