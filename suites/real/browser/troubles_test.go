package browser

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
)

// onCall is something that goes wrong with an operator, or seems to, and what a
// person on call must then be told.
type onCall struct {
	// forbidden is the resource that the first two pods, a and b, may not read.
	// a is the first leader.
	forbidden string
	plant     func(o *operator, a, b *pod)
	// after is the time from plant until the person looks.
	after time.Duration
	// needsRealTime is set if goroutines wait for a mutex, which stops virtual
	// time.
	needsRealTime bool

	leader, standby told
	// keyPage has texts on the leader's page of the key default/x-0.
	keyPage []string
	// firing has the rules of alerts.yaml that fire during the scrapes.
	firing []string
	// firingAfter has the rules that are firing at some times after plant began.
	firingAfter map[time.Duration][]string
	// exit is a part of the error with which pod a exits, or "" if it keeps
	// running.
	exit string

	// These fields are copied to the operator.
	isWrapped     bool
	unwrapped     string
	hasHarksQueue bool
}

// told is what one replica shows. A text that begins with "!" must not be there.
type told struct {
	alerts  int // on the overview
	page    []string
	inspect []string
	log     []string
}

const (
	allClear  = "Nothing needs attention"
	checked   = "Checked: no watch reports a lasting failure. No reconcile is failing"
	noWarning = "!level=WARN"
	noError   = "!level=ERROR"
	leaseLost = "the lease is lost"
)

// standsBy is a standby that does not know the trouble, and must not speak for
// the leader.
var standsBy = told{
	page: []string{
		"This process is standing by", "does not show the runs and failures of",
		"!Nothing needs attention", "!Keeping up",
	},
	inspect: []string{"This process is standing by", "!Nothing needs attention"},
	log:     []string{noWarning, noError},
}

func one(trouble string) func(*operator, *pod, *pod) {
	return func(o *operator, _, _ *pod) { o.sites("default/x", 1, trouble) }
}

func three(trouble string) func(*operator, *pod, *pod) {
	return func(o *operator, _, _ *pod) { o.sites("default/x", 3, trouble) }
}

func hundred(trouble string) func(*operator, *pod, *pod) {
	return func(o *operator, _, _ *pod) { o.sites("default/x", 100, trouble) }
}

// failWatches injects a fault, and closes the open watches so that they meet it
// too. A minute later it creates a site.
func failWatches(f harktest.Fault) func(*operator, *pod, *pod) {
	return func(o *operator, _, _ *pod) {
		o.server.Inject(f)
		o.server.CloseWatches()
		time.Sleep(time.Minute)
		o.sites("default/x", 1, "")
	}
}

// failLeaseWritesLater makes updates of the Lease fail after pod a has led for
// a while. The delay exposes a duration that is wrongly counted from the pod's
// start.
func failLeaseWritesLater(o *operator, _, _ *pod) {
	time.Sleep(30 * time.Second)
	o.server.Inject(harktest.Fault{Verb: "update", Resource: "leases", Code: 500})
}

