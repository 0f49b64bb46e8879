package controller_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestList_selects(t *testing.T) {
	for _, watch := range []hark.Watch{hark.Reads[corev1.Secret](), hark.Owns[corev1.Secret]()} {
		synctest.Test(t, func(t *testing.T) { selects(t, watch) })
	}
}

func selects(t *testing.T, watch hark.Watch) {
	w := rig.New(t)
	owner := rig.ConfigMap("owner")
	rig.Must(t, w.Create(t.Context(), owner))
	rig.Must(t, w.Create(t.Context(), &corev1.Namespace{Name: "other"}))
	for _, s := range []*corev1.Secret{
		rig.Secret("default", "a", "red"),
		rig.Secret("default", "b", "blue"),
		rig.Secret("other", "a", "red"),
		rig.Secret("default", "c", "green"),
	} {
		if s.Name == "c" {
			s.OwnerReferences = []metav1.OwnerReference{
				*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
			}
		}
		rig.Must(t, w.Create(t.Context(), s))
	}

	selector, err := labels.Parse("team in (red, blue)")
	rig.Must(t, err)
	inputs := map[string]struct {
		options []hark.ListOption
		want    string
	}{
		"all": {nil, "default/a, default/b, default/c, other/a"},
		"a namespace": {
			[]hark.ListOption{hark.InNamespace("default")},
			"default/a, default/b, default/c",
		},
		"no such namespace": {[]hark.ListOption{hark.InNamespace("x")}, ""},
		"labels": {
			[]hark.ListOption{hark.MatchingLabels(map[string]string{"team": "red"})},
			"default/a, other/a",
		},
		"labels in a namespace": {
			[]hark.ListOption{hark.InNamespace("other"), hark.MatchingLabels(map[string]string{"team": "red"})},
			"other/a",
		},
		"a selector": {
			[]hark.ListOption{hark.MatchingLabelsSelector(selector)},
			"default/a, default/b, other/a",
		},
		"a nil selector": {[]hark.ListOption{hark.MatchingLabelsSelector(nil)}, ""},
		"an owner":       {[]hark.ListOption{hark.ControlledBy(owner)}, "default/c"},
		// This owner was never created, so it has no UID.
		"no owner": {[]hark.ListOption{hark.ControlledBy(rig.ConfigMap("stranger"))}, ""},
		"two fields": {
			[]hark.ListOption{hark.MatchingField("initial", "g"), hark.MatchingField("initial", "r")},
			"",
		},
		"two namespaces": {
			[]hark.ListOption{hark.InNamespace("default"), hark.InNamespace("other")},
			"",
		},
		"two owners": {
			[]hark.ListOption{hark.ControlledBy(rig.ConfigMap("stranger")), hark.ControlledBy(owner)},
			"",
		},
		"an index": {[]hark.ListOption{hark.MatchingField("initial", "g")}, "default/c"},
		"an index, a namespace": {
			[]hark.ListOption{hark.MatchingField("initial", "r"), hark.InNamespace("other")},
			"other/a",
		},
	}

	c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
		Reconcile: rig.DoNothing,
		Watches:   []hark.Watch{watch},
		Indexes: []hark.Index{hark.IndexField("initial", func(s *corev1.Secret) []string {
			return []string{string(s.Data["for"][:1])}
		})},
	})
	rig.Start(t, c)
	<-c.Synced()

	for what, input := range inputs {
		var got []string
		for _, s := range rig.List[corev1.Secret](t, c.Cache(), input.options...) {
			got = append(got, s.Namespace+"/"+s.Name)
		}
		slices.Sort(got)
		if text := strings.Join(got, ", "); text != input.want {
			t.Errorf("%s: %s; want %s", what, text, input.want)
		}
	}

	if s, _ := hark.Get[corev1.Secret](
		t.Context(), c.Cache(), hark.Key{Namespace: "other", Name: "a"},
	); s == nil || s.Labels["team"] != "red" {
		t.Errorf("Get = %v", s)
	}
	if s, _ := hark.Get[corev1.Secret](
		t.Context(), c.Cache(), hark.Key{Namespace: "other", Name: "b"},
	); s != nil {
		t.Errorf("Get = %v; want nil", s)
	}
}

