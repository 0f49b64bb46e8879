package reads_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/workqueue"
)

// reading is a controller of ConfigMaps whose reconciles call a function.
type reading struct {
	rig.Rig
	*hark.Controller[corev1.ConfigMap]
	t       *testing.T
	runs    rig.Lines // the names of the keys
	tracker telemetry.ReadTracker
	stop    func() error
}

func (r *reading) Attach(c telemetry.Controller) telemetry.Hooks {
	r.tracker = c.(telemetry.ReadTracker)
	return telemetry.Hooks{}
}

// readFunc makes the reads of a reconcile.
type readFunc func(context.Context, *hark.Cache, *corev1.ConfigMap) error

// startReading creates the ConfigMap "a", and waits for its reconcile. Without Watches it reads Secrets.
func startReading(t *testing.T, w rig.Rig, o hark.Options[corev1.ConfigMap], read readFunc) *reading {
	return startReadingWith(t, w, hark.ManagerOptions{}, o, read)
}

func startReadingWith(
	t *testing.T, w rig.Rig,
	shared hark.ManagerOptions, o hark.Options[corev1.ConfigMap], read readFunc,
) *reading {
	r := &reading{Rig: w, t: t}
	if o.Watches == nil {
		o.Watches = []hark.Watch{hark.Reads[corev1.Secret]()}
	}

	shared.Observers = append(shared.Observers, telemetry.Public(r))
	o.Reconcile = func(
		ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap,
	) (hark.Result, error) {
		r.runs.Add(k.Name)
		return hark.Result{}, read(ctx, c, m)
	}

	rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
	r.Controller = hark.New(w.ManagerWith(shared), o)
	r.stop = rig.Start(t, r.Controller)
	r.after(nil, "a")
	return r
}

// after checks the error of a write, and the reconciles that follow it.
func (r *reading) after(err error, runs ...string) {
	r.t.Helper()
	rig.Must(r.t, err)
	rig.Settle(2 * time.Second)
	r.runs.Want(r.t, strings.Join(runs, ", "))
}

func (r *reading) wantReads(want string) {
	r.t.Helper()
	var got []string
	for _, read := range r.tracker.Reads(rig.KeyA) {
		got = append(got, strings.TrimSpace(fmt.Sprint(read.Kind.GVK.Kind, " ", read.Key, " ", read.Selector)))
	}
	if text := strings.Join(got, "; "); text != want {
		r.t.Errorf("the key reads %q, want %q", text, want)
	}
}

func getSecret(ctx context.Context, c *hark.Cache, name string) (*corev1.Secret, error) {
	return hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: "default", Name: name})
}

func TestReads_followsAnObjectFromBeforeItsCreation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var causes rig.Lines
		started := rig.Hooks{Started: func(ctx context.Context, r *telemetry.Reconcile) context.Context {
			causes.Add(fmt.Sprint(r.Causes[0].Key.Name, " ", r.Causes[0].IsViaRead))
			return ctx
		}}
		shared := hark.ManagerOptions{Observers: []observe.Observer{telemetry.Public(started)}}

		r := startReadingWith(t, rig.New(t), shared, hark.Options[corev1.ConfigMap]{}, func(
			ctx context.Context, c *hark.Cache, _ *corev1.ConfigMap,
		) error {
			_, _ = getSecret(ctx, c, "x")
			return nil
		})
		r.wantReads("Secret default/x")

		r.after(r.Create(t.Context(), rig.Secret("default", "other", "red")))
		r.after(r.Create(t.Context(), rig.Secret("default", "x", "red")), "a")
		r.after(r.Update(t.Context(), rig.Secret("default", "x", "blue")), "a")
		r.after(r.Delete(t.Context(), rig.Secret("default", "x", "")), "a")
		causes.Want(t, "a false, x true, x true, x true")

		r.after(r.Delete(t.Context(), rig.ConfigMap("a")), "a")
		r.wantReads("")
		r.after(r.Create(t.Context(), rig.Secret("default", "x", "red")))
	})
}

