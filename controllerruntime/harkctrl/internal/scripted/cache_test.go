package scripted_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// compareWithStock plays a history on both caches, and fails unless their users
// have seen the same.
func compareWithStock(t *testing.T, m mode, o cache.Options, history func(*world)) {
	t.Helper()
	expectEqual(t, run(t, cache.New, m, o, history), run(t, harkctrl.NewCache, m, o, history))
}

func expectEqual(t *testing.T, stock, hark []any) {
	t.Helper()
	if !reflect.DeepEqual(stock, hark) {
		t.Fatalf("-stock +Hark:\n%.3000s",
			cmp.Diff(stock, hark, cmp.Exporter(func(reflect.Type) bool { return true })))
	}
}

func transforming(change func(client.Object)) cache.Options {
	return cache.Options{DefaultTransform: func(obj any) (any, error) {
		change(obj.(client.Object))
		return obj, nil
	}}
}

var (
	stripping       = cache.Options{DefaultTransform: cache.TransformStripManagedFields()}
	noAnnotations   = transforming(func(o client.Object) { o.SetAnnotations(map[string]string{}) })
	emptyFinalizers = transforming(func(o client.Object) { o.SetFinalizers([]string{}) })

	// A time with a monotonic clock has no flat form.
	stayingDecoded = transforming(func(o client.Object) { o.SetCreationTimestamp(metav1.NewTime(processStart)) })
)

// controller-runtime varies syncPeriod by a tenth, and each list begins it anew. So
// a step that waits for untilResync meets exactly one resync, provided that the last
// list is at most 40 minutes old. The other steps of a history take less than that.
const (
	syncPeriod  = time.Hour
	untilResync = 67 * time.Minute
)

func makeUndecodable(p *corev1.Pod) { p.Spec.Overhead["memory"] = resource.MustParse(undecodable) }

