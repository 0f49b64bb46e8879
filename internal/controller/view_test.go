package controller_test

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// placed is a view of pods, with K as their type.
type placed[K any] struct {
	kube.View[K]
	Metadata struct {
		Name string `json:"name"`
	} `json:"metadata"`
	Status struct {
		PodIP string `json:"podIP"`
	} `json:"status"`
}

type address = placed[corev1.Pod]

var podGVK = corev1.SchemeGroupVersion.WithKind("Pod")

// changePod changes a pod, with its status, and waits for the reconciles.
func changePod(t *testing.T, w rig.Rig, name string, change func(*corev1.Pod)) {
	t.Helper()
	pod := rig.LargePod(name)
	rig.Must(t, w.Change(t.Context(), pod, func() { change(pod) }))
	rig.Must(t, w.ChangeStatus(t.Context(), pod, func() { change(pod) }))
	rig.Settle(time.Second)
}

func setIP(ip string) func(*corev1.Pod) { return func(p *corev1.Pod) { p.Status.PodIP = ip } }

func setApp(app string) func(*corev1.Pod) {
	return func(p *corev1.Pod) { p.Labels = map[string]string{"app": app} }
}

func TestView_wakesAKeyOnlyIfItChanges(t *testing.T) {
	t.Run("protobuf", checkPrimaryView[corev1.Pod])
	t.Run("JSON", checkPrimaryView[unstructured.Unstructured])
}

func checkPrimaryView[K any](t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.LargePod("a")))

		var seen rig.Lines
		c := hark.New(w.Manager(), hark.Options[placed[K]]{
			GVK: podGVK,
			Indexes: []hark.Index{hark.IndexField("ip", func(p *placed[K]) []string {
				return []string{p.Status.PodIP}
			})},
			Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, p *placed[K]) (hark.Result, error) {
				if p == nil {
					seen.Add("gone")
					return hark.Result{}, nil
				}

				seen.Add(p.Metadata.Name + p.Status.PodIP)
				shared, _ := hark.GetReadOnly[placed[K]](ctx, c, k)
				if found, err := hark.ListReadOnly[placed[K]](
					ctx, c, hark.MatchingField("ip", p.Status.PodIP),
				); len(found) != 1 || found[0] != shared {
					t.Errorf("the index finds %v, %v; want the shared value", found, err)
				}
				return hark.Result{}, nil
			},
		})

		rig.Start(t, c)
		rig.Settle(time.Second)
		seen.Want(t, "a")

		changePod(t, w, "a", setApp("web"))
		seen.Want(t, "")
		if found := rig.List[placed[K]](
			t, c.Cache(), hark.MatchingLabels(map[string]string{"app": "web"}),
		); len(found) != 1 {
			t.Errorf("the label finds %d pods; want one", len(found))
		}

		changePod(t, w, "a", setIP("10.0.0.1"))
		seen.Want(t, "a10.0.0.1")
		if status := opaque.Unwrap(c).Status().Informers[0]; status.Bytes > 500 ||
			!strings.Contains(status.Name, "view") {
			t.Errorf("%s keeps %d bytes; want only the view", status.Name, status.Bytes)
		}

		rig.Must(t, w.Drop(rig.LargePod("a")))
		rig.Settle(time.Second)
		seen.Want(t, "gone")
	})
}

func TestView_wakesTheReadersOfAListThatAnObjectEntersOrLeaves(t *testing.T) {
	for name, watch := range map[string]hark.Watch{
		"kept":      hark.Reads[address](),
		"on demand": hark.Reads[address]().OnDemand(),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				rig.Must(t, errors.Join(
					w.Create(t.Context(), rig.LargePod("p")),
					w.Create(t.Context(), rig.ConfigMap("web")),
				))

				var seen rig.Lines
				rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
					Watches: []hark.Watch{watch},
					Reconcile: func(
						_ context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
					) (hark.Result, error) {
						line := k.Name
						for _, p := range rig.List[address](
							t, c, hark.MatchingLabels(map[string]string{"app": k.Name}),
						) {
							line += "+" + p.Metadata.Name + p.Status.PodIP
						}
						seen.Add(line)
						return hark.Result{}, nil
					},
				}))
				rig.Settle(time.Second)
				seen.Want(t, "web")

				changePod(t, w, "p", setApp("web"))
				seen.Want(t, "web+p")

				// The watch of a kind that is read on demand cannot compare views.
				if name == "kept" {
					changePod(t, w, "p", func(p *corev1.Pod) { p.Labels["other"] = "x" })
					seen.Want(t, "")
				}

				changePod(t, w, "p", setIP("10.0.0.1"))
				seen.Want(t, "web+p10.0.0.1")

				changePod(t, w, "p", setApp("db"))
				seen.Want(t, "web")
			})
		})
	}
}

