package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/kube"
)

var errNoCache = errors.New("pods are forbidden")

// withShards runs a test in virtual time, with one shard and with four.
func withShards(t *testing.T, name string, test func(*testing.T, *fleet)) {
	for _, shards := range []int{1, 4} {
		t.Run(strings.TrimSpace(fmt.Sprintf("%s shards=%d", name, shards)), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.shards = shards
				test(t, f)
			})
		})
	}
}

// add starts a replica with short runs, and gives it a second to get its share.
// If problem is not nil, the replica is not ready.
func (f *fleet) add(name string, problem error) *replica {
	f.problem = problem
	r := f.start(name, 200*time.Millisecond, flaky.Options{})
	time.Sleep(time.Second)
	return r
}

// wantShare checks that a replica works on n shards.
func (f *fleet) wantShare(r *replica, n int) {
	f.t.Helper()
	if shares(r)[0] != n {
		f.t.Fatalf("want %d shards: %+v", n, r.Status())
	}
}

func (f *fleet) wantNotSynced(r *replica, message string) {
	f.t.Helper()
	for _, l := range r.Status().Leases {
		if l.Reason != "NotSynced" || !strings.Contains(l.Message, message) {
			f.t.Errorf("%s says %+v", r.name, l)
		}
	}
}

// elect runs client-go's elector until the test ends.
func (f *fleet) elect(lease string, requestTimeout time.Duration) (leads *atomic.Bool) {
	// NewFromKubeconfig uses half of its last argument as the timeout of
	// requests.
	lock, err := resourcelock.NewFromKubeconfig(resourcelock.LeasesResourceLock, "default", lease,
		resourcelock.ResourceLockConfig{Identity: "client-go"}, f.server.Config(), 2*requestTimeout)
	if err != nil {
		f.t.Fatal(err)
	}

	leads = new(atomic.Bool)
	go leaderelection.RunOrDie(klog.NewContext(f.t.Context(), logr.Discard()), leaderelection.LeaderElectionConfig{
		Lock:          lock,
		LeaseDuration: 15 * time.Second,
		RenewDeadline: 10*time.Second - time.Millisecond, // in real time, no request at the deadline succeeds
		RetryPeriod:   2 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { leads.Store(true) },
			OnStoppedLeading: func() { leads.Store(false) },
		},
	})
	return leads
}

func TestReplicas_takeNoLeaseUnlessReady(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		a := f.add("a", errNoCache)
		time.Sleep(time.Minute)
		f.wantShare(a, 0)
		f.wantNotSynced(a, errNoCache.Error())

		b := f.add("b", nil)
		f.wantShare(b, f.shards)
		time.Sleep(time.Minute)
		if n := len(f.termsOf("b")); n != f.shards {
			t.Errorf("b had %d terms", n)
		}

		a.SetReady(nil)
		time.Sleep(time.Second)
		f.wantShare(a, f.shards/2)
	})
}

func TestReplicas_handOverToAReadyProcess(t *testing.T) {
	for _, more := range []int{0, 1} {
		withShards(t, fmt.Sprintf("%d more than", more), func(t *testing.T, f *fleet) {
			a := f.add("a", nil)
			time.Sleep(10 * time.Second)

			// A holder that is not ready keeps its Leases while nobody else wants
			// them.
			a.SetReady(errNoCache)
			time.Sleep(time.Minute)
			f.wantShare(a, f.shards)
			f.wantNotSynced(a, errNoCache.Error())
			if n := len(f.termsOf("a")); n != f.shards {
				t.Errorf("%d terms", n)
			}

			// With another number of shards, b must first wait out the old layout.
			f.shards += more
			b := f.add("b", nil)
			time.Sleep(time.Duration(more) * 25 * time.Second)
			if f.shards-more == 1 {
				time.Sleep(patience)
			}
			f.wantShare(b, f.shards)
		})
	}
}