// steps are things that can happen to a cache. Each is tested on its own, and
// random histories combine them, so each must work in any state.
var steps = []struct {
	name string
	play func(w *world, pod string)
}{
	{"add", func(w *world, pod string) { w.send("ADDED", w.put(pod)) }},
	{"change", func(w *world, pod string) { w.send("MODIFIED", w.put(pod)) }},
	{"change, delete", func(w *world, pod string) {
		w.send("MODIFIED", w.put(pod))
		w.send("DELETED", w.remove(pod))
	}},
	{"no labels", func(w *world, pod string) {
		w.send("MODIFIED", w.put(pod, func(p *corev1.Pod) { p.Labels = nil }))
	}},
	{"deletion of an unknown pod", func(w *world, _ string) { w.send("DELETED", w.remove("unknown")) }},
	{"bookmark", func(w *world, _ string) { w.send("BOOKMARK", w.remove("")) }},
	{"429", func(w *world, _ string) {
		w.send("ERROR", &apierrors.NewTooManyRequests("busy", 1).ErrStatus)
	}},
	{"403", func(w *world, _ string) {
		w.locked(func() { w.forbidden = true })
		w.expire()
		w.locked(func() { w.forbidden = false })
	}},
	{"403 for longer than the resync period", func(w *world, _ string) {
		w.locked(func() { w.forbidden = true })
		w.expire()
		time.Sleep(untilResync)
		w.locked(func() { w.forbidden = false })
	}},
	{"resync, relist", func(w *world, _ string) {
		time.Sleep(untilResync)
		w.expire()
	}},
	{"unknown type of event", func(w *world, pod string) { w.send("REPLACED", w.put(pod)) }},
	{"cut connection", func(w *world, _ string) { w.currentWatch().CloseWithError(io.ErrUnexpectedEOF) }},
	{"end of the watch", func(w *world, _ string) { w.currentWatch().CloseWithError(io.EOF) }},
	{"broken connection", func(w *world, _ string) { w.currentWatch().CloseWithError(errors.New("broken")) }},
	{"half a frame", func(w *world, pod string) {
		_, _ = w.currentWatch().Write(w.frame("MODIFIED", w.put(pod))[:50])
		w.currentWatch().CloseWithError(io.EOF)
	}},
	{"relist, unchanged", func(w *world, _ string) { w.expire() }},
	{"relist, pod gone", func(w *world, pod string) {
		w.remove(pod)
		w.expire()
	}},
	{"relist, other UID", func(w *world, pod string) {
		w.put(pod, func(p *corev1.Pod) { p.UID = "other" })
		w.expire()
	}},
	{"relist, order", func(w *world, pod string) {
		w.remove(pod)
		w.put("b")
		w.put("c")
		w.put("d")
		w.expire()
	}},
	{"relist, same version", func(w *world, pod string) {
		w.put(pod, func(p *corev1.Pod) { p.ResourceVersion = "1" })
		w.expire()
	}},
	{"relist, half done", func(w *world, pod string) {
		w.put(pod)
		w.locked(func() { w.truncated = true })
		w.expire()
		w.locked(func() { w.truncated = false })
		w.expire()
	}},
	{"undecodable", func(w *world, pod string) {
		w.send("MODIFIED", w.put(pod, makeUndecodable))
		w.settle()
		w.send("MODIFIED", w.put(pod))
	}},
	{"late index", func(w *world, _ string) {
		w.index("size")
		w.list(client.MatchingFields{"color": "1", "size": "1"})
	}},
	{"late handler", func(w *world, _ string) {
		must.Get(w.informer.AddEventHandlerWithResyncPeriod(w.handler(fmt.Sprint(len(w.seen))), 0))
	}},
	{"late transform", func(w *world, _ string) { w.see(w.informer.SetTransform(nil)) }},
	{"change of a copy", func(w *world, pod string) {
		obj := w.get(pod)
		clear(obj.GetLabels())
		obj.SetGeneration(7)
	}},
	{"Get without a copy", func(w *world, pod string) { w.get(pod, client.UnsafeDisableDeepCopy) }},
	{"List without a copy", func(w *world, _ string) { w.list(client.UnsafeDisableDeepCopy) }},
	{"List by labels", func(w *world, _ string) {
		for _, text := range []string{"color=1", "color=0,size in (1,2)", "size!=1", "color,size=0", "other="} {
			selector := client.MatchingLabelsSelector{Selector: must.Get(labels.Parse(text))}
			w.list(selector)
			w.list(selector, client.InNamespace("n"))
			w.list(selector, client.InNamespace("m"))
		}

		w.list(client.MatchingLabels{"color": "not valid"})
		w.list(client.MatchingLabelsSelector{Selector: labels.Nothing()})
		w.list(client.MatchingLabels{"size": "1"}, client.MatchingFields{"color": "1"})
		w.list(client.MatchingLabels{"size": "1"}, client.MatchingFields{"color": "1"},
			client.InNamespace("n"), client.UnsafeDisableDeepCopy)
	}},
	{"Lists with a limit", func(w *world, _ string) {
		// Together they must reach every pod, whatever the order of each.
		reached := map[string]bool{}
		for range 200 {
			_, list := w.empty()
			utilruntime.Must(w.cache.List(w.t.Context(), list, client.InNamespace("n"), client.Limit(1)))
			for _, item := range must.Get(meta.ExtractList(list)) {
				reached[item.(client.Object).GetName()] = true
			}
		}
		w.see(reached)
	}},
	{"List with odd options", func(w *world, _ string) {
		w.list(client.MatchingFieldsSelector{Selector: fields.Everything()})
		w.list(client.MatchingFieldsSelector{Selector: fields.OneTermNotEqualSelector("color", "1")})
		w.list(client.MatchingFields{"unknown": "1"})
		w.list(client.MatchingFieldsSelector{
			Selector: fields.ParseSelectorOrDie("color=1,color==unstructured"),
		})
		w.list(client.MatchingFieldsSelector{Selector: fields.ParseSelectorOrDie("color=*v1.Pod,color==1")})
		w.list(client.Continue("1"))
		w.list(client.MatchingLabels{"color": "1"}, client.InNamespace("__all_namespaces"))
		w.list(client.MatchingLabels{"color": "1"}, client.InNamespace("n/1"))
	}},
	{"read of the store", func(w *world, pod string) {
		store, obj := w.informer.GetIndexer(), w.get(pod)
		w.see(store.Get(obj))
		w.seeAll(store.List(), nil)
		w.seeAll(store.Index("field:color", obj))
		w.seeAll(store.ByIndex(toolscache.NamespaceIndex, "n"))
	}},
}

// changeAndRelist frees the decoded objects between its steps.
func changeAndRelist(w *world) {
	w.freeDecoded()
	w.send("MODIFIED", w.put("a"))
	w.settle()
	w.put("b")
	w.expire()
	w.freeDecoded()
}

