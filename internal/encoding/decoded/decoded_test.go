package decoded

import (
	"fmt"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"
	"weak"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/kube"
)

// views is the cache of the tests.
var views Cache

func get[T any](c *Cache, kind kube.Kind, object *wire.Object) (*T, error) {
	return c.Read[T](kind, object, ReadOnly, NoList)
}

// mustView fails the test if view returns an error.
func mustView[T any](t testing.TB, view func(*wire.Object) (*T, error), object *wire.Object) *T {
	t.Helper()
	result, err := view(object)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// viewOfPod reads a pod through the shared cache of the tests.
func viewOfPod[T any](object *wire.Object) (*T, error) { return get[T](&views, podKind, object) }

func TestRead_returnsOneSharedResultEqualToAs(t *testing.T) {
	wiretest.EachEncoding(t, func(t *testing.T, kept *wire.Object) {
		first := mustView(t, viewOfPod[corev1.Pod], kept)
		if diff := cmp.Diff(first, wiretest.DecodedPod()); diff != "" {
			t.Errorf("Get (-got +want):\n%s", diff)
		}

		if second := mustView(t, viewOfPod[corev1.Pod], kept); second != first {
			t.Error("a second Get decoded again while the first result was held")
		}

		owned, err := codec.As[corev1.Pod](kept)
		if err != nil || owned == first {
			t.Errorf("As = the shared result, %v; want one of its own", err)
		}
		runtime.KeepAlive(first)
	})
}

func TestRead_keepsAResultForEachType(t *testing.T) {
	wiretest.EachEncoding(t, func(t *testing.T, kept *wire.Object) {
		for range 2 { // the second time the shared results exist
			pod := mustView(t, viewOfPod[corev1.Pod], kept)
			tree := mustView(t, viewOfPod[unstructured.Unstructured], kept)
			meta := mustView(t, viewOfPod[metav1.PartialObjectMetadata], kept)

			if diff := cmp.Diff(pod, wiretest.DecodedPod()); diff != "" {
				t.Errorf("Pod (-got +want):\n%s", diff)
			}
			node, _, _ := unstructured.NestedString(tree.Object, "spec", "nodeName")
			if tree.GetKind() != "Pod" || tree.GetName() != "a" || node != "node-1" {
				t.Errorf("Unstructured = %v", tree.Object)
			}
			want := &metav1.PartialObjectMetadata{
				TypeMeta:   wiretest.DecodedPod().TypeMeta,
				ObjectMeta: wiretest.DecodedPod().ObjectMeta,
			}
			if diff := cmp.Diff(meta, want); diff != "" {
				t.Errorf("PartialObjectMetadata (-got +want):\n%s", diff)
			}

			if again := mustView(t, viewOfPod[corev1.Pod], kept); again != pod {
				t.Error("other types took the place of the Pod")
			}
			runtime.KeepAlive(tree)
			runtime.KeepAlive(meta)
		}
	})
}

func TestRead_keepsAResultForEachVersionAndKind(t *testing.T) {
	seven := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
	eight := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "8"))
	first, second := mustView(t, viewOfPod[corev1.Pod], seven), mustView(t, viewOfPod[corev1.Pod], eight)
	if first.ResourceVersion != "7" || second.ResourceVersion != "8" {
		t.Errorf("versions %s and %s; want 7 and 8", first.ResourceVersion, second.ResourceVersion)
	}

	// This object does not name its kind, so it gets the kind that it is read
	// as.
	unnamed := wiretest.NewObject(t, wire.JSON, []byte(`{"metadata":{"name":"w"}}`))
	widget, err := get[unstructured.Unstructured](&views, widgetKind, unnamed)
	if err != nil || widget.GetKind() != "Widget" {
		t.Fatalf("Get = %v, %v; want a Widget", widget, err)
	}
	asPod := mustView(t, viewOfPod[unstructured.Unstructured], unnamed)
	if asPod.GetKind() != "Pod" || widget.GetKind() != "Widget" {
		t.Errorf("kinds %s and %s; want Pod and Widget", asPod.GetKind(), widget.GetKind())
	}
}

func TestRead_remembersNoError(t *testing.T) {
	kept := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
	for range 2 {
		if got, err := get[corev1.Pod](&views, deploymentKind, kept); err == nil || got != nil {
			t.Errorf("Get = %v, %v; want an error", got, err)
		}
	}

	if got := mustView(t, viewOfPod[corev1.Pod], kept); got.Name != "a" {
		t.Errorf("Get after errors = %v", got)
	}

	if _, err := viewOfPod[corev1.Pod](nil); err == nil {
		t.Error("no object at all was decoded")
	}
}

