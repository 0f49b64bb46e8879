package browser

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/replicas"
)

// operator is a program with several replicas and two controllers, which share
// a Lease. The controller "sites" reconciles ConfigMaps, whose data say how to
// misbehave.
type operator struct {
	*testing.T
	server *harktest.Server
	// isWrapped selects controller-runtime with harkctrl, in place of
	// hark.Manager.
	isWrapped     bool
	unwrapped     string // a controller that then lacks the wrapper, or "*" for all
	hasHarksQueue bool   // selects harkctrl.NewQueue
	// held is locked while the test runs, and released is closed after it.
	held     sync.Mutex
	released chan struct{}

	mu   sync.Mutex
	pods []*pod // those that run, the oldest first
}

// pod is one replica.
type pod struct {
	name     string
	board    *dash.Dashboard
	registry *prometheus.Registry
	log      logtest.Buffer
	stop     func()
	cache    cache.Cache  // of controller-runtime, or nil
	exit     atomic.Value // the text of the error with which it has ended by itself
	// forbidden is a resource for which this pod gets 403, or "*" if it has
	// crashed.
	forbidden atomic.Value
}

func newOperator(t *testing.T) *operator {
	o := &operator{
		T:        t,
		server:   harktest.StartWith(t, harktest.Options{InMemory: true, TrackManagedFields: true}),
		released: make(chan struct{}),
	}
	o.held.Lock()
	o.check(o.server.Create(t.Context(), &corev1.Secret{
		Namespace: "default", Name: "db",
	}))
	o.site("default/web", "")
	return o
}

func (o *operator) check(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

// site creates a site, and its namespace if that is new.
func (o *operator) site(key, trouble string) *corev1.ConfigMap {
	namespace, name, _ := strings.Cut(key, "/")
	_ = o.server.Create(o.Context(), &corev1.Namespace{
		Name: namespace,
	})
	site := &corev1.ConfigMap{
		Namespace: namespace, Name: name,
		Data: map[string]string{"trouble": trouble},
	}
	o.check(o.server.Create(o.Context(), site))
	return site
}

// sites creates numbered sites.
func (o *operator) sites(prefix string, count int, trouble string) {
	for n := range count {
		o.site(fmt.Sprint(prefix, "-", n), trouble)
	}
}

// every calls a function at an interval, until the test ends.
func (o *operator) every(interval time.Duration, do func()) {
	go func() {
		for {
			select {
			case <-time.After(interval):
				do()
			case <-o.released:
				return
			}
		}
	}()
}

// podTransport refuses the requests that are forbidden to a pod.
type podTransport struct {
	pod  *pod
	next http.RoundTripper
}

func (t podTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resource := t.pod.forbidden.Load().(string)
	isForbidden := resource == "*" || resource != "" && strings.Contains(r.URL.Path, "/"+resource)
	if !isForbidden {
		return t.next.RoundTrip(r)
	}

	status := fmt.Sprintf(`{"kind":"Status","apiVersion":"v1","code":403,`+
		`"reason":"Forbidden","message":"%s is forbidden"}`, resource)
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{
		StatusCode: http.StatusForbidden,
		Header:     header,
		Body:       io.NopCloser(strings.NewReader(status)),
		Request:    r,
	}, nil
}

func (t podTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

// start starts a replica that gets 403 for the resource forbidden. It then
// waits a second, so that replicas try for the Lease in the order of their
// starts.
func (o *operator) start(name, forbidden string) *pod {
	p := o.launch(name, forbidden)
	o.mu.Lock()
	o.pods = append(o.pods, p)
	o.mu.Unlock()

	time.Sleep(time.Second)
	return p
}

// restart replaces a replica that has exited, as the kubelet would. The person on
// call reads the logs of both processes.
func (o *operator) restart(old *pod) {
	time.Sleep(time.Second)
	p := o.launch(old.name+"2", old.forbidden.Load().(string))
	fmt.Fprint(&p.log, old.log.String())

	o.mu.Lock()
	defer o.mu.Unlock()
	o.pods[slices.Index(o.pods, old)] = p
}

// launch starts the process of a replica.
func (o *operator) launch(name, forbidden string) *pod {
	p := &pod{
		name:     name,
		board:    dash.New(dash.Options{Program: "site-operator"}),
		registry: prometheus.NewRegistry(),
	}
	p.forbidden.Store(forbidden)
	config := o.server.Config()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return podTransport{p, next} })
	collector, err := metrics.New(p.registry, metrics.Options{})
	o.check(err)

	newManager := o.newHarkManager
	if o.isWrapped {
		newManager = o.newWrappedManager
	}
	run := newManager(p, config, p.board, collector)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		err := run(ctx)
		if ctx.Err() == nil {
			p.exit.Store(fmt.Sprint(err))
		}
		if ctx.Err() == nil && errors.Is(err, replicas.ErrLeaseLost) {
			o.restart(p)
		}
	})

	p.stop = func() {
		cancel()
		running.Wait()
		o.mu.Lock()
		defer o.mu.Unlock()
		o.pods = slices.DeleteFunc(o.pods, func(other *pod) bool { return other == p })
	}
	return p
}

