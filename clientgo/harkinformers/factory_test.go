package harkinformers_test

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1beta1 "k8s.io/api/networking/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/internal/testing/testenv"
)

// The tests of clientgo and internal/dropin check the informers of Wrap against
// client-go's: see contract.OnBoth. These tests are about the factory.

func TestMain(m *testing.M) {
	testenv.UnsetSettings()
	contract.CaptureLog()
	m.Run()
}

// harkInformer returns a factory's informer for a type, or nil if that is not Hark's.
func harkInformer(f informers.SharedInformerFactory, example runtime.Object) *dropin.SharedIndexInformer {
	informer, _ := f.InformerFor(example, nil).(*dropin.SharedIndexInformer)
	return informer
}

// onBoth runs a test with a server that has no streaming lists, once on client-go's
// factory and once on its wrapper. newFactory sets the World's factory.
func onBoth(t *testing.T, test func(w *contract.World, newFactory func(...informers.SharedInformerOption))) {
	for name, way := range map[string]contract.Implementation{"client-go": contract.ClientGo, "Wrap": contract.HarkByWrap} {
		contract.RunInBubble(t, name, func(t *testing.T) {
			w := contract.NewWorld(t, contract.Backend{IsOld: true}, way)
			test(w, func(options ...informers.SharedInformerOption) {
				w.Factory = informers.NewSharedInformerFactoryWithOptions(w.Client, 0, options...)
				if w.IsHark {
					w.Factory = harkinformers.Wrap(w.Factory)
				}
			})
		})
	}
}

func selecting(selector string) func(*metav1.ListOptions) {
	return func(o *metav1.ListOptions) { o.LabelSelector = selector }
}

func TestWrap_sendsTheRequestsOfTheFactoryForEachKind(t *testing.T) {
	requests := map[bool][]string{}
	onBoth(t, func(w *contract.World, newFactory func(...informers.SharedInformerOption)) {
		newFactory(informers.WithNamespace("kube-system"), informers.WithTweakListOptions(selecting("a=b")))
		for resource, example := range harkinformers.Kinds() {
			must.Get(w.Factory.ForResource(resource))
			if isHarks := harkInformer(w.Factory, example) != nil; isHarks != w.IsHark {
				w.Errorf("the informer of %s is Hark's: %t", resource, isHarks)
			}
		}
		w.Start()
		rig.Settle(time.Minute)

		var sent []string
		for _, r := range w.Server.Requests() {
			sent = append(sent, fmt.Sprint(r.Verb, " ", r.Path, " ", r.Query.Get("labelSelector")))
		}
		requests[w.IsHark] = slices.Compact(contract.Sorted(sent))
	})

	rig.WantEqual(t, slices.Contains(requests[true], "list /api/v1/namespaces/kube-system/pods a=b"), true)
	rig.WantEqual(t, requests[true], requests[false])
}

func TestWrap_leavesSecretsAndUnstableKindsToClientGo(t *testing.T) {
	f := harkinformers.Wrap(informers.NewSharedInformerFactory(nil, 0))
	f.Core().V1().Pods().TypedInformer()
	f.Core().V1().Secrets().Informer()
	f.Networking().V1beta1().Ingresses().Informer()
	must.Get(f.ForResource(corev1.SchemeGroupVersion.WithResource("componentstatuses")))

	for example, want := range map[runtime.Object]bool{
		&corev1.Pod{}: true, &corev1.Secret{}: false, &corev1.ComponentStatus{}: false, &networkingv1beta1.Ingress{}: false,
	} {
		if got := harkInformer(f, example) != nil; got != want {
			t.Errorf("the informer of %T is Hark's: %t; want %t", example, got, want)
		}
	}

	_, err := f.ForResource(corev1.SchemeGroupVersion.WithResource("nothings"))
	rig.WantError(t, err, "no informer found")
}

func TestWrap_letsTheFirstToAskForAKindWin(t *testing.T) {
	for name, narrow := range map[string]func(informers.SharedInformerFactory){
		"New": func(f informers.SharedInformerFactory) {
			coreinformers.New(f, "default", selecting("v=1")).ConfigMaps().Informer()
		},
		"InformerFor": func(f informers.SharedInformerFactory) {
			f.InformerFor(&corev1.ConfigMap{}, func(c kubernetes.Interface, _ time.Duration) cache.SharedIndexInformer {
				return coreinformers.NewFilteredConfigMapInformer(c, "default", 0, cache.Indexers{}, selecting("v=1"))
			})
		},
	} {
		for isFirst, want := range map[bool]string{true: "[a=1]", false: "[a=1 b=2 c=1]"} {
			t.Run(fmt.Sprint(name, "/first=", isFirst), func(t *testing.T) {
				onBoth(t, func(w *contract.World, newFactory func(...informers.SharedInformerOption)) {
					w.Put("a=1", "b=2", "kube-system/c=1")
					newFactory()
					if isFirst {
						narrow(w.Factory)
					}
					lister := w.Factory.Core().V1().ConfigMaps().Lister()
					narrow(w.Factory)
					w.Start()

					contract.Expect(w, want, contract.ShowAll(lister.List(labels.Everything())))
					rig.WantEqual(w.T, harkInformer(w.Factory, &corev1.ConfigMap{}) != nil, w.IsHark && !isFirst)
				})
			})
		}
	}
}

