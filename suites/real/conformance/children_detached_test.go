package conformance

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	applyrbac "k8s.io/client-go/applyconfigurations/rbac/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// startGranting starts an operator that gives the owner a ClusterRole, a Secret in another
// namespace, and a claim. Its finalizer deletes all but the claim. refusals gets the errors
// that say a child is not its own.
func (h *household) startGranting(elsewhere string, refusals *rig.Lines) (*childOperator, func() error) {
	reconcile := func(ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ServiceAccount) (hark.Result, error) {
		role := applyrbac.ClusterRole(k.Namespace).WithRules(applyrbac.PolicyRule().WithVerbs("get").WithNonResourceURLs("/a"))
		claim := applycore.PersistentVolumeClaim("data", "").WithSpec(applycore.PersistentVolumeClaimSpec().
			WithAccessModes(corev1.ReadWriteOnce).
			WithResources(applycore.VolumeResourceRequirements().
				WithRequests(corev1.ResourceList{corev1.ResourceStorage: apiresource.MustParse("1Gi")})))
		err := errors.Join(
			rig.ErrorOf(hark.Apply[rbacv1.ClusterRole](ctx, c, role)),
			rig.ErrorOf(hark.Apply[corev1.Secret](ctx, c, applycore.Secret("token", elsewhere))),
			rig.ErrorOf(hark.Apply[corev1.PersistentVolumeClaim](ctx, c, claim)))
		if errors.Is(err, hark.ErrNotOwned) {
			refusals.Add(err.Error())
		}
		return hark.Result{}, err
	}
	cleanup := func(ctx context.Context, c *hark.Cache, _ hark.Key, owner *corev1.ServiceAccount) (hark.Result, error) {
		return hark.Result{}, errors.Join(
			hark.Prune[rbacv1.ClusterRole](ctx, c, hark.ControlledBy(owner)),
			hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(owner)))
	}

	o, config := h.newOperator()
	m := hark.NewManager(rig.Connect(h.t, config), hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(h.owner.Namespace),
		Logger:     slog.New(slog.DiscardHandler),
	})
	return o, rig.Start(h.t, hark.New(m, hark.Options[corev1.ServiceAccount]{
		Watches: []hark.Watch{
			hark.Owns[rbacv1.ClusterRole]().Detached(),
			hark.Owns[corev1.Secret]().InNamespaces(elsewhere).Detached(),
			hark.Owns[corev1.PersistentVolumeClaim]().Detached(),
		},
		Reconcile: reconcile,
		Finalizer: hark.Finalizer[corev1.ServiceAccount]{Name: "example.com/grants", Cleanup: cleanup},
	}))
}

func TestDetached_childrenFollowTheirOwner(t *testing.T) {
	config := realConfig(t)
	h, elsewhere := newHousehold(t, config, "v1 Secret"), newHousehold(t, config, "v1 Secret")
	role := &rbacv1.ClusterRole{Name: h.owner.Namespace}
	token := &corev1.Secret{Namespace: elsewhere.owner.Namespace, Name: "token"}
	claim := &corev1.PersistentVolumeClaim{Namespace: h.owner.Namespace, Name: "data"}
	get := func(o client.Object) error { return h.admin.Get(t.Context(), client.ObjectKeyFromObject(o), o) }
	awaitAll := func() {
		t.Helper()
		rig.Must(t, eventually(t, func() bool {
			return errors.Join(get(role), get(token), get(claim)) == nil && len(role.Rules) == 1
		}))
	}

	var refusals rig.Lines
	_, stop := h.startGranting(token.Namespace, &refusals)
	awaitAll()
	rig.WantEqual(t, len(role.OwnerReferences)+len(token.OwnerReferences)+len(claim.OwnerReferences), 0)
	firstClaim := claim.UID

	// A new process writes only what is wrong, and the children wake their owner.
	rig.Must(t, stop())
	o, _ := h.startGranting(token.Namespace, &refusals)
	for range 2 {
		role.Rules = nil
		rig.Must(t, h.admin.Update(t.Context(), role))
		awaitAll()
	}
	rig.Must(t, h.admin.Delete(t.Context(), token))
	awaitAll()
	rig.WantEqual(t, o.writes.Load(), 3)

	// The cleanup leaves the claim, and a copy of a child.
	rig.Must(t, h.admin.Create(t.Context(), &corev1.Secret{Namespace: token.Namespace, Name: "copy", Labels: token.Labels}))
	rig.Must(t, h.admin.Delete(t.Context(), h.owner))
	rig.Must(t, eventually(t, func() bool { return apierrors.IsNotFound(get(h.owner)) }))
	rig.WantEqual(t, apierrors.IsNotFound(get(role)), true)
	elsewhere.wantNames("copy")

	// An owner of the same name gets the claim back.
	rig.Must(t, h.admin.Create(t.Context(), &corev1.ServiceAccount{Namespace: h.owner.Namespace, Name: h.owner.Name}))
	awaitAll()
	rig.WantEqual(t, claim.UID, firstClaim)
	refusals.Want(t, "")
}

