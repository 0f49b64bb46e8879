package harktest

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"k8s.io/apimachinery/pkg/version"

	"github.com/gocampus/hark/internal/apiserver/fault"
	"github.com/gocampus/hark/internal/apiserver/httpapi"
	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// Server is a Kubernetes API server in memory. Its methods are safe for
// concurrent use.
type Server struct {
	options Options // with their defaults

	// A request passes through these layers, from top to bottom. Methods such as
	// Create call the service directly.
	http    *http.Server
	handler *httpapi.Handler             // routes and encodings
	service *service.Service             // the semantics of the verbs
	store   *mvcc.Store[*object.Version] // the objects and their history

	// These are set before the server listens.
	kinds     *kind.Registry
	faults    *fault.Set
	authority []byte             // the certificate that clients must trust, in PEM; nil for plain HTTP
	documents *documentCache     // nil outside of Check
	endStory  context.CancelFunc // stops the simulation of Options.Story

	// These have their own locks.
	requests requestLog
	conns    connections

	// serving counts what Close waits for: listeners, requests and the simulation.
	serving sync.WaitGroup

	mu         sync.Mutex    // guards the fields below
	listener   net.Listener  // nil during Options.Setup; replaced after GoDown
	acceptDone chan struct{} // closed when listener accepts no more connections
	addr       string        // of listener
	closed     bool          // set by Close; no request or listener is added afterwards
}

// New starts a server. Call Close to stop it. New fails if an option is invalid,
// Setup fails, or the address is not available.
func New(o Options) (*Server, error) { return newServer(o, service.Options{}) }

// newServer is like New, but also installs the hooks through which Check
// observes and changes writes.
func newServer(o Options, hooks service.Options) (*Server, error) {
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("harktest: %w", err)
	}

	s := &Server{options: o.withDefaults()}
	if err := s.initService(hooks); err != nil {
		return nil, fmt.Errorf("harktest: %w", err)
	}
	if err := s.initHTTP(); err != nil {
		return nil, fmt.Errorf("harktest: %w", err)
	}
	storyCtx, endStory := context.WithCancel(context.Background())
	s.endStory = endStory

	// Setup comes before listening, so that no client sees a partial state.
	if o.Setup != nil {
		if err := o.Setup(s); err != nil {
			return nil, err
		}
	}

	if err := s.listenAndServe(s.options.Addr); err != nil {
		return nil, fmt.Errorf("harktest: %w", err)
	}
	s.startStory(storyCtx)
	return s, nil
}

// initService creates the store and the service, with the namespaces that every
// cluster has.
func (s *Server) initService(hooks service.Options) error {
	o := s.options
	s.kinds = kind.NewRegistry()
	s.store = mvcc.New[*object.Version](mvcc.Options{Start: o.StartVersion, History: o.History})

	hooks.TrackFields = o.TrackManagedFields
	hooks.ReturnsRemovalVersion = isAtLeast138(o.Version)
	s.service = service.New(s.kinds, s.store, hooks)
	return s.service.CreateNamespaces("default", "kube-node-lease", "kube-public", "kube-system")
}

// initHTTP creates the layers above the service.
func (s *Server) initHTTP() error {
	o := s.options
	s.faults = &fault.Set{}
	s.requests.limit = o.RequestLimit
	s.handler = httpapi.New(s.service, httpapi.Options{
		BookmarkInterval:      o.BookmarkInterval,
		WatchTimeout:          o.WatchTimeout,
		WatchLag:              o.WatchBuffer,
		NoCompression:         o.NoCompression,
		NoStreamingLists:      o.NoStreamingLists,
		NoAggregatedDiscovery: o.NoAggregatedDiscovery,
		Token:                 o.Token,
		Version:               versionInfo(o.Version),
		IsAtLeast138:          isAtLeast138(o.Version),
		Faults:                s.faults,
		Record:                s.requests.recordRequest,
	})

	s.http = s.newHTTPServer()
	if o.TLS {
		var err error
		s.http.TLSConfig, s.authority, err = newTLSConfig()
		if err != nil {
			return fmt.Errorf("certificate: %w", err)
		}
	}
	return nil
}

// startStory starts the simulated cluster of Options.Story, if there is one. It
// runs until ctx ends.
func (s *Server) startStory(ctx context.Context) {
	if s.options.Story == nil {
		return
	}
	s.serving.Go(func() {
		// The options are valid, so RunStory normally returns only when Close ends
		// ctx. There is no caller to take its error.
		_ = s.RunStory(ctx, *s.options.Story)
	})
}

// Start starts a server with default options and closes it when the test ends.
// In a testing/synctest bubble use StartWith and Options.InMemory; otherwise the
// test hangs.
func Start(t testing.TB) *Server {
	t.Helper()
	return StartWith(t, Options{})
}

// StartWith starts a server and closes it when the test ends. If the server
// cannot start, the test fails.
//
// With Options.InMemory in a testing/synctest bubble, the server first waits
// until all other goroutines are blocked. So code that stops when t.Context
// ends can send its last requests, such as the release of a Lease. If that code
// sleeps or waits for a timer before it does so, the test must wait for it.
func StartWith(t testing.TB, o Options) *Server {
	t.Helper()
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}

	// Cleanups run in reverse order, so the server is still up during the wait.
	t.Cleanup(s.Close)
	if o.InMemory {
		t.Cleanup(waitInBubble)
	}
	return s
}

// waitInBubble is synctest.Wait, but does nothing outside of a bubble.
func waitInBubble() {
	// Only the panic of Wait tells that there is no bubble.
	defer func() { _ = recover() }()
	synctest.Wait()
}

// versionInfo returns the content of /version for a version such as "v1.37.3".
func versionInfo(gitVersion string) version.Info {
	major, minor, _ := strings.Cut(strings.TrimPrefix(gitVersion, "v"), ".")
	minor, _, _ = strings.Cut(minor, ".")
	return version.Info{
		Major:        major,
		Minor:        minor,
		GitVersion:   gitVersion,
		GitTreeState: "clean",
		GoVersion:    runtime.Version(),
		Compiler:     runtime.Compiler,
		Platform:     runtime.GOOS + "/" + runtime.GOARCH,
	}
}

// isAtLeast138 reports whether a version is that of Kubernetes 1.38 or later.
func isAtLeast138(gitVersion string) bool {
	minor, _ := strconv.Atoi(versionInfo(gitVersion).Minor) // 0 for any other text
	return minor >= 38
}

// Close closes the port and all connections, and returns when all requests have
// ended, including those that a fault holds up. Further calls have no effect.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	acceptDone := s.acceptDone
	s.mu.Unlock()

	s.endStory()

	// Stop accepting before the connections are broken, so that none is missed.
	// Closing fails harmlessly if the listener is already closed.
	_ = s.http.Close()
	if acceptDone != nil { // it is nil during Options.Setup
		<-acceptDone
	}
	s.conns.closeAll()

	// Breaking the connections has canceled their requests, so these waits end.
	s.serving.Wait()
	s.conns.served.Wait()
}

// URL returns the server's address, such as "http://127.0.0.1:41234".
func (s *Server) URL() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.options.TLS {
		return "https://" + s.addr
	}
	return "http://" + s.addr
}

// Version returns the newest resourceVersion.
func (s *Server) Version() uint64 { return s.store.Version() }
