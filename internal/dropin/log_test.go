package dropin_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/features"
	featuretesting "k8s.io/client-go/features/testing"
	"k8s.io/client-go/kubernetes"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestInformer_logsThatItIsHarksAndWhetherItShowsWrites(t *testing.T) {
	for want, b := range map[string]contract.Backend{
		`"yes`:            {ReadsOwnWrites: true},
		`"no: its client`: {},
		`"no: it needs`:   contract.Fakes[0],
	} {
		synctest.Test(t, func(t *testing.T) {
			startAndExpectLog(contract.NewWorld(t, b, contract.Hark), want)
		})
	}
}

// client-go tells the user that a Reflector without streaming lists is wrong in
// production. That is not true of the one that Hark keeps for watch error handlers.
func TestNewSharedIndexInformer_logsNothingAboutItsDummyReflector(t *testing.T) {
	var text strings.Builder
	log := funcr.New(func(_, line string) { text.WriteString(line) }, funcr.Options{Verbosity: 2})
	defer klog.CaptureState().Restore()
	klog.SetLoggerWithOptions(log, klog.ContextualLogger(true))

	clientgo.NewSharedIndexInformer(&cache.ListWatch{}, &corev1.Pod{}, 0, nil)
	rig.WantEqual(t, strings.Count(text.String(), "doesn't support WatchList"), 0)
}

// startAndExpectLog checks how the value of readYourWrites begins.
func startAndExpectLog(w *contract.World, want string) {
	var lines contract.Record
	log := funcr.New(func(_, line string) { lines.Add("%s", line) }, funcr.Options{Verbosity: 2})
	go w.Informer.RunWithContext(klog.NewContext(w.Context(), log))
	rig.Settle(time.Hour)

	text := fmt.Sprint(lines.Take())
	contract.Expect(w, "1 1",
		strings.Count(text, "populated by Hark's informer"),
		strings.Count(text, `"readYourWrites"=`+want))
}

func TestInformer_leavesWritesToTheWatchIfItCannotEvaluateItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.WithOwnWrites[0], contract.Hark)
		w.Build("", func(o *metav1.ListOptions) {
			o.ShardSelector = "shardRange(object.metadata.uid, '0x0000000000000000', '0x8000000000000000')"
		})
		startAndExpectLog(w, `"no: only the server can evaluate the parameter shardSelector`)

		w.Server.Inject(harktest.Fault{EventDelay: time.Minute})
		w.Put("a=1")
		contract.Expect(w, "[]", w.Cached())
	})
}

func TestInformer_logsThatResponsesInCBORWaitForTheWatch(t *testing.T) {
	if features.FeatureGates().Enabled(features.ClientsAllowCBOR) {
		t.Fatal("client-go now allows CBOR by default, so package writes must learn to read it")
	}

	featuretesting.SetFeatureDuringTest(t, features.ClientsAllowCBOR, true)
	synctest.Test(t, func(t *testing.T) {
		startAndExpectLog(contract.NewWorld(t, contract.WithOwnWrites[0], contract.Hark), `"not for responses in CBOR`)
	})
}

func TestInformer_namesTheResourceInTheErrorOfAList(t *testing.T) {
	for _, clientType := range contract.ClientTypes {
		synctest.Test(t, func(t *testing.T) {
			w := contract.NewWorld(t, contract.Backend{ClientType: clientType}, contract.Hark)
			var errs contract.Record
			rig.Must(w, w.Informer.SetWatchErrorHandler(func(_ *cache.Reflector, err error) {
				isNamed := strings.Contains(strings.ToLower(err.Error()), "configmap")
				errs.Add("%t %t", isNamed, apierrors.IsNotFound(err))
			}))

			w.Server.Inject(harktest.Fault{Code: 404, Message: "not here"})
			w.Start()
			contract.Expect(w, "[true true]", errs.Take())
		})
	}
}