// The server is down at first. The CustomResourceDefinition is created later.
func TestWatches_waitsForTheKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		up := w.GoDown()

		var log strings.Builder
		var seen rig.Lines
		widgets := rig.Watches(func(_ *hark.Cache, o *rig.Widget) []hark.Key {
			return []hark.Key{{Namespace: o.Namespace, Name: "a"}}
		}).OfKind(rig.WidgetGVK)
		rig.Start(t, hark.New(rig.LoggingManager(w, rig.LogTo(&log)), hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{widgets},
			Reconcile: func(
				_ context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				for _, o := range rig.List[rig.Widget](t, c) {
					seen.Add(fmt.Sprintf("%s %s %d", k.Name, o.Name, o.Spec.Size))
				}
				return hark.Result{}, nil
			},
		}))

		rig.Settle(time.Minute)
		rig.Must(t, up())
		rig.Settle(time.Minute)
		if text := log.String(); !strings.Contains(text,
			`watch=Widget.example.com reason="the server doesn't have a resource type`) ||
			strings.Contains(text, "controller started") {
			t.Errorf("log before the definition:\n%s", text)
		}

		rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: rig.WidgetGVK}))
		rig.Settle(time.Minute)
		if !strings.Contains(log.String(), "controller started") {
			t.Errorf("log after the definition:\n%s", log.String())
		}

		rig.Must(t, w.Create(t.Context(), rig.NewWidget("one", int64(1))))
		rig.Settle(time.Second)
		seen.Want(t, "a one 1")
	})
}

// The key of the owner has no namespace.
func TestOwns_runsAClusterScopedOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		node := &corev1.Node{Name: "n"}
		rig.Must(t, w.Create(t.Context(), node))

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.Node]{
			Watches: []hark.Watch{hark.Owns[corev1.ConfigMap]()},
			Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, n *corev1.Node) (hark.Result, error) {
				seen.Add(fmt.Sprintf("%s %t", k, n != nil))
				return hark.Result{}, nil
			},
		}))
		synctest.Wait()
		seen.Want(t, "n true")

		m := rig.ConfigMap("owned")
		m.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(node, corev1.SchemeGroupVersion.WithKind("Node")),
		}
		rig.Must(t, w.Create(t.Context(), m))
		synctest.Wait()
		seen.Want(t, "n true")
	})
}

func TestGenerationChanged_ignoresStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[appsv1.Deployment]{
			Filter: hark.GenerationChanged[appsv1.Deployment],
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, d *appsv1.Deployment,
			) (hark.Result, error) {
				seen.Add(fmt.Sprint(d != nil && d.DeletionTimestamp == nil))
				return hark.Result{}, nil
			},
		}))
		synctest.Wait() // a creation during the start may be reconciled twice

		d := &appsv1.Deployment{
			Namespace:  "default",
			Name:       "web",
			Finalizers: []string{"example.com/wait"},
			Spec: appsv1.DeploymentSpec{
				Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}},
				Template: corev1.PodTemplateSpec{
					ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": "web"}},
					Spec: corev1.PodSpec{
						Containers: []corev1.Container{{Name: "web", Image: "nginx:1.27"}},
					},
				},
			},
		}

		steps := []struct {
			what string
			do   func() error
			want string
		}{
			{"created", func() error { return w.Create(t.Context(), d) }, "true"},
			{"status", func() error {
				return w.ChangeStatus(t.Context(), d, func() {
					d.Status.Replicas, d.Status.ReadyReplicas = 3, 1
				})
			}, ""},
			{"labels", func() error {
				return w.Change(t.Context(), d, func() { d.Labels = map[string]string{"a": "b"} })
			}, ""},
			{"spec", func() error {
				return w.Change(t.Context(), d, func() { d.Spec.Replicas = new(int32(2)) })
			}, "true"},
			{"deleted", func() error { return w.Delete(t.Context(), d.DeepCopy()) }, "false"},
			{"gone", func() error { return w.Change(t.Context(), d, func() { d.Finalizers = nil }) }, "false"},
		}
		for _, step := range steps {
			rig.Must(t, step.do())
			synctest.Wait()
			t.Log(step.what)
			seen.Want(t, step.want)
		}

		if !hark.GenerationChanged(rig.ConfigMap("a"), rig.ConfigMap("a")) {
			t.Error("an update of a kind without generations is ignored")
		}
	})
}

// If a filter could drop the start of a deletion, an object with a finalizer
// would never go away.
func TestFilter_doesNotDropDeletions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		m := rig.ConfigMap("a")
		m.Finalizers = []string{"example.com/wait"}
		rig.Must(t, w.Create(t.Context(), m))

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Filter: func(_, _ *corev1.ConfigMap) bool { return false },
			Reconcile: func(
				_ context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add(fmt.Sprint(m != nil && m.DeletionTimestamp == nil))
				return hark.Result{}, nil
			},
		}))
		synctest.Wait()
		seen.Want(t, "true")

		rig.Must(t, w.Change(t.Context(), m, func() { m.Data = map[string]string{"a": "b"} }))
		synctest.Wait()
		seen.Want(t, "")

		rig.Must(t, w.Delete(t.Context(), m.DeepCopy()))
		synctest.Wait()
		seen.Want(t, "false")
	})
}