func TestReplicas_showThatTheHolderIsNotReady(t *testing.T) {
	withShards(t, "", func(_ *testing.T, f *fleet) {
		a := f.start("a", time.Minute, flaky.Options{})
		time.Sleep(time.Second)
		b := f.add("b", nil)
		a.SetReady(errNoCache)
		time.Sleep(time.Second)
		f.wantNotSynced(b, "holder")
	})
}

func TestReplicas_ignoreAMarkThatClientGoHasKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		a := f.add("a", nil)
		a.SetReady(errNoCache)
		time.Sleep(time.Second) // it marks the Lease

		// a cannot release the Lease, so client-go takes it over with the mark on
		// it.
		heal := a.network.Cut()
		defer heal()
		_ = a.stop()
		f.elect("x", 5*time.Second)
		time.Sleep(time.Minute)

		b := f.add("b", nil)
		time.Sleep(10 * time.Second)
		s, annotations := b.Status().Leases[0], f.lease().Annotations
		if s.Holder != "client-go" || s.Reason != "" || len(annotations) != 1 {
			t.Errorf("b says %+v; annotations %v", s, annotations)
		}
	})
}

func TestTerm_staysValidDuringALongHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, start := newFleet(t), time.Now()
		a := f.start("a", 62*time.Second, flaky.Options{})
		time.Sleep(time.Second)
		b := f.add("b", nil)

		time.Sleep(time.Until(start.Add(11500 * time.Millisecond))) // between two renewals
		go func() { _ = a.stop() }()
		term := f.termsOf("a")[0]
		<-term.Ending()
		time.Sleep(45 * time.Second)
		if !term.Valid() || len(f.termsOf("b")) > 0 {
			t.Errorf("valid: %t; b says %+v", term.Valid(), b.Status())
		}

		// a's run of 62 s ends during this sleep.
		time.Sleep(6 * time.Second)
		if term.Valid() || len(f.termsOf("b")) != 1 {
			t.Errorf("after the hand-over: valid: %t; b says %+v", term.Valid(), b.Status())
		}
	})
}

func TestReplicas_workOnASlowServer(t *testing.T) {
	randtest.SkipInRepetition(t)
	for _, ms := range []time.Duration{1500, 2500, 4000, 4900, 5900} {
		slow := harktest.Fault{Resource: "leases", Delay: ms * time.Millisecond}
		withShards(t, fmt.Sprint("keep ", slow.Delay), func(t *testing.T, f *fleet) {
			a, _ := f.add("a", nil), f.add("b", nil)
			terms := func() int { return len(f.termsOf("a")) + len(f.termsOf("b")) }
			holders := func() (holders []string) {
				for _, l := range a.Status().Leases {
					holders = append(holders, l.Holder)
				}
				return holders
			}

			n, before := terms(), holders()
			lift := f.server.Inject(slow)
			time.Sleep(90 * time.Second)
			lift()
			time.Sleep(20 * time.Second)

			if terms() != n || !slices.Equal(holders(), before) {
				t.Errorf("%d new terms; the holders were %v and are %v", terms()-n, before, holders())
			}
		})

		// A standby has the shorter timeout of controller-runtime.
		if slow.Delay > 5*time.Second {
			continue
		}
		withShards(t, fmt.Sprint("take and release ", slow.Delay), func(t *testing.T, f *fleet) {
			f.server.Inject(slow)
			a := f.add("a", nil)
			time.Sleep(3 * slow.Delay) // a read, the first Lease, the others
			if n := len(f.termsOf("a")); n < f.shards {
				t.Errorf("%d terms: %+v", n, a.Status())
			}
			if err := a.stop(); err != nil || *f.lease().Spec.HolderIdentity != "" {
				t.Errorf("not released: %v", err)
			}
		})
	}
}

func TestReplicas_surviveALostRequest(t *testing.T) {
	for _, verb := range []string{"get", "update"} {
		withShards(t, verb, func(t *testing.T, f *fleet) {
			f.add("a", nil)
			f.add("b", nil)
			before := len(f.termsOf("a")) + len(f.termsOf("b"))

			lift := f.server.Inject(harktest.Fault{Verb: verb, Name: "x", Silent: true, Times: 1})
			defer lift()
			time.Sleep(30 * time.Second)
			if n := len(f.termsOf("a")) + len(f.termsOf("b")); n != before {
				t.Errorf("%d new terms", n-before)
			}
		})
	}
}

