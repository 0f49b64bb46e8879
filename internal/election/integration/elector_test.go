package integration

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
)

// replica is one process: an Elector, its network, and workers that always have
// work. It has the default times: the holder renews its Lease every 2 s and
// stops working 12 s after the last renewal, and the Lease expires after 15 s.
type replica struct {
	*election.Elector
	*election.Member
	name    string
	network *flaky.Network
	stop    func() error // begins the end of the process and waits for it
	ended   atomic.Bool  // set when Run has returned
}

// fleet notes which replicas work, and fails the test when two do so on the same key.
type fleet struct {
	t      *testing.T
	server *harktest.Server

	// For the replicas that start next.
	shards  int
	problem error         // why they are not ready
	linger  time.Duration // from the end of a run's context to the end of the run
	logger  *slog.Logger

	mu          sync.Mutex
	working     map[watch.Key]map[string]int
	runs        map[string]int // that have begun
	terms       map[string][]membership.Term
	interrupted int // runs whose context ended
}

// someKeys are the keys that the replicas work on.
var someKeys = func() (keys []watch.Key) {
	for i := range 10 {
		keys = append(keys, watch.Key{Namespace: "n", Name: strconv.Itoa(i)})
	}
	return keys
}()

func newFleet(t *testing.T) *fleet {
	return &fleet{
		t:       t,
		server:  harktest.StartWith(t, harktest.Options{InMemory: true}),
		working: map[watch.Key]map[string]int{},
		runs:    map[string]int{},
		terms:   map[string][]membership.Term{},
	}
}

// begin records that a replica works on a key until end is called.
func (f *fleet) begin(name string, k watch.Key) (end func()) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.working[k] == nil {
		f.working[k] = map[string]int{}
	}
	f.working[k][name]++
	f.runs[name]++

	for other, n := range f.working[k] {
		if other != name && n > 0 {
			f.t.Errorf("%s and %s work on %s at once", name, other, k)
		}
	}

	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.working[k][name]--
	}
}

// begun returns the number of runs that a replica has begun.
func (f *fleet) begun(name string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.runs[name]
}

// start starts a replica, each of whose runs lasts for the given time.
func (f *fleet) start(name string, run time.Duration, o flaky.Options) *replica {
	f.t.Helper()
	r := &replica{name: name, network: flaky.New(o)}
	f.t.Cleanup(r.network.Wait)
	config := f.server.Config()
	config.WrapTransport = r.network.Wrap
	client := rig.Connect(f.t, config)

	var err error
	r.Elector, err = election.New(client, election.Options{
		Namespace: "default",
		Name:      "x",
		Identity:  name,
		Shards:    f.shards,
		Logger:    cmp.Or(f.logger, rig.Quiet),
	})
	rig.Must(f.t, err)

	r.Member = r.Elector.Join(func(ctx context.Context, term membership.Term) { f.lead(ctx, term, r, run) })
	r.SetReady(f.problem)
	r.stop = rig.Start(f.t, r)
	return r
}

// Run is that of the Elector, and notes its end.
func (r *replica) Run(ctx context.Context) error {
	defer r.ended.Store(true)
	return r.Elector.Run(ctx)
}

// lead notes a term, and works in it.
func (f *fleet) lead(ctx context.Context, term membership.Term, r *replica, lasts time.Duration) {
	f.mu.Lock()
	f.terms[r.name] = append(f.terms[r.name], term)
	f.mu.Unlock()
	f.work(ctx, term, r, lasts)
}

// work runs all keys of the shard again and again, until the term ends.
func (f *fleet) work(ctx context.Context, term membership.Term, r *replica, lasts time.Duration) {
	term.BeginWork() // if it is refused, the loop ends at once
	for term.Valid() {
		select {
		case <-term.Ending():
			return
		default:
		}

		var ends []func()
		for _, k := range someKeys {
			if r.ShardOf(k) == term.Shard() {
				ends = append(ends, f.begin(r.name, k))
			}
		}

		select {
		case <-time.After(lasts):
		case <-ctx.Done():
			f.mu.Lock()
			f.interrupted++
			f.mu.Unlock()
			time.Sleep(f.linger)
		}

		for _, end := range ends {
			end()
		}
	}

	if cause := context.Cause(ctx); !errors.Is(cause, election.ErrLeaseLost) {
		f.t.Errorf("the term ended with %v", cause)
	}
}

