package browser

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chromedp/chromedp"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cluster"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/dash"
)

func spokeHost(n int) string { return fmt.Sprintf("spoke-%d.example.com:6443", n) }

// recordFleet runs a hub with 300 spokes, of which one answers only with errors.
func recordFleet(t *testing.T, dead int) (*recorded, series) {
	healthy := harktest.StartWith(t, harktest.Options{InMemory: true})
	doomed := harktest.StartWith(t, harktest.Options{InMemory: true})
	board := dash.New(dash.Options{Program: "fleet-operator"})
	var options ctrl.Options
	options.Metrics.BindAddress = "0"
	mgr := must.Get(harkctrl.NewManager(healthy.Config(), options, board))

	for n := range 300 {
		config := healthy.Config()
		if n == dead {
			config = doomed.Config()
		}
		config.Host = "http://" + spokeHost(n)
		spoke := must.Get(cluster.New(config, func(o *cluster.Options) { o.NewCache = harkctrl.NewCache }))
		must.Get(spoke.GetCache().GetInformer(t.Context(), &corev1.Secret{}))
		must.Get(spoke.GetCache().GetInformer(t.Context(), &corev1.Node{}))
		rig.Must(t, mgr.Add(spoke))
	}

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = mgr.Start(t.Context()) })
	time.Sleep(10 * time.Second)
	doomed.Inject(harktest.Fault{Code: http.StatusServiceUnavailable})
	doomed.CloseWatches()

	s := series{}
	for n := range scrapes {
		time.Sleep(scrapeInterval)
		s.add(t, ctrlmetrics.Registry, "a", n)
	}
	return recordPod(&pod{board: board}), s
}

// This follows docs/operate/troubleshooting.md. It is not parallel, because
// controller-runtime's registry is global.
func TestOnCall_findsTheDeadOneOf300Clusters(t *testing.T) {
	const dead = 217
	var r *recorded
	var s series
	synctest.Test(t, func(t *testing.T) { r, s = recordFleet(t, dead) })

	s.check(t, []string{"InformerStale"})
	s.test(t, "alert_rule_test", object{
		"alertname": "InformerStale", "eval_time": "2m",
		"exp_alerts": []object{{
			"exp_labels": object{"job": "operator", "severity": "critical", "host": spokeHost(dead)},
			"exp_annotations": object{
				"summary": "The caches of 2 kinds of the cluster " + spokeHost(dead) +
					" are stale in at least one replica. That replica does not see their changes.",
				"action": "hark_cluster_stale_informers names the replicas. Their logs and dashboards " +
					"have the reason, such as a missing permission, a server that does not answer, " +
					"an object that cannot be decoded, or a slow relist of many objects.",
			},
		}},
	})

	r.check(t, told{
		alerts:  1,
		page:    []string{spokeHost(dead) + ": server error", "1 of 301 in trouble", "fails in 1 of 300 clusters"},
		inspect: []string{"301 clusters", "cluster " + spokeHost(dead) + ", nodes and 1 more: server error"},
	}, nil)
}

// A fleet nearly always has a dead cluster, which must not silence the other rules.
func TestAlerts_areNotHiddenByADeadCluster(t *testing.T) {
	always := func(value string) []string { return slices.Repeat([]string{value}, scrapes) }
	const process = `job="operator",instance="a"`
	fleet := func(sample string) series {
		metric, value, _ := strings.Cut(sample, "} ")
		return series{
			`hark_informer_stale{informer="pods",` + process + `}`:        always("1"),
			`hark_informer_failures{informer="pods",` + process + `}`:     always("9"),
			`hark_cluster_objects{host="dead",` + process + `}`:           always("5"),
			`hark_cluster_stale_informers{host="dead",` + process + `}`:   always("1"),
			`hark_cluster_failing_informers{host="dead",` + process + `}`: always("1"),
			`hark_cluster_objects{host="other",` + process + `}`:          always("5"),
			`hark_cluster_stale_informers{host="other",` + process + `}`:  always("0"),

			metric + "," + process + "}": always(value),
		}
	}

	for alert, sample := range map[string]string{
		"InformerFailing":       `hark_cluster_failing_informers{host="other"} 1`,
		"NobodyWorks":           `leader_election_master_status{name="operator"} 0`,
		"ControllerNotSynced":   `hark_controller_synced{controller="sites"} 0`,
		"ControllerWaitingKeys": `hark_waiting_keys{controller="sites"} 1`,
	} {
		t.Run(alert, func(t *testing.T) { fleet(sample).check(t, []string{"InformerStale", alert}) })
	}
}

// fixedCache is the cache of a cluster whose state does not change.
type fixedCache struct {
	telemetry.Controller // nil, because only the status of a cache is asked for
	status               telemetry.Status
}

func (c fixedCache) Status() telemetry.Status { return c.status }

// markupHost would run a script if the page took it for markup.
const markupHost = `proxy/"><img src=x onerror="window.broken=1">?a=b&c#d`

