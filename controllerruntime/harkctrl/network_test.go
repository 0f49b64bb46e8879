package harkctrl_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/client/watcherr"
	untyped "github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
)

type hasStatus interface{ Status() untyped.Status }

// informersOfSecrets start an informer with each of Hark's APIs. All of them log
// to cacheLog.
var informersOfSecrets = map[string]func(*world) hasStatus{
	"harkctrl": func(w *world) hasStatus {
		_, i := w.startWithSecrets(cache.Options{})
		return i.(hasStatus)
	},
	"clientgo": func(w *world) hasStatus {
		secrets := kubernetes.NewForConfigOrDie(w.config).CoreV1().Secrets("")
		i := clientgo.NewSharedIndexInformer(clientgo.ListWatch(secrets, nil), &corev1.Secret{}, 0, nil)
		go i.RunWithContext(klog.NewContext(w.Context(), ctrl.Log))
		return i.(hasStatus)
	},
	"own": func(w *world) hasStatus {
		log := slog.New(logr.ToSlogHandler(ctrl.Log))
		factory := informer.NewFactory(must.Get(kube.New(w.config, kube.Options{})), informer.Options{Logger: log})
		i := must.Get(informer.For[corev1.Secret](w.Context(), factory))
		go factory.Run(w.Context())
		return opaque.Unwrap(i).Informer
	},
}

// networkFault silences the open watches, and fails each new request.
type networkFault struct {
	breaksAfter time.Duration // when the open watches break; 0 for never
	failsAfter  time.Duration
	err         error
}

func socketError(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }

var networkFaults = map[string]networkFault{
	// HTTP/2 notices a dead peer after 45 s, and a TLS handshake gives up after 10.
	"frozen server":  {45 * time.Second, 10 * time.Second, os.ErrDeadlineExceeded},
	"lost packets":   {45 * time.Second, 30 * time.Second, socketError(os.ErrDeadlineExceeded)},
	"refused":        {time.Second, 0, socketError(syscall.ECONNREFUSED)},
	"reset":          {time.Second, 0, socketError(syscall.ECONNRESET)},
	"closed":         {time.Second, 0, io.EOF},
	"unknown host":   {time.Second, 0, socketError(&net.DNSError{Err: "no such host"})},
	"requests hang":  {time.Second, time.Hour, io.EOF},
	"the watch, too": {0, time.Hour, io.EOF},
}

func TestInformers_reportEachNetworkFaultWithinThreeMinutes(t *testing.T) {
	for name, fault := range networkFaults {
		t.Run(name, func(t *testing.T) {
			noticed := map[string]time.Duration{}
			for api, start := range informersOfSecrets {
				inWorld(t, func(w *world) { noticed[api] = fault.play(w, api, start) })
			}

			for _, after := range noticed {
				if after >= 3*time.Minute || after > noticed["own"]+5*time.Second {
					t.Fatalf("stale after %v; want the same time, within three minutes", noticed)
				}
			}
			t.Log(noticed)
		})
	}
}

// play returns the time until the informer is stale, and checks that it recovers.
func (f networkFault) play(w *world, api string, start func(*world) hasStatus) (noticed time.Duration) {
	var isFailing atomic.Bool
	network := flaky.New(flaky.Options{})
	flaky.Install(w.config, network.Wrap)
	flaky.Install(w.config, flaky.Intercept(
		func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if !isFailing.Load() {
				return next.RoundTrip(r)
			}
			if err := sleep.For(r.Context(), f.failsAfter); err != nil {
				return nil, err
			}
			return nil, f.err
		},
	))

	i := start(w)
	w.pass(2 * time.Minute)

	isFailing.Store(true)
	for _, s := range network.Streams() {
		s.Freeze(time.Hour)
		if f.breaksAfter > 0 {
			time.AfterFunc(f.breaksAfter, s.Break)
		}
	}

	for ; noticed < 10*time.Minute && !i.Status().Reflector.Stale; noticed += time.Second {
		w.pass(time.Second)
	}

	// The informer stays stale while the fault lasts, and logs that only once.
	for range 30 {
		if s := i.Status().Reflector; !s.Stale || s.Reason == nil || cacheLog.count("is stale") != 1 {
			w.Fatalf("%s: during the fault the status is %+v, and the log %q", api, s, cacheLog.take())
		}
		w.pass(10 * time.Second)
	}

	isFailing.Store(false)
	w.createSecret("after")
	w.pass(4 * time.Minute)
	if s := i.Status(); s.Reflector.Stale || s.Reflector.Reason != nil || s.Objects != 1 {
		w.Errorf("%s: after the fault the status is %+v", api, s)
	}
	return noticed
}