func (f *fleet) termsOf(name string) []membership.Term {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.terms[name])
}

func (r *replica) leads() bool { return r.Status().Leases[0].Working }

// shares returns how many shards each replica works on, the fewest first.
func shares(replicas ...*replica) (n []int) {
	for _, r := range replicas {
		working := 0
		for _, l := range r.Status().Leases {
			if l.Working {
				working++
			}
		}
		n = append(n, working)
	}
	slices.Sort(n)
	return n
}

// lease returns the Lease of the first shard from the server.
func (f *fleet) lease() *coordinationv1.Lease {
	f.t.Helper()
	l := &coordinationv1.Lease{Namespace: "default", Name: "x"}
	rig.Must(f.t, f.server.Get(f.t.Context(), l))
	return l
}

func TestReplicas_handOverWhenTheLastRunHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		a := f.start("a", 3*time.Second, flaky.Options{})
		time.Sleep(time.Second)
		b := f.start("b", 10*time.Millisecond, flaky.Options{Delay: 20 * time.Millisecond})
		time.Sleep(time.Minute)
		if f.begun("a") == 0 || f.begun("b") != 0 {
			t.Fatalf("runs: %v", f.runs)
		}
		if s := b.Status().Leases[0]; s.Holder != "a" || s.Working || s.Reason != "" || s.Since.IsZero() {
			t.Errorf("b says %+v", s)
		}

		// stop returns only when a has finished its current runs of 3 s.
		if err := a.stop(); err != nil {
			t.Error(err)
		}

		time.Sleep(100 * time.Millisecond)
		if f.begun("b") == 0 {
			t.Error("b does not work 100 ms after a's last run")
		}
	})
}

// The process that does not get the first free Lease must be ready for the next one.
func TestReplicas_handOverTwiceInARow(t *testing.T) {
	for round := range 10 {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			start := func(name string) *replica {
				return f.start(name, 10*time.Millisecond,
					flaky.Options{Seed: uint64(round), Delay: 10 * time.Millisecond})
			}

			a := start("a")
			time.Sleep(time.Second)
			b, c := start("b"), start("c")
			time.Sleep(500 * time.Millisecond)

			stop := func(r *replica) {
				if err := r.stop(); err != nil {
					t.Error(err)
				}
				time.Sleep(100 * time.Millisecond)
			}

			stop(a)
			next, last := b, c
			if c.leads() {
				next, last = c, b
			}

			stop(next)
			if !last.leads() {
				t.Errorf("nobody works 100 ms after the second stop: %+v", last.Status())
			}
		})
	}
}

func TestReplicas_replaceAHolderThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		a := f.start("a", time.Second, flaky.Options{})
		time.Sleep(time.Second)
		b := f.start("b", time.Second, flaky.Options{})
		time.Sleep(time.Minute)

		// a stops working at most 12 s after its last renewal.
		defer a.network.Cut()()
		time.Sleep(12*time.Second + time.Millisecond)
		if s := a.Status().Leases[0]; s.Working || !a.ended.Load() {
			t.Errorf("a says %+v", s)
		}

		// b takes over when the LeaseDuration has passed.
		time.Sleep(3 * time.Second)
		if !b.leads() {
			t.Errorf("b says %+v", b.Status())
		}
	})
}

// Replicas start, stop and crash. Their networks delay and lose messages, and fail.
func TestReplicas_neverWorkAtOnce(t *testing.T) {
	randtest.Run(t, 4, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) { neverWorkAtOnce(t, seed) })
	})
}

