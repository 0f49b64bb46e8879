package harkctrl_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/cluster"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/observe/dash"
)

var (
	onlySecrets = []client.Object{&corev1.Secret{}}
	fiveKinds   = []client.Object{
		&corev1.Secret{}, &corev1.ConfigMap{}, &corev1.Pod{}, &corev1.Node{}, &appsv1.Deployment{},
	}
)

// newServer returns a further server.
func (w *world) newServer() *harktest.Server {
	return harktest.StartWith(w.T, harktest.Options{InMemory: true})
}

// reachedAs returns a configuration that reaches a server under any name. So one
// server can play many clusters.
func reachedAs(server *harktest.Server, host string) *rest.Config {
	config := server.Config()
	config.Host = "http://" + host
	return config
}

// addCluster adds a cluster with some informers to a manager.
func (w *world) addCluster(
	mgr ctrl.Manager, config *rest.Config, kinds []client.Object, o cache.Options,
) (leave func()) {
	c := must.Get(cluster.New(config, func(options *cluster.Options) {
		options.Cache = o
		if !w.isStock {
			options.NewCache = harkctrl.NewCache
		}
	}))
	for _, kind := range kinds {
		must.Get(c.GetCache().GetInformer(w.Context(), kind))
	}

	member, leave := context.WithCancel(w.Context())
	w.check(mgr.Add(manager.RunnableFunc(func(ctx context.Context) error {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		context.AfterFunc(member, stop)
		return c.Start(ctx)
	})))
	return leave
}

func (w *world) createSecrets(server *harktest.Server, prefix string, n int) {
	for i := range n {
		s := &corev1.Secret{ObjectMeta: named(fmt.Sprint(prefix, i))}
		s.Labels = map[string]string{"team": prefix}
		w.check(server.Create(w.Context(), s))
	}
}

func ofTeam(team string) cache.Options {
	return cache.Options{DefaultLabelSelector: labels.SelectorFromSet(labels.Set{"team": team})}
}

// scrapeLines returns the series whose names begin with a prefix.
func scrapeLines(prefix string) (lines []string) {
	var text strings.Builder
	for _, family := range must.Get(ctrlmetrics.Registry.Gather()) {
		must.Get(expfmt.MetricFamilyToText(&text, family))
	}
	for line := range strings.Lines(text.String()) {
		if strings.HasPrefix(line, prefix) {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

// exports checks all series of a metric, each given as `{LABELS} VALUE`.
func (w *world) exports(metric string, want ...string) {
	w.Helper()
	got := scrapeLines(metric)
	for i := range got {
		got[i] = strings.TrimPrefix(got[i], metric)
	}
	if !slices.Equal(got, want) {
		w.Errorf("%s has %q; want %q", metric, got, want)
	}
}

func TestFleet_namesTheClusterThatIsDown(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		for n := range 29 {
			w.addCluster(mgr, reachedAs(w.server, fmt.Sprint("spoke-", n)), fiveKinds, cache.Options{})
		}
		w.start(mgr)
		doomed := w.newServer()
		w.addCluster(mgr, reachedAs(doomed, "doomed:6443"), fiveKinds, cache.Options{})
		w.pass(10 * time.Second)
		w.shows(board, "state", "attention:[]")

		up := doomed.GoDown()
		w.pass(75 * time.Second)
		w.shows(board, "state",
			"attention:[{code:unreachable,host:doomed:6443,informer:", "moreInformers:4", "!host:spoke",
			"clusters:31", "clusters:30,failingClusters:1")
		w.shows(board, "informers?host=doomed:6443", "state:unreachable", "!state:watching")
		w.shows(board, "informers?host=spoke-3", "state:watching", "!state:unreachable")
		w.shows(board, "clusters?q=DOOM", "matched:1,", "host:doomed:6443,state:unreachable")

		isHealthy := func(line string) bool { return strings.HasSuffix(line, " 0") }
		stale := slices.DeleteFunc(scrapeLines("hark_cluster_stale_informers"), isHealthy)
		if !slices.Equal(stale, []string{`hark_cluster_stale_informers{host="doomed:6443"} 5`}) {
			w.Errorf("the stale clusters are %q", stale)
		}

		w.check(up())
		w.pass(time.Minute)
		w.shows(board, "state", "attention:[]")
	})
}

func TestFleet_hasSumsAndCountersThatNeverFall(t *testing.T) {
	const secrets = `{informer="secrets in all namespaces (v1)"} `
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		var servers []*harktest.Server
		var leave []func()
		for n := range 3 {
			servers = append(servers, w.newServer())
			config := reachedAs(servers[n], fmt.Sprint("spoke-", n))
			leave = append(leave, w.addCluster(mgr, config, onlySecrets, cache.Options{}))
		}
		w.start(mgr)
		for n, server := range servers {
			w.createSecrets(server, "a", 10*(n+1))
		}
		w.pass(time.Second)
		w.exports("hark_informer_objects", secrets+"60")
		w.exports("hark_informer_events_total", secrets+"60")
		w.shows(board, "state", "objects:60")

		// The events between the last scrape and the departure count too.
		w.createSecrets(servers[2], "b", 5)
		w.pass(time.Second)
		leave[2]()
		leave[1]()
		w.pass(time.Second)
		w.exports("hark_informer_objects", secrets+"10")
		w.exports("hark_informer_events_total", secrets+"65")

		w.createSecrets(servers[0], "b", 1)
		w.pass(time.Second)
		w.exports("hark_informer_events_total", secrets+"66")
	})
}

