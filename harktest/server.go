package harktest

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"k8s.io/apimachinery/pkg/version"

	"github.com/gocampus/hark/harktest/internal/fault"
	"github.com/gocampus/hark/harktest/internal/httpapi"
	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
)

// Server is a Kubernetes API server in memory. Its methods are safe for
// concurrent use.
type Server struct {
	documents *documentCache // nil outside of Check
	options   Options
	kinds     *kind.Registry
	store     *mvcc.Store[*object.Version]
	service   *service.Service
	handler   *httpapi.Handler
	faults    *fault.Set
	http      *http.Server
	tls       *certificate // nil for plain HTTP

	endStory context.CancelFunc

	requests requestLog
	conns    connections

	mu       sync.Mutex // guards the fields below
	listener net.Listener
	accepted chan struct{} // closed when conns has all connections of listener
	addr     string
	closed   bool
	serving  sync.WaitGroup // one for each listener and each request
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
	o = o.withDefaults()

	s := &Server{
		options: o,
		kinds:   kind.NewRegistry(),
		store:   mvcc.New[*object.Version](mvcc.Options{Start: o.StartVersion, History: o.History}),
		faults:  &fault.Set{},
	}
	s.requests.limit = o.RequestLimit
	hooks.TrackFields = o.TrackManagedFields
	s.service = service.New(s.kinds, s.store, hooks)
	namespaces := []string{"default", "kube-node-lease", "kube-public", "kube-system"}
	if err := s.service.CreateNamespaces(namespaces...); err != nil {
		return nil, fmt.Errorf("harktest: %w", err)
	}

	s.handler = httpapi.New(s.service, httpapi.Options{
		BookmarkInterval: o.BookmarkInterval, WatchTimeout: o.WatchTimeout, WatchLag: o.WatchBuffer,
		NoCompression:         o.NoCompression,
		NoStreamingLists:      o.NoStreamingLists,
		NoAggregatedDiscovery: o.NoAggregatedDiscovery,
		Token:                 o.Token,
		Version:               versionInfo(o.Version),
		Faults:                s.faults,
		Record:                s.requests.recordRequest,
	})

	if o.TLS {
		var err error
		s.tls, err = newCertificate()
		if err != nil {
			return nil, fmt.Errorf("harktest: certificate: %w", err)
		}
	}
	s.http = s.newHTTP()

	story, endStory := context.WithCancel(context.Background())
	s.endStory = endStory
	if o.Setup != nil {
		if err := o.Setup(s); err != nil {
			return nil, err
		}
	}

	if err := s.listenAndServe(o.Addr); err != nil {
		return nil, fmt.Errorf("harktest: %w", err)
	}
	s.startStory(story)
	return s, nil
}

// startStory runs Options.Story until the server is closed.
func (s *Server) startStory(ctx context.Context) {
	if s.options.Story == nil {
		return
	}
	s.serving.Go(func() {
		// RunStory returns only when the server ends.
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
// In a testing/synctest bubble, code that ends with t.Context can first send its
// last requests, such as the release of a Lease. If it needs time to end, the
// test must wait for it.
func StartWith(t testing.TB, o Options) *Server {
	t.Helper()
	s, err := New(o)
	if err != nil {
		t.Fatalf("harktest: %v", err)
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

// versionInfo returns the content of /version for a version such as "v1.37.2".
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

// Close closes the port and all connections, lifts all faults, and returns when
// all requests have ended. Further calls have no effect.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	accepted := s.accepted
	s.mu.Unlock()

	// Stop accepting before the connections are broken, so that none is missed.
	// Closing fails harmlessly if the listener is already closed.
	s.endStory()
	_ = s.http.Close()
	if accepted != nil {
		<-accepted
	}
	s.conns.closeAll()

	s.serving.Wait()
	s.conns.served.Wait()
}

// URL returns the server's address, such as "http://127.0.0.1:41234".
func (s *Server) URL() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tls != nil {
		return "https://" + s.addr
	}
	return "http://" + s.addr
}

// Version returns the newest resourceVersion.
func (s *Server) Version() uint64 { return s.store.Version() }
