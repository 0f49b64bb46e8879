package browser

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/workqueue"
)

// In these tests, a program is asked to stop while a reconcile goes on.

// sitesNamed returns a ConfigMap for each word.
func sitesNamed(names string) (sites []harktest.Object) {
	for name := range strings.FieldsSeq(names) {
		sites = append(sites, &corev1.ConfigMap{Namespace: "default", Name: name})
	}
	return sites
}

func createSites(t *testing.T, server *harktest.Server, names string) {
	for _, site := range sitesNamed(names) {
		rig.Must(t, server.Create(t.Context(), site))
	}
}

// expectStopping checks that the overview shows a program that is stopping, and that
// the key "bad" of a controller has failed.
func (p *page) expectStopping(controller string) {
	p.Helper()
	p.visit("#/")
	p.says("header", "Stopping")
	p.says(".notices", controller+" is stopping")
	p.says(".alerts", "default/bad has failed, and this process does not retry it")

	p.visit("#/keys/" + controller + "/default/bad")
	p.says(".answer", "Not reconciled: this process is stopping")
	p.says(".run summary", "failed")
	p.omits("main", "Succeeded", "Next run", "Run now")

	// A client other than the page is refused too.
	answer := await[string](p, fmt.Sprintf(`fetch('api/requeue', {
		method: 'POST', body: '{"keys": ["%s/default/good"]}',
		headers: {'Content-Type': 'application/json', Authorization: 'Bearer ' + sessionStorage['hark.token']},
	}).then(r => r.text())`, controller))
	if !strings.Contains(answer, `"requeued":0`) || !strings.Contains(answer, "stopping") {
		p.Errorf("the answer to a requeue is %s; want a refusal", answer)
	}
}

func TestStop_ofAScriptAgreesWithItsSummary(t *testing.T) {
	slowA, slowB := newGate(t), newGate(t)
	script := fmt.Sprintf(`case $HARK_NAME in bad) exit 1;; slow-a) %s;; slow-b) %s;; esac`, slowA.wait(), slowB.wait())
	started, server := startScript(t, "configmaps --workers 2 --grace 10m --backoff 1s..1s", script, sitesNamed("good edited bad")...)
	p := open(t, started.url, desktop)
	p.visit("#/keys")
	p.says(".chips", "Done 2")
	p.says("header nav", "Keys 1")

	// Occupy both workers, so that the later changes form a backlog.
	createSites(t, server, "slow-a slow-b")
	p.until("[...document.querySelectorAll('.keys tbody tr')].filter(r => /Running.*slow/s.test(r.innerText)).length === 2")
	createSites(t, server, "late-1 late-2 late-3")
	patchConfigMap(t, server, "edited", "alice", `{"data":{"a":"b"}}`)
	p.says(".chips", "Queued 5") // including the retry

	// The worker that becomes free takes all keys out of the queue, and runs none.
	rig.Must(t, started.Signal(os.Interrupt))
	p.says("header", "Stopping")
	slowA.open(t)
	p.says(".chips", "Running 1")
	p.says(".chips", "All 8 Failing 1 Running 1 Left undone 5 Done 2")
	p.lacks("tbody [data-pick]")
	p.picture("stopping-keys")

	p.visit("#/keys/configmaps/default/edited")
	p.says(".answer", "Not reconciled: this process is stopping")
	p.picture("stopping-key")
	p.expectStopping("configmaps")
	p.visit("#/")
	p.picture("stopping")

	// The page would log an error when the program has ended.
	p.hide(true)
	slowB.open(t)
	const want = "8 objects: 3 done, 1 waiting for a retry, 4 not run"
	if output := <-started.output; !strings.Contains(output, want) {
		t.Errorf("the output lacks %q:\n%s", want, output)
	}
}

// stoppable is a program whose reconcile fails for the key "bad", and blocks for the
// keys "slow-a" and "slow-b" until their channels are closed.
type stoppable struct {
	server       *harktest.Server
	board        *dash.Dashboard
	slowA, slowB chan struct{}
}