func TestListers_returnWhatThoseOfClientGoDo(t *testing.T) {
	onBoth(t, func(w *contract.World, newFactory func(...informers.SharedInformerOption)) {
		w.Put("a=1", "b=2", "kube-system/c=1")
		newFactory()
		typed := w.Factory.Core().V1().ConfigMaps().Lister()
		generic := must.Get(w.Factory.ForResource(contract.ConfigMaps)).Lister()
		w.Start()

		for text, want := range map[string]string{
			"":           "[a=1 b=2 c=1] [a=1 b=2]",
			"v=1":        "[a=1 c=1] [a=1]",
			"v in (2,3)": "[b=2] [b=2]",
			"v!=1":       "[b=2] [b=2]",
			"!v":         "[] []",
		} {
			s := must.Get(labels.Parse(text))
			contract.Expect(w, want, contract.ShowAll(typed.List(s)), contract.ShowAll(typed.ConfigMaps("default").List(s)))
			contract.Expect(w, want, contract.ShowAll(generic.List(s)), contract.ShowAll(generic.ByNamespace("default").List(s)))
		}

		_, err := typed.ConfigMaps("default").Get("c")
		contract.Expect(w, `true configmap "c" not found`, must.Get(typed.List(labels.Nothing())) == nil, err)
	})
}

func TestListers_decodeOnlyWhatMatches(t *testing.T) {
	selector := labels.SelectorFromSet(labels.Set{"v": "7"})

	// The server has stopped when the lists are measured, so nothing else allocates.
	var f informers.SharedInformerFactory
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.Plain[0], contract.HarkByWrap)
		for n := range 1000 {
			rig.Must(t, w.Server.Put(contract.Object(fmt.Sprint("o", n, "=", n))))
		}
		f = w.Factory
		w.Start()
	})

	typed := f.Core().V1().ConfigMaps().Lister()
	generic := must.Get(f.ForResource(contract.ConfigMaps)).Lister()
	allocated := func(list func() any) int {
		contract.Expect(t, "[o7=7]", list()) // the first list builds the index
		heaptest.Collect()
		return heaptest.Allocated(func() { list() })
	}

	const objectSize = 300 // less than that of a decoded ConfigMap
	for name, list := range map[string]func() any{
		"typed":                 func() any { return contract.ShowAll(typed.List(selector)) },
		"typed, in a namespace": func() any { return contract.ShowAll(typed.ConfigMaps("default").List(selector)) },
		"generic":               func() any { return contract.ShowAll(generic.List(selector)) },
		"generic, in a namespace": func() any {
			return contract.ShowAll(generic.ByNamespace("default").List(selector))
		},
	} {
		if got := allocated(list); got > 100*objectSize {
			t.Errorf("%s: a list of one in 1,000 objects allocates %d bytes", name, got)
		}
	}
}

// lateClientset has no groups until its field is set.
type lateClientset struct{ kubernetes.Interface }

func TestWrap_touchesNoClientBeforeTheStart(t *testing.T) {
	for _, client := range []kubernetes.Interface{nil, (*kubernetes.Clientset)(nil), new(lateClientset)} {
		configMaps := harkinformers.Wrap(informers.NewSharedInformerFactory(client, 0)).Core().V1().ConfigMaps()
		rig.Must(t, configMaps.Informer().GetIndexer().Add(contract.Object("a=1")))
		contract.Expect(t, "[a=1]", contract.ShowAll(configMaps.Lister().List(labels.Set{"v": "1"}.AsSelector())))
	}

	onBoth(t, func(w *contract.World, newFactory func(...informers.SharedInformerOption)) {
		w.Put("a=1")
		working, late := w.Client, new(lateClientset)
		w.Client = late
		newFactory()
		store := w.Factory.Core().V1().ConfigMaps().Informer().GetStore()

		late.Interface = working
		w.Start()
		contract.Expect(w, "[default/a]", store.ListKeys())
	})
}

// oneNamespace is a clientset that ignores the namespace that it is asked for.
type (
	oneNamespace     struct{ kubernetes.Interface }
	oneNamespaceCore struct{ typedcorev1.CoreV1Interface }
)

func (c oneNamespace) CoreV1() typedcorev1.CoreV1Interface {
	return oneNamespaceCore{c.Interface.CoreV1()}
}

func (c oneNamespaceCore) ConfigMaps(string) typedcorev1.ConfigMapInterface {
	return c.CoreV1Interface.ConfigMaps("default")
}

