// Package etcd serves the part of etcd's gRPC API that kube-apiserver uses, from memory and
// within the process. See https://etcd.io/docs/latest/learning/api/.
//
// A key has the form /PREFIX/TABLE/…, and a range or watch stays in the table of its first key.
// Each table has its own history, so a busy resource does not expire the versions of another.
// Leases never expire.
package etcd

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"github.com/gocampus/hark/internal/key"
	"github.com/gocampus/hark/internal/testserver/mvcc"
)

const (
	// History is the number of past changes that each table keeps. Older revisions are compacted.
	History = 2000
	// maxRequestBytes is etcd's default limit for the size of a write.
	maxRequestBytes = 3 << 19
	// pipeBytes is the buffer of a connection. A writer waits while it is full.
	pipeBytes = 64 << 10
)

// Entry is a stored key with its value. It must not be changed.
type Entry struct{ *mvccpb.KeyValue }

// SetResourceVersion implements mvcc.Value.
func (e Entry) SetResourceVersion(version uint64) {
	e.ModRevision = int64(version)
	if e.CreateRevision == 0 {
		e.CreateRevision = e.ModRevision
	}
}

// Server is an etcd in memory. It is safe for concurrent use.
type Server struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedMaintenanceServer

	// Store has the entries of each table. The name of a record's key is the whole key.
	Store    *mvcc.Store[Entry]
	listener *bufconn.Listener

	mu     sync.Mutex // guards tables
	tables map[string]bool
}

// New returns an empty server. Dial blocks until Run is called.
func New() *Server {
	return &Server{Store: mvcc.New[Entry](mvcc.Options{Start: 1, History: History}), listener: bufconn.Listen(pipeBytes), tables: map[string]bool{}}
}

// Run serves the connections of Dial until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	server := grpc.NewServer(grpc.WaitForHandlers(true))
	pb.RegisterKVServer(server, s)
	pb.RegisterWatchServer(server, s)
	pb.RegisterLeaseServer(server, s)
	pb.RegisterMaintenanceServer(server, s)
	context.AfterFunc(ctx, server.Stop)
	return server.Serve(s.listener)
}

// Dial connects to the server. It ignores the network and the address.
func (s *Server) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	return s.listener.DialContext(ctx)
}

// Tables returns the sorted names of the tables that were written to.
func (s *Server) Tables() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.tables))
}

// TableOf returns the table of a key: its resource, which may follow a group or "services".
func TableOf(k string) string {
	_, rest, _ := strings.Cut(strings.TrimPrefix(k, "/"), "/")
	table, rest, _ := strings.Cut(rest, "/")
	if strings.Contains(table, ".") || table == "services" {
		resource, _, _ := strings.Cut(rest, "/")
		return table + "/" + resource
	}
	return table
}

// Get returns the newest entry of a key, or nil.
func (s *Server) Get(k string) *mvccpb.KeyValue {
	if record := s.Store.Get(TableOf(k), key.Key{Name: k}); record != nil {
		return record.Value.KeyValue
	}
	return nil
}

// Write stores a value, or deletes the key if the value is nil. It returns the new revision, or
// mvcc.ErrConflict if the key was not last modified at the given one. A missing key has 0.
func (s *Server) Write(k string, value []byte, modified int64) (revision int64, err error) {
	table := TableOf(k)
	s.mu.Lock()
	s.tables[table] = true
	s.mu.Unlock()
	entry := Entry{&mvccpb.KeyValue{Key: []byte(k), Value: value, CreateRevision: s.Get(k).GetCreateRevision()}}
	if modified == 0 {
		entry.CreateRevision = 0
	}
	_, err = s.Store.Commit(mvcc.Change[Entry]{Resource: table, Key: key.Key{Name: k}, Expect: uint64(modified), Value: entry, Delete: value == nil})
	return entry.ModRevision, err
}

// Range returns the entries of a key or a range of keys, at a revision or the newest one.
func (s *Server) Range(_ context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	table, first := TableOf(string(r.Key)), key.Key{Name: string(r.Key)}
	snapshot := s.Store.LatestSnapshot(table)
	response := &pb.RangeResponse{Header: header(snapshot.Version)}
	if r.Revision > 0 {
		var err error
		snapshot, err = s.Store.SnapshotAt(table, uint64(r.Revision))
		if _, future := errors.AsType[*mvcc.FutureError](err); future {
			return nil, rpctypes.ErrGRPCFutureRev
		} else if err != nil {
			return nil, rpctypes.ErrGRPCCompacted
		}
	}
	add := func(record *mvcc.Record[Entry]) {
		response.Count++
		if r.Limit > 0 && response.Count > r.Limit {
			response.More = true
		} else if !r.CountOnly {
			response.Kvs = append(response.Kvs, record.Value.KeyValue)
		}
	}
	if record := snapshot.Get(first); record != nil {
		add(record)
	}
	for record := range snapshot.All("", first) {
		if record.Key.Name >= string(r.RangeEnd) {
			break
		}
		add(record)
	}
	return response, nil
}

// Txn puts or deletes one key if it has a revision, and otherwise returns the key's entry.
// kube-apiserver sends no other transaction.
func (s *Server) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if len(r.Compare) != 1 || len(r.Success) != 1 || r.Compare[0].Target != pb.Compare_MOD {
		return nil, status.Error(codes.Unimplemented, "only a compare-and-swap of one key is supported")
	}
	if proto.Size(r) > maxRequestBytes {
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	k := r.Compare[0].Key
	if revision, err := s.Write(string(k), r.Success[0].GetRequestPut().GetValue(), r.Compare[0].GetModRevision()); err == nil {
		return &pb.TxnResponse{Header: header(uint64(revision)), Succeeded: true}, nil
	}
	current, err := s.Range(ctx, &pb.RangeRequest{Key: k})
	return &pb.TxnResponse{Header: current.GetHeader(), Responses: []*pb.ResponseOp{{Response: &pb.ResponseOp_ResponseRange{ResponseRange: current}}}}, err
}

// LeaseGrant grants a lease that never expires.
func (s *Server) LeaseGrant(_ context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	return &pb.LeaseGrantResponse{Header: header(s.Store.Version()), ID: 1, TTL: r.TTL}, nil
}

// Status returns the version of the API.
func (s *Server) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{Header: header(s.Store.Version()), Version: version.Version}, nil
}

func header(revision uint64) *pb.ResponseHeader { return &pb.ResponseHeader{Revision: int64(revision)} }