func (s *stoppable) reconcile(name string) error {
	switch name {
	case "bad":
		return errors.New("the backend is down")
	case "slow-a":
		<-s.slowA
	case "slow-b":
		<-s.slowB
	}
	return nil
}

// testStop stops a program that has a controller "sites" with two workers. notRun is
// the state of a key that has never run.
func testStop(t *testing.T, notRun string, build func(*stoppable) (run func(context.Context) error)) {
	s := &stoppable{
		server: harktest.StartWith(t, harktest.Options{}),
		board:  dash.New(dash.Options{Actions: true}),
		slowA:  make(chan struct{}),
		slowB:  make(chan struct{}),
	}
	createSites(t, s.server, "good bad")
	web := httptest.NewServer(s.board)
	t.Cleanup(web.Close)

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	run := build(s)
	running.Go(func() { _ = run(ctx) }) // the page shows how it has ended
	endA := sync.OnceFunc(func() { close(s.slowA) })
	endB := sync.OnceFunc(func() { close(s.slowB) })
	defer endA()
	defer endB()
	defer stop()

	p := open(t, web.URL+"#token="+s.board.Token(), desktop)
	p.visit("#/keys?controller=sites")
	p.says(".chips", "Done 1")
	p.says("header nav", "Keys 1")
	createSites(t, s.server, "slow-a slow-b")
	p.until("[...document.querySelectorAll('.keys tbody tr')].filter(r => /Running.*slow/s.test(r.innerText)).length === 2")
	createSites(t, s.server, "late")
	p.says(".chips", "All 5")

	stop()
	p.says("header", "Stopping")
	endA()
	p.says(".chips", "Running 1")
	p.says(".chips", "Done 2")
	p.says("[data-key='sites/default/late']", notRun)
	p.expectStopping("sites")

	endB()
	running.Wait()
	p.says("header", "Stopped")
}

func TestStop_ofAManager(t *testing.T) {
	testStop(t, "Left undone", func(s *stoppable) func(context.Context) error {
		manager := hark.NewManager(rig.Connect(t, s.server.Config()), hark.ManagerOptions{
			Observers: []observe.Observer{s.board}, Logger: rig.Quiet, DrainTimeout: time.Hour,
		})
		o := hark.Options[corev1.ConfigMap]{
			Name: "sites", Workers: 2,
			Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, s.reconcile(k.Name)
			},
		}
		o.Queue.Backoff = workqueue.Backoff{Base: 100 * time.Millisecond, Max: 100 * time.Millisecond}
		return hark.New(manager, o).Run
	})
}

func TestStop_ofControllerRuntime(t *testing.T) {
	testStop(t, "Not run yet", func(s *stoppable) func(context.Context) error {
		options := ctrl.Options{GracefulShutdownTimeout: new(time.Hour)}
		options.Metrics.BindAddress = "0"
		options.Controller.SkipNameValidation = new(true)
		options.Controller.MaxConcurrentReconciles = 2
		mgr := must.Get(harkctrl.NewManager(s.server.Config(), options, s.board))

		// The second controller stops at once, and must not displace the first.
		for _, o := range []harkctrl.WrapOptions{
			{Name: "sites", For: &corev1.ConfigMap{}}, {Name: "services", For: &corev1.Service{}},
		} {
			r := reconcile.Func(func(_ context.Context, r ctrl.Request) (ctrl.Result, error) {
				return ctrl.Result{}, s.reconcile(r.Name)
			})
			wrapper := must.Get(harkctrl.Wrap(mgr, r, o))
			rig.Must(t, ctrl.NewControllerManagedBy(mgr).Named(o.Name).For(o.For).
				WatchesRawSource(wrapper.Source()).Complete(wrapper.Reconciler()))
		}
		return mgr.Start
	})
}
