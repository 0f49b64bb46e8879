package harktest

import "github.com/gocampus/hark/internal/apiserver/object"

// This file contains the faults that affect the whole server. For those of
// single requests, see Fault.

// Compact forgets all past resourceVersions, as a compaction of etcd does. A
// list or watch that needs one of them then fails with the status 410. Open
// watches go on.
func (s *Server) Compact() { s.store.Compact(0 /* the newest version */) }

// CloseWatches ends all watches, as their timeout would. Changes made after it
// returns are not sent on them.
func (s *Server) CloseWatches() { s.handler.CloseWatches() }

// RestartOptions say what the server forgets when it restarts.
type RestartOptions struct {
	// Forget drops the history. Only the newest version of each object remains.
	Forget bool
	// Renumber gives all objects new resourceVersions, as after restoring a
	// backup. It implies Forget.
	Renumber bool
	// StartVersion is the resourceVersion after which Renumber begins, at most
	// 1<<62. Unless it is high, the new versions are lower than the old ones. It
	// has no effect without Renumber.
	StartVersion uint64
}

// Restart breaks all connections and serves again at once, on the same port. It
// panics if StartVersion is out of range.
func (s *Server) Restart(o RestartOptions) {
	if err := validateStartVersion(o.StartVersion); err != nil {
		panic("harktest: Restart: " + err.Error())
	}

	switch {
	case o.Renumber:
		s.store.SimulateRestore(o.StartVersion, copyForNewVersion)
	case o.Forget:
		s.Compact()
	}
	s.conns.closeAll()
}

// copyForNewVersion returns a copy of v that can be given a new resourceVersion.
func copyForNewVersion(v *object.Version) *object.Version { return object.New(v.Kind(), v.Copy()) }

// GoDown closes the port and breaks all connections. Clients get "connection
// refused" until up is called, which listens on the same address again. If another
// process has taken the address, up fails and may be called again. GoDown panics
// within Options.Setup.
func (s *Server) GoDown() (up func() error) {
	s.mu.Lock()
	listener := s.listener
	acceptDone := s.acceptDone
	addr := s.addr
	s.mu.Unlock()
	if listener == nil {
		panic("harktest: GoDown: the server is not up yet")
	}

	// Wait until the listener accepts nothing more, or a connection that is just
	// being accepted would survive.
	_ = listener.Close()
	<-acceptDone
	s.conns.closeAll()
	return func() error { return s.listenAndServe(addr) }
}
