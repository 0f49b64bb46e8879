package browser

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/observe"
)

func init() {
	utilruntime.ErrorHandlers = nil // one of them mixes real and virtual time
	klog.SetLogger(logr.Discard())
	ctrl.SetLogger(logr.Discard())
}

// newWrappedManager is newHarkManager for controller-runtime.
func (o *operator) newWrappedManager(
	p *pod, config *rest.Config, observers ...observe.Observer,
) (run func(context.Context) error) {
	options := ctrl.Options{
		LeaderElection: true, LeaderElectionNamespace: "default", LeaderElectionID: "operator",
		Logger: logr.FromSlogHandler(slog.NewTextHandler(&p.log, nil)),
	}
	options.Metrics.BindAddress = "0"
	options.Controller.SkipNameValidation = new(true)
	options.Controller.MaxConcurrentReconciles = 2
	mgr, err := harkctrl.NewManager(config, options, observers...)
	o.check(err)
	p.cache = mgr.GetCache()

	add := func(w harkctrl.WrapOptions, r reconcile.Func) {
		b := ctrl.NewControllerManagedBy(mgr).Named(w.Name).For(w.For)
		if o.hasHarksQueue {
			b.WithOptions(controller.Options{NewQueue: harkctrl.NewQueue})
		}
		if w.Name == o.unwrapped || o.unwrapped == "*" {
			o.check(b.Complete(r))
			return
		}
		wrapper, err := harkctrl.Wrap(mgr, r, w)
		o.check(err)
		o.check(b.WatchesRawSource(wrapper.Source()).Complete(wrapper.Reconciler()))
	}

	api := kubernetes.NewForConfigOrDie(mgr.GetConfig()).CoreV1()
	sites := harkctrl.WrapOptions{
		Name: "sites", For: &corev1.ConfigMap{}, Reads: []client.Object{&corev1.Secret{}},
	}
	add(sites, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		var site corev1.ConfigMap
		if err := mgr.GetClient().Get(ctx, r.NamespacedName, &site); err != nil {
			return ctrl.Result{}, client.IgnoreNotFound(err)
		}
		if site.Data["trouble"] == "spin" && time.Since(site.CreationTimestamp.Time) < time.Minute {
			return ctrl.Result{RequeueAfter: 10 * time.Millisecond}, nil
		}

		return ctrl.Result{}, o.reconcileSite(ctx, api, &site, func(k hark.Key) error {
			if k.Name == "" {
				return mgr.GetClient().List(ctx, &corev1.SecretList{}, client.InNamespace(k.Namespace))
			}
			return mgr.GetClient().Get(ctx, client.ObjectKey(k), &corev1.Secret{})
		})
	})

	add(harkctrl.WrapOptions{Name: "services", For: &corev1.Service{}},
		func(context.Context, ctrl.Request) (ctrl.Result, error) {
			return ctrl.Result{}, nil
		})
	return mgr.Start
}

// toldAlike names the troubles that the leader of a controller-runtime operator
// reports in the same way as hark.Manager.
var toldAlike = []string{
	"failing key", "panic", "parked key", "keys that fail in turn, each for a moment",
	"a parked key beside a missing Secret",
	"missing Secret, returned as an error", "missing Secret, handled", "deadlock",
	"calls that hang, after 40 s", "one call that hangs",
	"work that takes minutes", "many new objects, whose reconciles write a status",
	"a hundred failing keys", "a hundred panics", "a hundred parked keys",
	"a hundred missing Secrets", "a hundred calls that hang",
}

// toldAlikeWithHarksQueue names the troubles that are reported in the same way
// only with harkctrl.NewQueue.
var toldAlikeWithHarksQueue = []string{
	"slow tenant whose backlog shrinks", "slow tenant whose backlog grows",
	"backlog that shrinks, and then grows",
}

// wrappedTroubles returns the cases for a controller-runtime operator, which
// leave out Hark's own leader election. NobodyWorks cannot fire here, because
// all pods share controller-runtime's registry.
func wrappedTroubles() map[string]onCall {
	notElected := told{
		page:    []string{"this replica is not the leader"},
		inspect: []string{"this replica is not the leader"},
	}
	inject := func(f harktest.Fault) func(*operator, *pod, *pod) {
		return func(o *operator, _, _ *pod) {
			o.server.Inject(f)
			o.server.CloseWatches()
		}
	}

	cases := map[string]onCall{
		"nothing": {
			plant:   one(""),
			after:   time.Minute,
			leader:  troubles["nothing"].leader,
			standby: notElected,
			keyPage: []string{"Secret default/db", "!waited"},
		},
		"controller without a wrapper": {
			unwrapped: "sites", plant: one("fail"), after: time.Minute,
			leader: told{
				page:    []string{"1 controller are not shown", "reconciles failed", "!sites: 0 of"},
				inspect: []string{"sites: ", "reconciles failed"},
			},
		},
		"hot loop": {
			plant: one("slow loop"),
			after: time.Minute,
			leader: told{
				page: []string{"changes during each reconcile", "data.checked", "!slowed down"},
			},
		},
		"a hundred hot loops": {
			plant: hundred("slow loop"), after: 3 * time.Minute,
			leader: told{
				page:    []string{"changes during each", "and 99 more keys"},
				inspect: []string{"data.checked"},
			},
		},
		"forbidden kind": {
			forbidden: "services",
			plant:     one(""),
			after:     time.Minute,
			exit:      "caches to sync",
			standby:   notElected,
			leader: told{
				alerts:  1,
				page:    []string{"services: forbidden", "not started"},
				inspect: []string{"services: forbidden"},
			},
		},
		"revoked permission": {
			plant:  inject(harktest.Fault{Resource: "secrets", Code: 403}),
			after:  2 * time.Minute,
			firing: []string{"InformerStale"},
			leader: told{
				alerts: 1, page: []string{"secrets: forbidden", "sites does not see changes"},
			},
		},
		"throttled watch": {
			plant:  inject(harktest.Fault{Resource: "secrets", Code: 429}),
			after:  2 * time.Minute,
			firing: []string{"InformerStale"},
			leader: told{alerts: 1, page: []string{"secrets: throttled"}},
		},
		"failing server": {
			plant:  inject(harktest.Fault{Code: 503}),
			after:  8 * time.Second,
			exit:   "leader election lost",
			leader: told{alerts: 1, page: []string{"and 2 more informers: server error"}},
		},
		"lost Lease": {
			plant:   inject(harktest.Fault{Resource: "leases", Code: 500}),
			after:   time.Minute,
			exit:    "leader election lost",
			standby: notElected,
			leader:  told{page: []string{"has stopped"}},
		},
	}

	for _, name := range toldAlike {
		c := troubles[name]
		c.standby = told{} // it has no watches
		cases[name] = c
	}
	for _, name := range toldAlikeWithHarksQueue {
		c := troubles[name]
		c.standby = told{}
		c.hasHarksQueue = true
		cases[name] = c
	}
	maps.Copy(cases, unseenTroubles())

	all := map[string]onCall{}
	for name, c := range cases {
		c.isWrapped = true
		all["controller-runtime, "+name] = c
	}
	return all
}
