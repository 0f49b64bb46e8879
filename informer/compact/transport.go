package compact

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/informer/wire"
)

// Transport returns a RoundTripper that sends all requests through next, unchanged. An Informer with
// Options.ReadResponses takes the bodies of its own successful responses in JSON or protobuf.
// URLs, credentials, retries and HTTP errors stay with client-go.
func Transport(next http.RoundTripper) http.RoundTripper { return transport{next} }

type transport struct{ next http.RoundTripper }

// A takeBody is a value in a request's context. It returns the body that client-go gets instead.
type (
	takeBody    func(ctx context.Context, body io.ReadCloser, encoding wire.Encoding) io.ReadCloser
	takeBodyKey struct{}
)

// WrappedRoundTripper implements apimachinery's net.RoundTripperWrapper.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx := request.Context()
	take, ok := ctx.Value(takeBodyKey{}).(takeBody)
	if !ok {
		return t.next.RoundTrip(request)
	}
	// A second Transport further down must leave the body alone.
	response, err := t.next.RoundTrip(request.WithContext(context.WithValue(ctx, takeBodyKey{}, nil)))
	if err != nil || response.StatusCode != http.StatusOK {
		return response, err
	}
	if encoding, err := wire.EncodingOf(response.Header.Get("Content-Type")); err == nil {
		response.Body = take(ctx, response.Body, encoding)
	}
	return response, nil
}

// responseReader lets a ListerWatcher send its requests, and reads the responses.
type responseReader struct {
	informer *Informer
	lw       cache.ListerWatcherWithContext
}

// wireOptions also returns the user's transform, if it must run on the objects that are read.
func (i *Informer) wireOptions() (o wire.Options, transform cache.TransformFunc) {
	if i.codec.isCustom() { // toStored gets the decoded object, and transforms it
		return wire.Options{KeepManagedFields: true}, nil
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.codec.gvk.Empty() {
		o.Kind = i.codec.pointer.Elem().Name()
	}
	if i.onlyStrips {
		return o, nil
	}
	o.KeepManagedFields = true
	return o, i.transform
}

// isTooDeep reports whether client-go's decoder has met its limit of 10,000 levels. The API server has that limit for
// an object, but client-go also counts the list around it. The error has no type of its own.
func isTooDeep(err error) bool {
	return err != nil && strings.Contains(err.Error(), "exceeded max depth")
}

func (r responseReader) list(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	if r.informer.codec.isCustom() { // only the list's own Go type knows how its items are decoded
		list, err := r.lw.ListWithContext(ctx, o)
		if !isTooDeep(err) {
			return list, err
		}
	}
	var list runtime.Object
	var readErr error
	var take takeBody = func(_ context.Context, body io.ReadCloser, encoding wire.Encoding) io.ReadCloser {
		list, readErr = r.informer.readList(body, encoding)
		_ = body.Close()
		return http.NoBody
	}
	decoded, err := r.lw.ListWithContext(context.WithValue(ctx, takeBodyKey{}, take), o)
	if list == nil && readErr == nil {
		return decoded, err
	}
	return list, readErr
}

// readList returns a list of handles, and holds one decoded object at a time. Objects of a custom type stay decoded.
func (i *Informer) readList(body io.Reader, encoding wire.Encoding) (runtime.Object, error) {
	options, transform := i.wireOptions()
	options.MaxObject = math.MaxInt32 // client-go limits only the frames of a watch
	reader, list := wire.NewListReader(body, encoding, options), &internalversion.List{}
	for {
		item, err := reader.Next()
		if errors.Is(err, io.EOF) && errors.Unwrap(err) == nil {
			list.ResourceVersion = reader.Meta().ResourceVersion
			list.Continue = reader.Meta().Continue
			return list, nil
		} else if err != nil {
			return nil, err
		}
		var obj runtime.Object
		if i.codec.isCustom() {
			obj, err = i.codec.decodeCustomJSON(item)
		} else {
			obj, err = i.listItem(item, transform)
		}
		if err != nil {
			return nil, err
		}
		list.Items = append(list.Items, obj)
	}
}

// listItem returns the handle for a borrowed item of a list. transform may be nil.
func (i *Informer) listItem(item *wire.Object, transform cache.TransformFunc) (*handle, error) {
	h := &handle{codec: i.codec}
	h.bytes.Store(item)
	decoded, err := h.decode(item)
	if err != nil {
		return nil, err
	}
	if transform == nil {
		return i.index(i.compact(h), decoded), nil
	}
	stored, _ := i.toStored(decoded, transform)
	if transformed, ok := stored.(*handle); ok {
		return transformed, nil
	}
	// client-go runs the transform again, and gets its error or the result that stays decoded.
	h.untransformed = true
	h.bytes.Store(item.Clone())
	return h, nil
}

func (r responseReader) watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	options, transform := r.informer.wireOptions()
	// After a transform the server's bytes are not stored. But client-go cannot read the deepest custom resources.
	if transform != nil && !r.informer.codec.isUnstructured() {
		return r.lw.WatchWithContext(ctx, o)
	}
	options.FreeIdleBuffer = true // with hundreds of small kinds, the buffers would be larger than the objects
	r.informer.arrived.Clear()    // events of the last watch that the reflector has dropped
	var d *watchDecoder
	var take takeBody = func(ctx context.Context, body io.ReadCloser, encoding wire.Encoding) io.ReadCloser {
		if r.informer.codec.isCustom() && encoding != wire.JSON {
			return body
		}
		d = &watchDecoder{informer: r.informer, reader: wire.NewWatchReader(body, encoding, options), body: body, idle: http.NoBody}
		d.keepsBytes = transform == nil
		deadline, hasDeadline := ctx.Deadline()
		if !hasDeadline {
			return http.NoBody // client-go's own watcher ends, and frees its buffers
		}
		// client-go's body stays open, because an http.Client with a Timeout cancels the request at its end.
		idle, end := io.Pipe()
		d.idle = end
		d.deadline = deadline
		return idle
	}
	w, err := r.lw.WatchWithContext(context.WithValue(ctx, takeBodyKey{}, take), o)
	if d == nil {
		return w, err
	}
	if err != nil {
		d.Close()
		return nil, err
	}
	return watch.NewStreamWatcher(d, apierrors.NewClientErrorReporter(http.StatusInternalServerError, http.MethodGet, "ClientWatchDecoding")), nil
}