func TestView_wakesBothOwnersOfAnObjectThatIsAdopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		a, b := rig.ConfigMap("a"), rig.ConfigMap("b")
		rig.Must(t, errors.Join(
			w.Create(t.Context(), a),
			w.Create(t.Context(), b),
			w.Create(t.Context(), rig.LargePod("p")),
		))

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Workers: 1,
			Watches: []hark.Watch{hark.Owns[address]()},
			Reconcile: func(
				_ context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add(fmt.Sprint(k.Name, len(rig.List[address](t, c, hark.ControlledBy(m)))))
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Second)
		seen = rig.Lines{}

		giveTo := func(owner *corev1.ConfigMap) func(*corev1.Pod) {
			return func(p *corev1.Pod) {
				p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, configMapGVK)}
			}
		}

		changePod(t, w, "p", giveTo(a))
		seen.Want(t, "a1")

		changePod(t, w, "p", setApp("web"))
		seen.Want(t, "")

		changePod(t, w, "p", giveTo(b))
		seen.Want(t, "a0, b1")
	})
}

func TestView_showsOwnWritesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		f := informer.NewFactory(w.Client, informer.Options{Logger: rig.Quiet})
		pods, err := informer.For[address](t.Context(), f)
		rig.Must(t, err)

		var seen rig.Lines
		_, err = pods.AddHandler(informer.Handler[address]{
			OnUpdate: func(old, new *address) { seen.Add(old.Status.PodIP + ">" + new.Status.PodIP) },
		})
		rig.Must(t, err)

		w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
		rig.Start(t, f)
		rig.Must(t, f.WaitSync(t.Context()))

		api := w.Clientset().CoreV1().Pods("default")
		_, err = api.Create(t.Context(), rig.LargePod("a"), metav1.CreateOptions{})
		rig.Must(t, err)
		for _, patch := range []string{`{"status":{"podIP":"10.0.0.1"}}`, `{"status":{"message":"unseen"}}`} {
			_, err = api.Patch(
				t.Context(), "a", types.MergePatchType, []byte(patch), metav1.PatchOptions{}, "status")
			rig.Must(t, err)
		}

		first, err := pods.GetReadOnly(t.Context(), defaultA)
		rig.Must(t, err)
		if second, _ := pods.GetReadOnly(t.Context(), defaultA); first.Status.PodIP != "10.0.0.1" ||
			first != second {
			t.Errorf("GetReadOnly returns %+v, and then %+v; want the written address, shared", first, second)
		}

		// Of the two patches, the handler gets only the one that changes the view.
		rig.Settle(5 * time.Minute)
		seen.Want(t, ">10.0.0.1")
	})
}

func TestView_getsItsFinalizerAndItsCleanUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var seen rig.Lines
		note := func(what string) hark.Reconcile[address] {
			return func(_ context.Context, _ *hark.Cache, _ hark.Key, p *address) (hark.Result, error) {
				seen.Add(what + ":" + p.Metadata.Name)
				return hark.Result{}, nil
			}
		}
		rig.Start(t, hark.New(w.Manager(), hark.Options[address]{
			LabelSelector: "app=web",
			Finalizer:     hark.Finalizer[address]{Name: "example.com/dns", Cleanup: note("cleanup")},
			Reconcile:     note("reconcile"),
		}))

		for _, name := range []string{"stays", "leaves"} {
			rig.Must(t, w.Create(t.Context(), rig.LargePod(name)))
			changePod(t, w, name, setApp("web"))
			seen.DropRepeats()
			seen.Want(t, "reconcile:"+name)
		}

		changePod(t, w, "leaves", setApp("db"))
		for name, want := range map[string]string{"stays": "cleanup:stays", "leaves": ""} {
			rig.Must(t, w.Delete(t.Context(), rig.LargePod(name)))
			rig.Settle(time.Second)
			seen.Want(t, want)
		}
	})
}