func TestFleet_addsThreeSeriesForAClusterUntilItLeaves(t *testing.T) {
	inWorld(t, func(w *world) {
		mgr := w.newManager(ctrl.Options{})
		w.start(mgr)
		join := func(name string) (leave func()) {
			// Informers that differ between the clusters must not add series either.
			leave = w.addCluster(mgr, reachedAs(w.server, name), fiveKinds, ofTeam(name))
			w.pass(time.Second)
			return leave
		}

		leaveFirst := join("first")
		before := len(scrapeLines("hark_"))
		leave := join("second")
		if added := len(scrapeLines("hark_")) - before; added != 3 {
			w.Errorf("a cluster has added %d series", added)
		}

		leave()
		w.pass(time.Second)
		if left := len(scrapeLines("hark_")) - before; left != 0 {
			w.Errorf("a cluster has left %d series", left)
		}

		leaveFirst()
		w.pass(time.Second)
		w.exports("hark_")
	})
}

// outage is a way in which a server fails.
type outage struct {
	fault harktest.Fault // if it is zero, the server goes down
	// redial replaces the refusal of a connection. It may be nil.
	redial func(context.Context) (net.Conn, error)
}

var outages = map[string]outage{
	"503":     {fault: harktest.Fault{Code: http.StatusServiceUnavailable}},
	"401":     {fault: harktest.Fault{Code: http.StatusUnauthorized}},
	"429":     {fault: harktest.Fault{Code: http.StatusTooManyRequests, RetryAfter: time.Second}},
	"cut":     {fault: harktest.Fault{Refuse: true}},
	"silence": {fault: harktest.Fault{Silent: true}},
	"refusal": {},
	"TLS timeout": {redial: func(context.Context) (net.Conn, error) {
		conn, _ := net.Pipe()
		return conn, nil
	}},
	"dial timeout": {redial: func(ctx context.Context) (net.Conn, error) {
		_ = sleep.For(ctx, 30*time.Second)
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
	}},
}

const failingClusters = 10

// logOfOutage returns what is logged if some clusters fail for three minutes.
func (w *world) logOfOutage(o outage) []string {
	mgr := w.newManager(ctrl.Options{})
	w.addCluster(mgr, reachedAs(w.server, "healthy"), onlySecrets, cache.Options{})
	doomed := harktest.StartWith(w.T, harktest.Options{InMemory: true, TLS: true})
	for n := range failingClusters {
		config := doomed.Config()
		config.Host = fmt.Sprint("https://doomed-", n)
		config.ServerName = "localhost"
		dial := config.Dial
		config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil && o.redial != nil {
				return o.redial(ctx)
			}
			return conn, err
		}
		w.addCluster(mgr, config, fiveKinds, cache.Options{})
	}
	w.start(mgr)
	w.pass(10 * time.Second)
	cacheLog.take()

	if o.fault == (harktest.Fault{}) {
		up := doomed.GoDown()
		w.pass(3 * time.Minute)
		w.check(up())
	} else {
		lift := doomed.Inject(o.fault)
		doomed.CloseWatches()
		w.pass(3 * time.Minute)
		lift()
	}
	w.pass(3 * time.Minute)
	return cacheLog.take()
}

