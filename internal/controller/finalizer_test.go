package controller

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/workqueue"
)

func TestFinalizer_worksIfTheFilterDropsAllEvents(t *testing.T) {
	for _, elects := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			ctx, stop := context.WithCancel(t.Context())
			defer func() { stop(); time.Sleep(time.Minute) }()
			server := harktest.StartWith(t, harktest.Options{InMemory: true})
			server.Inject(harktest.Fault{Verb: "patch", Resource: "configmaps", Code: 403, Times: 1})
			object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "a"}}
			must(server.Create(ctx, object))
			client, err := kube.New(server.Config(), kube.Options{})
			must(err)
			kind, err := kube.KindOf[corev1.ConfigMap](ctx, client)
			must(err)
			var got []string
			o := Options{
				Finalizer: "example.com/a", FromEvents: true, EdgeTriggered: true, Workers: 1,
				OnEnd: func(*Reconcile) {}, OnProblem: func(what string, _ error) { got = append(got, what) },
				Reconcile: func(_ context.Context, r *Reconcile) (workqueue.Result, error) {
					got = append(got, r.Absence.String())
					return workqueue.Result{}, nil
				},
			}
			if elects {
				o.Replicas, err = replicas.New(client, replicas.Options{Name: "a"})
				must(err)
			}
			c, selection := New(o), client.Source(kind, kube.SourceOptions{})
			i := untyped.New(selection, untyped.Options{})
			must(c.AddSource(&Source{Informer: i, Selection: selection, Primary: true, Filter: func(*kube.Kind, untyped.Event) bool { return false }}))
			if elects {
				go o.Replicas.Run(ctx)
			}
			go c.Run(ctx, i.Run)
			must(c.Sync(ctx))
			time.Sleep(time.Minute)
			must(server.Delete(ctx, object))
			time.Sleep(time.Minute)
			synctest.Wait()
			if s := c.Summary(); !slices.Equal(got, []string{FinalizerFailed, "deleted"}) || server.Get(ctx, object) == nil || s.Done != 1 || !s.Clean() {
				t.Errorf("got %q, %+v; want one problem, one clean-up, and no object", got, s)
			}
		})
	}
}
