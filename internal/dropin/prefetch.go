package dropin

import (
	"context"
	"io"
	"runtime"
	"sync"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/support/chans"
)

// From 0.38 on, client-go decodes a streaming list on several cores. To sync no later, an
// informer divides the work on a lent list into three stages, which run side by side on
// batches of objects:
//
//	one goroutine         reads the body, which includes gzip, and fills the batches
//	one for each batch    decodes its objects
//	the reflector         transforms, compacts and indexes them, in the server's order
//
// If the type has a decoder of the program's own, the first stage decodes too, so that no
// two calls of it overlap.
//
// A batch waits until it is full. That delays nothing, because nobody sees an object
// before its list has ended. The events of a watch never wait: they are read and decoded
// by the reflector itself.

const (
	// A batch is full at one of these limits. It should take far longer to decode than
	// to wake a goroutine, but add little to the peak of memory.
	batchBytes   = 64 << 10
	batchObjects = 128

	// maxPrefetched limits the batches that wait for the reflector, or are being decoded.
	maxPrefetched = 4
)

// frame is an item of a list or an event of a watch, or else the error of reading one.
type frame struct {
	wire.WatchEvent                         // an item has only Object
	implied         schema.GroupVersionKind // for an item: see source.decodeItem
	err             error

	// isItem is set for the objects that make up a list, whether it is streamed or not.
	isItem bool

	received receivedObject // the decoded Object, if there is one
}

// batch holds consecutive frames. The objects of its items point into bytes.
type batch struct {
	frames  []frame
	bytes   []byte
	decoded chan struct{} // closed when all frames have been decoded
}

// frameReader yields the decoded frames of a lent body. Only Close may be called while
// another method is running.
type frameReader struct {
	body   io.Closer
	read   func() frame // reads body; its Object is valid until the next call
	decode func(*frame) // sets received

	isSerial bool // decode is not safe for concurrent use

	// batches is set from prefetch until next returns the first frame that is not an item.
	// During that time, only the goroutine of prefetch may call read.
	batches *batches

	stop    context.CancelFunc // ends that goroutine; nil without prefetch
	running sync.WaitGroup
}

// batches holds the frames that have been read ahead.
type batches struct {
	filled chan *batch     // in their order
	used   chan *batch     // returns a batch, so that its memory is filled again
	ended  <-chan struct{} // closed when the request has been given up

	current  *batch // holds the frame that was returned last
	returned int    // how many frames of current have been returned
}

// prefetch begins to read and decode the items with which the body starts. It may be
// called once, before any other method. ctx is that of the request.
func (r *frameReader) prefetch(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	ahead := &batches{
		filled:  make(chan *batch, min(runtime.GOMAXPROCS(0), maxPrefetched)),
		used:    make(chan *batch, 1),
		ended:   ctx.Done(),
		current: new(batch),
	}
	r.batches = ahead
	r.stop = stop

	r.running.Go(func() {
		for hasMore := true; hasMore; {
			b := ahead.unused()
			hasMore = b.fill(r.read)
			if r.isSerial {
				b.decodeAll(r.decode)
			} else {
				r.running.Go(func() { b.decodeAll(r.decode) })
			}

			select {
			case ahead.filled <- b:
			case <-ctx.Done():
				return
			}
		}
	})
}

// next returns the next frame, whose objects are valid until the next call.
func (r *frameReader) next() frame {
	if r.batches == nil {
		f := r.read()
		r.decode(&f)
		return f
	}

	f, ok := r.batches.next()
	if !ok {
		return frame{err: context.Canceled}
	}

	// A watch goes on for minutes after its list, and has no use for the batches then.
	if !f.isItem {
		r.batches = nil
	}
	return f
}

// Close closes the body, and waits for the goroutines of prefetch.
func (r *frameReader) Close() error {
	defer r.running.Wait()
	if r.stop != nil {
		r.stop()
	}
	return r.body.Close()
}

// unused returns a batch to fill.
func (b *batches) unused() *batch {
	select {
	case used := <-b.used:
		return used
	default:
		return new(batch)
	}
}

// next waits for the next frame. It must not be called after one that is not an item.
// ok is false once the request has been given up, even if frames are left, because a slow
// transform would otherwise delay the informer's stop.
func (b *batches) next() (f frame, ok bool) {
	if chans.IsClosed(b.ended) {
		return f, false
	}

	if b.returned == len(b.current.frames) {
		select {
		case b.used <- b.current:
		default:
		}

		select {
		case b.current = <-b.filled:
			b.returned = 0
		case <-b.ended:
			return f, false
		}
		<-b.current.decoded
	}

	// The batch must not keep a decoded value alive.
	f = b.current.frames[b.returned]
	b.current.frames[b.returned] = frame{}
	b.returned++
	return f, true
}

// fill replaces the frames of a batch. hasMore is false if the last one is not an item.
// That one keeps pointing into the buffer of read.
func (b *batch) fill(read func() frame) (hasMore bool) {
	*b = batch{frames: b.frames[:0], bytes: b.bytes[:0], decoded: make(chan struct{})}
	for size := 0; size < batchBytes && len(b.frames) < batchObjects; {
		f := read()
		if !f.isItem {
			b.frames = append(b.frames, f)
			return false
		}

		size += f.Object.Size()
		f.Object, b.bytes = f.Object.BorrowFrom(b.bytes)
		b.frames = append(b.frames, f)
	}
	return true
}

func (b *batch) decodeAll(decode func(*frame)) {
	defer close(b.decoded)
	for at := range b.frames {
		decode(&b.frames[at])
	}
}