func TestRead_doesNotKeepTheObjectAlive(t *testing.T) {
	kept := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
	watched := weak.Make(kept)
	held := mustView(t, viewOfPod[corev1.Pod], kept)

	heaptest.CollectUntil(t, "the object", func() bool { return watched.Value() == nil })
	if diff := cmp.Diff(held, wiretest.DecodedPod()); diff != "" {
		t.Errorf("the result outlives the object (-got +want):\n%s", diff)
	}
}

// The test keeps results and drops their objects, so that new objects get the same addresses.
func TestRead_isNotReusedForAnObjectAtTheSameAddress(t *testing.T) {
	var held []*corev1.Pod
	addresses, again := map[uintptr]bool{}, 0
	for i := 0; again < 20 && i < 20_000; i++ {
		kept := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", fmt.Sprint(i)))
		address := uintptr(unsafe.Pointer(kept))
		if addresses[address] {
			again++
		}
		addresses[address] = true

		got := mustView(t, viewOfPod[corev1.Pod], kept)
		if got.ResourceVersion != fmt.Sprint(i) || mustView(t, viewOfPod[corev1.Pod], kept) != got {
			t.Fatalf("version %s for %d, which is at a used address: %v", got.ResourceVersion, i, again > 0)
		}
		held = append(held, got)
		if i%200 == 0 {
			runtime.GC()
		}
	}

	if again == 0 {
		t.Error("no address was used again")
	}
	runtime.KeepAlive(held)
}

func TestRead_isSharedByConcurrentCallers(t *testing.T) {
	for round := range 50 {
		kept := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", fmt.Sprint(round)))
		var asking sync.WaitGroup
		pods := make([]*corev1.Pod, 8)
		metas := make([]*metav1.PartialObjectMetadata, len(pods))
		for i := range pods {
			asking.Go(func() {
				pods[i], _ = viewOfPod[corev1.Pod](kept)
				metas[i], _ = viewOfPod[metav1.PartialObjectMetadata](kept)
				if i == 0 && round%10 == 0 {
					runtime.GC()
				}
			})
		}
		asking.Wait()

		for i := range pods {
			if pods[i] == nil || pods[i] != pods[0] || metas[i] == nil || metas[i] != metas[0] {
				t.Fatalf("round %d: %v and %v; want one Pod and one metadata for all", round, pods, metas)
			}
		}
		if got := pods[0].ResourceVersion; got != fmt.Sprint(round) {
			t.Fatalf("round %d: version %s", round, got)
		}
	}
}

func TestRead_allocatesNothingForACachedResult(t *testing.T) {
	kept := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
	held, tree := mustView(t, viewOfPod[corev1.Pod], kept),
		mustView(t, viewOfPod[unstructured.Unstructured], kept)

	if got := testing.AllocsPerRun(100, func() {
		if again, err := get[corev1.Pod](&views, podKind, kept); err != nil || again != held {
			t.Fatalf("Get = %p, %v; want %p", again, err, held)
		}
	}); got != 0 {
		t.Errorf("%v allocations; want none", got)
	}
	runtime.KeepAlive(tree)
}

func TestRead_sharesNothingBetweenCaches(t *testing.T) {
	kept := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
	held := mustView(t, viewOfPod[corev1.Pod], kept)
	if other, err := get[corev1.Pod](new(Cache), podKind, kept); err != nil || other == held {
		t.Errorf("Get = %p, %v; want another result than %p", other, err, held)
	}
}

// A ListReader returns all of its objects at the same address.
func TestRead_ofABorrowedObjectStaysValid(t *testing.T) {
	const list = `{"metadata":{},"items":[{"metadata":{"name":"a"}},{"metadata":{"name":"b"}}]}`
	reader := wire.NewListReader(strings.NewReader(list), wire.JSON, wire.Options{})
	var pods []*corev1.Pod
	for range 2 {
		next, err := reader.Next()
		if err != nil {
			t.Fatal(err)
		}
		pods = append(pods, mustView(t, viewOfPod[corev1.Pod], next))
	}

	if pods[0].Name != "a" || pods[1].Name != "b" {
		t.Errorf("the names are %s and %s; want a and b", pods[0].Name, pods[1].Name)
	}
}

func TestTake_getsOnlyAResultWithoutReaders(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection frees the recent values
	kept := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
	take := func() *corev1.Pod {
		return mustView(t, func(o *wire.Object) (*corev1.Pod, error) {
			return views.take[corev1.Pod](podKind, o)
		}, kept)
	}

	var borrowed *corev1.Pod
	err := views.Borrow(podKind, kept, func(p *corev1.Pod) error {
		borrowed = p
		if take() == borrowed {
			t.Error("Take got a result during its Borrow")
		}
		return nil
	})

	if err != nil || take() != borrowed {
		t.Errorf("Take has decoded again after a Borrow; its error was %v", err)
	}

	// A reader may hold on to its result, so that one is never given away.
	shared := mustView(t, viewOfPod[corev1.Pod], kept)
	if shared == borrowed || take() == shared {
		t.Error("Get and Take got the same result")
	}
}