func TestReads_followsObjectsThatEnterAndLeaveAList(t *testing.T) {
	parse := func(text string) hark.ListOption {
		selector, err := labels.Parse(text)
		rig.Must(t, err)
		return hark.MatchingLabelsSelector(selector)
	}
	owner := rig.ConfigMap("owner")
	owner.UID = "red"

	for name, options := range map[string][]hark.ListOption{
		"label":          {parse("team=red")},
		"two labels":     {parse("all=yes,team=red"), hark.InNamespace("default")},
		"in":             {parse("team in (green, red)")},
		"no equality":    {parse("team notin (blue)")},
		"owner":          {hark.ControlledBy(owner)},
		"field":          {hark.MatchingField("team", "red")},
		"field and more": {hark.MatchingField("team", "red"), parse("all=yes"), hark.InNamespace("default")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				index := hark.IndexField("team", func(s *corev1.Secret) []string {
					return []string{string(s.Data["for"])}
				})
				o := hark.Options[corev1.ConfigMap]{Indexes: []hark.Index{index}}
				r := startReading(t, rig.New(t), o, func(
					ctx context.Context, c *hark.Cache, _ *corev1.ConfigMap,
				) error {
					_, err := hark.List[corev1.Secret](ctx, c, options...)
					return err
				})

				of := func(team string) *corev1.Secret {
					s := rig.Secret("default", "x", team)
					s.Labels["all"] = "yes"
					if team == "red" {
						s.OwnerReferences = []metav1.OwnerReference{
							*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("Node")),
						}
					}
					return s
				}

				r.after(r.Create(t.Context(), of("blue")))
				r.after(r.Update(t.Context(), of("red")), "a")
				r.after(r.Update(t.Context(), of("blue")), "a")
				r.after(r.Delete(t.Context(), of("blue")))
				r.after(r.Create(t.Context(), of("red")), "a")
				r.after(r.Delete(t.Context(), of("red")), "a")
			})
		})
	}
}

// withTier matches the Secrets of one tier, whatever its embedded selector says.
type withTier struct {
	labels.Selector
	tier string
}

func (s withTier) Matches(l labels.Labels) bool { return l.(labels.Set)["tier"] == s.tier }

func TestReads_followsASelectorOfTheProgramsOwnType(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		create := func(name, tier string) error {
			return w.Create(t.Context(), &corev1.Secret{Namespace: "default", Name: name, Labels: labels.Set{"tier": tier}})
		}
		for n := range 70 { // enough for an index of labels
			rig.Must(t, create(fmt.Sprint("s", n), "web"))
		}

		var found atomic.Int64
		selector := withTier{Selector: labels.Set{"tier": "web"}.AsSelector(), tier: "db"}
		r := startReading(t, w, hark.Options[corev1.ConfigMap]{},
			func(ctx context.Context, c *hark.Cache, _ *corev1.ConfigMap) error {
				secrets, err := hark.List[corev1.Secret](ctx, c, hark.MatchingLabelsSelector(selector))
				found.Store(int64(len(secrets)))
				return err
			})

		r.after(create("db", "db"), "a")
		rig.WantEqual(t, found.Load(), 1)
	})
}

func TestReads_losesNoChangeDuringTheReconcile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		r := startReading(t, w, hark.Options[corev1.ConfigMap]{}, func(
			ctx context.Context, c *hark.Cache, m *corev1.ConfigMap,
		) (err error) {
			if m.Data["read"] == "" {
				return nil
			}
			if _, missing := getSecret(ctx, c, "x"); missing != nil {
				err = w.Create(t.Context(), rig.Secret("default", "x", "red"))
				time.Sleep(time.Second) // the handler gets the event before the reconcile ends
			}
			return err
		})

		r.after(r.Update(t.Context(), rig.ConfigMap("a", "read", "x")), "a", "a")
	})
}