var troubles = map[string]onCall{
	"nothing": {
		plant: one(""), after: time.Minute, standby: standsBy,
		leader: told{
			page:    []string{allClear, checked},
			inspect: []string{allClear, checked},
			log:     []string{noWarning, noError},
		},
		keyPage: []string{"Secret default/db", "!is not in the cache"},
	},
	"failing key": {
		plant:   one("fail"),
		after:   time.Minute,
		standby: standsBy,
		firing:  []string{"ControllerFailingKeys"},
		leader: told{
			1,
			[]string{"default/x-0 is failing and will be retried", "dns provider: 503"},
			[]string{"is failing and will be retried"},
			[]string{"dns provider: 503"},
		},
	},
	"keys that fail in turn, each for a moment": {
		plant: func(o *operator, _, _ *pod) {
			sites := []*corev1.ConfigMap{o.site("default/x-0", "fail"), o.site("default/x-1", "")}
			o.every(20*time.Second, func() {
				slices.Reverse(sites)
				for i, site := range sites {
					_ = o.server.Change(o.Context(), site, func() {
						site.Data["trouble"] = []string{"fail", ""}[i]
					})
				}
			})
		},
		after:   50 * time.Second,
		standby: standsBy,
		leader:  told{alerts: 1, page: []string{"is failing and will be retried"}},
	},
	"a parked key beside a missing Secret": {
		plant: func(o *operator, _, _ *pod) {
			o.site("default/x-0", "invalid")
			o.site("default/x-1", "quiet secret")
		},
		after:   time.Minute,
		standby: standsBy,
		firing:  []string{"ControllerParkedKeys", "ControllerMissingObjects"},
		leader:  told{alerts: 1, page: []string{"is parked", "which is not in the cache"}},
	},
	"backlog that shrinks, and then grows": {
		plant: func(o *operator, _, _ *pod) {
			o.sites("slow/x", 60, "4s")
			time.Sleep(90 * time.Second)
			n := 0
			o.every(5*time.Second, func() {
				n++
				o.site(fmt.Sprint("slow/y-", n), "20s")
			})
		},
		after: 2 * time.Minute, standby: standsBy, firing: []string{"ControllerBacklog"},
		leader: told{alerts: 1, page: []string{"sites is falling behind", "!catching up"}},
	},
	"calls that hang while a backlog shrinks": {
		plant: func(o *operator, _, _ *pod) {
			o.sites("slow/x", 60, "4s")
			time.Sleep(time.Minute)
			o.sites("default/x", 2, "hang")
		},
		after: time.Minute, standby: standsBy, firing: []string{"ControllerStuck"},
		leader: told{page: []string{"all workers are busy", "!catching up"}},
	},
	"lost Lease beside a forbidden kind": {
		exit:      leaseLost,
		forbidden: "services",
		plant: func(o *operator, _, _ *pod) {
			o.server.Inject(harktest.Fault{Resource: "leases", Code: 403})
		},
		after:   time.Minute,
		firing:  []string{"NobodyWorks", "ControllerNotSynced"},
		leader:  told{alerts: 2, page: []string{"no leader", "services: forbidden"}},
		standby: told{alerts: 2, page: []string{"no leader"}},
	},
	"first failed writes of the Lease, beside a forbidden kind": {
		exit:      leaseLost,
		forbidden: "services",
		plant:     failLeaseWritesLater,
		after:     3 * time.Second,
		firing:    []string{"NobodyWorks", "ControllerNotSynced"},
		leader: told{
			alerts:  1,
			page:    []string{"services: forbidden", "!no leader"},
			inspect: []string{"!no leader"},
		},
		standby: told{alerts: 1, page: []string{"services: forbidden", "!no leader"}},
	},
	"Lease that comes back": {
		exit: leaseLost,
		plant: func(o *operator, _, b *pod) {
			b.stop()
			lift := o.server.Inject(harktest.Fault{Resource: "leases", Code: 500})
			time.Sleep(time.Minute)
			lift()
			time.Sleep(5 * time.Second)
			o.start("c", "")
		},
		after:   time.Minute,
		standby: standsBy,
		leader:  told{page: []string{allClear, "went from a to a2: its holder did not renew it in time"}},
	},
	"panic": {
		plant:   one("panic"),
		after:   time.Minute,
		standby: standsBy,
		firing:  []string{"ControllerFailingKeys"},
		leader: told{
			1, []string{"default/x-0 panics"}, []string{"panics"}, []string{"index out of range"},
		},
		keyPage: []string{"reconcileSite", "operator_test.go"},
	},
	"parked key": {
		plant:   one("invalid"),
		after:   time.Minute,
		standby: standsBy,
		firing:  []string{"ControllerParkedKeys"},
		leader: told{
			1,
			[]string{"default/x-0 is parked", "data.host is missing"},
			[]string{"is parked"},
			[]string{"data.host is missing"},
		},
	},
	"hot loop": {
		plant:   one("loop"),
		after:   time.Minute,
		standby: standsBy,
		firing:  []string{"ControllerHotLoop"},
		leader: told{
			1,
			[]string{"runs in a loop of its own writes", "data.checked", "!by harktest"},
			[]string{"data.checked"},
			[]string{"hot loop"},
		},
	},
	"a hundred failing keys": {
		plant: hundred("fail"), after: time.Minute, firing: []string{"ControllerFailingKeys"},
		leader: told{
			alerts:  1,
			page:    []string{"100 keys are failing", "dns provider: 503"},
			inspect: []string{"100 keys"},
		},
	},
	"a hundred panics": {
		plant: hundred("panic"), after: time.Minute, firing: []string{"ControllerFailingKeys"},
		leader: told{alerts: 1, page: []string{"100 keys panic"}},
	},
	"a hundred parked keys": {
		plant: hundred("invalid"), after: time.Minute, firing: []string{"ControllerParkedKeys"},
		leader: told{alerts: 1, page: []string{"100 keys are parked", "data.host is missing"}},
	},
	"a hundred missing Secrets": {
		plant:  hundred("quiet secret"),
		after:  time.Minute,
		firing: []string{"ControllerMissingObjects"},
		leader: told{page: []string{"100 keys tried to read an object that is not in the cache"}},
	},
	"a hundred calls that hang": {
		plant: hundred("hang"), after: 6 * time.Minute, firing: []string{"ControllerStuck"},
		leader: told{
			alerts:  1,
			page:    []string{"all workers are stuck"},
			inspect: []string{"callWithoutTimeout"},
		},
	},
	"a hundred hot loops": {
		plant: hundred("slow loop"), after: 3 * time.Minute,
		leader: told{
			page:    []string{"keeps triggering itself", "and 99 more keys", "data.checked"},
			inspect: []string{"data.checked"},
		},
	},
	"fight": {
		plant: func(o *operator, _, _ *pod) {
			site := o.site("default/x-0", "fight")
			o.every(2*time.Second, func() {
				_ = o.server.Change(o.Context(), site, func() { site.Data["color"] = "red" })
			})
		},
		after: 3 * time.Minute, standby: standsBy, firing: []string{"ControllerFight"},
		leader: told{
			1,
			[]string{"keep undoing each other", "data.color", "!loop"},
			[]string{"keep undoing each other"},
			[]string{"fight"},
		},
	},
	"missing Secret, returned as an error": {
		plant:   one("secret"),
		after:   time.Minute,
		standby: standsBy,
		firing:  []string{"ControllerFailingKeys"},
		leader: told{
			1,
			[]string{`"comments-db" not found`, "!Worth knowing"},
			[]string{"comments-db"},
			[]string{"comments-db"},
		},
		keyPage: []string{"Secret default/comments-db is not in the cache"},
	},
	"missing Secret, handled": {
		plant:   three("quiet secret"),
		after:   time.Minute,
		standby: standsBy,
		firing:  []string{"ControllerMissingObjects"},
		leader: told{
			page: []string{
				"3 keys tried to read an object that is not in the cache",
				"Secret default/comments-db",
			},
			inspect: []string{"Secret default/comments-db"},
		},
		keyPage: []string{
			"Secret default/comments-db is not in the cache",
			"List of Secret in kube-public is empty",
		},
	},
	"deadlock": {
		plant:         three("deadlock"),
		after:         33 * time.Second,
		needsRealTime: true,
		standby:       standsBy,
		firing:        []string{"ControllerStuck"},
		leader: told{
			1,
			[]string{
				"all workers are stuck; none has finished for 3", "default/x-0", "default/x-1",
				"!falling behind",
			},
			[]string{"all workers are stuck", "waitForTheLock"},
			[]string{"level=ERROR", "deadlock", "default/x-0", "waitForTheLock"},
		},
		keyPage: []string{"Stuck", "waitForTheLock"},
	},
	"calls that hang, after 40 s": {
		plant:   three("hang"),
		after:   40 * time.Second,
		standby: standsBy,
		firing:  []string{"ControllerStuck"},
		leader: told{
			0,
			[]string{
				"all workers are busy; none has finished for 40s", "default/x-0", "!Keeping up",
				"!falling behind",
			},
			[]string{"all workers are busy", "callWithoutTimeout"},
			[]string{"all workers are busy", "callWithoutTimeout"},
		},
		keyPage: []string{"callWithoutTimeout"},
	},
	"calls that hang, after 6 minutes": {
		plant:   three("hang"),
		after:   6 * time.Minute,
		standby: standsBy,
		firing:  []string{"ControllerStuck"},
		leader: told{
			1,
			[]string{"all workers are stuck; none has finished for 6m0s"},
			[]string{"callWithoutTimeout"},
			[]string{"reconcile is stuck"},
		},
	},
	"one call that hangs": {
		plant:   one("hang"),
		after:   time.Minute,
		standby: standsBy,
		firing:  []string{"ControllerStuck"},
		leader: told{
			page:    []string{"The reconcile of ConfigMap default/x-0 has been running for 60s"},
			inspect: []string{"is still running"},
		},
	},
	"work that takes minutes": {
		plant:   func(o *operator, _, _ *pod) { o.sites("default/x", 5, "3m") },
		after:   4 * time.Minute,
		standby: standsBy,
		leader: told{
			page: []string{
				"all workers are busy; none has finished for 60s", "!stuck", "!falling behind",
			},
			log: []string{noWarning, noError},
		},
	},
	"slow tenant whose backlog shrinks": {
		plant:   func(o *operator, _, _ *pod) { o.sites("slow/x", 90, "20s") },
		after:   3*time.Minute + time.Second,
		standby: standsBy,
		firing:  []string{"ControllerBacklog"},
		leader: told{
			page:    []string{"sites is catching up; about 1", "slow", "!falling behind"},
			inspect: []string{"is catching up"},
			log:     []string{noWarning, noError},
		},
	},
	"slow tenant whose backlog grows": {
		plant: func(o *operator, _, _ *pod) {
			n := 0
			o.every(5*time.Second, func() {
				n++
				o.site(fmt.Sprint("slow/x-", n), "20s")
			})
		},
		after: 3 * time.Minute, standby: standsBy, firing: []string{"ControllerBacklog"},
		leader: told{
			alerts: 1,
			page: []string{
				"sites is falling behind", "0.2 keys/s are added and 0.", "!catching up",
			},
			inspect: []string{"is falling behind"},
		},
	},
	"forbidden kind": {
		forbidden: "services",
		plant:     one(""),
		after:     4 * time.Minute,
		firing:    []string{"ControllerNotSynced"},
		leader: told{
			1,
			[]string{
				"services: forbidden", "services has not started", "!no leader", "!still starting",
			},
			[]string{"services: forbidden"},
			[]string{"RBAC"},
		},
		standby: told{
			1,
			[]string{"services: forbidden", "Standing by: a works", "!no leader", "!still starting"},
			[]string{"services: forbidden", "!no leader"},
			[]string{"RBAC"},
		},
		keyPage: []string{"!took over"},
	},
	"revoked permission": {
		plant:  failWatches(harktest.Fault{Resource: "secrets", Code: 403}),
		after:  time.Minute,
		firing: []string{"InformerStale"},
		leader: told{
			1,
			[]string{
				"secrets: forbidden", "The cache is stale; 1 key waits in sites",
				"!is failing and will be retried",
			},
			[]string{"1 key waits"},
			[]string{"cache is stale"},
		},
		standby: told{
			alerts:  1,
			page:    []string{"secrets: forbidden", "!no leader", "!0 keys wait"},
			inspect: []string{"cache is stale", "!0 keys wait"},
		},
		keyPage: []string{"waits for a cache", "!is not in the cache"},
	},
	"throttled watch": {
		plant:  failWatches(harktest.Fault{Resource: "secrets", Code: 429}),
		after:  time.Minute,
		firing: []string{"InformerStale"},
		leader: told{
			alerts: 1, page: []string{"secrets: throttled", "!is failing and will be retried"},
		},
		standby: told{alerts: 1, page: []string{"secrets: throttled", "!no leader"}},
	},
	"failing server": {
		exit:   leaseLost,
		plant:  failWatches(harktest.Fault{Code: 503}),
		after:  time.Minute,
		firing: []string{"InformerStale"},
		leader: told{
			alerts: 1,
			page: []string{
				"and 2 more informers: server error",
				"no leader is known for the Lease default/operator",
			},
			inspect: []string{"and 2 more", "no leader is known for the Lease default/operator"},
		},
		standby: told{alerts: 1, page: []string{"and 2 more informers: server error"}},
	},
	// No process that has ever synced is left to report a stale cache.
	"failing server, and only restarted replicas": {
		exit: leaseLost,
		plant: func(o *operator, _, b *pod) {
			b.stop()
			o.server.Inject(harktest.Fault{Code: 503})
			o.server.CloseWatches()
			time.Sleep(time.Minute)
			o.start("b2", "")
		},
		after:   time.Minute,
		firing:  []string{"ControllerNotSynced"},
		leader:  told{alerts: 1, page: []string{"server error"}, log: []string{"lease lost"}},
		standby: told{alerts: 1, page: []string{"server error"}},
	},
	"lost Lease": {
		exit: leaseLost,
		plant: func(o *operator, _, _ *pod) {
			o.server.Inject(harktest.Fault{Resource: "leases", Code: 500})
		},
		after:  45 * time.Second,
		firing: []string{"NobodyWorks"},
		leader: told{
			1,
			// The restarted process counts from its start, 11 s after the fault began.
			[]string{"sites, services: no leader", "Lease default/operator", "injected fault 3"},
			[]string{"no leader"},
			[]string{"lease lost"},
		},
		standby: told{alerts: 1, page: []string{"no leader", "!a works"}},
	},
	"planned failover during a long reconcile": {
		exit:      "it was handed over",
		forbidden: "services",
		plant: func(o *operator, a, b *pod) {
			o.sites("default/x", 1, "3m")
			b.forbidden.Store("")

			// Pod a would keep the Lease if it recovered sooner. Its restart is healthy.
			for end := time.Now().Add(3 * time.Minute); a.exit.Load() == nil && time.Now().Before(end); {
				time.Sleep(100 * time.Millisecond)
			}
			a.forbidden.Store("")
		},
		after: 4 * time.Minute,
		leader: told{
			page:    []string{allClear, "went from a to b: the caches of its holder were not synced"},
			inspect: []string{"were not synced"},
			log:     []string{"lease has moved"},
		},
		standby: told{
			page: []string{"Standing by: b works"},
			log:  []string{"handed over", "!not renewed", "!lease lost", noError},
		},
	},
	"rollout": {
		plant: func(o *operator, a, b *pod) {
			o.sites("default/x", 40, "1s")
			o.start("c", "")
			b.stop()
			o.start("d", "")
			a.stop()
		},
		after: time.Minute,
		leader: told{
			page: []string{allClear, "its holder stopped and released it"},
			log:  []string{noWarning, noError},
		},
		standby: told{
			page: []string{"This process is standing by", "its holder stopped and released it"},
			log:  []string{noWarning, noError},
		},
	},
	"many new objects, whose reconciles write a status": {
		plant:   func(o *operator, _, _ *pod) { o.sites("default/x", 400, "status") },
		after:   45 * time.Second,
		standby: standsBy,
		leader: told{
			page:    []string{"!falling behind"},
			inspect: []string{"!falling behind"},
			log:     []string{noWarning, noError},
		},
	},
	"start while the server fails": {
		plant: func(o *operator, a, b *pod) {
			a.stop()
			b.stop()
			o.server.Inject(harktest.Fault{Code: 503})
			o.start("c", "")
			o.start("d", "")
		},
		after:   time.Minute,
		firing:  []string{"ControllerNotSynced"},
		leader:  told{alerts: 1, page: []string{"server error"}},
		standby: told{alerts: 1, page: []string{"server error"}},
	},
	"Lease that cannot be written, beside a revoked permission": {
		exit: leaseLost,
		plant: func(o *operator, a, b *pod) {
			o.server.Inject(harktest.Fault{Verb: "update", Resource: "leases", Code: 500})
			failWatches(harktest.Fault{Resource: "secrets", Code: 403})(o, a, b)
		},
		after:   time.Minute,
		firing:  []string{"NobodyWorks", "InformerStale"},
		leader:  told{alerts: 2, page: []string{"no leader", "secrets: forbidden"}},
		standby: told{alerts: 2, page: []string{"no leader", "secrets: forbidden"}},
	},
	"standby that may not use the Lease": {
		plant: func(o *operator, _, b *pod) {
			b.forbidden.Store("leases")
			o.server.CloseWatches()
		},
		after: time.Minute, firing: []string{"StandbyCannotTakeOver"},
		leader: told{page: []string{allClear}},
		standby: told{
			alerts:  1,
			page:    []string{"no leader is known", "get leases"},
			inspect: []string{"no leader is known"},
		},
	},
	"crash and restart of the leader": {
		plant: func(o *operator, a, _ *pod) {
			a.forbidden.Store("*")
			a.stop()
			time.Sleep(20 * time.Second)
			o.start("a2", "")
		},
		after: time.Minute, standby: standsBy,
		leader: told{
			page: []string{allClear, "went from a to b: its holder did not renew it in time"},
			log:  []string{noWarning, noError},
		},
	},
}