func TestFleet_logsTwoLinesMoreThanThePeerForAnOutage(t *testing.T) {
	for name, o := range outages {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && name != "503" && name != "dial timeout" {
				t.Skip("two outages cover the errors that are logged and those that are not")
			}

			var stock, hark []string
			inWorld(t, func(w *world) {
				w.isStock = true
				stock = w.logOfOutage(o)
			})
			inWorld(t, func(w *world) { hark = w.logOfOutage(o) })
			t.Logf("%s: %d lines, and %d on the peer", name, len(hark), len(stock))
			if len(hark) > len(stock)+2*failingClusters {
				t.Errorf("the log is too long; it has lines such as %s", hark[len(hark)/2])
			}

			var own []string
			for _, line := range hark {
				if !strings.Contains(line, `"host"="doomed-`) {
					t.Fatalf("this line names no cluster: %s", line)
				}
				if strings.Contains(line, `"host"="doomed-1"`) && !strings.Contains(line, "Failed to watch") {
					own = append(own, line)
				}
			}
			if len(own) != 2 || !strings.Contains(own[0], "is stale") || !strings.Contains(own[1], "work again") {
				t.Errorf("the log has %q", own)
			}
		})
	}
}

func TestFleet_reportsAClusterWhoseFirstListsHang(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		slow := w.newServer()
		w.addCluster(mgr, reachedAs(slow, "slow"), fiveKinds, cache.Options{})
		lift := slow.Inject(harktest.Fault{Silent: true})
		w.start(mgr)
		w.pass(10 * time.Minute)
		w.shows(board, "state", "host:slow")
		w.exports(`hark_cluster_failing_informers{host="slow"}`, " 5")

		lift()
		w.pass(3 * time.Minute)
		if cacheLog.count("waiting for a list") != 1 || cacheLog.count("work again") != 1 {
			w.Errorf("the log has %q", cacheLog.take())
		}
	})
}

// Without discovery, such a cluster does not even get an informer.
func TestFleet_reportsAClusterThatIsDownFromTheStart(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		doomed := w.newServer()
		doomed.GoDown()
		spoke := must.Get(cluster.New(reachedAs(doomed, "admin:swordfish@spoke"),
			func(o *cluster.Options) { o.NewCache = harkctrl.NewCache }))
		w.check(mgr.Add(spoke))
		w.check(ctrl.NewControllerManagedBy(mgr).Named("spoke").
			WatchesRawSource(source.Kind(spoke.GetCache(), &corev1.Secret{},
				&handler.TypedEnqueueRequestForObject[*corev1.Secret]{})).
			Complete(reconcile.Func(w.note)))
		w.start(mgr)
		w.pass(time.Minute)

		w.shows(board, "state", "code:unreachable,host:spoke,informer:secrets", "!swordfish")
		w.exports(`hark_cluster_failing_informers{host="spoke"}`, " 1")
	})
}

func TestFleet_doesNotBlameTheHubForASpoke(t *testing.T) {
	inWorld(t, func(w *world) {
		w.createConfigMap("a")
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		w.buildWrapped(mgr, harkctrl.WrapOptions{For: &corev1.ConfigMap{}}, w.note)

		// The cache of a cluster that is added as such starts before that of the manager.
		doomed := w.newServer()
		spoke := must.Get(cluster.New(reachedAs(doomed, "spoke"),
			func(o *cluster.Options) { o.NewCache = harkctrl.NewCache }))
		must.Get(spoke.GetCache().GetInformer(w.Context(), &corev1.ConfigMap{}))
		w.check(mgr.Add(spoke))
		w.start(mgr)
		doomed.GoDown()
		w.pass(time.Minute)

		w.shows(board, "state", "host:spoke,informer:configmaps,error:", "clusters:2,failingClusters:1")
		w.shows(board, "keys/configmap/default/a", "state:done", "!stale")
	})
}

func TestFleet_keepsACounterWhileItsOnlySpokeIsReplaced(t *testing.T) {
	const selected = `{informer="selected secrets (v1)"} `
	inWorld(t, func(w *world) {
		mgr := w.newManager(ctrl.Options{Cache: ofTeam("a")})
		must.Get(mgr.GetCache().GetInformer(w.Context(), &corev1.Secret{}))
		spoke := w.newServer()
		leave := w.addCluster(mgr, reachedAs(spoke, "spoke"), onlySecrets, ofTeam("a"))
		w.start(mgr)
		w.createSecrets(spoke, "a", 5)
		w.pass(time.Second)
		w.exports("hark_informer_events_total", selected+"5")

		leave()
		w.pass(time.Second)
		w.exports("hark_informer_events_total", selected+"5")
	})
}

func TestFleet_logsAnOutageOfAClusterThatForbidsOneKind(t *testing.T) {
	inWorld(t, func(w *world) {
		mgr := w.newManager(ctrl.Options{})
		doomed := w.newServer()
		w.addCluster(mgr, reachedAs(doomed, "doomed"), fiveKinds, cache.Options{})
		w.start(mgr)
		doomed.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusForbidden})
		doomed.CloseWatches()
		w.pass(3 * time.Minute)
		cacheLog.take()

		up := doomed.GoDown()
		w.pass(3 * time.Minute)
		w.check(up())
		w.pass(3 * time.Minute)
		if cacheLog.count("The cache of the cluster is stale") != 1 || cacheLog.count("of the cluster work again") != 1 {
			w.Errorf("the log has %q", cacheLog.take())
		}
	})
}

