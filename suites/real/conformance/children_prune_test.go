package conformance

import (
	"context"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// createSibling creates another child of the owner, as a client would.
func (h *household) createSibling(name, text string) *unstructured.Unstructured {
	h.t.Helper()
	child := h.manifest(text)
	child.SetName(name)
	rig.Must(h.t, controllerutil.SetControllerReference(h.owner, child, h.admin.Scheme()))
	rig.Must(h.t, h.admin.Create(h.t.Context(), child))
	return child
}

// wantNames compares the names of all objects of the children's kind in the namespace.
func (h *household) wantNames(want string) {
	h.t.Helper()
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(h.kind.GroupVersionKind())
	rig.Must(h.t, h.admin.List(h.t.Context(), list, client.InNamespace(h.owner.Namespace)))
	var names []string
	for _, item := range list.Items {
		names = append(names, item.GetName())
	}
	rig.WantEqual(h.t, strings.Join(names, " "), want)
}

// prune calls Prune in a reconcile.
func (o *childOperator) prune[T any](selector hark.ListOption, keep ...string) error {
	return o.inReconcile(func(ctx context.Context, c *hark.Cache) error { return hark.Prune[T](ctx, c, selector, keep...) })
}

// withSecrets returns a household whose owner has some Secrets.
func withSecrets(t *testing.T, config *rest.Config, names ...string) *household {
	h := newHousehold(t, config, "v1 Secret")
	for _, name := range names {
		h.createSibling(name, "")
	}
	return h
}

func TestPrune_onARealServer(t *testing.T) {
	config := realConfig(t)

	t.Run("revokes what an earlier version has granted", func(t *testing.T) {
		h := newHousehold(t, config, "rbac.authorization.k8s.io/v1 RoleBinding")
		h.onPeer().write("roleRef: {kind: Role, name: a}")
		rig.Must(t, h.onHark().prune[rbacv1.RoleBinding](hark.ControlledBy(h.owner)))
		h.wantNames("")
	})

	t.Run("leaves the children of another operator, and strangers", func(t *testing.T) {
		h := newHousehold(t, config, "v1 Secret")
		h.onHark().write("metadata: {labels: {by: other}}")
		h.createSibling("ours", "metadata: {labels: {by: us}}")
		stranger := h.manifest("metadata: {labels: {by: us}}")
		stranger.SetName("stranger")
		rig.Must(t, h.admin.Create(t.Context(), stranger))

		rig.Must(t, h.onHark().prune[corev1.Secret](hark.MatchingLabels(map[string]string{"by": "us"})))
		h.wantNames("child stranger")
	})

	t.Run("refuses a selector that is nil or empty", func(t *testing.T) {
		o := withSecrets(t, config, "a").onHark()
		for _, selector := range []hark.ListOption{
			nil, hark.MatchingLabels(nil), hark.MatchingLabelsSelector(nil),
			hark.MatchingLabelsSelector(labels.Everything()), hark.InNamespace(""),
		} {
			rig.WantError(t, o.prune[corev1.Secret](selector), "the selector is nil or empty")
		}
		o.wantNames("a")
	})

	t.Run("goes on after refusals, and reports them all", func(t *testing.T) {
		h := withSecrets(t, config, "a", "b", "c")
		h.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodDelete && path.Base(r.URL.Path) != "c" {
				return flaky.Refuse(r, http.StatusForbidden, metav1.StatusReasonForbidden), nil
			}
			return next.RoundTrip(r)
		}
		err := h.onHark().prune[corev1.Secret](hark.ControlledBy(h.owner))
		rig.WantError(t, err, h.owner.Namespace+"/a: ")
		rig.WantError(t, err, h.owner.Namespace+"/b: ")
		h.wantNames("a b")
	})

	for _, c := range []struct{ name, edit, want string }{
		{"deletes a child that has changed", "metadata: {annotations: {a: x}}", ""},
		{"leaves a child that has ceased to match", "metadata: {labels: {by: null}}", "child"},
		{"leaves a child that has left the watch", "metadata: {labels: {" + childLabel + ": null}}", "child"},
		{"leaves a child that was released", "metadata: {ownerReferences: null}", "child"},
	} {
		t.Run(c.name+" behind a late watch", func(t *testing.T) {
			h := newHousehold(t, config, "v1 Secret")
			o := h.onHark()
			o.write("metadata: {labels: {by: us}}")
			o.freezeWatches()
			h.edit(c.edit)

			err := o.prune[corev1.Secret](hark.MatchingLabels(map[string]string{"by": "us"}))
			rig.WantEqual(t, err != nil, c.want != "")
			h.wantNames(c.want)
		})
	}

	t.Run("spares a child that has appeared since the list", func(t *testing.T) {
		h := withSecrets(t, config, "old")
		err := h.onHark().inReconcile(func(ctx context.Context, c *hark.Cache) error {
			if _, err := hark.List[corev1.Secret](ctx, c, hark.ControlledBy(h.owner)); err != nil {
				return err
			}
			h.createSibling("new", "")

			// A read would show the child to the reconcile, but this only waits until it is cached.
			isCached := func() bool { return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(h.owner), "old") != nil }
			if err := eventually(t, isCached); err != nil {
				return err
			}
			return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(h.owner))
		})
		rig.WantEqual(t, apierrors.IsConflict(err), true)
		h.wantNames("new")
	})

	t.Run("deletes nothing after a read that has failed", func(t *testing.T) {
		h := withSecrets(t, config, "wanted")
		var fails atomic.Bool
		h.refine = hark.Watch.OnDemand
		h.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if fails.Load() {
				return flaky.Refuse(r, http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable), nil
			}
			return next.RoundTrip(r)
		}
		o := h.onHark()
		err := o.inReconcile(func(ctx context.Context, c *hark.Cache) error {
			fails.Store(true)
			wanted, _ := hark.List[corev1.Secret](ctx, c)
			fails.Store(false)
			rig.WantEqual(t, len(wanted), 0)
			return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(h.owner))
		})
		rig.WantError(t, err, "an earlier read has failed")
		rig.WantEqual(t, strings.Contains(o.log.String(), "Prune deletes nothing"), true)
		h.wantNames("wanted")
	})

	// Without a garbage collector, a Job that is to leave its pods behind stays terminating.
	t.Run("leaves no pods of a Job behind", func(t *testing.T) {
		h := newHousehold(t, config, "batch/v1 Job")
		h.createSibling("a", "spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}")
		rig.Must(t, h.onHark().prune[batchv1.Job](hark.ControlledBy(h.owner)))
		h.wantNames("")
	})
}