func TestCache_equalsStockInHardHistories(t *testing.T) {
	type history struct {
		options cache.Options
		play    func(*world)
	}
	histories := map[string]history{
		"same pointer": {play: func(w *world) {
			a := w.stored("a")
			w.freeDecoded()
			w.see(a == w.stored("a"))
		}},
		"write to the store": {play: func(w *world) { w.see(w.informer.GetStore().Update(w.get("a"))) }},
		"resync":             {cache.Options{SyncPeriod: new(syncPeriod)}, func(*world) { time.Sleep(untilResync) }},
		"timeout": {cache.Options{HTTPClient: &http.Client{Timeout: 10 * time.Minute}}, func(w *world) {
			w.send("MODIFIED", w.put("a"))
			time.Sleep(10 * time.Minute)
		}},
		"selection": {cache.Options{
			DefaultNamespaces:           map[string]cache.Config{"n": {}},
			DefaultEnableWatchBookmarks: new(false),
			ReaderFailOnMissingInformer: true,
			DefaultLabelSelector:        must.Get(labels.Parse("color")),
			DefaultFieldSelector:        fields.OneTermEqualSelector("spec.nodeName", ""),
		}, changeAndRelist},
		"indexes of labels": {play: func(w *world) {
			// A small cache builds no index of labels, so this needs many pods.
			for n := range 70 {
				w.send("ADDED", w.put(fmt.Sprint("p", n)))
			}

			for _, step := range steps {
				if step.name == "List by labels" {
					w.settle()
					step.play(w, "a")
					changeAndRelist(w)
					step.play(w, "a")
				}
			}
		}},
		"transform, managedFields": {stripping, changeAndRelist},
		"transform, empty map":     {noAnnotations, changeAndRelist},
		"transform, empty slice":   {emptyFinalizers, changeAndRelist},
		"transform, labels": {transforming(func(o client.Object) {
			o.SetLabels(map[string]string{})
		}), changeAndRelist},
		"transform, kind": {transforming(func(o client.Object) {
			o.GetObjectKind().SetGroupVersionKind(podKind)
		}), changeAndRelist},
		"transform, no version": {transforming(func(o client.Object) {
			o.SetResourceVersion("")
		}), changeAndRelist},
		"transform, nanoseconds": {transforming(func(o client.Object) {
			o.SetCreationTimestamp(metav1.Unix(1, 1))
		}), changeAndRelist},
		"transform, other type": {cache.Options{DefaultTransform: func(obj any) (any, error) {
			return &corev1.Secret{ObjectMeta: meta.AsPartialObjectMetadata(obj.(client.Object)).ObjectMeta}, nil
		}}, changeAndRelist},
		"transform, error": {cache.Options{DefaultTransform: func(obj any) (any, error) {
			if obj.(client.Object).GetResourceVersion() == "2" {
				return nil, errors.New("refused")
			}
			return obj, nil
		}}, func(w *world) {
			w.send("MODIFIED", w.put("a"))
			w.settle()
			changeAndRelist(w)
		}},
	}

	for _, step := range steps {
		histories[step.name] = history{cache.Options{SyncPeriod: new(syncPeriod)}, func(w *world) {
			w.freeDecoded()
			step.play(w, "a")
			w.settle()
			w.freeDecoded()
		}}
	}

	for name, h := range histories {
		for _, m := range modesToTest() {
			t.Run(fmt.Sprint(name, m), func(t *testing.T) { compareWithStock(t, m, h.options, h.play) })
		}
	}
}

// By default, each of the 12 modes meets each of the 6 options six times.
var seeds = flag.Int("seeds", 432, "random histories to compare with the stock cache")

func TestCache_equalsStockInRandomHistories(t *testing.T) {
	options := []cache.Options{{}, {}, stayingDecoded, stripping, noAnnotations, emptyFinalizers}
	for seed := range randtest.Scaled(*seeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			o := options[seed/len(modes)%len(options)]
			o.SyncPeriod = new(syncPeriod)
			compareWithStock(t, modes[seed%len(modes)], o, func(w *world) {
				random := rand.New(rand.NewPCG(uint64(seed), 0))
				for range 8 {
					steps[random.IntN(len(steps))].play(w, string(rune('a'+random.IntN(4))))
					w.settle()
					if random.IntN(16) == 0 {
						w.freeDecoded()
					}
				}
			})
		})
	}
}

