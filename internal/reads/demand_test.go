package reads_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/rig"
)

func secretsOnDemand() hark.Options[corev1.ConfigMap] {
	return hark.Options[corev1.ConfigMap]{Watches: []hark.Watch{hark.Reads[corev1.Secret]().OnDemand()}}
}

// wantFetches checks the number of lists of Secrets since the last call. Only
// reads on demand count, because informers stream their lists as watches.
func wantFetches(t *testing.T, w rig.Rig, want int) {
	t.Helper()
	got := 0
	for _, r := range w.Requests() {
		if r.Verb == "list" && r.Resource == "secrets" {
			got++
		}
	}
	w.ForgetRequests()

	if got != want {
		t.Errorf("got %d requests, want %d", got, want)
	}
}

// valueOf returns the content of a Secret, or the error.
func valueOf(ctx context.Context, c *hark.Cache, name string) string {
	s, err := getSecret(ctx, c, name)
	switch {
	case apierrors.IsNotFound(err):
		return "not found"
	case err != nil:
		return err.Error()
	}
	return string(s.Data["for"])
}

// readNamed returns a reconcile that reads the Secrets that its ConfigMap names.
func readNamed(values *rig.Lines) func(context.Context, *hark.Cache, *corev1.ConfigMap) error {
	return func(ctx context.Context, c *hark.Cache, m *corev1.ConfigMap) error {
		for name := range strings.FieldsSeq(m.Data["read"]) {
			values.Add(valueOf(ctx, c, name))
		}
		return nil
	}
}

func TestOnDemand_keepsAnObjectWhileAKeyDependsOnIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		large := rig.Secret("default", "x", "red")
		large.Annotations = map[string]string{"applied": strings.Repeat("secret ", 5000)}
		rig.Must(t, w.Create(t.Context(), large))

		var values rig.Lines
		r := startReading(t, w, secretsOnDemand(), readNamed(&values))
		for object := range opaque.Unwrap(r).Status().Informers[1].All {
			if _, kept := object.Annotation("applied"); kept {
				t.Error("the informer has the annotation")
			}
		}

		values.Add(valueOf(t.Context(), r.Cache(), "x"))
		values.Add(valueOf(t.Context(), r.Cache(), "x"))
		wantFetches(t, w, 2) // nothing is kept outside of a reconcile

		// While the key depends on x, one request serves all reads of it.
		r.after(w.Update(t.Context(), rig.ConfigMap("a", "read", "x x missing")), "a")
		r.after(w.Update(t.Context(), rig.ConfigMap("a", "read", "x")), "a")
		values.Add(valueOf(t.Context(), r.Cache(), "x"))
		values.Want(t, "not found, red, red, red, red, red, red")
		wantFetches(t, w, 1)

		r.after(w.Update(t.Context(), rig.Secret("default", "x", "blue")), "a")
		values.Want(t, "blue")
		wantFetches(t, w, 1)

		// A reconcile that does not read x releases it, so it must be fetched
		// again.
		r.after(w.Update(t.Context(), rig.ConfigMap("a")), "a")
		r.after(w.Update(t.Context(), rig.ConfigMap("a", "read", "x")), "a")
		wantFetches(t, w, 1)
	})
}

func TestOnDemand_sharesARequestThatOutlivesItsFirstReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "x", "red")))

		var values rig.Lines
		o := secretsOnDemand()
		o.Workers = 3
		o.Timeout = 3 * time.Second
		r := startReading(t, w, o, readNamed(&values))

		// The request takes 4 s, so a times out. The keys b and c begin 2 s later,
		// and get its response in time.
		w.Inject(harktest.Fault{Verb: "list", Resource: "secrets", Delay: 4 * time.Second})
		r.after(w.Update(t.Context(), rig.ConfigMap("a", "read", "x")), "a")
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("b", "read", "x")))
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("c", "read", "x")))
		rig.Settle(time.Minute)

		all := values.All()
		if len(all) != 3 || !strings.HasPrefix(all[0], "hark: get secrets default/x") ||
			all[1]+all[2] != "redred" {
			t.Errorf("got %q, want a timeout and two values", all)
		}
		wantFetches(t, w, 1)
	})
}

func TestOnDemand_neverTakesAFailureForAbsence(t *testing.T) {
	for _, fault := range []harktest.Fault{
		{Code: 404}, {Code: 403}, {Code: 500}, {Refuse: true}, {Silent: true}, {CutAfterBytes: 20},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Must(t, w.Create(t.Context(), rig.Secret("default", "x", "red")))
			r := startReading(t, w, secretsOnDemand(), readNamed(nil))

			fault.Verb = "list"
			lift := w.Inject(fault)
			_, getErr := getSecret(t.Context(), r.Cache(), "x")
			_, listErr := hark.List[corev1.Secret](t.Context(), r.Cache())
			for _, err := range []error{getErr, listErr} {
				if err == nil || apierrors.IsNotFound(err) || errors.Is(err, hark.ErrOutsideSelection) {
					t.Errorf("%+v: got the error %v", fault, err)
				}
			}

			lift()
			if got := valueOf(t.Context(), r.Cache(), "x"); got != "red" {
				t.Errorf("%+v: afterwards got %s", fault, got)
			}
		})
	}
}

