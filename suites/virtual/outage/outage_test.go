package outage

import (
	"flag"
	"fmt"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
)

var (
	playsAll       = flag.Bool("all", false, "play every event for every shape")
	maxRuns        = flag.Int("runs", 7, "how often a side must be measured before it fails")
	printsRequests = flag.Bool("requests", false, "print all requests and log lines")
)

const noLimit = -1

var shapes = []shape{
	{
		name: "60-kinds,qps-5", habits: mixed(58), qps: 5, burst: 10,
		short: "refused-1s",
		usual: "start|refused-(1|30)s|restart-(5s.*|30s)|503-5s|429-1m|rolling|late-watches|stop-.*",
	},
	{
		name: "60-kinds,one-limiter", habits: mixed(58), qps: 5, burst: 10, sharesLimiter: true,
		usual: "refused-1s|restart-5s,old|503-5s",
		skips: "clientgo|harkctrl,Wrap",
	},
	{
		name: "60-kinds,handwritten", habits: mixed(58), qps: 5, burst: 10, isHandwritten: true,
		usual: "restart-5s,429",
		skips: "hark.*",
	},
	{
		name: "200-namespaces,qps-5", namespaces: 200, qps: 5, burst: 10,
		usual: "refused-1s",
		skips: "harkctrl.*",
	},
	{
		name: "100-namespaces,qps-20", namespaces: 100, qps: 20, burst: 30,
		usual: "restart-5s|restart-12s,old",
		skips: "harkctrl,Wrap",
	},
	{
		name: "20-controllers", habits: mixed(28), siblings: 19, qps: noLimit,
		usual: "restart-30s|lease-500",
		skips: "clientgo|harkctrl.*",
	},
	{
		name: "standby", habits: mixed(28), isStandby: true, qps: noLimit,
		short: "refused-1s",
		usual: "refused-1s|503-5s|.*,busy-.*|restore,.*",
		skips: "harkctrl,Wrap",
	},
	{
		name: "50-namespaces,unmarked", namespaces: 50, habits: []habit{unmarked}, qps: 5, burst: 10,
		usual: "start|refused-1s",
		skips: "harkctrl,Wrap",
	},
	{
		name: "20-namespaces,missing", namespaces: 20, habits: []habit{missing}, qps: noLimit,
		short: "cut",
		usual: "cut",
		skips: "harkctrl,Wrap",
	},
}

// families lists each peer, and the sides that are compared with it.
var families = []struct {
	peer  side
	sides []side
}{
	{clientGo, []side{harkClientGo}},
	{controllerRuntime, []side{harkCtrl, harkWrapped, harkManager}},
}

func TestOutages(t *testing.T) {
	for _, s := range shapes {
		selected := s.usual
		if *playsAll {
			selected = ".*"
		} else if testing.Short() {
			selected = s.short
		}

		for _, e := range events {
			if matches(selected, e.name) {
				t.Run(s.name+"/"+e.name, func(t *testing.T) { playCell(t, s, e) })
			}
		}
	}
}

// playCell repeats a side while it looks worse than its peer, and passes it at the
// first good comparison. Backoffs are random on all sides, so a difference counts
// only if it persists.
func playCell(t *testing.T, s shape, e event) {
	for _, family := range families {
		var ofPeer []result

		for _, side := range family.sides {
			if matches(s.skips, string(side)) {
				continue
			}

			t.Run(string(side), func(t *testing.T) {
				var ofHark []result
				var failures []string
				for run := range *maxRuns {
					if len(ofPeer) == run {
						ofPeer = append(ofPeer, measure(t, s, e, family.peer))
					}
					ofHark = append(ofHark, measure(t, s, e, side))

					failures = compare(cell{s, e, side}, ofHark, ofPeer)
					if len(failures) == 0 {
						return
					}
				}

				for _, failure := range failures {
					t.Error(failure)
				}
			})
		}
	}
}

// matches reports whether a regular expression matches the whole of a text.
func matches(pattern, text string) bool {
	return regexp.MustCompile("^(" + pattern + ")$").MatchString(text)
}

// All runs share one logger, because those of klog and controller-runtime are
// global.
var (
	logLines atomic.Int64
	logger   = funcr.New(func(_, line string) {
		logLines.Add(1)
		trace("LOG", line)
	}, funcr.Options{})
)

func trace(values ...any) {
	if *printsRequests {
		fmt.Print(time.Now().Format("15:04:05.000 "), fmt.Sprintln(values...))
	}
}

func TestMain(m *testing.M) {
	klog.SetLoggerWithOptions(logger, klog.ContextualLogger(true))
	ctrl.SetLogger(logger)

	// Keep only the handler that logs. The other one mixes real and virtual time.
	utilruntime.ErrorHandlers = utilruntime.ErrorHandlers[:1]
	m.Run()
}