func TestView_withAWrongFieldFailsAtTheStart(t *testing.T) {
	t.Run("by the Go type", checkWrongView[corev1.Pod])
	t.Run("by the schema", checkWrongView[unstructured.Unstructured])
}

type misspelled[K any] struct {
	kube.View[K]
	Status struct {
		PodIP string `json:"podIp"`
	} `json:"status"`
}

func checkWrongView[K any](t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		watch := hark.Reads[misspelled[K]]().OfKind(podGVK)
		controllerErr := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{watch},
		}).Run(t.Context())
		_, informerErr := informer.Select[misspelled[K]](
			t.Context(), informer.NewFactory(w.Client, informer.Options{}), podGVK, informer.SelectOptions{})

		for _, err := range []error{controllerErr, informerErr} {
			if err == nil ||
				!strings.Contains(err.Error(),
					`there is no field status.podIp: give it the tag `+"`json:\"podIP\"`") {
				t.Errorf("got %v; want the name of the field", err)
			}
		}
	})
}

func TestView_failsAtTheStartIfItsInformerCannotFillIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := informer.NewFactory(rig.New(t).Client, informer.Options{})
		_, err := informer.Select[address](t.Context(), f, configMapGVK, informer.SelectOptions{})
		if err == nil || !strings.Contains(err.Error(), "Kind=ConfigMap") {
			t.Errorf("Select: %v; want an error that names the kind", err)
		}
	})
}

// A relist finds the same view with a new version, so a field may have changed
// and changed back. If the first change was the work of a reconcile, that
// reconcile must be repeated.
func TestView_wakesAKeyIfAListMayHideAChangeAndItsUndoing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, errors.Join(
			w.Create(t.Context(), rig.LargePod("changed")),
			w.Create(t.Context(), rig.LargePod("untouched")),
		))

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[address]{
			Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, _ *address) (hark.Result, error) {
				seen.Add(k.Name)
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Minute)
		seen.Want(t, "changed, untouched")

		// The watch misses both changes, and the compaction forces a relist.
		lift := w.Inject(harktest.Fault{Resource: "pods", Refuse: true})
		w.CloseWatches()
		changePod(t, w, "changed", setIP("10.0.0.1"))
		changePod(t, w, "changed", setIP(""))
		w.Compact()
		lift()
		rig.Settle(time.Minute)
		seen.Want(t, "changed")
	})
}

// ofItself names itself as its kind.
type ofItself struct{ kube.View[ofItself] }

func TestView_failsAtTheStartUnlessItEmbedsOneViewOfAKind(t *testing.T) {
	type named struct{ View kube.View[corev1.Pod] }
	type bare struct{ kube.View[corev1.Pod] }
	type twice struct {
		address
		bare
	}

	t.Run("a named field", failsAtTheStart[named]("embed kube.View"))
	t.Run("two views", failsAtTheStart[twice]("embed kube.View"))
	t.Run("a view of itself", failsAtTheStart[ofItself]("is a view itself"))
}

func failsAtTheStart[T any](want string) func(*testing.T) {
	return func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := informer.NewFactory(rig.New(t).Client, informer.Options{})
			if _, err := informer.Select[T](t.Context(), f, podGVK, informer.SelectOptions{}); err == nil ||
				!strings.Contains(err.Error(), want) {
				t.Errorf("Select: %v; want %q", err, want)
			}
		})
	}
}

