package controller_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	k8sruntime "k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// samplePods are realistic pods (about 6 KB each in protobuf).
func samplePods(t testing.TB) []*corev1.Pod {
	t.Helper()
	file, err := os.Open("../support/podgen/pods.ndjson")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	var pods []*corev1.Pod
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		pod := new(corev1.Pod)
		if err := json.Unmarshal(lines.Bytes(), pod); err != nil {
			t.Fatal(err)
		}
		pods = append(pods, pod)
	}
	if len(pods) == 0 {
		t.Fatal("no sample pods")
	}
	return pods
}

// frame encodes one event of a protobuf watch.
func frame(t testing.TB, eventType watch.EventType, object k8sruntime.ProtobufMarshaller) []byte {
	t.Helper()
	raw, err := marshal(object)
	if err != nil {
		t.Fatal(err)
	}

	unknown := k8sruntime.Unknown{APIVersion: "v1", Kind: "Pod", Raw: raw}
	enveloped, err := unknown.Marshal()
	if err != nil {
		t.Fatal(err)
	}

	event := metav1.WatchEvent{
		Type:   string(eventType),
		Object: k8sruntime.RawExtension{Raw: append([]byte("k8s\x00"), enveloped...)},
	}
	message, err := event.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...)
}

func marshal(object k8sruntime.ProtobufMarshaller) ([]byte, error) {
	return object.(interface{ Marshal() ([]byte, error) }).Marshal()
}

// bytesSource is a protocol.Source with one watch, which reads an encoded body.
type bytesSource struct{ body io.Reader }

func (s bytesSource) List(context.Context, protocol.ListOptions) (protocol.ListStream, error) {
	return nil, &watcherr.Error{Type: watcherr.Unavailable}
}

func (s bytesSource) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	return &bytesStream{ctx, wire.NewWatchReader(s.body, wire.Protobuf, wire.Options{})}, nil
}

type bytesStream struct {
	ctx    context.Context
	reader *wire.WatchReader
}

func (s *bytesStream) Next() (protocol.Event, error) {
	e, err := s.reader.Next()
	if err == io.EOF {
		<-s.ctx.Done()
		return protocol.Event{}, context.Cause(s.ctx)
	}
	return protocol.Event{
		Type:             watch.EventType(e.Type),
		Object:           e.Object,
		ResourceVersion:  e.ResourceVersion,
		InitialEventsEnd: e.InitialEventsEnd,
		More:             e.More,
	}, err
}

func (s *bytesStream) Close() error { return nil }

// TestEvent_needsNoDecodeAndFewAllocations counts allocations from the server's bytes to the worker's
// key. Decoding a pod takes about 300 allocations, so the limit shows that no pod is decoded.
func TestEvent_needsNoDecodeAndFewAllocations(t *testing.T) {
	if info, ok := debug.ReadBuildInfo(); ok &&
		slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector adds allocations")
	}

	const events = 5000
	gate, body := updates(t, events)
	i := informer.New(bytesSource{io.MultiReader(body...)}, informer.Options{})
	queue := workqueue.New(workqueue.Options[watch.Key]{})
	if _, err := i.Handle(func(e informer.Event) { queue.Add(e.Key) }, informer.HandlerOptions{}); err != nil {
		t.Fatal(err)
	}

	// No worker runs. The queue allocates an entry whenever a key comes back, and
	// how often that happens would depend on the scheduler.
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- i.Run(ctx) }()

	<-gate.reached // the first events are handled
	before := mallocs()
	close(gate.open)
	awaitVersion(i, lastVersion(events))
	perEvent := float64(mallocs()-before) / events

	cancel()
	<-done
	queue.ShutDown()

	t.Logf("%.2f allocations an event", perEvent)
	if perEvent > 4 {
		t.Errorf("%.2f allocations an event; want at most 4", perEvent)
	}
}

// work takes keys as a worker does.
func work(queue *workqueue.Queue[watch.Key], runs chan<- watch.Key) {
	for {
		k, shutdown := queue.Get()
		if shutdown {
			return
		}
		select {
		case runs <- k:
		default:
		}
		queue.Done(k)
	}
}

func lastVersion(events int) int { return firstVersion + events }

// gate is a reader without content. It blocks until it is opened.
type gate struct{ reached, open chan struct{} }

func (g gate) Read([]byte) (int, error) {
	close(g.reached)
	<-g.open
	return 0, io.EOF
}

// updates returns the body of a watch: an initial state, a gate, and n updates of the sample pods.
func updates(t testing.TB, n int) (gate, []io.Reader) {
	pods := samplePods(t)
	var head bytes.Buffer
	tail := &updateReader{left: n, version: firstVersion}
	for _, pod := range pods {
		pod.ResourceVersion = "1000000"
		head.Write(frame(t, watch.EventAdded, pod))
		pod.ResourceVersion = strconv.Itoa(firstVersion)
		tail.frames = append(tail.frames, frame(t, watch.EventModified, pod))
	}

	end := &corev1.Pod{
		ResourceVersion: "1000001",
		Annotations:     map[string]string{metav1.InitialEventsAnnotationKey: "true"},
	}
	head.Write(frame(t, protocol.EventBookmark, end))

	g := gate{make(chan struct{}), make(chan struct{})}
	return g, []io.Reader{&head, g, tail}
}

// updateReader returns MODIFIED frames. It reuses its frames and only writes new versions, so that a
// benchmark measures the reader.
type updateReader struct {
	frames  [][]byte
	version int
	left    int
	rest    []byte
}

const firstVersion = 2_000_000

func (r *updateReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		if r.left == 0 {
			return 0, io.EOF
		}
		r.next()
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// next takes the next frame, and overwrites its resourceVersion in place. All
// versions have seven digits, so the length of the frame stays the same.
func (r *updateReader) next() {
	frame := r.frames[r.left%len(r.frames)]
	at := bytes.Index(frame, versionField)
	r.left--
	r.version++
	strconv.AppendInt(frame[:at+len(versionField)], int64(r.version), 10)
	r.rest = frame
}

// versionField is the tag and length of ObjectMeta.resourceVersion.
var versionField = []byte{6<<3 | 2, 7}

func mallocs() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.Mallocs
}

// BenchmarkEvent measures an update of a realistic pod from the server's bytes to the worker's key,
// without HTTP.
func BenchmarkEvent(b *testing.B) {
	g, body := updates(b, b.N)
	i := informer.New(bytesSource{io.MultiReader(body...)}, informer.Options{})
	queue := workqueue.New(workqueue.Options[watch.Key]{})
	if _, err := i.Handle(func(e informer.Event) { queue.Add(e.Key) }, informer.HandlerOptions{}); err != nil {
		b.Fatal(err)
	}

	go work(queue, make(chan watch.Key))
	ctx, cancel := context.WithCancel(b.Context())
	done := make(chan error)
	go func() { done <- i.Run(ctx) }()
	<-g.reached

	b.ReportAllocs()
	b.ResetTimer()
	close(g.open)
	awaitVersion(i, lastVersion(b.N))
	b.StopTimer()

	cancel()
	<-done
	queue.ShutDown()
}

// awaitVersion returns when the only watch of an informer has reached a version.
func awaitVersion(i *informer.Informer, version int) {
	for want := strconv.Itoa(version); i.Watches()[0].ResourceVersion != want; {
		time.Sleep(time.Millisecond)
	}
}
