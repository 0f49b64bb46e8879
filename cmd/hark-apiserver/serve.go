package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/harktest/apiserver"
	"github.com/gocampus/hark/internal/console"
)

// apiServerSchema names the format of apiserver -o json.
const apiServerSchema = "hark.apiserver/v1"

// serverReadyJSON is the document that announces a server.
type serverReadyJSON struct {
	Schema     string `json:"schema"`
	URL        string `json:"url"`
	Kubeconfig string `json:"kubeconfig"` // absolute path
	Loaded     int    `json:"loaded"`     // objects
}

// serve runs an API server until ctx ends. It announces the server only when it
// works.
func (s *session) serve(ctx context.Context, f *serverFlags) (err error) {
	if err := s.checkOverwrite(f.kubeconfig); err != nil {
		return err
	}
	show := &recordings{session: s, flags: f}
	server, loaded, err := s.newServer(ctx, f, show)
	if err != nil {
		return err
	}
	defer server.Close()
	kubeconfig, address, err := localEndpoint(server)
	if err != nil {
		return err
	}
	file, err := newKubeconfigFile(f.kubeconfig, kubeconfig)
	if err != nil {
		return s.writeError(f.kubeconfig, err)
	}
	defer func() { err = errors.Join(err, file.remove()) }()
	ready := serverReadyJSON{Schema: apiServerSchema, URL: address, Kubeconfig: file.path, Loaded: loaded}
	return s.announceAndWait(ctx, server, f, show, ready)
}

// newServer starts a server with the objects of files, loaded before the first
// client.
func (s *session) newServer(ctx context.Context, f *serverFlags, show *recordings) (server *harktest.Server, loaded int, err error) {
	var loading error
	server, err = harktest.New(harktest.Options{Addr: f.addr, Token: rand.Text(), TrackManagedFields: true, Extend: apiserver.Extend, Setup: func(server *harktest.Server) error {
		if loading = show.open(server); loading != nil {
			return loading
		}
		if loaded, loading = s.loadFiles(ctx, server, show.others); loading != nil {
			return loading
		}
		var played int
		played, loading = show.loadInitialStates()
		loaded += played
		return loading
	}})
	if err != nil && loading == nil {
		try := s.localize("hark-apiserver without --addr, for a free port of this machine", "不加 --addr 运行 hark-apiserver，使用本机的空闲端口")
		err = newFailure(listenErrorText(err), try)
	}
	return server, loaded, err
}

// announceAndWait announces the server, runs the story and waits for the end.
func (s *session) announceAndWait(ctx context.Context, server *harktest.Server, f *serverFlags, show *recordings, ready serverReadyJSON) error {
	playing, cancel := context.WithCancelCause(ctx)
	var story sync.WaitGroup
	defer story.Wait()
	defer cancel(nil)
	if f.story {
		story.Go(func() { cancel(server.RunStory(playing, harktest.StoryOptions{})) })
	}
	if err := s.printReady(f.format, ready); err != nil {
		return err
	}
	story.Go(func() { // start after the announcement, so that clients can see all changes
		if err := show.play(playing); err != nil {
			cancel(err)
		}
	})
	<-playing.Done()
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(playing)
}

// printReady prints that the server is ready.
func (s *session) printReady(format string, ready serverReadyJSON) error {
	if format == "json" {
		return json.NewEncoder(s.out).Encode(ready)
	}
	path := console.Quote(ready.Kubeconfig)
	line := s.localize("API server %s, kubeconfig %s; Ctrl+C to quit", "API server %s，kubeconfig %s；Ctrl+C 退出", ready.URL, path)
	_, err := fmt.Fprintf(s.out, "%s\ntry: kubectl --kubeconfig %s get namespaces\n", line, path)
	return err
}

// localEndpoint returns a kubeconfig and an address for clients on this machine. For a
// server on all addresses they use a loopback address, because the certificate is
// valid only for this machine's names.
func localEndpoint(server *harktest.Server) (kubeconfig []byte, address string, err error) {
	config, err := clientcmd.Load(server.Kubeconfig())
	if err != nil {
		return nil, "", err
	}
	at, err := url.Parse(server.URL())
	if err != nil {
		return nil, "", err
	}
	ip := net.ParseIP(at.Hostname()) // nil for one with a zone
	if ip != nil && ip.IsUnspecified() {
		at.Host = net.JoinHostPort("127.0.0.1", at.Port())
	}
	for _, c := range config.Clusters {
		c.Server = at.String()
		if ip == nil || !ip.IsLoopback() {
			c.TLSServerName = "localhost"
		}
	}
	kubeconfig, err = clientcmd.Write(*config)
	return kubeconfig, at.String(), err
}

// listenErrorText returns the system's error without harktest's prefix.
func listenErrorText(err error) string {
	if inner, ok := errors.AsType[*net.OpError](err); ok {
		return inner.Error()
	}
	return err.Error()
}
