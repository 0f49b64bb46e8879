package browser

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gocampus/hark/observe/dash"
)

// recording is what the replicas of an operator have served during a trouble.
type recording struct {
	leader, standby *recorded
	series          series
}

// recorded is what one replica has served at one moment.
type recorded struct {
	documents map[string][]byte // by path
	log       string
}

const (
	shownKey = "sites/default/x-0"

	// The scrapes together last longer than any alert rule needs to fire.
	scrapeInterval = 30 * time.Second
	scrapes        = 50
)

// record starts two replicas, causes the trouble of c, and returns what the
// replicas then serve.
func record(t *testing.T, c onCall) *recording {
	o := newOperator(t)
	o.isWrapped = c.isWrapped
	o.unwrapped = c.unwrapped
	o.hasHarksQueue = c.hasHarksQueue
	defer o.stop()

	a := o.start("a", c.forbidden)
	if c.forbidden != "" {
		// A replica that is only partly ready leaves the Lease to others for
		// some seconds. Wait that long, so that pod a becomes the leader.
		time.Sleep(10 * time.Second)
	}
	b := o.start("b", c.forbidden)

	r := &recording{series: series{}}
	var scraping sync.WaitGroup
	if !c.needsRealTime {
		scraping.Go(func() {
			for n := range scrapes {
				time.Sleep(scrapeInterval)
				r.series.scrape(t, o, n)
			}
		})
	}

	defer func() {
		exit, _ := a.exit.Load().(string)
		if (exit == "") != (c.exit == "") || !strings.Contains(exit, c.exit) {
			t.Errorf("the first leader has exited with %q; want %q", exit, c.exit)
		}
	}()
	defer scraping.Wait()

	c.plant(o, a, b)
	time.Sleep(c.after + time.Millisecond)
	if c.needsRealTime { // the trouble lasts, so the metrics would stay as they are
		for n := range scrapes {
			r.series.scrape(t, o, n)
		}
	}

	pods := o.runningPods()
	r.leader = recordPod(pods[0])
	r.standby = recordPod(pods[1])
	if r.standby.isWorking() {
		r.leader, r.standby = r.standby, r.leader
	}
	return r
}

func recordPod(p *pod) *recorded {
	r := &recorded{documents: map[string][]byte{}, log: p.log.String()}
	for _, path := range []string{
		"/api/state", "/api/keys?state=parked,failing,waiting", "/api/keys/" + shownKey,
		"/api/keys/sites/default/x-1",
	} {
		request := httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
		response := httptest.NewRecorder()
		p.board.ServeHTTP(response, request)
		r.documents[request.URL.Path] = response.Body.Bytes()
	}
	return r
}

func (r *recorded) isWorking() bool {
	return strings.Contains(string(r.documents["/api/state"]), `"working":true`)
}

// serve serves the page with the recorded documents, and returns its address.
func (r *recorded) serve(t *testing.T) string {
	files := dash.New(dash.Options{})
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		switch document := r.documents[request.URL.Path]; {
		case request.URL.Path == "/api/events":
			w.Header().Set("Content-Type", "text/event-stream")
			for request.Context().Err() == nil {
				fmt.Fprintf(w, "event: state\ndata: %s\n\n",
					strings.TrimSpace(string(r.documents["/api/state"])))
				http.NewResponseController(w).Flush()
				time.Sleep(time.Second)
			}
		case document != nil:
			answer(w, json.RawMessage(document))
		default:
			files.ServeHTTP(w, request)
		}
	}))

	t.Cleanup(func() {
		web.CloseClientConnections()
		web.Close()
	})
	return web.URL
}

// inspect returns the output of hark inspect.
func inspect(t *testing.T, address string) string {
	cmd := exec.Command(tool(t), "inspect", address)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, output)
	}
	return string(output)
}

// series has the values of each series, as promtool reads them.
type series map[string][]string

const rules = "../../../observe/metrics/alerts.yaml"

// scrape stores the metrics of all running pods as the sample at index. The
// series of a pod that has stopped stay stale.
func (s series) scrape(t *testing.T, o *operator, index int) {
	for _, p := range o.runningPods() {
		if p.exit.Load() == nil {
			s.add(t, p.registry, p.name, index)
		}
	}
}

// add stores the metrics of one instance as the sample at index.
func (s series) add(t *testing.T, registry prometheus.Gatherer, instance string, index int) {
	families, err := registry.Gather()
	if err != nil {
		t.Error(err)
	}
	for _, family := range families {
		for _, m := range family.Metric {
			if m.Histogram != nil {
				continue
			}

			name := fmt.Sprintf(`%s{job="operator",instance=%q`, family.GetName(), instance)
			for _, label := range m.Label {
				name += fmt.Sprintf(",%s=%q", label.GetName(), label.GetValue())
			}
			name += "}"

			if s[name] == nil {
				s[name] = slices.Repeat([]string{"stale"}, scrapes)
			}
			s[name][index] = fmt.Sprintf("%f", m.GetGauge().GetValue()+m.GetCounter().GetValue())
		}
	}
}

// check lets Prometheus evaluate the shipped rules, and compares the alerts
// that have fired at any time. Each must fire once.
func (s series) check(t *testing.T, firing []string) {
	s.query(t, `max_over_time(ALERTS{alertstate="firing"}[1h])`, scrapes*scrapeInterval, firing)
}

// query compares the alerts that an expression returns some time after the
// trouble has begun, which was one interval before the first scrape.
func (s series) query(t *testing.T, alerts string, after time.Duration, firing []string) {
	want := []object{}
	for _, alert := range firing {
		want = append(want, object{"labels": fmt.Sprintf("{alertname=%q}", alert), "value": 1})
	}
	s.test(t, "promql_expr_test", object{
		"expr":      "count by (alertname) (" + alerts + ")",
		"eval_time": fmt.Sprint((after - scrapeInterval).Seconds(), "s"), "exp_samples": want,
	})
}

// test lets promtool run one test of a type with the shipped rules.
func (s series) test(t *testing.T, testType string, test object) {
	program, err := exec.LookPath("promtool")
	if err != nil {
		need(t, "promtool is missing; it comes with Prometheus")
	}

	input := []object{}
	for name, values := range s {
		input = append(input, object{"series": name, "values": strings.Join(values, " ")})
	}

	rulesPath, _ := filepath.Abs(rules)
	document, _ := json.Marshal(object{
		"rule_files": []string{rulesPath}, "evaluation_interval": scrapeInterval.String(),
		"tests": []object{{
			"interval": scrapeInterval.String(), "input_series": input, testType: []object{test},
		}},
	})

	path := filepath.Join(t.TempDir(), "test.yaml")
	if err := os.WriteFile(path, document, 0o600); err != nil {
		t.Fatal(err)
	}
	if output, err := exec.Command(program, "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
}