func TestDetached_onARealServer(t *testing.T) {
	config := realConfig(t)

	t.Run("refuses a stranger, and the child of another owner", func(t *testing.T) {
		h, other := newHousehold(t, config, "v1 Secret"), newHousehold(t, config, "v1 Secret")
		h.refine = hark.Watch.Detached
		o := h.onHark()
		rig.Must(t, h.admin.Create(t.Context(), h.manifest("")))
		rig.WantEqual(t, errors.Is(o.try(""), hark.ErrNotOwned), true)
		rig.Must(t, h.admin.Delete(t.Context(), h.manifest("")))
		o.write("")

		other.refine = func(w hark.Watch) hark.Watch { return w.InNamespaces(h.owner.Namespace).Detached().Adopt() }
		err := other.onHark().inReconcile(func(ctx context.Context, c *hark.Cache) error {
			return errors.Join(
				hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(other.owner)),
				rig.ErrorOf(hark.Apply[corev1.Secret](ctx, c, hark.Fields(h.manifest("").Object))))
		})
		rig.WantError(t, err, "remove that label")
		rig.WantError(t, err, "write it with a client")
		o.wantSettled("")
	})

	for name, start := range map[string]func(*household) *childOperator{
		"CreateOrUpdate": (*household).onPeer,
		"Apply":          (*household).onHark,
	} {
		t.Run("removes the reference that "+name+" has set", func(t *testing.T) {
			h := newHousehold(t, config, "v1 Secret")
			start(h).write("")
			h.refine = hark.Watch.Detached
			o := h.onHark()
			o.write("")
			h.want("{.metadata.ownerReferences}", "")
			o.wantSettled("")
		})
	}
}

// grantAll gives a user all permissions in the namespace, by a Role and its binding.
func (h *household) grantAll(user string) []client.Object {
	all := []string{"*"}
	role := &rbacv1.Role{
		Namespace: h.owner.Namespace, Name: "operator",
		Rules: []rbacv1.PolicyRule{{Verbs: all, APIGroups: all, Resources: all}},
	}
	binding := &rbacv1.RoleBinding{
		Namespace: role.Namespace, Name: role.Name,
		RoleRef:  rbacv1.RoleRef{Kind: "Role", Name: role.Name},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: user}},
	}
	rig.Must(h.t, errors.Join(h.admin.Create(h.t.Context(), role), h.admin.Create(h.t.Context(), binding)))
	return []client.Object{role, binding}
}

// deleteNamespace also does the work of the namespace controller, which is not running.
func (h *household) deleteNamespace(content ...client.Object) {
	ctx, namespace := h.t.Context(), &corev1.Namespace{Name: h.owner.Namespace}
	rig.Must(h.t, h.admin.Delete(ctx, namespace))
	for _, object := range append(content, h.owner) {
		rig.Must(h.t, h.admin.Delete(ctx, object))
	}

	rig.Must(h.t, h.admin.Get(ctx, client.ObjectKeyFromObject(namespace), namespace))
	namespace.Spec.Finalizers = nil
	rig.Must(h.t, h.admin.SubResource("finalize").Update(ctx, namespace))
	rig.WantEqual(h.t, apierrors.IsNotFound(h.admin.Get(ctx, client.ObjectKeyFromObject(namespace), namespace)), true)
}

func TestPrune_outlivesADeletedNamespace(t *testing.T) {
	admin := realConfig(t)
	h, tenant := newHousehold(t, admin, "v1 Secret"), newHousehold(t, admin, "v1 Secret")
	home, doomed := h.owner.Namespace, tenant.owner.Namespace
	h.grantAll(home)
	content := append(tenant.grantAll(home), &corev1.Secret{Namespace: doomed, Name: "pull"})

	h.config = rest.CopyConfig(admin)
	h.config.Impersonate.UserName = home
	o, config := h.newOperator()
	m := hark.NewManager(rig.Connect(t, config), hark.ManagerOptions{Namespaces: informer.NamedNamespaces(home), Logger: o.log.Logger()})
	controller := hark.New(m, hark.Options[corev1.ServiceAccount]{
		Watches: []hark.Watch{hark.Owns[corev1.Secret]().InNamespaces(home, doomed).Detached()},
		Reconcile: func(ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ServiceAccount) (hark.Result, error) {
			return hark.Result{}, errors.Join(
				rig.ErrorOf(hark.Apply[corev1.Secret](ctx, c, applycore.Secret("pull", home))),
				rig.ErrorOf(hark.Apply[corev1.Secret](ctx, c, applycore.Secret("pull", doomed))))
		},
		Finalizer: hark.Finalizer[corev1.ServiceAccount]{
			Name: "example.com/copies",
			Cleanup: func(ctx context.Context, c *hark.Cache, _ hark.Key, owner *corev1.ServiceAccount) (hark.Result, error) {
				return hark.Result{}, hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(owner))
			},
		},
	})
	rig.Start(t, controller)
	awaitCopies := func(isDone func(n int, err error) bool) {
		t.Helper()
		rig.Must(t, eventually(t, func() bool {
			copies, err := hark.List[corev1.Secret](t.Context(), controller.Cache())
			return isDone(len(copies), err)
		}))
	}
	awaitCopies(func(n int, _ error) bool { return n == 2 })

	// The server authorizes a watch only at its start, so the process sees the child go.
	tenant.deleteNamespace(content...)
	awaitCopies(func(n int, _ error) bool { return n == 1 })
	rig.Must(t, eventually(t, func() bool {
		secrets := kubernetes.NewForConfigOrDie(h.config).CoreV1().Secrets(doomed)
		return apierrors.IsForbidden(rig.ErrorOf(secrets.List(t.Context(), metav1.ListOptions{})))
	}))
	for _, stream := range o.network.Streams() {
		stream.Break()
	}
	awaitCopies(func(_ int, err error) bool { return errors.Is(err, hark.ErrNotSynced) })

	rig.Must(t, h.admin.Delete(t.Context(), h.owner))
	rig.Must(t, eventually(t, func() bool {
		return apierrors.IsNotFound(h.admin.Get(t.Context(), client.ObjectKeyFromObject(h.owner), h.owner))
	}))
	h.wantNames("")
	rig.WantEqual(t, strings.Contains(o.log.String(), "last known state"), true)
}