// thousandClusters returns a dashboard with 1,000 clusters, of which every tenth is down.
func thousandClusters(tb testing.TB) *dash.Dashboard {
	board := dash.New(dash.Options{Program: "fleet-operator"})
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	tb.Cleanup(running.Wait)
	tb.Cleanup(stop)

	since := time.Now().Add(-time.Hour)
	for n := range 1000 {
		status := telemetry.Status{Host: spokeHost(n), InformersOnly: true}
		if n == 0 {
			status.Host = markupHost
		}

		for _, resource := range []string{"configmaps", "nodes", "pods", "secrets", "services"} {
			i := telemetry.Informer{
				Kind:      kube.Kind{GVR: corev1.SchemeGroupVersion.WithResource(resource)},
				Reflector: reflector.Status{Phase: reflector.PhaseWatching, Synced: true, Since: since},
				Objects:   40, Bytes: 90_000,
			}
			i.Options.LabelSelector = fmt.Sprint("tenant=", n)
			if n%10 == 0 {
				i.Reflector.Stale = true
				i.Reflector.Failing = since.Add(time.Duration(n) * time.Second)
				i.Reflector.Reason = &watcherr.Error{
					Type: watcherr.Unavailable, Code: http.StatusServiceUnavailable,
					Message: "watch " + resource + " in all namespaces (v1): apiserver is shutting down",
				}
			}
			status.Informers = append(status.Informers, i)
		}

		hooks := telemetry.Attach(board, fixedCache{status: status})
		running.Go(func() { hooks.Run(ctx) })
	}
	return board
}

func TestOverview_fitsAThousandClustersOnOneScreen(t *testing.T) {
	t.Parallel()
	web := httptest.NewServer(thousandClusters(t))
	t.Cleanup(func() {
		web.CloseClientConnections()
		web.Close()
	})
	axe := loadAxe(t)

	for _, c := range []struct{ language, count, more, state, none string }{
		{"en", "100 of 1,000 in trouble", "95 more clusters are in trouble", "Watching", "No cluster has"},
		{"zh", "共 1,000 个，100 个有故障", "另有 95 个集群有故障", "监听中", "没有地址匹配"},
	} {
		t.Run(c.language, func(t *testing.T) {
			p := open(t, web.URL, view{1280, 720, c.language, "light"})
			p.says(".clusters", c.count)
			p.says(".more-clusters summary", c.more)
			p.says(".alerts li", markupHost)
			p.picture("fleet-" + c.language)
			if extra := eval[int](p, "document.documentElement.scrollHeight - innerHeight"); extra > 0 {
				t.Errorf("the overview is %d px higher than the window", extra)
			}

			p.click(".more-clusters summary")
			p.says(".more-clusters", spokeHost(990))
			p.click(".more-clusters summary")

			// chromedp would type the slash too, although the page has taken the key.
			eval[bool](p, "document.body.dispatchEvent(new KeyboardEvent('keydown', { key: '/', bubbles: true }))")
			p.press("Spoke-777")
			p.until("document.querySelectorAll('.clusters tbody tr').length === 1")
			p.says(".clusters tbody", spokeHost(777)+" "+c.state)
			p.picture("fleet-search-" + c.language)

			eval[bool](p, axe+"; true")
			const violations = "axe.run(document).then(r => r.violations.map(v => v.id).join())"
			if found := await[string](p, violations); found != "" {
				t.Errorf("the overview is not accessible: %s", found)
			}

			p.press("x")
			p.says(".clusters", c.none)

			p.click(".alerts a")
			p.says("h1", markupHost)
			p.says(".informers", "tenant=0")
			p.says(".informers", "apiserver is shutting down")
			p.picture("fleet-cluster-" + c.language)

			p.look(view{360, 800, c.language, "dark"})
			for _, hash := range []string{"#/informers", "#/?q=spoke"} {
				p.visit(hash)
				p.until("document.querySelectorAll('.cards tbody tr').length === 10")
				p.picture("fleet-phone-" + c.language + "-" + strings.Trim(hash, "#/?"))
				if wide := eval[string](p, findOverflows); wide != "" {
					t.Errorf("%s overflows:\n%s", hash, wide)
				}
				expect(t, hash, p.text("main"), []string{"!undefined", "!{", "!NaN"})
			}
			if eval[bool](p, "'broken' in window || document.querySelector('main img') !== null") {
				t.Error("a host became markup")
			}
		})
	}
}

// BenchmarkOverview_ofAThousandClusters measures the time from the request for the page
// until it shows the clusters in trouble.
func BenchmarkOverview_ofAThousandClusters(b *testing.B) {
	browser, err := chromium()
	if err != nil {
		b.Skip(err)
	}
	web := httptest.NewServer(thousandClusters(b))
	defer web.Close()
	tab, closeTab := chromedp.NewContext(browser)
	defer closeTab()
	rig.Must(b, chromedp.Do(tab))

	for b.Loop() {
		rig.Must(b, chromedp.Do(tab,
			chromedp.Navigate("about:blank"), chromedp.Navigate(web.URL),
			chromedp.Poll[chromedp.Void]("document.querySelector('.more-clusters') !== null")))
	}
}
