package controller_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// keysOf returns the keys of objects, in their order.
func keysOf[T any](objects []*T) string {
	var keys []string
	for _, object := range objects {
		o := any(object).(metav1.Object)
		keys = append(keys, hark.Key{Namespace: o.GetNamespace(), Name: o.GetName()}.String())
	}
	return strings.Join(keys, " ")
}

// wantEndWithContext checks that each read waits until its context ends, and no longer.
func wantEndWithContext(t *testing.T, want error, reads map[string]func(context.Context) error) {
	t.Helper()
	const timeout = 100 * time.Millisecond
	for name, read := range reads {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		began := time.Now()
		if err := read(ctx); !errors.Is(err, want) || time.Since(began) != timeout {
			t.Errorf("%s returns %v after %v; want %q after %v", name, err, time.Since(began), want, timeout)
		}
		cancel()
	}
}

func readsOfPods(c *hark.Cache) map[string]func(context.Context) error {
	return map[string]func(context.Context) error{
		"Get": func(ctx context.Context) error {
			return rig.ErrorOf(hark.Get[corev1.Pod](ctx, c, rig.KeyA))
		},
		"List":       func(ctx context.Context) error { return rig.ErrorOf(hark.List[corev1.Pod](ctx, c)) },
		"Cache.Get":  func(ctx context.Context) error { return c.Get(ctx, rig.KeyA, &corev1.Pod{}) },
		"Cache.List": func(ctx context.Context) error { return c.List(ctx, &corev1.PodList{}) },
	}
}

// Otherwise a goroutine that keeps the context would work in a test, and stop in
// production, where there is leader election or a Timeout.
func TestReconcile_hasAContextThatEndsWhenItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended rig.Lines
		w := rigWithConfigMaps(t, "a")
		rig.StartCalling(t, w, func(ctx context.Context, _ *hark.Cache, _ hark.Key) error {
			context.AfterFunc(ctx, func() { ended.Add(context.Cause(ctx).Error()) })
			return nil
		})
		ended.Want(t, context.Canceled.Error())
	})
}

func TestRead_onDemandEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreatePod(t, w, "default", "a")
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{hark.Reads[corev1.Pod]().OnDemand()},
		})
		rig.Start(t, c)
		rig.Settle(time.Second)

		lift := w.Inject(harktest.Fault{Resource: "pods", Delay: time.Minute})
		wantEndWithContext(t, context.DeadlineExceeded, readsOfPods(c.Cache()))

		lift()
		rig.Must(t, rig.ErrorOf(hark.Get[corev1.Pod](t.Context(), c.Cache(), rig.KeyA)))
	})
}

func TestRead_afterAnEvictionEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreatePod(t, w, "default", "a")
		w.Inject(harktest.Fault{Verb: "watch", Resource: "pods", EventDelay: time.Hour})

		f := informer.NewFactory(w.Client, informer.Options{Logger: rig.Quiet})
		pods, err := informer.For[corev1.Pod](t.Context(), f)
		rig.Must(t, err)
		rig.Start(t, f)
		c := hark.New(rig.ManagerSharing(w, f), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{hark.Owns[corev1.Pod]()},
		})
		rig.Start(t, c)
		<-c.Synced()

		// The response to an eviction has no Pod, so reads wait for the watch or
		// for a list. Both are slow here.
		w.Inject(harktest.Fault{Verb: "list", Resource: "pods", Delay: time.Minute})
		rig.Must(t, rig.Evict(t.Context(), w, "default", "a"))

		reads := readsOfPods(c.Cache())
		reads["Informer.Get"] = func(ctx context.Context) error { return rig.ErrorOf(pods.Get(ctx, rig.KeyA)) }
		reads["Informer.List"] = func(ctx context.Context) error {
			return rig.ErrorOf(pods.List(ctx, "default", nil))
		}
		wantEndWithContext(t, hark.ErrNotSynced, reads)
		wantEndWithContext(t, context.DeadlineExceeded, reads)
	})
}

