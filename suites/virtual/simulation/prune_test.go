package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	applyrbac "k8s.io/client-go/applyconfigurations/rbac/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// Here a controller of ConfigMaps keeps detached children, and prunes them in a finalizer:
//
//   - a Secret with the owner's name in each namespace that is a key of the owner,
//   - a ClusterRole with that name, while the owner has any key,
//   - a Secret for the Widget of that name, whose kind is optional.
//
// It may also keep the Secrets that somebody has marked. Meanwhile the CRD of Widgets comes, goes
// and is not served, one namespace is revoked, the Secrets' watch is late, and the process
// restarts. No wanted child may be deleted. At rest each unwanted one is gone, or the owner's
// last error names it.
func TestPrune_deletesAllUnwantedChildrenAndNoOthers(t *testing.T) {
	runSmallSimulation(t, *seeds/3, "Prune is wrong", func(t *testing.T, r random) {
		d := newDistributor(t, r)
		for _, name := range operatorNames {
			d.editOwner(name)
		}
		d.start()

		for range 1 + r.IntN(2) {
			for range 5 + r.IntN(15) {
				pick(r, distributorActions...)(d, pick(r, operatorNames...))
				time.Sleep(pick(r, 0, 100*time.Millisecond, 100*time.Millisecond, 2*time.Second, time.Minute))
			}
			d.checkAtRest()
		}
	})
}

// An action that is listed twice is drawn twice as often.
var distributorActions = []func(d *distributor, name string){
	(*distributor).editOwner, (*distributor).editOwner, (*distributor).editOwner, (*distributor).deleteOwner,
	(*distributor).markChild, (*distributor).markChild, (*distributor).toggleWidget, (*distributor).toggleWidget,
	(*distributor).hideWidgets, (*distributor).uninstallWidgets,
	(*distributor).toggleNamespace, (*distributor).restart,
}

// The last of the namespaces is the one that can be revoked.
const revocable = "c"

var (
	lastingNamespaces = []string{"a", "b"}
	childNamespaces   = []string{"a", "b", revocable}
)

// These are keys of the labels of a child.
const (
	ownerNameLabel = "owner"
	markLabel      = "keep"
)

// crdState is the state of the CRD of Widgets.
type crdState int

const (
	crdAbsent crdState = iota
	crdServed
	crdNotServed
)

// distributor is one seed of the test.
type distributor struct {
	rig.Rig
	t      *testing.T
	random random

	// These describe the program. It uses plain names only if it ignores marks.
	isOnDemand, keepsMarked, usesPlainNames bool

	stop func() error
	crd  crdState

	// restore is nil unless the namespace is revoked. hasNeverListed says that the running
	// process has started since then.
	restore        func()
	hasNeverListed bool

	// mu also keeps the other writers out while a deletion is checked.
	mu      sync.Mutex
	widgets map[string]types.UID // by name
	edited  map[string]time.Time // when each owner was last changed
	results map[string]error     // of each owner's last reconcile or cleanup
}

func newDistributor(t *testing.T, r random) *distributor {
	d := &distributor{
		Rig: rig.New(t), t: t, random: r,
		widgets: map[string]types.UID{}, edited: map[string]time.Time{}, results: map[string]error{},
	}
	d.isOnDemand = r.oneIn(3)
	d.keepsMarked = r.oneIn(2)
	d.usesPlainNames = !d.keepsMarked && r.oneIn(2)
	lag := pick(r, 0, 5*time.Second)
	t.Logf("on demand: %t, keeps marked children: %t, plain names: %t, lag: %v",
		d.isOnDemand, d.keepsMarked, d.usesPlainNames, lag)

	if lag > 0 {
		d.Inject(harktest.Fault{Resource: "secrets", EventDelay: lag})
	}
	for _, name := range childNamespaces {
		rig.Must(t, d.Create(t.Context(), &corev1.Namespace{Name: name}))
	}
	return d
}

// The program.

func (d *distributor) start() {
	secrets := hark.Owns[corev1.Secret]().InNamespaces(childNamespaces...).Detached()
	if d.isOnDemand {
		secrets = secrets.OnDemand()
	}
	widgets := hark.Reads[rig.Widget]().OfKind(rig.WidgetGVK).Optional()

	d.stop = rig.Start(d.t, hark.New(d.Through(d.checkDeletion).Manager("default"), hark.Options[corev1.ConfigMap]{
		Watches:   []hark.Watch{secrets, hark.Owns[rbacv1.ClusterRole]().Detached(), widgets},
		Reconcile: d.recording(d.reconcile),
		Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: rig.Finalizer, Cleanup: d.recording(cleanUpChildren)},
	}))
	d.hasNeverListed = d.restore != nil

	// Nothing else happens before the process has seen the Widgets: see restart.
	time.Sleep(time.Second)
}