func TestOnDemand_doesNotGoBackToALateWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "x", "red")))
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "y", "red")))

		var values rig.Lines
		r := startReading(t, w, secretsOnDemand(), readNamed(&values))

		lift := w.Inject(harktest.Fault{Verb: "watch", Resource: "secrets", Silent: true})
		w.CloseWatches()
		rig.Settle(2 * time.Second)
		rig.Must(t, w.Update(t.Context(), rig.Secret("default", "x", "blue")))
		rig.Must(t, w.Update(t.Context(), rig.Secret("default", "x", "green")))
		rig.Must(t, w.Delete(t.Context(), rig.Secret("default", "y", "")))

		r.after(w.Update(t.Context(), rig.ConfigMap("a", "read", "x y x y")), "a")
		values.Want(t, "green, green, not found, not found")
		for team, want := range map[string]int{"red": 0, "green": 1} {
			if got := rig.List[corev1.Secret](
				t, r.Cache(), hark.MatchingLabels(map[string]string{"team": team}),
			); len(got) != want {
				t.Errorf("got %d %s Secrets, want %d", len(got), team, want)
			}
		}

		lift()
		rig.Settle(time.Minute)
		for _, value := range values.All() {
			if value != "green" && value != "not found" {
				t.Errorf("read %s while the watch caught up", value)
			}
		}
		wantFetches(t, w, 2)
	})
}

func TestOnDemand_listsManyObjectsWithOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		for n := range 30 {
			rig.Must(t, w.Create(t.Context(),
				rig.Secret("default", fmt.Sprint("s", n), []string{"red", "red", "blue"}[n%3])))
		}

		var counts rig.Lines
		r := startReading(t, w, secretsOnDemand(), func(
			_ context.Context, c *hark.Cache, _ *corev1.ConfigMap,
		) error {
			count := 0
			for _, s := range rig.List[corev1.Secret](
				t, c, hark.MatchingLabels(map[string]string{"team": "red"}),
			) {
				count += strings.Count(string(s.Data["for"]), "red")
			}
			counts.Add(fmt.Sprint(count))
			return nil
		})
		wantFetches(t, w, 1)

		r.after(w.Update(t.Context(), rig.Secret("default", "s2", "red")), "a")
		wantFetches(t, w, 1)

		r.after(w.Update(t.Context(), rig.Secret("default", "s0", "blue")), "a")
		wantFetches(t, w, 0)

		counts.Want(t, "20, 20, 21")
	})
}

func TestOnDemand_worksForOwnsAndBesideAWholeWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		red := hark.Owns[corev1.Secret]().WithLabelSelector("team=red")
		metadata := hark.Reads[metav1.PartialObjectMetadata]().
			OfKind(corev1.SchemeGroupVersion.WithKind("Secret"))
		var values rig.Lines
		o := hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{hark.Owns[corev1.Secret]().OnDemand(), red, metadata},
		}
		r := startReading(t, w, o, func(_ context.Context, c *hark.Cache, m *corev1.ConfigMap) error {
			for _, s := range rig.List[corev1.Secret](t, c, hark.ControlledBy(m)) {
				values.Add(string(s.Data["for"]))
			}
			return nil
		})

		owner := rig.ConfigMap("a")
		rig.Must(t, w.Get(t.Context(), owner))
		child := rig.Secret("default", "x", "blue")
		child.Annotations = map[string]string{"note": "kept"}
		child.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
		}

		r.after(w.Create(t.Context(), child), "a")
		r.after(r.Enqueue(rig.KeyA, 0), "a")
		values.Want(t, "blue, blue")
		wantFetches(t, w, 1)

		// A red Secret is in the cache of whole objects, so it needs no request.
		r.after(w.Create(t.Context(), rig.Secret("default", "y", "red")))
		if got := valueOf(t.Context(), r.Cache(), "y"); got != "red" {
			t.Errorf("got %s", got)
		}
		wantFetches(t, w, 0)

		if m, err := hark.Get[metav1.PartialObjectMetadata](
			t.Context(), r.Cache(), hark.Key{Namespace: "default", Name: "x"},
		); err != nil || m.Annotations["note"] != "kept" {
			t.Errorf("the watch of the metadata has %v, %v", m, err)
		}
	})
}

func TestOnDemand_refusesWhatNeedsWholeObjects(t *testing.T) {
	onDemand := hark.Reads[corev1.Secret]().OnDemand()
	mapping := rig.Watches(func(*hark.Cache, *corev1.Secret) []hark.Key { return nil })
	for _, c := range []struct {
		want    string
		watches []hark.Watch
		indexes []hark.Index
	}{
		{"remove the filter", []hark.Watch{hark.Owns(hark.GenerationChanged[corev1.Secret]).OnDemand()}, nil},
		{"use Reads", []hark.Watch{mapping.OnDemand()}, nil},
		{"use Reads", []hark.Watch{onDemand, mapping}, nil},
		{
			"list by labels",
			[]hark.Watch{onDemand},
			[]hark.Index{hark.IndexField("x", func(*corev1.Secret) []string { return nil })},
		},
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, c.want) {
					t.Errorf("New panics with %s; want %s", got, c.want)
				}
			}()
			hark.New(rig.New(t).Manager(), hark.Options[corev1.ConfigMap]{
				Watches: c.watches,
				Indexes: c.indexes,
				Reconcile: func(
					context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap,
				) (hark.Result, error) {
					return hark.Result{}, nil
				},
			})
		}()
	}
}

func TestOnDemand_countsNoTryForARefusedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "a", "")))
		w.Inject(harktest.Fault{
			Verb: "list", Resource: "secrets", Code: 429, RetryAfter: 5 * time.Second, Times: 1,
		})

		var s rig.Starts
		var seen rig.Lines
		o := rig.ReadingSecret(&seen)
		o.Watches = []hark.Watch{hark.Reads[corev1.Secret]().OnDemand()}
		rig.Start(t, hark.New(rig.LoggingManager(w, s.Logger()), o))
		rig.Settle(4 * time.Second)
		seen.Want(t, "")

		rig.Settle(time.Second)
		seen.Want(t, "default/a found true")
		if lines := s.Logged("ERROR"); len(lines) > 0 {
			t.Errorf("the log has %q", lines)
		}
	})
}