// Each trouble happens to an operator with two replicas. What they serve is
// recorded, and is then shown to a browser, to hark inspect and to Prometheus.
func TestOnCall_isToldTheTruth(t *testing.T) {
	all := wrappedTroubles()
	maps.Copy(all, troubles)

	for name, c := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var r *recording
			if c.needsRealTime {
				r = record(t, c)
			} else {
				synctest.Test(t, func(t *testing.T) { r = record(t, c) })
			}
			if r == nil {
				return
			}

			t.Run("leader", func(t *testing.T) { r.leader.check(t, c.leader, c.keyPage) })
			if c.standby.page != nil {
				t.Run("standby", func(t *testing.T) { r.standby.check(t, c.standby, nil) })
			}
			t.Run("Prometheus", func(t *testing.T) {
				r.series.check(t, c.firing)
				for after, firing := range c.firingAfter {
					r.series.query(t, `ALERTS{alertstate="firing"}`, after, firing)
				}
			})
		})
	}
}

// While the writes of a Lease fail and the caches are stale, a replica gives
// the two reasons in turn.
func TestAlerts_fireWhileTheReasonForNoLeaderAlternates(t *testing.T) {
	const labels = `job="operator",instance="a",name="operator"`
	const (
		status        = `leader_election_master_status{` + labels + `}`
		notSynced     = `hark_lease_status_reason{reason="NotSynced",` + labels + `}`
		requestFailed = `hark_lease_status_reason{reason="RequestFailed",` + labels + `}`
	)

	series{
		status:        slices.Repeat([]string{"0"}, scrapes),
		notSynced:     slices.Repeat([]string{"1", "stale"}, scrapes/2),
		requestFailed: slices.Repeat([]string{"stale", "1"}, scrapes/2),
	}.check(t, []string{"NobodyWorks"})
}