// deletionsKey is the context key of the paths that one reconcile has tried to delete.
type deletionsKey struct{}

func (d *distributor) recording(work func(context.Context, *hark.Cache, *corev1.ConfigMap) error) hark.Reconcile[corev1.ConfigMap] {
	return func(ctx context.Context, c *hark.Cache, k hark.Key, owner *corev1.ConfigMap) (hark.Result, error) {
		err := work(context.WithValue(ctx, deletionsKey{}, map[string]bool{}), c, owner)
		d.mu.Lock()
		defer d.mu.Unlock()
		d.results[k.Name] = err
		return hark.Result{}, err
	}
}

func (d *distributor) reconcile(ctx context.Context, c *hark.Cache, owner *corev1.ConfigMap) error {
	wanted := copiesOf(owner)
	switch widget, err := hark.Get[rig.Widget](ctx, c, hark.Key{Namespace: owner.Namespace, Name: owner.Name}); {
	case err == nil:
		wanted = append(wanted, childOfWidget(widget.UID))
	case !apierrors.IsNotFound(err) && !errors.Is(err, hark.ErrKindMissing):
		return err
	}

	labels := map[string]string{ownerNameLabel: owner.Name}
	var keptRoles, keptSecrets []string
	if len(owner.Data) > 0 {
		if _, err := hark.Apply[rbacv1.ClusterRole](ctx, c, applyrbac.ClusterRole(owner.Name).WithLabels(labels)); err != nil {
			return err
		}
		keptRoles = []string{types.NamespacedName{Name: owner.Name}.String()}
	}
	for _, key := range wanted {
		if _, err := hark.Apply[corev1.Secret](ctx, c, applycore.Secret(key.Name, key.Namespace).WithLabels(labels)); err != nil {
			return err
		}
		if d.usesPlainNames {
			key.Namespace = ""
		}
		keptSecrets = append(keptSecrets, key.String())
	}

	marked, err := d.findMarked(ctx, c, owner)
	if err != nil {
		return err
	}
	return errors.Join(
		hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(owner), append(keptSecrets, marked...)...),
		hark.Prune[rbacv1.ClusterRole](ctx, c, hark.ControlledBy(owner), keptRoles...))
}

// findMarked returns the keys of the copies that stay because of their marks.
func (d *distributor) findMarked(ctx context.Context, c *hark.Cache, owner *corev1.ConfigMap) (keys []string, _ error) {
	if !d.keepsMarked {
		return nil, nil
	}
	for _, namespace := range lastingNamespaces {
		key := hark.Key{Namespace: namespace, Name: owner.Name}
		child, err := hark.Get[corev1.Secret](ctx, c, key)
		if err != nil && !apierrors.IsNotFound(err) {
			return nil, err
		}
		if err == nil && child.Labels[markLabel] != "" {
			keys = append(keys, key.String())
		}
	}
	return keys, nil
}

func cleanUpChildren(ctx context.Context, c *hark.Cache, owner *corev1.ConfigMap) error {
	return errors.Join(
		hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(owner)),
		hark.Prune[rbacv1.ClusterRole](ctx, c, hark.ControlledBy(owner)))
}

func copiesOf(owner *corev1.ConfigMap) (keys []hark.Key) {
	for _, namespace := range slices.Sorted(maps.Keys(owner.Data)) {
		keys = append(keys, hark.Key{Namespace: namespace, Name: owner.Name})
	}
	return keys
}

// childOfWidget has the UID in its name. So a child that is wanted now has been wanted ever
// since it was created, however late the process sees a new Widget.
func childOfWidget(uid types.UID) hark.Key {
	return hark.Key{Namespace: lastingNamespaces[0], Name: "widget-" + string(uid)}
}

// The checks. d.mu must be held for the first three methods.

// owner returns an object without a UID if there is none.
func (d *distributor) owner(name string) *corev1.ConfigMap {
	owner := rig.ConfigMap(name)
	_ = d.Get(context.Background(), owner)
	return owner
}

// children returns the server's children by their keys.
func (d *distributor) children() map[hark.Key]harktest.Object {
	all := map[hark.Key]harktest.Object{}
	for _, secret := range must.Get(harktest.List[*corev1.Secret](d.Server, "")) {
		all[hark.Key{Namespace: secret.Namespace, Name: secret.Name}] = secret
	}
	for _, role := range must.Get(harktest.List[*rbacv1.ClusterRole](d.Server, "")) {
		all[hark.Key{Name: role.Name}] = role
	}
	return all
}