func TestCache_equalsStockWithABlockedHandler(t *testing.T) {
	compareWithStock(t, modes[0], cache.Options{}, func(w *world) {
		release := make(chan struct{})
		defer close(release)
		must.Get(w.informer.AddEventHandler(toolscache.FilteringResourceEventHandler{
			FilterFunc: func(any) bool { <-release; return true },
			Handler:    w.handler("blocked"),
		}))

		// These 80 MB exceed the backlog at which Hark's own API merges events.
		// Behind client-go's interface, the handler must still get each of them.
		for range 80 {
			w.send("MODIFIED", w.put("a", func(p *corev1.Pod) { p.Status.Message = strings.Repeat("x", 1e6) }))
		}
		w.send("ADDED", w.put("b"))
		w.send("DELETED", w.remove("b"))
		w.settle()
		w.freeDecoded()
	})
}

// untilIdle is the time after which an object that was read without a copy may be freed.
const untilIdle = 3 * time.Minute

// keepsDecoded reports whether the cache keeps the pod "a" decoded. To find
// out, it changes the shared object: the change is lost if that object is
// freed.
func keepsDecoded(w *world) bool {
	w.stored("a").SetGeneration(7)
	time.Sleep(untilIdle)
	heaptest.Collect()
	return w.stored("a").GetGeneration() == 7
}

func TestCache_freesDecodedObjects(t *testing.T) {
	for _, m := range modes {
		for n, o := range []cache.Options{
			{},
			stripping,
			noAnnotations,
			{NewInformer: clientgo.NewSharedIndexInformer},
			filtering(clientgo.NewSharedIndexInformer),
		} {
			run(t, harkctrl.NewCache, m, o, func(w *world) {
				if keepsDecoded(w) {
					t.Errorf("%v, options %d: the pod stays decoded", m, n)
				}
			})
		}
	}
}

// filtering returns options with a NewInformer that drops the events of the pod "b".
func filtering(
	create func(
		toolscache.ListerWatcher, runtime.Object, time.Duration, toolscache.Indexers,
	) toolscache.SharedIndexInformer,
) cache.Options {
	return cache.Options{NewInformer: func(
		lw toolscache.ListerWatcher, example runtime.Object, resync time.Duration, x toolscache.Indexers,
	) toolscache.SharedIndexInformer {
		inner := toolscache.ToListerWatcherWithContext(lw)
		filtered := &toolscache.ListWatch{ListWithContextFunc: inner.ListWithContext}
		filtered.WatchFuncWithContext = func(
			ctx context.Context, o metav1.ListOptions,
		) (watch.Interface, error) {
			events, err := inner.WatchWithContext(ctx, o)
			if err != nil {
				return nil, err
			}
			return watch.Filter(events, func(e watch.Event) (watch.Event, bool) {
				obj, ok := e.Object.(client.Object)
				return e, ok && obj.GetName() != "b"
			}), nil
		}

		return create(filtered, example, resync, x)
	}}
}

func TestNewInformer_doesNotBypassTheUsersListerWatcher(t *testing.T) {
	history := func(w *world) {
		w.send("ADDED", w.put("b"))
		w.send("ADDED", w.put("c"))
	}
	for _, m := range modes {
		expectEqual(t,
			run(t, cache.New, m, filtering(toolscache.NewSharedIndexInformer), history),
			run(t, harkctrl.NewCache, m, filtering(clientgo.NewSharedIndexInformer), history))
	}
}

var processStart = time.Now()

func TestCache_logsOnceWhyAKindStaysDecoded(t *testing.T) {
	// expect wants one line that names the reason and the kind, or no line if
	// reason is empty.
	expect := func(name, reason string, o cache.Options, history func(*world)) {
		logged.lines = nil
		run(t, harkctrl.NewCache, modes[0], o, history)
		if got := logged.lines; len(got) != min(1, len(reason)) ||
			reason != "" &&
				(!strings.Contains(got[0], reason) || !strings.Contains(strings.ToLower(got[0]), "pod")) {
			t.Errorf("%s: logged %q, want the reason %q", name, got, reason)
		}
	}

	expect("default", "", cache.Options{}, changeAndRelist)
	expect("own informer", "NewInformer",
		cache.Options{NewInformer: toolscache.NewSharedIndexInformer}, changeAndRelist)
	expect("transform", "cannot be copied", stayingDecoded, changeAndRelist)
}

