package harktest

import (
	"bytes"
	"context"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/gocampus/hark/internal/apiserver/httpapi"
)

// This file connects a Server to net/http. The API itself is implemented by
// package httpapi.

// newHTTPServer returns the HTTP server for s, which does not listen yet.
func (s *Server) newHTTPServer() *http.Server {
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
	return server
}

// closingAfterWatches tells HTTP/1 clients not to reuse the connection of a
// watch. A client of net/http that stops a watch keeps reading for 50 ms in
// order to reuse the connection, and waits for a mutex meanwhile. That wait
// stops the clock of a testing/synctest bubble, so the 50 ms would never pass.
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

// serve handles a request, and counts it so that Close can wait for it. After
// Close, it aborts the request as a broken connection would.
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

// listenAndServe opens a listener, and serves it in a new goroutine. It is
// called at the start, and again after each GoDown. It returns net.ErrClosed
// after Close.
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

	acceptDone := make(chan struct{})
	s.listener = listener
	s.acceptDone = acceptDone
	s.addr = listener.Addr().String()
	s.serving.Go(func() {
		defer close(acceptDone)
		// Serve ends with Close or GoDown, and a loopback listener has no other
		// errors.
		if s.options.TLS {
			// No files are named, because TLSConfig has the certificate.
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