func (o *operator) newHarkManager(
	p *pod, config *rest.Config, observers ...observe.Observer,
) (run func(context.Context) error) {
	client, err := kube.New(config, kube.Options{})
	o.check(err)
	elector, err := replicas.New(client, replicas.Options{
		Namespace: "default", Name: "operator", Identity: p.name,
	})
	o.check(err)

	manager := hark.NewManager(client, hark.ManagerOptions{
		Replicas: elector, Observers: observers, DrainTimeout: 2 * time.Second,
		Logger: slog.New(slog.NewTextHandler(&p.log, nil)),
	})

	api := kubernetes.NewForConfigOrDie(client.Config()).CoreV1()
	hark.New(manager, hark.Options[corev1.ConfigMap]{
		Name: "sites", Watches: []hark.Watch{hark.Reads[corev1.Secret]()},
		Reconcile: func(
			ctx context.Context, c *hark.Cache, _ hark.Key, site *corev1.ConfigMap,
		) (hark.Result, error) {
			return hark.Result{}, o.reconcileSite(ctx, api, site, func(k hark.Key) (err error) {
				if k.Name == "" {
					_, err = hark.List[corev1.Secret](ctx, c, hark.InNamespace(k.Namespace))
				} else {
					_, err = hark.Get[corev1.Secret](ctx, c, k)
				}
				return err
			})
		},
	})

	hark.New(manager, hark.Options[corev1.Service]{
		Name: "services",
		Reconcile: func(
			context.Context, *hark.Cache, hark.Key, *corev1.Service,
		) (hark.Result, error) {
			return hark.Result{}, nil
		},
	})
	return manager.Run
}

// stop ends all that the test has started.
func (o *operator) stop() {
	close(o.released)
	o.held.Unlock()
	// A pod may be replaced while it is being stopped.
	for pods := o.runningPods(); len(pods) > 0; pods = o.runningPods() {
		pods[0].stop()
	}
}

func (o *operator) runningPods() []*pod {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.pods)
}

// reconcileSite misbehaves as the site's data["trouble"] says. It passes
// readSecret a key without a name to ask for a list.
func (o *operator) reconcileSite(
	ctx context.Context, api typed.CoreV1Interface, site *corev1.ConfigMap,
	readSecret func(hark.Key) error,
) error {
	if site == nil {
		return nil
	}

	trouble := site.Data["trouble"]
	secret := hark.Key{Namespace: "default", Name: "db"}
	if strings.HasSuffix(trouble, "secret") {
		secret.Name = "comments-db"
		if err := readSecret(hark.Key{Namespace: "kube-public"}); err != nil {
			return err
		}
	}
	err := readSecret(secret)
	if apierrors.IsNotFound(err) && trouble == "quiet secret" {
		return nil // its creation runs the key again
	} else if err != nil {
		return err
	}

	switch trouble {
	case "fail":
		return fmt.Errorf("dns provider: 503 for %q, request %s", site.Name, site.UID)
	case "invalid":
		if o.isWrapped {
			return reconcile.TerminalError(errors.New("data.host is missing"))
		}
		return hark.Permanent(errors.New("data.host is missing"))
	case "panic":
		panic("index out of range")
	case "loop":
		site.Data["checked"] = site.ResourceVersion
	case "slow loop":

		// The loop ends once ControllerHotLoop has had enough time to fire.
		if time.Since(site.CreationTimestamp.Time) > 9*time.Minute {
			return nil
		}
		time.Sleep(300 * time.Millisecond)
		site.Data["checked"] = site.ResourceVersion
	case "fight":
		site.Data["color"] = "blue"
	case "status": // a healthy site writes once, which queues it again
		time.Sleep(250 * time.Millisecond)
		if site.Data["ready"] != "" {
			return nil
		}
		site.Data["ready"] = "true"
	case "deadlock":
		o.waitForTheLock()
		return nil
	case "hang":
		o.callWithoutTimeout()
		return nil
	default:
		pause, _ := time.ParseDuration(trouble) // 0 for a healthy site
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
		return context.Cause(ctx)
	}

	_, err = api.ConfigMaps(site.Namespace).Update(ctx, site, metav1.UpdateOptions{})
	return err
}

func (o *operator) waitForTheLock() {
	o.held.Lock()
	defer o.held.Unlock()
}

func (o *operator) callWithoutTimeout() { <-o.released }