func TestReads_areReplacedByASuccessAndKeptByAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caches := make(chan *hark.Cache, 10)
		o := hark.Options[corev1.ConfigMap]{Queue: hark.QueueOptions{MaxTries: 1}}
		r := startReading(t, rig.New(t), o, func(
			ctx context.Context, c *hark.Cache, m *corev1.ConfigMap,
		) error {
			caches <- c
			if m == nil {
				_, err := getSecret(ctx, c, "gone")
				return err
			}
			for name := range strings.FieldsSeq(m.Data["read"]) {
				_, _ = getSecret(ctx, c, name)
			}
			if m.Data["fail"] != "" {
				return errors.New("it fails")
			}
			return nil
		})

		r.after(r.Update(t.Context(), rig.ConfigMap("a", "read", "x y x")), "a")
		r.wantReads("Secret default/x; Secret default/y")

		// Each failure adds to the reads of the last success.
		r.after(r.Update(t.Context(), rig.ConfigMap("a", "read", "w", "fail", "yes")), "a")
		r.wantReads("Secret default/w; Secret default/x; Secret default/y")
		r.after(r.Update(t.Context(), rig.ConfigMap("a", "read", "y z", "fail", "yes")), "a")
		r.wantReads("Secret default/w; Secret default/x; Secret default/y; Secret default/z")

		// All of them wake the parked key.
		r.after(r.Create(t.Context(), rig.Secret("default", "w", "red")), "a")
		r.after(r.Create(t.Context(), rig.Secret("default", "x", "red")), "a")
		r.after(r.Create(t.Context(), rig.Secret("default", "z", "red")), "a")

		// A success replaces them, so x no longer wakes the key.
		r.after(r.Update(t.Context(), rig.ConfigMap("a", "read", "z")), "a")
		r.after(r.Delete(t.Context(), rig.Secret("default", "x", "red")))

		// Reads after the end of a reconcile, or outside of one, are not tracked.
		for len(caches) > 0 {
			_, _ = getSecret(t.Context(), <-caches, "late")
		}
		_, _ = getSecret(t.Context(), r.Cache(), "outside")
		r.wantReads("Secret default/z")

		// This reconcile fails, but a parked key without an object keeps no reads.
		r.after(r.Delete(t.Context(), rig.ConfigMap("a")), "a")
		r.wantReads("")
	})
}

// The key fails for want of its Secret, and then uses up its tries during an
// outage that keeps it from getting as far as the Secret.
func TestReads_wakeAKeyWhoseLastTriesFailedBeforeTheRead(t *testing.T) {
	secrets := hark.Reads[corev1.Secret]()
	for _, watch := range []hark.Watch{secrets, secrets.OnDemand()} {
		synctest.Test(t, func(t *testing.T) {
			var isOutage atomic.Bool
			o := hark.Options[corev1.ConfigMap]{
				Watches: []hark.Watch{watch},
				Queue:   hark.QueueOptions{MaxTries: 3, Backoff: workqueue.Backoff{Base: time.Minute}},
			}
			r := startReading(t, rig.New(t), o, func(
				ctx context.Context, c *hark.Cache, _ *corev1.ConfigMap,
			) error {
				if isOutage.Load() {
					return errors.New("connection refused")
				}
				_, err := getSecret(ctx, c, "x")
				return err
			})

			isOutage.Store(true)
			rig.Settle(time.Hour)
			r.runs.Want(t, "a, a")
			rig.WantEqual(t, len(r.Parked()), 1)

			isOutage.Store(false)
			r.after(r.Create(t.Context(), rig.Secret("default", "x", "red")), "a")
			rig.WantEqual(t, len(r.Parked()), 0)
		})
	}
}

// Each failure lists 1,000 Secrets on demand, by a selector that no earlier one
// has used. The selectors are tiny, so only the links to the Secrets add up.
func TestReads_ofEarlierFailuresCountTheLinksOfListsOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		for n := range 1000 {
			rig.Must(t, w.Put(rig.Secret("default", fmt.Sprint("s", n), "red")))
		}

		var log logtest.Buffer
		shared := hark.ManagerOptions{Logger: log.Logger()}
		o := hark.Options[corev1.ConfigMap]{Watches: []hark.Watch{hark.Reads[corev1.Secret]().OnDemand()}}
		r := startReadingWith(t, w, shared, o, func(
			ctx context.Context, c *hark.Cache, m *corev1.ConfigMap,
		) error {
			selector := must.Get(labels.Parse("!absent" + m.Data["edit"]))
			must.Get(hark.ListReadOnly[corev1.Secret](ctx, c, hark.MatchingLabelsSelector(selector)))
			return hark.Permanent(errors.New("it fails"))
		})

		mostReads := 0
		for edit := range 20 {
			r.after(r.Update(t.Context(), rig.ConfigMap("a", "edit", fmt.Sprint(edit))), "a")
			mostReads = max(mostReads, len(r.tracker.Reads(rig.KeyA)))
		}
		if mostReads < 15 || mostReads > 19 {
			t.Errorf("the key has had up to %d Lists; want about 17", mostReads)
		}
		rig.WantEqual(t, strings.Count(log.String(), "reads of its earlier failures"), 1)
	})
}