// These series are those of controller-runtime's own queue, with or without a
// wrapper.
func TestAlerts_findABacklogByTheDepthOfTheQueue(t *testing.T) {
	const (
		process    = `job="operator",instance="a"`
		controller = process + `,controller="sites"`
	)
	repeat := func(values string) []string {
		return slices.Repeat(strings.Fields(values), scrapes)[:scrapes]
	}

	for name, c := range map[string]struct {
		depth, workers, objects string
		firing                  []string
	}{
		"starved first list":    {"27", "1", "30", []string{"ControllerBacklog"}},
		"bursts":                {"90 60 30 10 0", "1", "30", nil},
		"standby that warms up": {"30", "stale", "30", nil},
		"program without Hark":  {"27", "1", "stale", nil},
	} {
		t.Run(name, func(t *testing.T) {
			series{
				`workqueue_depth{priority="0",` + controller + `}`:      repeat("2 0"),
				`workqueue_depth{priority="-100",` + controller + `}`:   repeat(c.depth),
				`controller_runtime_active_workers{` + controller + `}`: repeat(c.workers),
				`hark_informer_objects{` + process + `}`:                repeat(c.objects),
			}.check(t, c.firing)
		})
	}
}

// check compares the replica's log, the output of hark inspect and the
// dashboard with want.
func (r *recorded) check(t *testing.T, want told, keyPage []string) {
	expect(t, "the log", r.log, want.log)
	address := r.serve(t)
	expect(t, "hark inspect", inspect(t, address), want.inspect)

	p := open(t, address, desktop)
	p.until("document.querySelector('.controller, .informer')")
	overview := p.text("main")
	expect(t, "the overview", overview, want.page)
	alerts := eval[int](p, "document.querySelectorAll('.alerts li').length")
	if alerts != want.alerts {
		t.Errorf("the overview has %d alerts; want %d:\n%s", alerts, want.alerts, overview)
	}
	if !slices.Contains(want.page, allClear) && strings.Contains(overview, allClear) {
		t.Errorf("the overview gives an all-clear:\n%s", overview)
	}
	p.picture(strings.NewReplacer("/", "-", ",", "").Replace(t.Name()))

	p.look(view{390, 800, "zh", "dark"})
	expect(t, "the overview in Chinese", p.text("main"), []string{"!undefined", "!{", "!NaN"})

	if keyPage != nil {
		p.look(desktop)
		p.visit("#/keys/" + shownKey)
		p.until("document.querySelector('.answer')")
		expect(t, "the key's page", p.text("main"), keyPage)
	}
}

// expect checks that text contains each of parts, and lacks those that begin
// with "!". Any run of white space in text counts as one space.
func expect(t *testing.T, what, text string, parts []string) {
	t.Helper()
	joined := strings.Join(strings.Fields(text), " ")
	for _, part := range parts {
		wanted, isForbidden := strings.CutPrefix(part, "!")
		if strings.Contains(joined, wanted) == isForbidden {
			t.Errorf("%s does not meet %q:\n%.3000s", what, part, text)
		}
	}
}
