package harkctrl_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/gocampus/hark/internal/testing/flaky"
)

// twoForms has a controller that watches the metadata of ConfigMaps, and a typed informer with faults.
type twoForms struct {
	ctrl.Manager
	isLate, isForbidden atomic.Bool
}

func (w *world) newTwoForms(lag time.Duration) *twoForms {
	f := new(twoForms)
	w.config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if !strings.HasSuffix(r.URL.Path, "/configmaps") || strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadata") {
			return next.RoundTrip(r)
		}
		if f.isForbidden.Load() {
			return flaky.Refuse(r, http.StatusForbidden, metav1.StatusReasonForbidden), nil
		}
		response, err := next.RoundTrip(r)
		if err == nil {
			flaky.OnRead(response, func(int) {
				if f.isLate.Load() {
					select {
					case <-time.After(lag):
					case <-r.Context().Done():
					}
				}
			})
		}
		return response, err
	}))
	f.Manager = w.newManager(ctrl.Options{})
	must(f.GetCache().GetInformer(w.Context(), &corev1.ConfigMap{}))
	return f
}

var labelsOnly = setup{forOptions: []builder.ForOption{builder.OnlyMetadata}, filter: predicate.LabelChangedPredicate{}}

func TestForms_reconcileReadsTheStateOfItsEvent(t *testing.T) {
	inWorld(t, func(w *world) {
		f := w.newTwoForms(200 * time.Millisecond)
		w.build(f, labelsOnly, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			var read corev1.ConfigMap
			err := f.GetClient().Get(ctx, r.NamespacedName, &read)
			w.seen.add("%s %v %v", r.Name, err == nil, read.Labels)
			return ctrl.Result{}, client.IgnoreNotFound(err)
		})
		a := w.createConfigMap("a")
		w.start(f)
		w.expect("a true map[]")
		w.server.ForgetRequests()
		f.isLate.Store(true)

		w.label(a, "step", "1")
		w.expect("a true map[step:1]")
		w.createConfigMap("b")
		w.expect("b true map[]")
		w.check(w.server.Delete(w.Context(), a))
		w.expect("a false map[]")
		w.expect()
		if sent := w.server.Requests(); len(sent) > 0 {
			w.Errorf("requests %v, want none", sent)
		}
	})
}

func TestForms_faultyFormDelaysOthersOnceAtMost(t *testing.T) {
	for name, test := range map[string]struct {
		isRead, isForbidden bool
		delay               time.Duration
	}{
		"late and unread": {},
		"forbidden":       {isRead: true, isForbidden: true},
		"late":            {isRead: true, delay: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				f := w.newTwoForms(time.Hour)
				w.build(f, labelsOnly, w.note)
				w.start(f)
				if test.isRead {
					w.check(f.GetClient().List(w.Context(), &corev1.ConfigMapList{}))
				}
				if test.isForbidden {
					f.isForbidden.Store(true)
					w.server.CloseWatches()
					w.pass(5 * time.Second)
				}
				f.isLate.Store(true)
				w.createConfigMap("a")
				w.createConfigMap("b")
				w.pass(test.delay)
				w.createConfigMap("c")
				w.pass(0)
				if got := w.seen.take(); len(got) != 3 {
					w.Errorf("reconciled %q, want a, b and c", got)
				}
			})
		})
	}
}

func TestForms_veryLateFormCausesAnotherReconcile(t *testing.T) {
	inWorld(t, func(w *world) {
		f := w.newTwoForms(10 * time.Second)
		w.build(f, setup{forOptions: labelsOnly.forOptions}, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			var read corev1.ConfigMap
			err := f.GetClient().Get(ctx, r.NamespacedName, &read)
			w.seen.add("%v %v", err == nil, read.Labels)
			return ctrl.Result{}, client.IgnoreNotFound(err)
		})
		a := w.createConfigMap("a")
		w.start(f)
		w.expect("true map[]")
		f.isLate.Store(true)
		for _, step := range []struct {
			change func()
			want   string
		}{
			{func() { w.label(a, "step", "1") }, "true map[step:1]"},
			{func() { w.check(w.server.Delete(w.Context(), a)) }, "false map[]"},
		} {
			step.change()
			w.pass(time.Minute)
			if got := w.seen.take(); len(got) != 2 || !slices.Contains(got, step.want) {
				w.Errorf("reconciles %q; want an early one, and %q", got, step.want)
			}
		}
	})
}