// askedFor returns the keys of the children that an owner wants, apart from marked ones.
func (d *distributor) askedFor(owner *corev1.ConfigMap) []hark.Key {
	if !isAlive(owner) {
		return nil
	}
	keys := copiesOf(owner)
	if len(owner.Data) > 0 {
		keys = append(keys, hark.Key{Name: owner.Name})
	}
	if uid := d.widgets[owner.Name]; uid != "" {
		keys = append(keys, childOfWidget(uid))
	}
	return keys
}

func isAlive(owner *corev1.ConfigMap) bool { return owner.UID != "" && owner.DeletionTimestamp == nil }

func (d *distributor) staysForItsMark(owner *corev1.ConfigMap, child harktest.Object) bool {
	return d.keepsMarked && isAlive(owner) && child.GetLabels()[markLabel] != ""
}

// checkDeletion fails the test if a request deletes a wanted child.
func (d *distributor) checkDeletion(next http.RoundTripper, request *http.Request) (*http.Response, error) {
	if request.Method != http.MethodDelete {
		return next.RoundTrip(request)
	}
	d.mu.Lock()
	defer d.mu.Unlock()

	tried := request.Context().Value(deletionsKey{}).(map[string]bool)
	isRepeated := tried[request.URL.Path]
	tried[request.URL.Path] = true
	options := must.Get(io.ReadAll(must.Get(request.GetBody())))

	deleted := d.children()
	response, err := next.RoundTrip(request)
	for key := range d.children() {
		delete(deleted, key)
	}

	for key, child := range deleted {
		owner := d.owner(child.GetLabels()[ownerNameLabel])

		// No request can exclude a change of the owner at the same moment.
		isOwnerSettled := time.Since(d.edited[owner.Name]) > 50*time.Millisecond
		if isOwnerSettled && slices.Contains(d.askedFor(owner), key) {
			d.t.Errorf("%s was pruned, although its owner asks for it", key)
		}

		// A mark that reaches the cache between the program's read and Prune is too late. In that
		// case the very first request names the marked version.
		wasCached := !isRepeated && bytes.Contains(options, fmt.Appendf(nil, "%q", child.GetResourceVersion()))
		if d.staysForItsMark(owner, child) && !wasCached {
			d.t.Errorf("%s was pruned, although it is marked", key)
		}
	}
	return response, err
}

// checkAtRest leaves the namespace revoked, and the CRD absent, if they are.
func (d *distributor) checkAtRest() {
	d.serveWidgets()

	// The program gives up when it cannot apply a child, so its users must drop that namespace.
	for _, name := range operatorNames {
		d.changeOwner(name, func(owner *corev1.ConfigMap) {
			if d.restore != nil {
				delete(owner.Data, revocable)
			}
		})
	}
	time.Sleep(20 * time.Minute) // longer than any backoff

	d.mu.Lock()
	defer d.mu.Unlock()
	children := d.children()
	for _, name := range operatorNames {
		d.checkOwner(d.owner(name), children)
	}
}

func (d *distributor) checkOwner(owner *corev1.ConfigMap, children map[hark.Key]harktest.Object) {
	result := d.results[owner.Name]
	names := func(text string) bool { return result != nil && strings.Contains(result.Error(), text) }
	waitsForNamespace := d.hasNeverListed && errors.Is(result, hark.ErrNotSynced) && names(fmt.Sprintf("%q", revocable))

	askedFor := d.askedFor(owner)
	for _, key := range askedFor {
		if children[key] == nil {
			d.t.Errorf("%s is missing: %v", key, result)
		}
	}

	for key, child := range children {
		isWanted := slices.Contains(askedFor, key) || d.staysForItsMark(owner, child)
		if child.GetLabels()[ownerNameLabel] != owner.Name || isWanted {
			continue
		}

		isOutOfReach := d.restore != nil && key.Namespace == revocable
		isKeptByName := d.usesPlainNames && key.Name == owner.Name && len(owner.Data) > 0 && isAlive(owner)
		isReported := names(key.String()) || isOutOfReach && waitsForNamespace
		switch {
		case owner.UID == "":
			d.t.Errorf("%s has outlived its owner", key)
		case !isOutOfReach && !isKeptByName:
			d.t.Errorf("%s stays, although it can be deleted: %v", key, result)
		case !isReported:
			d.t.Errorf("%s stays, and no error names it: %v", key, result)
		}
	}

	// A late watch may have missed the deletion of the child that holds the finalizer.
	mayWait := d.restore != nil && (waitsForNamespace || names(revocable+"/"+owner.Name))
	if owner.DeletionTimestamp != nil && !mayWait {
		d.t.Errorf("%s is still terminating: %v", owner.Name, result)
	}
}

// Changes by other writers, and faults.

func (d *distributor) logf(format string, args ...any) {
	d.t.Log(time.Now().Format(time.StampMilli), fmt.Sprintf(format, args...))
}