func TestInformers_reportAServerThatSendsOnlyTheHeadersOfWatches(t *testing.T) {
	for api, start := range informersOfSecrets {
		for _, healthy := range []time.Duration{10 * time.Second, 5 * time.Minute} {
			inWorld(t, func(w *world) {
				i := start(w)
				w.pass(healthy)
				lift := w.server.Inject(harktest.Fault{Resource: "secrets", Silent: true})
				w.server.CloseWatches()

				w.pass(170 * time.Second)
				for range 120 {
					if s := i.Status().Reflector; !s.Stale || s.Reason == nil {
						w.Fatalf("%s, at %v: the status is %+v", api, time.Since(w.began), s)
					}
					w.pass(10 * time.Second)
				}

				lift()
				w.pass(2 * time.Minute)
				if s := i.Status().Reflector; s.Stale || s.Reason != nil {
					w.Errorf("%s: after the fault the status is %+v", api, s)
				}
			})
		}
	}
}

func TestInformers_reportAFirstListThatHangs(t *testing.T) {
	for api, start := range informersOfSecrets {
		inWorld(t, func(w *world) {
			lift := w.server.Inject(harktest.Fault{Resource: "secrets", Silent: true})
			i := start(w)
			w.pass(3 * time.Minute)
			if s := i.Status().Reflector; s.Reason == nil || cacheLog.count("secrets") == 0 {
				w.Errorf("%s: the status is %+v, and the log %q", api, s, cacheLog.take())
			}

			lift()
			w.pass(time.Minute)
			if s := i.Status().Reflector; s.Reason != nil || !s.Synced {
				w.Errorf("%s: after the fault the status is %+v", api, s)
			}
		})
	}
}

func TestCache_failsWhileAnObjectCannotBeDecoded(t *testing.T) {
	likeStock(t, func(w *world) {
		w.check(w.server.Register(harktest.Kind{GroupVersionKind: crateKind}))
		create := func(name string, data any) *unstructured.Unstructured {
			o := &unstructured.Unstructured{Object: map[string]any{"data": data}}
			o.SetGroupVersionKind(crateKind)
			o.SetNamespace("default")
			o.SetName(name)
			w.check(w.server.Create(w.Context(), o))
			return o
		}

		var failures journal
		mgr := w.newManager(ctrl.Options{Scheme: randomScheme, Cache: cache.Options{
			DefaultWatchErrorHandler: func(_ context.Context, _ *toolscache.Reflector, err error) {
				failures.add("%v", err)
			},
		}})
		i := must.Get(mgr.GetCache().GetInformer(w.Context(), &Crate{}))
		w.start(mgr)

		bad := create("bad", "no map")
		create("good", nil)
		w.pass(time.Minute)
		w.seen.add("%v %v",
			mgr.GetClient().Get(w.Context(), keyOf("good"), &Crate{}), failures.count("unmarshal") > 0)

		for n := 0; n < 30 && !w.isStock; n++ {
			s := i.(hasStatus).Status().Reflector
			if !s.Stale || !strings.Contains(fmt.Sprint(s.Reason), "default/bad") ||
				s.Reason.Type != watcherr.Malformed {
				w.Fatalf("the status is %+v; want it stale, with the name of the object", s)
			}
			w.pass(10 * time.Second)
		}

		w.check(w.server.Delete(w.Context(), bad))
		w.pass(90 * time.Second)
		w.seen.add("%v %v", mgr.GetClient().Get(w.Context(), keyOf("good"), &Crate{}), countStaleInformers())
	})
}