func TestInformer_logsEachEventOfTheWrongType(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.Fakes[0], contract.Hark)
		watcher := watch.NewFake()
		w.Fake.PrependWatchReactor("*", clienttesting.DefaultWatchReactor(watcher, nil))
		w.Start()

		for _, event := range []watch.EventType{watch.Added, watch.Modified, watch.Deleted, watch.Bookmark} {
			watcher.Action(event, &corev1.Secret{})
			synctest.Wait()
			if n := w.Logged.TakeCount("a *v1.Secret instead of"); n != 1 {
				t.Errorf("%s was logged %d times; want once", event, n)
			}
		}
	})
}

func TestInformer_suggestsNoListWhereItIsNoHelp(t *testing.T) {
	for name, way := range map[string]contract.Implementation{"List": contract.Hark, "Wrap": contract.HarkByWrap} {
		contract.RunInBubble(t, name, func(t *testing.T) {
			w := contract.NewWorld(t, contract.Fakes[0], way)
			for n := range 300 {
				w.Put(fmt.Sprint("o", n, "=", n))
			}
			w.Start()

			for range 20 {
				rig.Must(t, rig.ErrorOf(clientgo.List[corev1.ConfigMap](w.Store, "", labels.Everything())))
				if w.IsByWrap {
					w.Store.List()
				}
				time.Sleep(20 * time.Second)
			}
			logged := strings.Join(w.Logged.Take(), "")
			contract.Expect(t, "true false",
				strings.Contains(logged, "stay decoded"), strings.Contains(logged, "clientgo.List"))
		})
	}
}

func TestInformer_logsOnceIfAListerKeepsMostObjectsDecoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.Fakes[0], contract.Hark)

		// The informer logs nothing for fewer than 256 decoded objects.
		for n := range 300 {
			w.Put(fmt.Sprint("o", n, "=", n))
		}
		w.Start()
		selector := labels.SelectorFromSet(labels.Set{"v": "7"})

		// clientgo.List decodes only the object that matches.
		for range 20 {
			contract.Expect(w, "[o7=7]",
				contract.ShowAll(clientgo.List[corev1.ConfigMap](w.Store, "default", selector)))
			time.Sleep(20 * time.Second)
		}
		contract.Expect(w, "[]", w.Logged.Take())

		// A generated lister decodes all objects of the namespace.
		for range 20 {
			contract.Expect(w, "[o7=7]", contract.ShowAll(w.Lister.ConfigMaps("default").List(selector)))
			time.Sleep(20 * time.Second)
		}
		contract.Expect(w, "1", w.Logged.TakeCount("clientgo.List"))
	})
}

func TestInformer_namesTheRemedyForAStreamingListWithoutBookmarks(t *testing.T) {
	for _, format := range []string{"changed=%d", "new%d=1"} {
		synctest.Test(t, func(t *testing.T) {
			w := contract.NewWorld(t, contract.Plain[0], contract.Hark)
			w.Server.Inject(harktest.Fault{Verb: "watch", NoBookmarks: true})
			w.Start()

			// A manager of controller-runtime gives up after two minutes.
			for n := range 20 {
				rig.Must(t, w.Server.Put(contract.Object(fmt.Sprintf(format, n))))
				time.Sleep(5 * time.Second)
			}
			contract.Expect(w, "1", w.Logged.TakeCount("KUBE_FEATURE_WatchListClient=false"))
		})
	}
}

func TestInformer_logsTheRelistForAWriteToAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.WithOwnWrites[0], contract.Hark)
		w.Start()

		// This copy of the config has the same address, but other connections.
		other := harktest.StartWith(t, harktest.Options{InMemory: true, StartVersion: 1e6}).Config()
		other.Host = w.Config.Host
		other.WrapTransport = w.Config.WrapTransport
		w.Client = kubernetes.NewForConfigOrDie(other)
		w.Put("phantom=1")
		contract.Expect(w, "[phantom=1]", w.Cached())

		rig.Settle(time.Hour)
		contract.Expect(w, "[] 1", w.Cached(), w.Logged.TakeCount("another cluster"))
	})
}