// The filters of a Watch apply to updates alone, and not to other Watches of the kind.
func TestWatches_filterUpdates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		to := func(name string) func(*hark.Cache, *corev1.Secret) []hark.Key {
			return func(*hark.Cache, *corev1.Secret) []hark.Key {
				return []hark.Key{{Namespace: "default", Name: name}}
			}
		}
		relabelled := func(old, new *corev1.Secret) bool { return !maps.Equal(old.Labels, new.Labels) }
		filled := func(_, new *corev1.Secret) bool { return len(new.Data) > 0 }

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{
				rig.Watches(to("all")),
				rig.Watches(to("some"), relabelled, filled),
				hark.Owns(relabelled),
			},
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add(k.Name)
				return hark.Result{}, nil
			},
		}))
		synctest.Wait() // a creation during the start may be reconciled twice

		s := &corev1.Secret{
			Namespace:  "default",
			Name:       "s",
			Finalizers: []string{"example.com/wait"},
		}
		s.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(&metav1.ObjectMeta{Name: "owner", UID: "u"},
				corev1.SchemeGroupVersion.WithKind("ConfigMap")),
		}
		label := func(value string) func() { return func() { s.Labels = map[string]string{"a": value} } }

		for _, step := range []struct {
			what string
			do   func() error
			want string
		}{
			{"created", func() error { return w.Create(t.Context(), s) }, "all, owner, some"},
			{"labels without data", func() error { return w.Change(t.Context(), s, label("1")) }, "all, owner"},
			{"data", func() error {
				return w.Change(t.Context(), s, func() { s.Data = map[string][]byte{"a": []byte("b")} })
			}, "all"},
			{"labels with data", func() error {
				return w.Change(t.Context(), s, label("2"))
			}, "all, owner, some"},
			{"deleted", func() error { return w.Delete(t.Context(), s.DeepCopy()) }, "all, owner, some"},
		} {
			rig.Must(t, step.do())
			synctest.Wait()
			t.Log(step.what)
			seen.Want(t, step.want)
		}
	})
}

// A panic in a filter is logged, and the key is run anyway.
func TestFilter_doesNotStopAResync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		m := rig.ConfigMap("a")
		rig.Must(t, w.Create(t.Context(), m))

		var log strings.Builder
		var seen rig.Lines
		rig.Start(t, hark.New(rig.LoggingManager(w, rig.LogTo(&log)), hark.Options[corev1.ConfigMap]{
			Resync: time.Minute,
			Filter: func(_, new *corev1.ConfigMap) bool {
				return new.Data["panic"] != "" && panicsWith("no filter today")
			},
			Reconcile: func(
				_ context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add("run")
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Second)
		seen.Want(t, "run")

		// A resync spreads its keys over half of the interval.
		rig.Settle(90 * time.Second)
		seen.Want(t, "run")

		rig.Must(t, w.Change(t.Context(), m, func() { m.Data = map[string]string{"panic": "yes"} }))
		synctest.Wait()
		seen.Want(t, "run")
		if !strings.Contains(log.String(), "no filter today") || !strings.Contains(log.String(), "panicsWith") {
			t.Errorf("want the panic and its stack in:\n%s", log.String())
		}
	})
}

func panicsWith(text string) bool { panic(errors.New(text)) }

// Each message must say what to do.
func TestNew_panicsAtMistakes(t *testing.T) {
	inputs := map[string]hark.Options[corev1.ConfigMap]{
		"Reconcile is missing":   {},
		"Owns, Reads or Watches": {Reconcile: rig.DoNothing, Watches: []hark.Watch{{}}},
		"with and without a GVK": {
			Reconcile: rig.DoNothing,
			GVK:       rig.WidgetGVK,
			Watches:   []hark.Watch{hark.Owns[corev1.ConfigMap]()},
		},
		"add hark.Reads[corev1.Pod]() to Opt": {
			Reconcile: rig.DoNothing,
			Indexes: []hark.Index{
				hark.IndexField("node", func(*corev1.Pod) []string { return nil }),
			},
		},
	}

	manager := rig.New(t).Manager()
	for want, o := range inputs {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("New panics with %s; want %s", got, want)
				}
			}()
			hark.New(manager, o)
		}()
	}
}