func TestCache_readsWithAndWithoutACopyAtOnce(t *testing.T) {
	servePods(1).run(t, harkctrl.NewCache, cache.Options{}, func(ctx context.Context, c cache.Cache) {
		var want corev1.PodList
		utilruntime.Must(c.List(ctx, &want))

		var readers sync.WaitGroup
		for reader := range 4 {
			noCopy := client.UnsafeDisableDeepCopyOption(reader%2 == 0)
			readers.Go(func() {
				for _, pod := range want.Items {
					var got corev1.Pod
					var found corev1.PodList
					utilruntime.Must(c.Get(ctx, client.ObjectKeyFromObject(&pod), &got, noCopy))
					utilruntime.Must(c.List(ctx, &found, client.MatchingLabels(pod.Labels), noCopy))
					if len(found.Items) != 1 || got.UID != pod.UID || !reflect.DeepEqual(got, found.Items[0]) {
						t.Errorf("%s: Get returns %s, and List %d pods", pod.Name, got.Name, len(found.Items))
						return
					}
				}
			})
		}
		readers.Wait()
	})
}

func TestCache_equalsStockForEachPlaceOfUnsafeDisableDeepCopy(t *testing.T) {
	values := []*bool{nil, new(false), new(true)}

	// n counts through all combinations of 3 defaults, 3 values for the kind, 4
	// DefaultNamespaces, and 5 cases of ByObject, of which the last is none.
	for n := range 3 * 3 * 4 * 5 {
		namespaces := []map[string]cache.Config{nil}
		for _, v := range values {
			namespaces = append(namespaces, map[string]cache.Config{"n": {UnsafeDisableDeepCopy: v}})
		}
		o := cache.Options{DefaultUnsafeDisableDeepCopy: values[n%3], DefaultNamespaces: namespaces[n/9%4]}
		if own := n / 36; own < len(namespaces) {
			o.ByObject = map[client.Object]cache.ByObject{
				&corev1.Pod{}: {UnsafeDisableDeepCopy: values[n/3%3], Namespaces: namespaces[own]},
			}
		}

		compareWithStock(t, modes[0], o, func(*world) {})
	}
}

func TestCache_letsTheMutationDetectorWork(t *testing.T) {
	// client-go looks for its variable only when the process starts.
	const variable = "HARK_TEST_DETECTOR_CHILD"
	if os.Getenv(variable) != "" {
		run(t, harkctrl.NewCache, modes[0], cache.Options{}, func(w *world) {
			fmt.Println("mutating")
			w.stored("a").SetGeneration(7)
		})
		return
	}

	child := exec.Command(os.Args[0], "-test.run="+t.Name())
	child.Env = append(os.Environ(), variable+"=true", "KUBE_CACHE_MUTATION_DETECTOR=true")
	out, _ := child.CombinedOutput()
	if _, after, _ := strings.Cut(string(out), "mutating"); !strings.Contains(after, "cache *v1.Pod modified") {
		t.Errorf("the detector has not reported the write:\n%s", out)
	}
}

// A new option or method may need a change of harkctrl's reader. Check that, and then add its name here.
func TestCache_knowsAllOptionsAndMethods(t *testing.T) {
	const common = " Transform UnsafeDisableDeepCopy EnableWatchBookmarks SyncPeriod"
	for typ, known := range map[reflect.Type]string{
		reflect.TypeFor[cache.Options](): `HTTPClient Scheme Mapper SyncPeriod ReaderFailOnMissingInformer DefaultNamespaces DefaultLabelSelector
			DefaultFieldSelector DefaultTransform DefaultWatchErrorHandler DefaultUnsafeDisableDeepCopy DefaultEnableWatchBookmarks ByObject NewInformer`,
		reflect.TypeFor[cache.ByObject]():    "Namespaces Label Field" + common,
		reflect.TypeFor[cache.Config]():      "LabelSelector FieldSelector" + common,
		reflect.TypeFor[client.GetOptions](): "Raw UnsafeDisableDeepCopy DisableReadYourWritesConsistency",
		reflect.TypeFor[client.ListOptions](): "Raw UnsafeDisableDeepCopy DisableReadYourWritesConsistency " +
			"LabelSelector FieldSelector Namespace Limit Continue",
		reflect.TypeFor[cache.Cache](): "Get List GetInformer GetInformerForKind RemoveInformer " +
			"Start WaitForCacheSync IndexField",
	} {
		check := func(name string) {
			if !slices.Contains(strings.Fields(known), name) {
				t.Errorf("%v.%s is new", typ, name)
			}
		}

		if typ.Kind() == reflect.Struct {
			for field := range typ.Fields() {
				check(field.Name)
			}
		}
		for method := range typ.Methods() {
			check(method.Name)
		}
	}
}
