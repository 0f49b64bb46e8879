package recordtest

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var pods = record.Stream{Kind: kube.Kind{
	GVK: schema.GroupVersionKind{Version: "v1", Kind: "Pod"}, GVR: schema.GroupVersionResource{Version: "v1", Resource: "pods"},
	Singular: "pod", Namespaced: true, Watchable: true,
}}

func podAt(name string, uid, version int) *watch.Object {
	o, err := wire.NewObject(wire.JSON, fmt.Appendf(nil,
		`{"apiVersion":"v1","kind":"Pod","metadata":{"namespace":"default","name":%q,"uid":"u%d","resourceVersion":"%d"},"spec":{"containers":[{"name":"main","image":"i:%d"}]}}`,
		name, uid, version, version))
	if err != nil {
		panic(err)
	}
	return (*watch.Object)(o)
}

// randomRecording returns watch events of some keys. Sometimes a relist reports missed changes, also
// deletions without a final state.
func randomRecording(rng *rand.Rand, keys, changes int) *record.Recording {
	began := time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC)
	r := &record.Recording{Header: record.Header{Time: began}, Streams: []record.Stream{pods}}
	exists := map[string]*watch.Object{}
	version, uid := 1, 0
	event := func(at time.Time, cause watch.Cause, name string) record.Event {
		version += 1 + rng.IntN(3)
		e := record.Event{Time: at, Cause: cause, Key: hark.Key{Namespace: "default", Name: name}, Type: watch.EventModified}
		old := exists[name]
		switch {
		case old == nil:
			uid++
			e.Type, e.Object = watch.EventAdded, podAt(name, uid, version)
		case cause != watch.CauseInitial && rng.IntN(4) == 0:
			e.Type, e.Object = watch.EventDeleted, podAt(name, uid, version)
			if cause == watch.CauseRelist {
				e.Object, e.FinalStateUnknown = old, true
			}
			delete(exists, name)
			return e
		default:
			var id int
			_, _ = fmt.Sscanf(old.UID(), "u%d", &id)
			e.Object = podAt(name, id, version)
		}
		exists[name] = e.Object
		return e
	}
	for i := range keys / 2 {
		r.Initial = append(r.Initial, event(began, watch.CauseInitial, fmt.Sprint("p", i)))
	}
	at := began
	for range changes {
		at = at.Add(time.Duration(rng.IntN(400)) * time.Millisecond)
		if rng.IntN(20) > 0 {
			r.Events = append(r.Events, event(at, watch.CauseWatch, fmt.Sprint("p", rng.IntN(keys))))
			continue
		}
		for _, i := range rng.Perm(keys)[:1+rng.IntN(keys)] { // lists are not ordered by version
			r.Events = append(r.Events, event(at, watch.CauseRelist, fmt.Sprint("p", i)))
		}
	}
	return r
}

// A complete controller reads the recording over HTTP, in virtual time.
func TestAControllerRunsForARecordingFromAServer(t *testing.T) {
	recording := randomRecording(rand.New(rand.NewPCG(5, 5)), 8, 60)
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		stage := NewStage(server, recording)
		if n, err := stage.Load(); n != len(recording.Initial) || err != nil {
			t.Fatal(n, err)
		}
		player := record.NewPlayer(recording, record.PlayerOptions{OnEvents: func(events []record.Event) {
			if err := stage.Apply(events); err != nil {
				t.Error(err)
			}
		}})
		client, err := kube.New(server.Config(), kube.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer client.CloseIdle()
		images := map[hark.Key]string{}
		controller := hark.New(client, hark.Options[corev1.Pod]{Workers: 1, Reconcile: func(ctx context.Context, _ *hark.Cache, k hark.Key, pod *corev1.Pod) (hark.Result, error) {
			delete(images, k)
			if pod != nil {
				images[k] = pod.Spec.Containers[0].Image
			}
			return hark.Result{}, nil
		}})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- controller.Run(ctx) }()
		if err := player.Run(ctx); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		want := map[hark.Key]string{}
		for _, e := range slices.Concat(recording.Initial, recording.Events) {
			if want[e.Key] = "i:" + e.Object.ResourceVersion(); e.Type == watch.EventDeleted {
				delete(want, e.Key)
			}
		}
		if d := cmp.Diff(want, images); d != "" {
			t.Errorf("the controller's last images (-want +got):\n%s", d)
		}
	})
}

func TestStage_registersUnknownKinds(t *testing.T) {
	server := harktest.Start(t)
	widgets := schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"}
	object, err := wire.NewObject(wire.JSON, []byte(`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w","uid":"u","resourceVersion":"9","finalizers":["example.com/x"]},"spec":{"size":3}}`))
	if err != nil {
		t.Fatal(err)
	}
	at := record.Event{Type: watch.EventAdded, Cause: watch.CauseInitial, Key: object.Key(), Object: (*watch.Object)(object)}
	recording := &record.Recording{Initial: []record.Event{at}, Streams: []record.Stream{{Kind: kube.Kind{GVK: widgets, GVR: widgets.GroupVersion().WithResource("widgets")}}}}
	stage := NewStage(server, recording)
	if _, err := stage.Load(); err != nil {
		t.Fatal(err)
	}
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer client.CloseIdle()
	kind, err := client.Resolve(t.Context(), "widgets")
	if err != nil || kind.Namespaced {
		t.Fatal(kind, err)
	}
	list, err := client.Source(kind, kube.SourceOptions{}).List(t.Context(), watch.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := list.Next()
	if err != nil || got.UID() != "u" || !bytes.Contains((*wire.Object)(got).AppendBytes(nil), []byte(`"size":3`)) {
		t.Errorf("%v, %v", got, err)
	}
	_ = list.Close()
	gone := at
	gone.Type, gone.Cause = watch.EventDeleted, watch.CauseWatch
	if err := stage.Apply([]record.Event{gone, gone}); err != nil { // twice, and despite finalizers
		t.Error(err)
	}
	if err := server.Put(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p", Namespace: "new"}, Status: corev1.PodStatus{Phase: corev1.PodFailed}}); err != nil {
		t.Error(err)
	}
	found, err := harktest.List[*corev1.Pod](server, "new")
	if err != nil || len(found) != 1 || found[0].Status.Phase != corev1.PodFailed {
		t.Errorf("%v, %v", found, err)
	}
}

func TestStage_keepsAnObjectThatMovesBetweenStreams(t *testing.T) {
	event := func(stream int, change watch.EventType, version int) record.Event {
		pod := podAt("p", 1, version)
		return record.Event{Stream: stream, Type: change, Key: pod.Key(), Object: pod}
	}
	for at := range 4 {
		server := harktest.Start(t)
		events := []record.Event{event(0, watch.EventAdded, 1), event(0, watch.EventModified, 2), event(0, watch.EventDeleted, 3)}
		stage := NewStage(server, &record.Recording{Streams: []record.Stream{pods, pods}})
		for i, e := range slices.Insert(events, at, event(1, watch.EventAdded, 3)) {
			if err := stage.Apply([]record.Event{e}); err != nil {
				t.Fatal(err)
			}
			if found, err := harktest.List[*corev1.Pod](server, "default"); i >= at && (len(found) != 1 || found[0].Spec.Containers[0].Image != "i:3") {
				t.Errorf("arrival at %d, after event %d: %v, %v", at, i, found, err)
			}
		}
	}
}