// As a string, "a-b/x" sorts before "a/x", but its namespace sorts after "a".
func TestList_sortsByNamespaceAndName(t *testing.T) {
	const want = "a/1 a/10 a/2 a/x a-b/1 a-b/10 a-b/2 a-b/x b/1 b/10 b/2 b/x"
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		namespaces := []string{"b", "a-b", "a"}
		for _, name := range []string{"x", "2", "10", "1"} {
			for _, namespace := range namespaces {
				rig.Must(t, w.Put(rig.Secret(namespace, name, "red")))
			}
		}

		check := func(objects []*corev1.Secret, err error) {
			t.Helper()
			rig.Must(t, err)
			rig.WantEqual(t, keysOf(objects), want)
		}

		ctx, secrets, red := t.Context(), hark.Reads[corev1.Secret](), labels.Set{"team": "red"}
		for _, watches := range [][]hark.Watch{
			{secrets},
			{secrets.InNamespaces(namespaces...)},
			{secrets.InNamespaces("b", "a"), secrets.InNamespaces("a-b", "a")},
			{secrets.OnDemand()},
			{secrets.InNamespaces(namespaces...).OnDemand()},
		} {
			c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
				Reconcile: rig.DoNothing,
				Watches:   watches,
			})
			rig.Start(t, c)
			<-c.Synced()
			check(hark.List[corev1.Secret](ctx, c.Cache()))
			check(hark.ListReadOnly[corev1.Secret](ctx, c.Cache(), hark.MatchingLabels(red)))
		}

		for _, scope := range []informer.Namespaces{{}, informer.NamedNamespaces(namespaces...)} {
			f := informer.NewFactory(w.Client, informer.Options{Namespaces: scope, Logger: rig.Quiet})
			i, err := informer.For[corev1.Secret](ctx, f)
			rig.Must(t, err)
			byTeam, err := i.AddIndex("team", func(s *corev1.Secret) []string {
				return []string{s.Labels["team"]}
			})
			rig.Must(t, err)
			rig.Start(t, f)
			rig.Must(t, f.WaitSync(ctx))
			check(i.List(ctx, "", nil))
			check(i.ListReadOnly(ctx, "", red.AsSelector()))
			check(byTeam.List(ctx, "red"))
		}
	})
}

// labeled is a view with a map, which a shallow copy would share.
type labeled struct {
	kube.View[corev1.Secret]
	Metadata struct {
		Labels map[string]string `json:"labels"`
	} `json:"metadata"`
}

func TestView_isCopiedUnlessTheReadIsReadOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := rig.New(t), t.Context()
		rig.Must(t, w.Create(ctx, rig.Secret("default", "a", "red")))
		f := informer.NewFactory(w.Client, informer.Options{Logger: rig.Quiet})
		i, err := informer.For[labeled](ctx, f)
		rig.Must(t, err)
		rig.Start(t, f)

		modify := func(v *labeled, err error) {
			t.Helper()
			rig.Must(t, err)
			rig.WantEqual(t, v.Metadata.Labels["team"], "red")
			v.Metadata.Labels["team"] = "modified"
		}

		c := hark.New(rig.ManagerSharing(w, f), hark.Options[labeled]{
			Reconcile: func(_ context.Context, _ *hark.Cache, _ hark.Key, v *labeled) (hark.Result, error) {
				v.Metadata.Labels["team"] = "modified by Reconcile"
				return hark.Result{}, nil
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Second)

		shared, err := hark.GetReadOnly[labeled](ctx, c.Cache(), rig.KeyA)
		rig.Must(t, err)
		only := func(all []*labeled, err error) (*labeled, error) { return all[0], err }
		modify(hark.Get[labeled](ctx, c.Cache(), rig.KeyA))
		modify(only(hark.List[labeled](ctx, c.Cache())))
		modify(i.Get(ctx, rig.KeyA))
		modify(only(i.List(ctx, "", nil)))

		wantShared := func(v *labeled, err error) {
			t.Helper()
			if err != nil || v != shared || v.Metadata.Labels["team"] != "red" {
				t.Errorf("got %p %v, %v; want the unmodified value %p", v, v, err, shared)
			}
		}
		wantShared(hark.GetReadOnly[labeled](ctx, c.Cache(), rig.KeyA))
		wantShared(only(hark.ListReadOnly[labeled](ctx, c.Cache())))
		wantShared(i.GetReadOnly(ctx, rig.KeyA))
		wantShared(only(i.ListReadOnly(ctx, "", nil)))
	})
}