func TestGenerationChanged_readsTheGenerationOfAView(t *testing.T) {
	type progress struct {
		kube.View[appsv1.Deployment]
		Meta struct {
			Number int64 `json:"generation"`
		} `json:"metadata"`
	}
	at := func(generation int64) *progress {
		p := new(progress)
		p.Meta.Number = generation
		return p
	}

	if hark.GenerationChanged(at(1), at(1)) ||
		!hark.GenerationChanged(at(1), at(2)) ||
		!hark.GenerationChanged(at(0), at(0)) {
		t.Error("the filter does not follow the generation")
	}

	defer func() {
		if reason := fmt.Sprint(recover()); !strings.Contains(reason, "metadata.generation") {
			t.Errorf("for a view without a generation the panic is %q; want the name of the field", reason)
		}
	}()
	hark.GenerationChanged(new(address), new(address))
}

// scheduled is a view of pods with the field of a selector.
type scheduled[K any] struct {
	kube.View[K]
	Spec struct {
		NodeName string `json:"nodeName"`
	} `json:"spec"`
	Status struct {
		PodIP string `json:"podIP"`
	} `json:"status"`
}

func TestView_wakesNoOwnerOfAnObjectOutsideOfTheFieldSelector(t *testing.T) {
	t.Run("protobuf", checkOwnsBesideReads[corev1.Pod])
	t.Run("JSON", checkOwnsBesideReads[unstructured.Unstructured])
}

func checkOwnsBesideReads[K any](t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		owner := rig.ConfigMap("a")
		rig.Must(t, w.Create(t.Context(), owner))
		for _, node := range []string{"here", "there"} {
			pod := rig.LargePod(node)
			pod.Spec.NodeName = node
			pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, configMapGVK)}
			rig.Must(t, w.Create(t.Context(), pod))
		}

		owns := hark.Owns[scheduled[K]]().OfKind(podGVK).WithFieldSelector("spec.nodeName=here")
		reads := hark.Reads[scheduled[K]]().OfKind(podGVK)
		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{owns, reads},
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add(k.Name)
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Second)
		seen.DropRepeats()
		seen.Want(t, "a")

		changePod(t, w, "there", setIP("10.0.0.1"))
		seen.Want(t, "")

		changePod(t, w, "here", setIP("10.0.0.2"))
		seen.DropRepeats()
		seen.Want(t, "a")
	})
}

// counted is a custom resource that counts how often each of its versions is decoded.
type counted struct {
	metav1.ObjectMeta `json:"metadata"`
	Size              int `json:"size"`
}

var decodesBySize [3]atomic.Int32

func (c *counted) UnmarshalJSON(raw []byte) error {
	type plain counted
	err := json.Unmarshal(raw, (*plain)(c))
	decodesBySize[c.Size].Add(1)
	return err
}

func TestReconcile_getsTheObjectThatIndexFilterAndMappingHaveDecoded(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection may free a result that nobody holds
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		gvk := schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Counted"}
		rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: gvk}))

		put := func(size int) {
			object := &unstructured.Unstructured{Object: map[string]any{"size": int64(size)}}
			object.SetGroupVersionKind(gvk)
			object.SetNamespace("default")
			object.SetName("a")
			object.SetUID("a")
			decodesBySize[size].Store(0)
			rig.Must(t, w.Put(object))
			rig.Settle(time.Minute)
		}

		others := rig.Watches(func(*hark.Cache, *counted) []hark.Key { return nil }).OfKind(gvk)
		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[counted]{
			GVK:     gvk,
			Queue:   hark.QueueOptions{Debounce: time.Second},
			Watches: []hark.Watch{others},
			Indexes: []hark.Index{hark.IndexField("size", func(c *counted) []string {
				return []string{fmt.Sprint(c.Size)}
			})},
			Filter: func(old, new *counted) bool {
				seen.Add(fmt.Sprint(old.Size, ">", new.Size))
				return true
			},
			Reconcile: func(
				_ context.Context, c *hark.Cache, k hark.Key, object *counted,
			) (hark.Result, error) {
				seen.Add(fmt.Sprint("decodes:", decodesBySize[object.Size].Load()))
				object.Size = -1 // no other reader may see this
				return hark.Result{}, nil
			},
		}))
		synctest.Wait() // an object that arrives during the start may be reconciled twice

		put(1)
		seen.Want(t, "decodes:1")

		put(2)
		seen.Want(t, "1>2, decodes:1")
	})
}