func TestWrap_keepsTheNamespaceThatAClientsetChooses(t *testing.T) {
	onBoth(t, func(w *contract.World, newFactory func(...informers.SharedInformerOption)) {
		w.Put("a=1", "kube-system/b=1")
		w.Client = oneNamespace{w.Client}
		newFactory()
		store := w.Factory.Core().V1().ConfigMaps().Informer().GetStore()
		w.Start()
		contract.Expect(w, "[default/a]", store.ListKeys())
	})
}

type countingLimiter struct {
	flowcontrol.RateLimiter
	waits atomic.Int32
}

func (l *countingLimiter) Wait(context.Context) error {
	l.waits.Add(1)
	return nil
}

type warningRecord struct{ contract.Record }

func (r *warningRecord) HandleWarningHeader(_ int, _, text string) { r.Add("%s", text) }

func TestWrap_keepsTheSettingsOfTheClient(t *testing.T) {
	onBoth(t, func(w *contract.World, newFactory func(...informers.SharedInformerOption)) {
		var lists contract.Record
		limiter, warnings := new(countingLimiter), new(warningRecord)

		config := w.Server.Config()
		config.Host += "/proxy"
		config.UserAgent = "mine"
		config.ContentType = runtime.ContentTypeJSON
		config.AcceptContentTypes = runtime.ContentTypeJSON
		config.Timeout = time.Minute
		config.RateLimiter = limiter
		config.WarningHandler = warnings
		config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			isList := !r.URL.Query().Has("watch")
			if isList {
				_, hasDeadline := r.Context().Deadline()
				lists.Add("%s %s %s %t", r.URL.Path, r.UserAgent(), r.Header.Get("Accept"), hasDeadline)
			}

			r = r.Clone(r.Context())
			r.URL.Path = strings.TrimPrefix(r.URL.Path, "/proxy")
			response, err := next.RoundTrip(r)
			if err == nil && isList {
				response.Header.Add("Warning", `299 - "deprecated"`)
			}
			return response, err
		}))
		w.Connect(config)
		newFactory(informers.WithNamespace("default"))
		informer := w.Factory.Core().V1().ConfigMaps().Informer()
		w.Start()

		contract.Expect(w, "[/proxy/api/v1/namespaces/default/configmaps mine application/json true]", lists.Take())
		contract.Expect(w, "true 1 [deprecated]", informer.HasSynced(), limiter.waits.Load(), warnings.Take())
	})
}

// A new field may be a setting that the second client needs too. Then add its name here.
func TestWrap_knowsAllFieldsOfARESTClient(t *testing.T) {
	var fields []string
	for field := range reflect.TypeFor[rest.RESTClient]().Fields() {
		fields = append(fields, field.Name)
	}
	contract.Expect(t, "[base versionedAPIPath content createBackoffMgr rateLimiter warningHandler Client]", fields)
}

func TestWrap_namesAnInformerAsUseDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var names []string
		for _, w := range []*contract.World{
			contract.NewWorld(t, contract.Plain[0], contract.Hark),
			contract.NewWorld(t, contract.Plain[0], contract.HarkByWrap),
		} {
			w.Build("default", nil)
			w.Start()
			names = append(names, harkInformer(w.Factory, &corev1.ConfigMap{}).Name())
		}
		rig.WantEqual(t, names[1], names[0])
		rig.WantEqual(t, names[1], `configmaps in namespace "default" (v1)`)
	})
}

func TestWrap_returnsAFactoryThatItCannotRead(t *testing.T) {
	contract.RunInOwnProcess(t, "and logs that once", func(t *testing.T) {
		w := contract.NewWorld(t, contract.Fakes[0], contract.HarkByWrap)

		// These fields must not be taken for client-go's.
		own := &struct {
			informers.SharedInformerFactory
			namespace        string
			tweakListOptions func(*metav1.ListOptions)
		}{w.Factory, "default", nil}
		for range 3 {
			rig.WantEqual(t, harkinformers.Wrap(own) == informers.SharedInformerFactory(own), true)
			rig.WantEqual(t, harkinformers.Wrap(w.Factory) == w.Factory, true)
		}
		contract.Expect(t, "1", w.Logged.TakeCount("Hark is not active"))
	})
}

func TestWrap_letsUseAddSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.WithOwnWrites[0], contract.HarkByWrap)
		w.Build("default", nil)
		api := w.Client.CoreV1()
		clientgo.Use(w.Factory.Core().V1().Secrets(), api.Secrets)

		w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Hour})
		w.Start()
		must.Get(api.Secrets("default").Create(t.Context(), &corev1.Secret{Name: "a"}, metav1.CreateOptions{}))
		contract.Expect(t, "[default/a]", w.Factory.Core().V1().Secrets().Informer().GetStore().ListKeys())
	})
}
