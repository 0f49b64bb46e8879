package harktest

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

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

func (s *Server) newHTTP() *http.Server {
	protocols := &http.Protocols{}
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)

	server := &http.Server{
		Handler:     http.HandlerFunc(s.serve),
		Protocols:   protocols,
		ConnContext: s.conns.add,
		ConnState:   s.conns.trackState,
		ErrorLog:    log.New(panicLogFilter{}, "", log.LstdFlags),

		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       time.Minute, // for the body; it does not end a watch
		IdleTimeout:       -1,          // none; 0 would mean ReadTimeout
	}

	if s.options.InMemory {
		server.Handler = closingAfterWatches(server.Handler)
	}
	if s.tls != nil {
		server.TLSConfig = s.tls.serverConfig()
	}
	return server
}

// closingAfterWatches tells HTTP/1 clients not to use the connection of a watch
// again. Otherwise net/http since Go 1.27 reads on for 50 ms when a watch is
// stopped. It waits for a mutex meanwhile, so in a testing/synctest bubble that
// time would never pass.
func closingAfterWatches(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 && httpapi.InfoOf(r).Verb == "watch" {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// panicLogFilter drops all of the HTTP server's log except panics. Broken
// connections are expected, because faults cause them, but a panic is a bug in
// this package.
type panicLogFilter struct{}

// Write implements io.Writer.
func (panicLogFilter) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("panic serving")) {
		return os.Stderr.Write(line)
	}
	return len(line), nil
}

// serve handles a request, and counts it so that Close can wait for it.
func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	// The lock ensures that no request is added once Close has begun to wait.
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		panic(http.ErrAbortHandler)
	}
	s.serving.Add(1)
	s.mu.Unlock()

	defer s.serving.Done()
	s.handler.ServeHTTP(w, r)
}

// listenAndServe opens the listener and serves it.
func (s *Server) listenAndServe(addr string) error {
	listener, err := s.newListener(addr)
	if err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = listener.Close()
		return net.ErrClosed
	}

	accepted := make(chan struct{})
	s.listener = listener
	s.accepted = accepted
	s.addr = listener.Addr().String()
	s.serving.Go(func() {
		defer close(accepted)
		// Serve ends with Close or GoDown, and a loopback listener has no other
		// errors.
		if s.tls != nil {
			_ = s.http.ServeTLS(listener, "", "")
		} else {
			_ = s.http.Serve(listener)
		}
	})
	return nil
}

func (s *Server) newListener(addr string) (net.Listener, error) {
	if s.options.InMemory {
		return newPipeListener(), nil
	}
	return (&net.ListenConfig{}).Listen(context.Background(), "tcp", addr)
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