func TestReads_wakeAParkedCleanupAndGoWithTheObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := hark.Options[corev1.ConfigMap]{
			Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/test"},
			Queue:     hark.QueueOptions{MaxTries: 1},
		}
		o.Finalizer.Cleanup = func(
			ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
		) (hark.Result, error) {
			_, err := getSecret(ctx, c, "x")
			return hark.Result{}, err
		}
		r := startReading(t, rig.New(t), o, func(context.Context, *hark.Cache, *corev1.ConfigMap) error {
			return nil
		})

		r.after(r.Delete(t.Context(), rig.ConfigMap("a")))
		r.wantReads("Secret default/x")

		r.after(r.Create(t.Context(), rig.Secret("default", "x", "red")))
		r.wantReads("")
		if left := rig.List[corev1.ConfigMap](t, r.Cache(), hark.InNamespace("default")); len(left) > 0 {
			t.Errorf("%s is still there", left[0].Name)
		}
	})
}

func TestReads_ofTheOwnKindWithAFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changes rig.Lines
		watch := hark.Reads(func(old, new *corev1.ConfigMap) bool { return old.Data["x"] != new.Data["x"] })
		shared := hark.ManagerOptions{
			Namespaces: informer.NamedNamespaces("default"),
			Observers: []observe.Observer{telemetry.Public(rig.Hooks{
				Changed: func(c telemetry.Cause) { changes.Add(c.Key.Name) },
			})},
		}
		o := hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{watch},
			Filter:  func(_, _ *corev1.ConfigMap) bool { return false },
		}
		r := startReadingWith(t, rig.New(t), shared, o, func(
			ctx context.Context, c *hark.Cache, m *corev1.ConfigMap,
		) error {
			if m.Name == "a" {
				_, _ = hark.Get[corev1.ConfigMap](ctx, c, hark.Key{Namespace: "default", Name: "b"})
			}
			return nil
		})

		rig.Must(t, r.Create(t.Context(), rig.ConfigMap("b")))
		rig.Settle(time.Second)
		r.runs.Want(t, "a, b")

		r.after(r.Update(t.Context(), rig.ConfigMap("b", "y", "1")))
		r.after(r.Update(t.Context(), rig.ConfigMap("b", "x", "1")), "a")
		changes.Want(t, "b, b, b")
	})
}

func TestReads_hideTheValuesInAnIndexOfSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		index := hark.IndexField("token", func(s *corev1.Secret) []string {
			return []string{string(s.Data["for"])}
		})
		o := hark.Options[corev1.ConfigMap]{Indexes: []hark.Index{index}}
		r := startReading(t, rig.New(t), o, func(
			ctx context.Context, c *hark.Cache, _ *corev1.ConfigMap,
		) error {
			_, err := hark.List[corev1.Secret](ctx, c,
				hark.InNamespace("default"),
				hark.MatchingLabels(map[string]string{"a": "b"}),
				hark.MatchingField("token", "swordfish"))
			return err
		})

		r.wantReads("Secret default/ a=b, token=REDACTED")
	})
}

func TestReads_goWithTheTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReading(t, rig.New(t), hark.Options[corev1.ConfigMap]{}, func(
			ctx context.Context, c *hark.Cache, _ *corev1.ConfigMap,
		) error {
			_, _ = getSecret(ctx, c, "x")
			return nil
		})
		r.wantReads("Secret default/x")

		rig.Must(t, r.stop())
		r.wantReads("")
	})
}

func TestWatches_namesReadsIfTheMappingIsNil(t *testing.T) {
	defer func() {
		if text := fmt.Sprint(recover()); !strings.Contains(text, "hark.Reads[corev1.Secret]()") {
			t.Errorf("got %s", text)
		}
	}()
	hark.Watches[corev1.Secret](nil)
}