func neverWorkAtOnce(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	f := newFleet(t)
	f.shards = 1 + rng.IntN(5)
	mixed := rng.IntN(3) == 0 // the processes do not agree on the number of shards

	started := 0
	start := func() *replica {
		started++
		if mixed {
			f.shards = 1 + rng.IntN(3)
		}
		return f.start(
			fmt.Sprintf("r%d", started),
			time.Duration(1+rng.IntN(3000))*time.Millisecond,
			flaky.Options{
				Seed:  rng.Uint64(),
				Delay: time.Duration(rng.IntN(1500)) * time.Millisecond,
				Loss:  rng.Float64() / 4,
			},
		)
	}

	replicas := make([]*replica, 2+rng.IntN(4))
	for i := range replicas {
		replicas[i] = start()
	}

	restartEnded := func() {
		for i, r := range replicas {
			if r.ended.Load() {
				replicas[i] = start()
			}
		}
	}

	var pending sync.WaitGroup
	for range 150 {
		time.Sleep(time.Duration(rng.IntN(8000)) * time.Millisecond)
		restartEnded()
		i := rng.IntN(len(replicas))
		r := replicas[i]
		switch rng.IntN(5) {
		case 0: // a clean stop
			pending.Go(func() { _ = r.stop() })
			replicas[i] = start()
		case 1: // a process that dies: nothing of it gets through for a while
			heal := r.network.Cut()
			pending.Go(func() {
				_ = r.stop()
				time.Sleep(30 * time.Second)
				heal()
			})
			replicas[i] = start()
		case 2:
			r.SetReady(errNoCache)
			pending.Go(func() {
				time.Sleep(20 * time.Second)
				r.SetReady(nil)
			})
		default:
			heal, after := r.network.Cut(), time.Duration(rng.IntN(30000))*time.Millisecond
			pending.Go(func() {
				time.Sleep(after)
				heal()
			})
		}
	}

	// Once the outages are over, some replica must work again.
	pending.Wait()
	time.Sleep(time.Minute)
	restartEnded()
	before := 0
	for _, r := range replicas {
		before += f.begun(r.name)
	}
	time.Sleep(time.Minute)
	after := 0
	for _, r := range replicas {
		after += f.begun(r.name)
	}
	if after == before {
		for _, r := range replicas {
			t.Logf("%+v", r.Status())
		}
		t.Errorf("nobody works: %v", f.lease().Spec)
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.runs) < 2 {
		t.Errorf("only %v have worked", f.runs)
	}
}

// Programs with client-go's leader election and programs with Replicas use the same Lease.
func TestReplicas_shareALeaseWithClientGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)

		// elect runs client-go's elector until stop is called.
		elect := func(name string) (stop func()) {
			lock, err := resourcelock.New(resourcelock.LeasesResourceLock, "default", "x", nil,
				kubernetes.NewForConfigOrDie(f.server.Config()).CoordinationV1(),
				resourcelock.ResourceLockConfig{Identity: name})
			rig.Must(t, err)

			ctx, cancel := context.WithCancel(context.Background())
			done := make(chan struct{})
			begun := make(chan func(), 1)
			go func() {
				defer close(done)
				leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
					Lock:            lock,
					LeaseDuration:   15 * time.Second,
					RenewDeadline:   10 * time.Second,
					RetryPeriod:     2 * time.Second,
					ReleaseOnCancel: true,
					Callbacks: leaderelection.LeaderCallbacks{
						OnStartedLeading: func(context.Context) { begun <- f.begin(name, someKeys[0]) },
						OnStoppedLeading: func() {},
					},
				})
			}()

			return sync.OnceFunc(func() {
				select {
				case end := <-begun: // its work ends before the release
					end()
				default:
				}
				cancel()
				<-done
			})
		}

		// In each round, the Lease goes from client-go to Hark and back.
		for round := range 5 {
			names := [2]string{fmt.Sprintf("client-go%d", round), fmt.Sprintf("hark%d", round)}
			stop := elect(names[0])
			time.Sleep(20 * time.Second)
			r := f.start(names[1], time.Second, flaky.Options{})
			time.Sleep(20 * time.Second)
			if holder := *f.lease().Spec.HolderIdentity; holder != names[0] || f.begun(names[1]) != 0 {
				t.Errorf("%s holds the Lease of %s", holder, names[0])
			}

			stop()
			time.Sleep(time.Second)
			if f.begun(names[1]) == 0 {
				t.Errorf("%s does not follow %s: %+v", names[1], names[0], r.Status())
			}

			next := elect(names[0] + "b")
			time.Sleep(20 * time.Second)
			if err := r.stop(); err != nil {
				t.Error(err)
			}
			time.Sleep(5 * time.Second)
			if f.begun(names[0]+"b") == 0 {
				t.Errorf("client-go does not follow %s: %v", names[1], f.lease().Spec)
			}
			next()
		}

		// Five rounds of three holders make 14 transitions.
		if n := *f.lease().Spec.LeaseTransitions; n < 14 {
			t.Errorf("%d transitions", n)
		}
	})
}