func TestReplicas_doNotWaitForTheLog(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		// Nobody reads the pipe, so each write to the log blocks.
		unread, blocked := io.Pipe()
		defer func() { _ = unread.Close() }()
		f.logger = slog.New(slog.NewTextHandler(blocked, nil))
		a := f.add("a", nil)

		// The failures are logged.
		lift := f.server.Inject(harktest.Fault{Resource: "leases", Code: 503})
		time.Sleep(5 * time.Second)
		lift()
		time.Sleep(30 * time.Second)
		f.wantShare(a, f.shards)

		if err := a.stop(); err != nil || *f.lease().Spec.HolderIdentity != "" {
			t.Errorf("not released: %v", err)
		}
	})
}

func TestReplicas_neverWorkAtOnceAfterAnEdit(t *testing.T) {
	for _, spec := range []string{
		`{"holderIdentity":"a"}`,
		`{"holderIdentity":"b"}`,
		`{"holderIdentity":"x"}`,
		`{"holderIdentity":null}`,
		`null`,
		`{"leaseDurationSeconds":1}`,
		`{"holderIdentity":"","leaseDurationSeconds":1}`,
		`{"renewTime":"1991-01-01T00:00:00.000000Z"}`,
		`{"acquireTime":"1991-01-01T00:00:00.000000Z"}`,
	} {
		withShards(t, spec, func(t *testing.T, f *fleet) {
			f.linger = 4 * time.Second
			a, b := f.add("a", nil), f.add("b", nil)

			time.Sleep(77 * time.Millisecond) // in the middle of a run
			if err := f.server.Patch(t.Context(), f.lease(), types.MergePatchType,
				[]byte(`{"spec":`+spec+`}`)); err != nil {
				t.Fatal(err)
			}

			time.Sleep(20 * time.Second)
			f.wantShare(a, f.shards-shares(b)[0])
		})
	}
}

func TestReplicas_useTheClientsTransportWithoutItsRateLimit(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var read, watched atomic.Bool
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 2 {
			t.Errorf("%s uses %s", r.URL, r.Proto)
		}
		read.CompareAndSwap(false, strings.HasSuffix(r.URL.Path, "/x"))
		watched.CompareAndSwap(false, r.URL.Query().Has("fieldSelector"))
		if read.Load() && watched.Load() {
			cancel()
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	client, err := kube.New(&rest.Config{
		Host:        server.URL,
		Insecure:    true,
		RateLimiter: flowcontrol.NewFakeNeverRateLimiter(),
	}, kube.Options{})
	if err != nil {
		t.Fatal(err)
	}
	r, err := election.New(client, election.Options{
		Namespace: "default", Name: "x", Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}

	if err := r.Run(ctx); err != nil || !read.Load() || !watched.Load() {
		t.Errorf("Run = %v; read: %t, watched: %t", err, read.Load(), watched.Load())
	}
}

// Without a watch, a standby finds a released Lease by polling. For comparison,
// client-go reads the Lease every 2 to 4.4 s.
func TestReplicas_handOverWithoutAWatch(t *testing.T) {
	for name, fault := range map[string]harktest.Fault{
		"forbidden": {Code: 403},
		"frozen":    {Silent: true, AfterEvents: 2},
	} {
		withShards(t, name, func(t *testing.T, f *fleet) {
			for _, fault.Verb = range []string{"list", "watch"} {
				f.server.Inject(fault)
			}

			a, b := f.add("a", nil), f.add("b", nil)
			time.Sleep(30 * time.Second)
			f.wantShare(b, f.shards/2)
			if n := len(f.termsOf("a")); n != f.shards {
				t.Errorf("a had %d terms: b did not take a shard that it had asked for", n)
			}

			// b needs no more than one RetryPeriod.
			_ = a.stop()
			time.Sleep(2100 * time.Millisecond)
			f.wantShare(b, f.shards)
		})
	}
}
