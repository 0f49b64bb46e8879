package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/server"
	"github.com/gocampus/hark/internal/program/console"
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
	listener, err := net.Listen("tcp", f.addr)
	if err != nil {
		return newFailure(err.Error(), s.localize("hark-apiserver without --addr, for a free port of this machine", "不加 --addr 运行 hark-apiserver，使用本机的空闲端口"))
	}
	address := localURL(listener)
	running, kubeconfig, err := s.startServer(ctx, listener, address)
	if err != nil {
		return err
	}
	loaded, err := s.loadFiles(ctx, running, f.load)
	if err != nil {
		return err
	}
	file, err := newKubeconfigFile(f.kubeconfig, kubeconfig)
	if err != nil {
		return s.writeError(f.kubeconfig, err)
	}
	defer func() { err = errors.Join(err, file.remove()) }()
	return s.announceAndWait(ctx, running, f, serverReadyJSON{Schema: apiServerSchema, URL: address, Kubeconfig: file.path, Loaded: loaded})
}

// startServer starts a server with envtest's flags, and returns a kubeconfig for its administrator.
func (s *session) startServer(ctx context.Context, listener net.Listener, address string) (running *server.Server, kubeconfig []byte, err error) {
	const host = "localhost"
	cert, key, err := server.NewCertificate(host)
	if err != nil {
		return nil, nil, err
	}
	dir, err := os.MkdirTemp("", "hark-apiserver-")
	if err != nil {
		return nil, nil, s.writeError("", err)
	}
	defer os.RemoveAll(dir) // the server has read the files
	token, keyFile, tokenFile := rand.Text(), filepath.Join(dir, "key"), filepath.Join(dir, "tokens")
	if err := errors.Join(os.WriteFile(keyFile, append(key, cert...), 0o600), os.WriteFile(tokenFile, []byte(token+",admin,,system:masters\n"), 0o600)); err != nil {
		return nil, nil, s.writeError("", err)
	}
	running, err = server.Start(ctx, server.Options{Listener: listener, NoKubelets: true, Flags: []string{
		"--tls-cert-file", keyFile, "--tls-private-key-file", keyFile, "--token-auth-file", tokenFile, "--authorization-mode=RBAC",
		"--service-account-key-file", keyFile, "--service-account-signing-key-file", keyFile, "--service-account-issuer=https://kubernetes.default.svc",
		"--service-cluster-ip-range=10.0.0.0/16", "--allow-privileged", "--disable-admission-plugins=ServiceAccount",
	}})
	if err != nil {
		return nil, nil, err
	}
	kubeconfig, err = clientcmd.Write(clientcmdapi.Config{
		Clusters:       map[string]*clientcmdapi.Cluster{ownContext: {Server: address, CertificateAuthorityData: cert, TLSServerName: host}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{ownContext: {Token: token}},
		Contexts:       map[string]*clientcmdapi.Context{ownContext: {Cluster: ownContext, AuthInfo: ownContext, Namespace: "default"}},
		CurrentContext: ownContext,
	})
	return running, kubeconfig, err
}

// announceAndWait announces the server, runs the story and waits for the end.
func (s *session) announceAndWait(ctx context.Context, running *server.Server, f *serverFlags, ready serverReadyJSON) error {
	playing, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if f.story {
		go func() { cancel(running.RunStory(playing)) }()
	}
	if err := s.printReady(f.format, ready); err != nil {
		return err
	}
	if f.limit > 0 {
		defer time.AfterFunc(f.limit, func() { cancel(nil) }).Stop()
	}
	if err := running.Wait(playing); err != nil || ctx.Err() != nil {
		return err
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

// localURL returns the address of a listener for clients on this machine.
func localURL(listener net.Listener) string {
	at := *listener.Addr().(*net.TCPAddr)
	if at.IP.IsUnspecified() {
		at.IP = net.IPv4(127, 0, 0, 1)
	}
	return (&url.URL{Scheme: "https", Host: at.String()}).String()
}
