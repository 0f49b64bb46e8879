package view

import (
	"bytes"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"weak"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/watch"
)

type replica struct {
	Marker[corev1.Pod]
	Metadata struct {
		Labels map[string]string       `json:"labels"`
		Owners []metav1.OwnerReference `json:"ownerReferences"`
	} `json:"metadata"`
	Spec struct {
		Node     string              `json:"nodeName"`
		Overhead corev1.ResourceList `json:"overhead"`
	} `json:"spec"`
}

func replicaPod(namespace, name, app, node string) *corev1.Pod {
	pod := &corev1.Pod{Spec: corev1.PodSpec{
		NodeName: node,
		Overhead: corev1.ResourceList{"cpu": resource.MustParse("1")},
	}}
	pod.Namespace = namespace
	pod.Name = name
	pod.Labels = map[string]string{"app": app}
	pod.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: "apps/v1",
		Kind:       "ReplicaSet",
		Name:       app,
		UID:        types.UID(app + "-7c9e6679-7425-40de-944b"),
	}}
	return pod
}

// replicaStore compacts views as a store does.
type replicaStore struct {
	plan      *Plan
	compactor wire.Compactor
	objects   map[watch.Key]*wire.Object
}

func newReplicaStore(t *testing.T) *replicaStore {
	plan, err := New(reflect.TypeFor[replica]())
	if err != nil {
		t.Fatal(err)
	}
	return &replicaStore{plan: plan, objects: map[watch.Key]*wire.Object{}}
}

func (s *replicaStore) put(whole *wire.Object) *wire.Object {
	stored := s.compactor.Compact(s.plan.Apply(whole), s.objects[whole.Key()])
	s.objects[whole.Key()] = stored
	return stored
}

func (s *replicaStore) putPod(t *testing.T, pod *corev1.Pod, isSecret bool) *wire.Object {
	whole, _ := bothEncodings(t, pod)
	if isSecret {
		whole.MarkSecret()
	}
	return s.put(whole)
}

func replicaOf(o *wire.Object) *replica { return Kept[replica](o) }

func isSameMap(a, b any) bool { return reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer() }

func TestCompact_letsSiblingsShareTheirViews(t *testing.T) {
	s := newReplicaStore(t)
	first := s.putPod(t, replicaPod("n", "a", "web", "node-1"), false)
	s.putPod(t, replicaPod("n", "other", "db", "node-1"), false)

	for _, node := range []string{"node-2", "node-3"} { // a new pod, and its update
		second := s.putPod(t, replicaPod("n", "b", "web", node), false)
		a := replicaOf(first)
		b := replicaOf(second)

		if !isSameMap(a.Metadata.Labels, b.Metadata.Labels) ||
			&a.Metadata.Owners[0] != &b.Metadata.Owners[0] {
			t.Errorf("on %s: labels or owners are not shared", node)
		}
		// A Quantity writes to itself when it is printed, so it cannot be shared.
		if isSameMap(a.Spec.Overhead, b.Spec.Overhead) {
			t.Errorf("on %s: quantities are shared", node)
		}
		if second.StoredSize() > first.StoredSize()/2 {
			t.Errorf("on %s: the sibling keeps %d bytes, and the first pod %d",
				node, second.StoredSize(), first.StoredSize())
		}
	}
}

func TestCompact_sharesWhatAnUpdateAdds(t *testing.T) {
	s := newReplicaStore(t)
	orphan := replicaPod("n", "b", "web", "node-2")
	orphan.OwnerReferences = nil
	first := s.putPod(t, replicaPod("n", "a", "web", "node-1"), false)
	s.putPod(t, orphan, false)

	adopted := s.putPod(t, replicaPod("n", "b", "web", "node-2"), false)
	if &replicaOf(first).Metadata.Owners[0] != &replicaOf(adopted).Metadata.Owners[0] {
		t.Error("the owners are not shared")
	}
}

// kube.As and Kind.Decode give this result to a caller who may modify it.
func TestDecode_sharesNothingWithTheStore(t *testing.T) {
	s := newReplicaStore(t)
	first := s.putPod(t, replicaPod("n", "a", "web", "node-1"), false)
	second := s.putPod(t, replicaPod("n", "b", "web", "node-2"), false)

	for range 2 { // the second call reuses the first one's pod
		var own replica
		if err := s.plan.Decode(second, &own); err != nil || !reflect.DeepEqual(&own, replicaOf(second)) {
			t.Fatalf("got %+v, %v; want %+v", own, err, replicaOf(second))
		}
		own.Metadata.Labels["app"] = "modified"
		own.Metadata.Owners[0].Name = "modified"
	}

	if got := replicaOf(first).Metadata; got.Labels["app"] != "web" || got.Owners[0].Name != "web" {
		t.Errorf("the sibling has %+v", got)
	}
}

func TestCompact_sharesNoViewOfASecretWithAnotherNamespace(t *testing.T) {
	s := newReplicaStore(t)
	first := s.putPod(t, replicaPod("n", "a", "web", "node-1"), true)
	second := s.putPod(t, replicaPod("m", "a", "web", "node-1"), true)
	if isSameMap(replicaOf(first).Metadata.Labels, replicaOf(second).Metadata.Labels) ||
		second.StoredSize() < first.StoredSize()*3/4 {
		t.Error("the view or the bytes are shared")
	}
}

func TestCompact_keepsNoViewOfADeletedSibling(t *testing.T) {
	s := newReplicaStore(t)
	first := weak.Make(replicaOf(s.putPod(t, replicaPod("n", "a", "web", "node-1"), false)))
	second := weak.Make(
		&replicaOf(s.putPod(t, replicaPod("n", "b", "web", "node-2"), false)).Metadata.Owners[0],
	)

	delete(s.objects, watch.Key{Namespace: "n", Name: "a"})
	runtime.GC()
	if first.Value() != nil {
		t.Error("the view of the deleted pod is in memory")
	}

	clear(s.objects)
	runtime.GC()
	if second.Value() != nil {
		t.Error("the shared owners are in memory without any pod")
	}
	runtime.KeepAlive(s)
}

func TestCompact_neverShowsTheDataOfAnotherObject(t *testing.T) {
	r := randtest.New(t)
	s := newReplicaStore(t)
	some := func(prefix string, n int) string { return fmt.Sprint(prefix, r.IntN(n)) }

	// For each stored version, remember the same view without compaction.
	unshared := map[*wire.Object]*wire.Object{}
	for range 1000 {
		pod := replicaPod(some("n", 2), some("pod", 10), some("app", 3),
			strings.Repeat(some("node", 3), 1<<r.IntN(10)))
		if r.IntN(4) == 0 {
			pod.Labels[some("label", 2)] = some("", 2)
		}
		pod.OwnerReferences[0].Controller = []*bool{nil, new(true), new(false)}[r.IntN(3)]

		whole, inJSON := bothEncodings(t, pod)
		if r.IntN(4) == 0 {
			whole = inJSON
		}
		unshared[s.put(whole)] = s.plan.Apply(whole)
		if r.IntN(5) == 0 {
			delete(s.objects, whole.Key())
		}
	}

	for got, want := range unshared {
		if !reflect.DeepEqual(replicaOf(got), replicaOf(want)) ||
			!bytes.Equal(got.AppendBytes(nil), want.AppendBytes(nil)) {
			t.Fatalf("got %+v and %q; want %+v and %q",
				replicaOf(got), got.AppendBytes(nil), replicaOf(want), want.AppendBytes(nil))
		}
	}
}
