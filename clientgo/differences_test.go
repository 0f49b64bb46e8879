package clientgo_test

// These tests show what clientgo.ReadYourWrites changes, how changes to cached
// objects are lost, and that each remedy in the guides works.

import (
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// Seeing your write does not mean that the cache has earlier changes of other
// objects. By default it does, because only the watch fills the cache.
func TestOrder_aMarkerOvertakesEarlierChanges(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		startWithLateWatches(w)
		rig.Must(w, w.Server.Create(w.Context(), contract.Object("earlier=1")))

		contract.Expect(w, w.ByChoice("[earlier=1 marker=1]", "[marker=1]"), listAfterMarker(w))
		rig.WantEqual(w.T, hasHarksInformer(w), w.IsHark)
	})
}

// The response to a patch brings a child that names a new parent, while that
// parent is still on its way.
func TestOrder_aLivingChildLooksLikeAnOrphan(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		w.Put("old=", "child=old") // the label v names the parent
		startWithLateWatches(w)
		api, lister := w.Client.CoreV1().ConfigMaps("default"), w.Lister.ConfigMaps("default")

		// A user moves the child to a new parent, and then the controller patches it.
		rig.Must(w, w.Server.Create(w.Context(), contract.Object("new=")))
		rig.Must(w, w.Server.Update(w.Context(), contract.Object("child=new")))
		patch := []byte(`{"data":{"checked":"yes"}}`)
		_, err := api.Patch(w.Context(), "child", types.MergePatchType, patch, metav1.PatchOptions{})
		rig.Must(w, err)

		// The precondition does not help, because the cached child is up to date.
		child, err := lister.Get("child")
		rig.Must(w, err)
		if _, err := lister.Get(child.Labels["v"]); apierrors.IsNotFound(err) {
			ifUnchanged := metav1.NewRVDeletionPrecondition(child.ResourceVersion)
			rig.Must(w, api.Delete(w.Context(), "child", *ifUnchanged))
		}

		want := w.ByChoice("<nil>", `configmaps "child" not found`)
		contract.Expect(w, want, w.Server.Get(w.Context(), contract.Object("child")))
	})
}

// The client that is passed to Use decides for its kind. Here ConfigMaps keep
// their order, while Secrets show writes at once.
func TestOrder_isKeptForAKindWithAClientFromTheOriginalConfig(t *testing.T) {
	for _, way := range []contract.Implementation{contract.Hark, contract.HarkByWrap} {
		synctest.Test(t, func(t *testing.T) {
			w := contract.NewWorld(t, contract.WithOwnWrites[0], way)
			plain := kubernetes.NewForConfigOrDie(w.Server.Config())
			w.Factory = informers.NewSharedInformerFactory(w.Client, 0)
			if w.IsByWrap {
				w.Factory = harkinformers.Wrap(w.Factory)
			}
			kinds := w.Factory.Core().V1()
			w.Lister = clientgo.Use(kinds.ConfigMaps(), plain.CoreV1().ConfigMaps).Lister()
			clientgo.Use(kinds.Secrets(), w.Client.CoreV1().Secrets)
			startWithLateWatches(w)

			rig.Must(t, w.Server.Create(t.Context(), contract.Object("earlier=1")))
			contract.Expect(t, "[earlier=1 marker=1]", listAfterMarker(w))
			contract.Expect(t, "true", hasHarksInformer(w))

			secret := &corev1.Secret{Name: "a"}
			_, err := w.Client.CoreV1().Secrets("default").
				Create(t.Context(), secret, metav1.CreateOptions{})
			rig.Must(t, err)
			contract.Expect(t, "[default/a]", kinds.Secrets().Informer().GetStore().ListKeys())
		})
	}
}

// A program creates a Secret and then a ConfigMap. Once it sees the ConfigMap, it
// expects the Secret. The remedy is to port both kinds.
func TestOrder_aKindThatIsNotPortedIsOvertaken(t *testing.T) {
	for _, portsSecrets := range []bool{false, true} {
		contract.OnBoth(t, contract.Servers, func(w *contract.World) {
			api := w.Client.CoreV1()
			if w.IsHark && portsSecrets {
				clientgo.Use(w.Factory.Core().V1().Secrets(), api.Secrets)
			}
			secrets := w.Factory.Core().V1().Secrets().Informer().GetStore()
			startWithLateWatches(w)

			secret := &corev1.Secret{Name: "a"}
			_, err := api.Secrets("default").Create(w.Context(), secret, metav1.CreateOptions{})
			rig.Must(w, err)
			contract.Expect(w, "[marker=1]", listAfterMarker(w))

			want := "[default/a]"
			if !portsSecrets {
				want = w.ByChoice(want, "[]")
			}
			contract.Expect(w, want, secrets.ListKeys())
		})
	}
}