// A step is a pause, an update, or a read: a get, a short or long list, or a
// handler's Share. The file heat.go has the rules that the rows exercise.
func TestValues_keepOnlyWhatIsHot(t *testing.T) {
	lengths := map[string]int{"get": NoList, "short": 40, "long": longList}
	for _, test := range []struct {
		name, steps string
		want        string // for each read, D if it decodes
	}{
		{"a burst of updates", "get update get update get update get", "DDDD"},
		{"updates of a hot object", "long long update long 50s update 50s update 50s get", "DD-D"},
		{"resyncs", "get 30s get 30s get 30s get", "DDDD"},
		{"handlers", "share share share share", "DDDD"},
		{"rare short lists", "short 20s short 20s short 20s short", "DDDD"},
		{"rare long lists", "long 130s long 130s long", "DDD"},
		{"hot gets", "get get get get 59s get", "DDD--"},
		{"resyncs after the start", "long long 50s get 50s get 50s get 50s get", "DD--DD"},
		{"hot short lists", "short short short 59s short 59s short 59s short", "DDD---"},
		{"long lists", "long 59s long 59s long 59s long 59s long 121s long", "DD---D"},
	} {
		synctest.Test(t, func(t *testing.T) {
			values := NewValues(reflect.TypeFor[*corev1.Pod]())
			stored := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
			var got []byte
			decode := func(*wire.Object) (any, error) {
				got[len(got)-1] = 'D'
				return new(corev1.Pod), nil
			}

			for step := range strings.FieldsSeq(test.steps) {
				// Free the value unless it is hot, so that the next read must
				// decode.
				heaptest.Collect()
				switch pause, err := time.ParseDuration(step); {
				case err == nil:
					time.Sleep(pause)
				case step == "update":
					next := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "8"))
					arrived, _ := values.Share(next, func(*wire.Object) (any, error) {
						return new(corev1.Pod), nil
					})
					values.PassOn(stored, next)
					runtime.KeepAlive(arrived)
					stored = next
				case step == "share":
					got = append(got, '-')
					_, _ = values.Share(stored, decode)
				default:
					got = append(got, '-')
					_, _ = values.Read(stored, lengths[step], decode)
				}
			}

			if string(got) != test.want {
				t.Errorf("%s: %s gave %s; want %s", test.name, test.steps, got, test.want)
			}
		})
	}
}

func TestRead_freesTheValueOfADeletedObject(t *testing.T) {
	// The bubble's clock stands still, so no sweep can be what frees the value.
	synctest.Test(t, func(t *testing.T) {
		stored := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
		var cache Cache
		// Two long lists make the object hot, so it keeps its value.
		_, _ = cache.Read[corev1.Pod](podKind, stored, ReadOnly, longList)
		value, err := cache.Read[corev1.Pod](podKind, stored, ReadOnly, longList)

		watched := weak.Make(value)
		for n := 0; n < 1000 && watched.Value() != nil; n++ {
			runtime.GC()
		}
		if err != nil || watched.Value() != nil {
			t.Errorf("the value is still in memory; error: %v", err)
		}
	})
}

func TestPassOn_freesTheValueOfAnOldObjectThatLivesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		values := NewValues(reflect.TypeFor[*corev1.Pod]())
		old := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
		// Two long lists make the object hot, so it keeps its value.
		for range 2 {
			_, _ = values.Read(old, longList, func(*wire.Object) (any, error) { return new(corev1.Pod), nil })
		}

		values.PassOn(old, wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "8")))
		heaptest.Collect()
		if values.Peek(old) != nil {
			t.Error("the old value is still kept")
		}
	})
}

func TestTakeHotCount_leavesOutReplacedVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		values := NewValues(reflect.TypeFor[*corev1.Pod]())
		read := func(o *wire.Object) any {
			value, _ := values.Read(o, longList, func(*wire.Object) (any, error) { return new(corev1.Pod), nil })
			return value
		}

		// Two long lists make the object hot.
		old := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
		next := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "8"))
		read(old)
		read(old)
		value := read(next)
		values.PassOn(old, next)

		time.Sleep(sweepInterval + time.Second)
		if hot := values.TakeHotCount(); hot != 1 {
			t.Errorf("%d objects count as hot; want 1", hot)
		}
		runtime.KeepAlive([]any{old, next, value})
	})
}