// When a replica starts or stops, the others change their shares within a second.
func TestReplicas_shareTheShardsEvenly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.shards = 8
		start := func(name string) *replica {
			return f.start(name, 50*time.Millisecond, flaky.Options{Delay: 20 * time.Millisecond})
		}
		want := func(want []int, replicas ...*replica) {
			t.Helper()
			time.Sleep(time.Second)
			if got := shares(replicas...); !slices.Equal(got, want) {
				t.Errorf("the shares are %v, want %v", got, want)
				for _, r := range replicas {
					t.Logf("%+v", r.Status())
				}
			}
		}

		a := start("a")
		want([]int{8}, a)

		b := start("b")
		want([]int{4, 4}, a, b)

		c := start("c")
		want([]int{2, 3, 3}, a, b, c)

		if err := a.stop(); err != nil {
			t.Error(err)
		}
		want([]int{4, 4}, b, c)

		if err := b.stop(); err != nil {
			t.Error(err)
		}
		want([]int{8}, c)

		f.mu.Lock()
		defer f.mu.Unlock()
		if f.interrupted > 0 {
			t.Errorf("%d runs were interrupted", f.interrupted)
		}
	})
}

// Processes with another number of shards replace the first ones. They begin when all first ones
// have stopped.
func TestReplicas_changeTheNumberOfShards(t *testing.T) {
	for _, numbers := range [][2]int{{8, 3}, {1, 4}, {4, 1}} {
		t.Run(fmt.Sprintf("%d to %d", numbers[0], numbers[1]), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				start := func(name string) *replica {
					return f.start(name, time.Second, flaky.Options{Delay: 20 * time.Millisecond})
				}

				f.shards = numbers[0]
				a, b := start("a"), start("b")
				time.Sleep(10 * time.Second)

				f.shards = numbers[1]
				c, d := start("c"), start("d")
				time.Sleep(time.Minute)

				if err := a.stop(); err != nil {
					t.Error(err)
				}
				time.Sleep(5 * time.Second)
				if got := shares(b)[0]; got != numbers[0] {
					t.Errorf("b has %d shards", got)
				}
				if f.begun("c")+f.begun("d") > 0 {
					t.Error("c or d works beside b")
				}
				want := fmt.Sprintf("the number of shards is %d in other processes and %d in this one",
					numbers[0], numbers[1])
				for _, s := range c.Status().Leases {
					if s.Reason != "ShardsDiffer" || !strings.HasPrefix(s.Message, want) {
						t.Errorf("c does not say what it waits for: %+v", s)
					}
				}

				if err := b.stop(); err != nil {
					t.Error(err)
				}
				time.Sleep(25 * time.Second)
				if got := shares(c, d); got[0]+got[1] != numbers[1] || got[1] > got[0]+1 {
					t.Errorf("the shares are %v: %+v", got, c.Status())
				}
			})
		})
	}
}

func TestNew_rejectsInvalidNames(t *testing.T) {
	client := rig.Connect(t, &rest.Config{Host: "127.0.0.1:1"})
	for _, o := range []election.Options{
		{Name: "My_App"},
		{Name: "a/b"},
		{Name: "x."},
		{Name: "x-"},
		{Name: strings.Repeat("x", 251)},
		{Name: "x", Namespace: "a.b"},
	} {
		if _, err := election.New(client, o); err == nil {
			t.Errorf("%+v is accepted", o)
		}
	}

	if _, err := election.New(client, election.Options{Name: "my.app"}); err != nil {
		t.Error(err)
	}
}

// The account has no permission. The status and the log must say so.
func TestReplicas_reportWhyNoProcessWorks(t *testing.T) {
	testReasonOf(t, harktest.Fault{Resource: "leases", Code: 403, Message: "no rights"}, 2, "Forbidden")
}

func TestReplicas_reportWhyALeaseCannotBeCreated(t *testing.T) {
	// The server answers 404 if the namespace does not exist.
	for code, reason := range map[int]string{403: "Forbidden", 404: "RequestFailed"} {
		testReasonOf(t, harktest.Fault{
			Resource: "leases",
			Verb:     "create",
			Code:     code,
			Message:  "not here",
		}, 1, reason)
	}
}