// changeOwner edits an owner, unless that is absent or terminating.
func (d *distributor) changeOwner(name string, edit func(*corev1.ConfigMap)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if owner := d.owner(name); isAlive(owner) {
		d.edited[name] = time.Now()
		rig.Must(d.t, d.Change(d.t.Context(), owner, func() { edit(owner) }))
	}
}

func (d *distributor) editOwner(name string) {
	targets := map[string]string{}
	for _, namespace := range childNamespaces {
		if d.random.oneIn(2) {
			targets[namespace] = ""
		}
	}
	d.logf("%s asks for %v", name, slices.Sorted(maps.Keys(targets)))

	if err := d.Create(d.t.Context(), rig.ConfigMap(name)); !apierrors.IsAlreadyExists(err) {
		rig.Must(d.t, err)
	}
	d.changeOwner(name, func(owner *corev1.ConfigMap) { owner.Data = targets })
}

func (d *distributor) deleteOwner(name string) {
	d.logf("%s is deleted", name)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.Delete(d.t.Context(), rig.ConfigMap(name)); !apierrors.IsNotFound(err) {
		rig.Must(d.t, err)
	}
}

// markChild marks a copy, or removes its mark. Users mark a copy because they are about to drop
// its namespace, so that may follow at once.
func (d *distributor) markChild(name string) {
	child := &corev1.Secret{Namespace: pick(d.random, lastingNamespaces...), Name: name}
	mark := pick(d.random, "yes", "yes", "")
	d.logf("%s/%s gets the mark %q", child.Namespace, name, mark)

	d.mu.Lock()
	err := d.Change(d.t.Context(), child, func() { child.Labels[markLabel] = mark })
	d.mu.Unlock()
	if !apierrors.IsNotFound(err) {
		rig.Must(d.t, err)
	}

	if d.random.oneIn(2) {
		d.logf("%s drops %s", name, child.Namespace)
		d.changeOwner(name, func(owner *corev1.ConfigMap) { delete(owner.Data, child.Namespace) })
	}
}

func (d *distributor) toggleWidget(name string) {
	d.serveWidgets()
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.crd == crdAbsent {
		d.logf("the CRD is installed")
		rig.Must(d.t, d.Create(d.t.Context(), rig.WidgetDefinition("Namespaced")))
		d.crd = crdServed
	}

	widget := rig.NewWidget(name, int64(1))
	if d.widgets[name] == "" {
		d.logf("the Widget %s is created", name)
		rig.Must(d.t, d.Create(d.t.Context(), widget))
		d.widgets[name] = widget.GetUID()
	} else {
		d.logf("the Widget %s is deleted", name)
		rig.Must(d.t, d.Delete(d.t.Context(), widget))
		delete(d.widgets, name)
	}
}

func (d *distributor) hideWidgets(string) {
	if d.crd == crdServed {
		d.logf("the version of Widgets is no longer served")
		rig.ServeWidgets(d.t, d.Rig, false)
		d.crd = crdNotServed
	}
}

func (d *distributor) serveWidgets() {
	if d.crd == crdNotServed {
		d.logf("the version of Widgets is served again")
		rig.ServeWidgets(d.t, d.Rig, true)
		d.crd = crdServed
	}
}

// uninstallWidgets lets the process see that the objects go before their CRD. Otherwise it could
// not tell that from hideWidgets, and Prune would fail until a restart.
func (d *distributor) uninstallWidgets(string) {
	if d.crd == crdAbsent {
		return
	}
	d.serveWidgets()
	for _, name := range slices.Sorted(maps.Keys(d.widgets)) {
		d.toggleWidget(name)
	}
	time.Sleep(patience)

	d.logf("the CRD is deleted")
	rig.Must(d.t, d.Delete(d.t.Context(), rig.WidgetDefinition("Namespaced")))
	d.crd = crdAbsent
}

// toggleNamespace revokes the namespace or restores it. It may first be emptied, as by its deletion.
func (d *distributor) toggleNamespace(string) {
	if d.restore != nil {
		d.logf("the namespace is restored")
		d.restore()
		time.Sleep(patience) // until the process has listed it
		d.restore = nil
		d.hasNeverListed = false
		return
	}

	if d.random.oneIn(2) {
		d.logf("the namespace is emptied")
		d.mu.Lock()
		for _, secret := range must.Get(harktest.List[*corev1.Secret](d.Server, revocable)) {
			rig.Must(d.t, d.Delete(d.t.Context(), secret))
		}
		d.mu.Unlock()
	}
	d.logf("the namespace is revoked")
	d.restore = rig.Revoke(d.Rig, revocable)
}

// restart first serves the Widgets, because a process that has never seen them takes them for absent.
func (d *distributor) restart(string) {
	d.serveWidgets()
	d.logf("the process restarts")
	_ = d.stop() // which is an error before the sync
	d.start()
}