func TestCache_tellsUnknownFromAbsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: rig.WidgetGVK}))
		rig.Must(t, w.Create(t.Context(), rig.NewWidget("one", int64(1))))
		// A size that is not a number makes this widget undecodable.
		rig.Must(t, w.Create(t.Context(), rig.NewWidget("a", "big")))

		widgets := hark.Reads[rig.Widget]().OfKind(rig.WidgetGVK)
		controller := hark.New(w.Manager("default"), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{widgets},
			Indexes: []hark.Index{hark.IndexField("size", func(o *rig.Widget) []string {
				return []string{fmt.Sprint(o.Spec.Size)}
			})},
		})
		c := controller.Cache()
		early := rig.ErrorOf(hark.Get[corev1.ConfigMap](t.Context(), c, rig.KeyA))
		rig.Start(t, controller)
		<-controller.Synced()

		if err := rig.ErrorOf(
			hark.Get[corev1.ConfigMap](t.Context(), c, rig.KeyA),
		); !apierrors.IsNotFound(err) {
			t.Errorf("Get of a missing object: %v", err)
		}

		for i, tc := range []struct {
			err  error
			want string
		}{
			{early, "not synced"},
			{rig.ErrorOf(hark.Get[corev1.Pod](t.Context(), c, rig.KeyA)), "add hark.Reads[corev1.Pod]"},
			{rig.ErrorOf(hark.List[corev1.Pod](t.Context(), c)), "add hark.Reads[corev1.Pod]"},
			{
				rig.ErrorOf(hark.Get[corev1.ConfigMap](t.Context(), c, hark.Key{Namespace: "other", Name: "a"})),
				"outside",
			},
			{rig.ErrorOf(hark.Get[corev1.ConfigMap](t.Context(), c, hark.Key{Name: "a"})), "no namespace"},
			{rig.ErrorOf(hark.List[corev1.ConfigMap](t.Context(), c, hark.InNamespace("other"))), "outside"},
			{rig.ErrorOf(hark.Get[rig.Widget](t.Context(), c, rig.KeyA)), "decode default/a"},
			{rig.ErrorOf(hark.List[rig.Widget](t.Context(), c)), "decode default/a"},
			{
				rig.ErrorOf(hark.List[rig.Widget](t.Context(), c, hark.MatchingField("size", "1"))),
				"decode default/a",
			},
			{
				rig.ErrorOf(hark.List[rig.Widget](t.Context(), c, hark.MatchingField("color", "red"))),
				"no index",
			},
			{controller.Enqueue(hark.Key{Namespace: "other", Name: "a"}, 0), "outside"},
		} {
			if !strings.Contains(fmt.Sprint(tc.err), tc.want) || apierrors.IsNotFound(tc.err) {
				t.Errorf("case %d: %v; want %s", i, tc.err, tc.want)
			}
		}
	})
}

// The controller caches all Secrets in its namespaces a and b, and the red ones
// in b and c.
func TestNamespaces_needNoRequestForAllOfThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		for _, namespace := range []string{"a", "b", "c", "d"} {
			rig.Must(t, w.Create(t.Context(), &corev1.Namespace{
				Name: namespace,
			}))
			rig.Must(t, w.Create(t.Context(), rig.Secret(namespace, "s", "red")))
		}

		shared := hark.Reads[corev1.Secret]().InNamespaces("b", "c").WithLabelSelector("team=red")
		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager("a", "b", "a"), hark.Options[corev1.Secret]{
			Watches: []hark.Watch{shared},
			Reconcile: func(
				ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.Secret,
			) (hark.Result, error) {
				_, err := hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: "c", Name: "s"})
				seen.Add(fmt.Sprint(k, len(rig.List[corev1.Secret](t, c)), err))
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Second)
		seen.Want(t, "a/s 3 <nil>, b/s 3 <nil>")

		for _, r := range w.Requests() {
			if r.Resource == "secrets" && r.Namespace == "" {
				t.Errorf("a request needs a ClusterRole: %s", r.Path)
			}
		}
	})
}

func TestRun_rejectsTwoControllersOfOneName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		manager := rig.New(t).Manager()
		hark.New(manager, rig.Idle)
		hark.New(manager, rig.Idle)

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := manager.Run(ctx); !strings.Contains(fmt.Sprint(err), "Options.Name") {
			t.Errorf("Run = %v", err)
		}
	})
}