// watchDecoder implements watch.Decoder. It returns decoded objects, so the reflector checks them as usual.
type watchDecoder struct {
	informer *Informer
	reader   *wire.WatchReader
	body     io.Closer
	idle     io.Closer // ends client-go's own watcher
	deadline time.Time // of the request, or zero
	// keepsBytes says that the store gets the bytes of the events, because no transform changes the objects.
	keepsBytes bool
}

func (d *watchDecoder) Close() {
	_ = d.body.Close()
	_ = d.idle.Close()
}

func (d *watchDecoder) Decode() (watch.EventType, runtime.Object, error) {
	event, err := d.reader.Next()
	if err != nil {
		if !d.deadline.IsZero() && !time.Now().Before(d.deadline) {
			err = context.DeadlineExceeded // as http.Client reports it: the reflector resumes without a list
		} else if e, ok := errors.AsType[*wire.Error](err); ok && e.Err != nil {
			err = e.Err // the StreamWatcher does not unwrap errors
		}
		return "", nil, err
	}
	c, eventType := d.informer.codec, watch.EventType(event.Type)
	switch eventType {
	case watch.Added, watch.Modified, watch.Deleted:
		if c.isCustom() {
			decoded, err := c.decodeCustomJSON(event.Object)
			return eventType, decoded, err
		}
		h := &handle{codec: c}
		h.bytes.Store(event.Object)
		decoded, err := h.decode(event.Object)
		if err == nil && d.keepsBytes {
			d.informer.arrived.Store(decoded, d.informer.compact(h))
		}
		return eventType, decoded, err
	case watch.Bookmark:
		bookmark := c.newObject()
		bookmark.GetObjectKind().SetGroupVersionKind(c.gvk)
		bookmark.SetResourceVersion(event.ResourceVersion)
		if event.InitialEventsEnd {
			bookmark.SetAnnotations(map[string]string{metav1.InitialEventsAnnotationKey: "true"})
		}
		return eventType, bookmark, nil
	case watch.Error:
		status, _, err := scheme.Codecs.UniversalDeserializer().Decode(event.Status, nil, &metav1.Status{})
		return eventType, status, err
	}
	return "", nil, fmt.Errorf("invalid watch event type %q", eventType)
}