func TestElector_hintsAtWhyALeaseCannotBeCreated(t *testing.T) {
	leases := coordinationv1.Resource("leases")
	terminating := apierrors.NewForbidden(leases, "x", errors.New("it is being terminated"))
	terminating.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: corev1.NamespaceTerminatingCause}}

	for refusal, blamesRBAC := range map[*apierrors.StatusError]bool{
		apierrors.NewForbidden(leases, "x", errors.New("no permission")): true,
		apierrors.NewNotFound(corev1.Resource("namespaces"), "default"):  false,
		terminating: false,
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			var logged logtest.Buffer
			f.logger = logged.Logger()
			f.server.Inject(harktest.Fault{Resource: "leases", Verb: "create", Status: &refusal.ErrStatus})
			f.add("a", nil)
			rig.Settle(time.Minute)

			_, hint, _ := strings.Cut(logged.String(), "hint=")
			if strings.Contains(hint, "RBAC") != blamesRBAC || strings.Contains(hint, "namespace") == blamesRBAC {
				t.Errorf("%v: the hint is %s", refusal, hint)
			}
		})
	}
}

func TestElector_hintsAtTheCauseOfARefusal(t *testing.T) {
	for code, hint := range map[int]string{
		http.StatusUnauthorized: "renew the credentials.*restart",
		http.StatusForbidden:    "RBAC must allow",
	} {
		synctest.Test(t, func(t *testing.T) {
			r := rig.New(t)
			var logged logtest.Buffer
			elector := must.Get(replicas.New(r.Client, replicas.Options{Namespace: "default", Name: "x"}))
			manager := r.ManagerWith(hark.ManagerOptions{Replicas: elector, Logger: logged.Logger()})
			rig.Start(t, hark.New(manager, rig.Idle))
			rig.Settle(time.Minute)

			// The Lease is lost after 12 s.
			r.Inject(harktest.Fault{Code: code})
			r.CloseWatches()
			rig.Settle(time.Minute)
			for _, want := range []string{
				`lease cannot be used.*hint="` + hint,
				`lease lost.*hint="` + hint,
			} {
				if !regexp.MustCompile(want).MatchString(logged.String()) {
					t.Errorf("no line matches %s:\n%s", want, logged.String())
				}
			}
		})
	}
}

func TestElector_logsItsOfferOnceWhileRenewalsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		var logged bytes.Buffer
		f.logger = slog.New(slog.NewTextHandler(&logged, nil))
		a := f.add("a", nil)

		// The replica becomes unready twice, and three renewals fail each time.
		for range 2 {
			a.SetReady(errNoCache)
			for range 3 {
				time.Sleep(5 * time.Second)
				f.server.Inject(harktest.Fault{Resource: "leases", Verb: "update", Code: 503, Times: 1})
			}
			time.Sleep(5 * time.Second)
			a.SetReady(nil)
			time.Sleep(5 * time.Second)
		}

		_ = a.stop()
		if n := strings.Count(logged.String(), "offering the lease"); n != 2 {
			t.Errorf("the caches have failed twice, but the log says so %d times:\n%s", n, &logged)
		}
	})
}

// testReasonOf checks that a lasting fault shows in the status of each Lease
// with the given reason, and is logged only once for each.
func testReasonOf(t *testing.T, fault harktest.Fault, shards int, reason string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.server.Inject(fault)
		var logged bytes.Buffer
		client := rig.Connect(t, f.server.Config())
		r, err := election.New(client, election.Options{
			Namespace: "default",
			Name:      "x",
			Shards:    shards,
			Logger:    slog.New(slog.NewTextHandler(&logged, nil)),
		})
		rig.Must(t, err)
		r.Join(func(context.Context, membership.Term) {}).SetReady(nil)

		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- r.Run(ctx) }()
		time.Sleep(time.Minute)
		synctest.Wait() // a try may begin at this instant, and its read succeeds
		for _, l := range r.Status().Leases {
			if l.Working || l.Reason != reason || !strings.Contains(l.Message, fault.Message) {
				t.Errorf("the status is %+v", l)
			}
		}

		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run returns %v though there is nothing to release", err)
		}
		if n := strings.Count(logged.String(), fault.Message); n != shards { // one for each Lease
			t.Errorf("logged %d times:\n%s", n, &logged)
		}
	})
}