func TestFleet_doesNotCallADepartureARecovery(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		doomed := w.newServer()
		w.addCluster(mgr, reachedAs(w.server, "healthy"), onlySecrets, cache.Options{})
		leave := w.addCluster(mgr, reachedAs(doomed, "doomed"), fiveKinds, cache.Options{})
		w.start(mgr)
		doomed.GoDown()
		w.pass(time.Minute)

		leave()
		w.pass(time.Second)
		if cacheLog.count("is stale") != 1 || cacheLog.count(" again") != 0 {
			w.Errorf("the log has %q", cacheLog.take())
		}
		w.shows(board, "state", "attention:[]", "!doomed")
		w.exports("hark_informer_stale", `{informer="secrets in all namespaces (v1)"} 0`)
	})
}

// withoutPrefix removes a prefix from the paths of requests, as a proxy for many
// clusters does.
type withoutPrefix struct {
	http.RoundTripper
	prefix string
}

func (t withoutPrefix) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Path = strings.TrimPrefix(r.URL.Path, t.prefix)
	return t.RoundTripper.RoundTrip(r)
}

func TestFleet_knowsAClusterByItsAddressAndPathWithoutCredentials(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		doomed := w.newServer()
		for prefix, server := range map[string]*harktest.Server{"/k8s/c-1": w.server, "/k8s/c-2": doomed} {
			config := reachedAs(server, "admin:swordfish@proxy:443"+prefix+"/")
			config.Wrap(func(next http.RoundTripper) http.RoundTripper { return withoutPrefix{next, prefix} })
			w.addCluster(mgr, config, onlySecrets, cache.Options{})
		}
		w.start(mgr)
		doomed.GoDown()
		w.pass(time.Minute)

		w.shows(board, "state", "host:proxy:443/k8s/c-2")
		if cacheLog.count(`"host"="proxy:443/k8s/c-2"`) == 0 {
			w.Error("the log does not name the cluster")
		}

		page := httptest.NewRecorder()
		board.ServeHTTP(page, httptest.NewRequest(http.MethodGet, "http://localhost/api/state", nil))
		for _, text := range slices.Concat(scrapeLines("hark_"), cacheLog.take(), []string{page.Body.String()}) {
			if strings.Contains(text, "swordfish") {
				w.Errorf("the password is in %s", text)
			}
		}
	})
}

func TestNewCache_tellsTheCachesOfOneClusterApart(t *testing.T) {
	inWorld(t, func(w *world) {
		w.createSecrets(w.server, "a", 1)
		w.createSecrets(w.server, "b", 2)
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		inDefault := cache.Options{DefaultNamespaces: map[string]cache.Config{"default": {}}}
		for _, o := range []cache.Options{ofTeam("a"), ofTeam("b"), ofTeam("b"), inDefault} {
			w.addCluster(mgr, w.server.Config(), onlySecrets, o)
		}
		w.start(mgr)

		w.exports("hark_informer_objects",
			`{informer="secrets in all namespaces (v1, team=a)"} 1`,
			`{informer="secrets in all namespaces (v1, team=b)"} 4`,
			`{informer="secrets in namespace \"default\" (v1)"} 3`)
		w.exports("hark_cluster_")
		w.shows(board, "state", "id:secrets (all namespaces, team=a)", "objects:4", "!host:", "!clusters:")
	})
}

// cluster.New gives the cache a finished HTTP client.
func TestNewCache_decompressesResponsesItself(t *testing.T) {
	inWorld(t, func(w *world) {
		// net/http asks for gzip in a header that it does not add to the request. The
		// function Proxy is the one place below Hark that sees the request.
		config := w.server.Config()
		config.Proxy = func(r *http.Request) (*url.URL, error) {
			if strings.HasSuffix(r.URL.Path, "/secrets") {
				w.seen.add("%s", r.Header.Get("Accept-Encoding"))
			}
			return nil, nil
		}

		mgr := w.newManager(ctrl.Options{})
		w.addCluster(mgr, config, onlySecrets, cache.Options{})
		w.start(mgr)
		if got := slices.Compact(w.seen.take()); !slices.Equal(got, []string{"gzip"}) {
			w.Errorf("Hark has asked for the encodings %q", got)
		}
	})
}