// The remedy is to make all clients from one result of ReadYourWrites.
func TestOrder_aClientFromAnotherConfigIsOvertaken(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		startWithLateWatches(w)
		for name, clientset := range map[string]kubernetes.Interface{
			"same":      kubernetes.NewForConfigOrDie(w.Config),
			"unwrapped": kubernetes.NewForConfigOrDie(w.Server.Config()),
			"separate":  kubernetes.NewForConfigOrDie(clientgo.ReadYourWrites(w.Server.Config())),
		} {
			_, err := clientset.CoreV1().ConfigMaps("default").
				Create(w.Context(), contract.Object(name+"=1"), metav1.CreateOptions{})
			rig.Must(w, err)
		}

		want := w.ByChoice("[marker=1 same=1 separate=1 unwrapped=1]", "[marker=1 same=1]")
		contract.Expect(w, want, listAfterMarker(w))
	})
}

// The remedy is to delete the objects one by one.
func TestOrder_deleteCollectionIsOvertaken(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		w.Put("single=1", "collective=1")
		startWithLateWatches(w)
		w.Delete("single")
		rig.Must(w, w.Client.CoreV1().ConfigMaps("default").
			DeleteCollection(w.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))

		want := w.ByChoice("[marker=1]", "[collective=1 marker=1]")
		contract.Expect(w, want, listAfterMarker(w))
	})
}

// A change lives only in the decoded object. It is visible while somebody holds
// that object, and is gone after the next garbage collection.
func TestMutation_ofAHandlerIsLost(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		held := make(chan any, 1)
		w.Put("a=")
		w.Add(cache.ResourceEventHandlerFuncs{AddFunc: func(object any) {
			setDefault(object)
			held <- object
		}})
		w.Start()
		contract.Expect(w, "[a=default]", w.Cached())

		<-held
		heaptest.Collect()
		contract.Expect(w, w.Differs("mutation", "[a=default]", "[a=]"), w.Cached())
	})
}

func TestMutation_ofATransformIsKept(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		w.Put("a=")
		defaultInTransform(w)
		heaptest.Collect()
		contract.Expect(w, "[a=default]", w.Cached())
	})
}

// The detector finds the mistakes within a second, and accepts the remedies.
func TestMutation_isFoundByTheDetector(t *testing.T) {
	for _, c := range []struct {
		name           string
		program        func(*contract.World)
		clientGo, hark string // whether the detector panics
	}{
		{"handler", defaultInHandler, "true", "true"},
		{"lister", defaultInListedObject, "true", "true"},
		{"transform", defaultInTransform, "false", "false"},
		{"copy", defaultInCopy, "false", "false"},

		// The detector watches an object for two to four minutes. On client-go they
		// begin with the object's event, and on Hark whenever it is decoded.
		{"lister after five minutes", func(w *contract.World) {
			w.Start()
			rig.Settle(5 * time.Minute)
			heaptest.Collect()
			setDefault(getA(w))
		}, "false", "true"},
	} {
		t.Run(c.name, func(t *testing.T) {
			backends := []contract.Backend{contract.Plain[0], contract.Fakes[0]}
			contract.OnBoth(t, backends, func(w *contract.World) {
				contract.Expect(w, w.Differs("mutation", c.clientGo, c.hark), contract.DetectorPanics(w.T, func() {
					w.Put("a=")
					c.program(w)
					rig.Settle(time.Second)
				}))
			})
		})
	}
}

// hasHarksInformer reports whether Hark caches the ConfigMaps, which is what saves
// the memory. It asks the factory, because World.Informer may be a typed wrapper.
func hasHarksInformer(w *contract.World) bool {
	_, ok := w.Factory.InformerFor(&corev1.ConfigMap{}, nil).(*dropin.SharedIndexInformer)
	return ok
}

func startWithLateWatches(w *contract.World) {
	w.Start()
	w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: 3 * time.Second})
}

// listAfterMarker creates an object, waits until the cache has it, and lists.
func listAfterMarker(w *contract.World) any {
	w.Put("marker=1")
	for range 10 {
		if _, err := w.Lister.ConfigMaps("default").Get("marker"); err == nil {
			break
		}
		rig.Settle(time.Second)
	}
	return contract.ShowAll(w.Lister.List(labels.Everything()))
}

func setDefault(object any) { object.(*corev1.ConfigMap).Labels["v"] = "default" }

func getA(w *contract.World) *corev1.ConfigMap {
	object, err := w.Lister.ConfigMaps("default").Get("a")
	rig.Must(w, err)
	return object
}

func defaultInHandler(w *contract.World) {
	w.Add(cache.ResourceEventHandlerFuncs{AddFunc: func(object any) {
		time.Sleep(time.Millisecond) // or the detector might be reading the map, as it does each second
		setDefault(object)
	}})
	w.Start()
}

func defaultInListedObject(w *contract.World) {
	w.Start()
	setDefault(getA(w))
}

func defaultInCopy(w *contract.World) {
	w.Start()
	setDefault(getA(w).DeepCopy())
}

func defaultInTransform(w *contract.World) {
	w.Build("", nil, informers.WithTransform(func(object any) (any, error) {
		setDefault(object)
		return object, nil
	}))
	w.Start()
}
