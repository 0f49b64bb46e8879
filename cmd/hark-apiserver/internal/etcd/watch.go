package etcd

import (
	"context"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/gocampus/hark/internal/testserver/mvcc"
)

const (
	// progressInterval is the time between progress notifications, some of which become bookmarks.
	progressInterval = time.Second
	// batchLimit is the maximum number of events in a response.
	batchLimit = 100
)

// Watch serves a stream, on which the client creates and cancels watches.
func (s *Server) Watch(stream pb.Watch_WatchServer) error {
	var watches sync.WaitGroup
	defer watches.Wait()
	ctx, cancelAll := context.WithCancel(stream.Context())
	defer cancelAll()
	var sending sync.Mutex // a stream allows one Send at a time
	cancels := map[int64]context.CancelFunc{}
	for id := int64(0); ; id++ {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		if r := request.GetCancelRequest(); r != nil && cancels[r.WatchId] != nil {
			cancels[r.WatchId]()
			delete(cancels, r.WatchId)
		}
		r := request.GetCreateRequest()
		if r == nil {
			continue
		}
		send := func(response *pb.WatchResponse) {
			response.WatchId = id
			sending.Lock()
			defer sending.Unlock()
			_ = stream.Send(response) // Recv fails, too
		}
		watching, cancel := context.WithCancel(ctx)
		cancels[id] = cancel
		send(&pb.WatchResponse{Header: header(s.Store.Version()), Created: true})
		watches.Go(func() {
			last := &pb.WatchResponse{Canceled: true}
			if err := s.sendEvents(watching, r, send); err != nil {
				last.CompactRevision = int64(s.Store.Version())
			}
			last.Header = header(s.Store.Version())
			send(last)
		})
	}
}

// sendEvents sends the events of a watch until ctx ends. It fails if the next one is compacted.
func (s *Server) sendEvents(ctx context.Context, r *pb.WatchCreateRequest, send func(*pb.WatchResponse)) error {
	first, end := string(r.Key), string(r.RangeEnd)
	cursor, err := s.Store.Watch(TableOf(first), uint64(max(r.StartRevision, 1)-1), 0)
	if err != nil {
		return err
	}
	var progress <-chan time.Time
	if r.ProgressNotify {
		progress = time.Tick(progressInterval)
	}
	for notify := false; ctx.Err() == nil; {
		batch, err := cursor.Poll(batchLimit)
		if err != nil {
			return err
		}
		response := &pb.WatchResponse{Header: header(batch.Version)}
		for _, e := range batch.Events {
			if k := e.Current.Key.Name; k == first || first < k && k < end {
				response.Events = append(response.Events, eventOf(e))
			}
		}
		if len(response.Events) > 0 || notify && batch.Version > 0 {
			send(response)
		}
		notify = false
		if batch.Wake != nil {
			select {
			case <-batch.Wake:
			case <-ctx.Done():
			case <-progress:
				notify = true
			}
		}
	}
	return nil
}

func eventOf(e mvcc.Event[Entry]) *mvccpb.Event {
	event := &mvccpb.Event{Type: mvccpb.PUT, Kv: e.Current.Value.KeyValue}
	if e.Type == mvcc.Deleted {
		event.Type = mvccpb.DELETE
	}
	if e.Prev != nil {
		event.PrevKv = e.Prev.Value.KeyValue
	}
	return event
}
