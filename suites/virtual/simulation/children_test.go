package simulation

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	writing "github.com/gocampus/hark/internal/apply"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// Here a controller of Pods applies a ConfigMap with the annotations of each, and
// writes the outcome into its status. Other writers change, release, replace and
// delete both, and rotate a password that it carries over. It also keeps a second child
// while the Pod has a node selector, and prunes it otherwise. The children may be detached.
// All that happens
// while watches are late, responses get lost and the process restarts.
func TestWrites_repairOnlyWhatTheirOwnerControls(t *testing.T) {
	runSmallSimulation(t, *seeds/2, "Apply or UpdateStatus is wrong", func(t *testing.T, r random) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true, TrackManagedFields: true})
		o := &operator{t: t, random: r, server: server, fieldManager: pick(r, "", "operator")}
		o.selector = pick(r, "", "child")
		o.findChild = pick(r, nil, getChild, listChild)
		o.adopts = r.oneIn(2)
		o.adoptsByName = o.adopts && r.oneIn(2)
		o.isDetached = r.oneIn(3)
		o.prunesByLabel = r.oneIn(2)
		o.hasWebhook = r.oneIn(3)
		o.changed = map[string]time.Time{}
		o.start()
		defer func() { o.stop() }()

		for range 1 + r.IntN(3) {
			for range 5 + r.IntN(20) {
				pick(r, operatorActions...)(o, pick(r, operatorNames...))
				time.Sleep(pick(r, 0, time.Millisecond, 100*time.Millisecond, 2*time.Second))
			}
			o.checkAtRest()
		}
	})
}

var operatorNames = []string{"a", "b"}

// An action that is listed twice is drawn twice as often.
var operatorActions = []func(o *operator, name string){
	(*operator).editParent, (*operator).editParent, (*operator).editParent, (*operator).editParent,
	(*operator).replaceParent, (*operator).orphanChild, (*operator).editStatus,
	(*operator).editChild, (*operator).editChild, (*operator).releaseChild, (*operator).replaceChild,
	(*operator).deleteChild, (*operator).deleteChild, (*operator).rotatePassword, (*operator).unlabelChild,
	(*operator).delayEvents, (*operator).delayEvents, (*operator).loseResponse, (*operator).cutOff,
	(*operator).restart, (*operator).copyChild,
}

// foreign is the value that other writers put into a child.
const foreign = "foreign"

// operator is one seed of the test.
type operator struct {
	t             *testing.T
	random        random
	server        *harktest.Server
	fieldManager  string
	selector      string // of the children; nobody else's object matches it
	adopts        bool
	adoptsByName  bool // and then a further label of the child changes with its parent
	isDetached    bool
	prunesByLabel bool
	hasWebhook    bool // which changes an annotation of the configuration in each apply

	// findChild is how a reconcile looks for its child's password. It is nil without one.
	findChild func(context.Context, *hark.Cache, *corev1.Pod) (*corev1.ConfigMap, error)
	serial    atomic.Int64 // makes passwords and stamps unique

	// These belong to the running process.
	link *link
	stop func()

	// mu also keeps the other writers out while a write of the process is checked.
	mu            sync.Mutex
	writes        int
	losesResponse bool
	changed       map[string]time.Time // when each parent was last edited
}

func (o *operator) start() {
	o.link = newLink()
	config := o.server.Config()
	flaky.Install(config, flaky.Intercept(o.checkWrite))
	o.link.connect(config)
	client, err := kube.New(config, kube.Options{})
	rig.Must(o.t, err)

	children := hark.Owns[corev1.ConfigMap]().WithLabelSelector(o.selector)
	if o.adoptsByName {
		children = children.Adopt("child")
	} else if o.adopts {
		children = children.Adopt()
	}
	if o.isDetached {
		children = children.Detached()
	}
	m := hark.NewManager(client, hark.ManagerOptions{Logger: slog.New(slog.DiscardHandler)})
	c := hark.New(m, hark.Options[corev1.Pod]{
		FieldManager: o.fieldManager,
		Watches:      []hark.Watch{children},
		Reconcile:    o.reconcile,
	})

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(ctx) }) // a stop before the sync is an error
	o.stop = func() {
		cancel()
		running.Wait()
	}
}

// extraSuffix ends the name of a parent's second child.
const extraSuffix = "-extra"

func wantsExtra(pod *corev1.Pod) bool { return len(pod.Spec.NodeSelector) > 0 }

// reconcile does not fail if it is refused, so only an event can make it run again.
func (o *operator) reconcile(ctx context.Context, c *hark.Cache, k hark.Key, pod *corev1.Pod) (hark.Result, error) {
	if pod == nil {
		return hark.Result{}, nil
	}

	child := newChild(k.Name).WithData(pod.Annotations)
	if o.adoptsByName {
		child.WithLabels(map[string]string{"version": pod.Annotations["x"]})
	}
	if o.hasWebhook {
		child.WithAnnotations(map[string]string{"stamp": unstamped})
	}
	if o.findChild != nil {
		old, err := o.findChild(ctx, c, pod)
		if err != nil {
			return hark.Result{}, err
		}
		child.WithData(map[string]string{"password": cmp.Or(old.Data["password"], o.unique())})
	}
	if err := o.keepExtra(ctx, c, pod); err != nil {
		return hark.Result{}, err
	}

	_, err := hark.Apply[corev1.ConfigMap](ctx, c, child)
	if err != nil && !errors.Is(err, hark.ErrNotOwned) {
		return hark.Result{}, err
	}
	pod.Status.Message = messageFor(pod, err == nil)
	return hark.Result{}, hark.UpdateStatus(ctx, c, pod)
}

func newChild(name string) *applycore.ConfigMapApplyConfiguration {
	return applycore.ConfigMap(name, "").WithLabels(map[string]string{"child": ""})
}

// extraName has the UID, because nothing collects the children of an earlier parent. A
// detached child passes to the next parent of that name.
func (o *operator) extraName(pod *corev1.Pod) string {
	if o.isDetached {
		return pod.Name + extraSuffix
	}
	return pod.Name + extraSuffix + string(pod.UID)
}

func (o *operator) keepExtra(ctx context.Context, c *hark.Cache, pod *corev1.Pod) error {
	role := map[string]string{"role": "extra"}
	switch {
	case wantsExtra(pod):
		return rig.ErrorOf(hark.Apply[corev1.ConfigMap](ctx, c, newChild(o.extraName(pod)).WithLabels(role)))
	case o.prunesByLabel:
		return hark.Prune[corev1.ConfigMap](ctx, c, hark.MatchingLabels(role))
	default:
		return hark.Prune[corev1.ConfigMap](ctx, c, hark.ControlledBy(pod), pod.Name)
	}
}

// getChild and listChild return an empty child if they find none.

func getChild(ctx context.Context, c *hark.Cache, pod *corev1.Pod) (*corev1.ConfigMap, error) {
	child, err := hark.Get[corev1.ConfigMap](ctx, c, hark.Key{Namespace: pod.Namespace, Name: pod.Name})
	if apierrors.IsNotFound(err) {
		return &corev1.ConfigMap{}, nil
	}
	return child, err
}

func listChild(ctx context.Context, c *hark.Cache, pod *corev1.Pod) (*corev1.ConfigMap, error) {
	children, err := hark.List[corev1.ConfigMap](ctx, c, hark.ControlledBy(pod))
	if len(children) == 0 || children[0].Name != pod.Name {
		return &corev1.ConfigMap{}, err
	}
	return children[0], err
}

func (o *operator) unique() string { return fmt.Sprint(o.serial.Add(1)) }

// unstamped is the value that the webhook replaces.
const unstamped = "unstamped"

// admit returns a request as the webhook passes it on.
func (o *operator) admit(request *http.Request) *http.Request {
	body, err := io.ReadAll(request.Body)
	rig.Must(o.t, errors.Join(err, request.Body.Close()))
	body = bytes.ReplaceAll(body, []byte(unstamped), []byte(o.unique()))

	admitted := request.Clone(context.Background())
	admitted.Body = io.NopCloser(bytes.NewReader(body))
	admitted.ContentLength = int64(len(body))
	return admitted
}

func messageFor(pod *corev1.Pod, hasChild bool) string {
	return fmt.Sprint(pod.UID, " ", pod.Annotations, " ", hasChild)
}

// stored returns the parent and the child of a name. One that is missing has no UID.
func (o *operator) stored(name string) (*corev1.Pod, *corev1.ConfigMap) {
	key := metav1.ObjectMeta{Namespace: "default", Name: name}
	parent, child := &corev1.Pod{ObjectMeta: key}, &corev1.ConfigMap{ObjectMeta: key}
	_ = o.server.Get(context.Background(), parent)
	_ = o.server.Get(context.Background(), child)
	return parent, child
}

// checkWrite compares the objects before and after each write of the process.
func (o *operator) checkWrite(next http.RoundTripper, request *http.Request) (*http.Response, error) {
	if request.Method == http.MethodGet {
		return next.RoundTrip(request)
	}
	o.mu.Lock()
	defer o.mu.Unlock()

	name, _, isExtra := strings.Cut(path.Base(strings.TrimSuffix(request.URL.Path, "/status")), extraSuffix)
	oldParent, oldChild := o.stored(name)
	response, err := next.RoundTrip(o.admit(request))
	parent, child := o.stored(name)

	// No request can exclude a change of the parent at the same moment.
	isParentSettled := time.Since(o.changed[name]) > 50*time.Millisecond

	if oldChild.UID != "" && controllerOf(oldChild) != controllerOf(child) {
		_, hasLabel := oldChild.Labels["child"]
		isForParent := controllerOf(child) == o.identityOf(parent) || !isParentSettled
		if !o.adopts || controllerOf(oldChild) != "" || !hasLabel || !isForParent {
			o.t.Errorf("%s was adopted: its controller was %q, and is %q", name, controllerOf(oldChild), controllerOf(child))
		}
	}
	if old := oldChild.Data["password"]; old != "" && child.Data["password"] != old && o.findChild != nil {
		o.t.Errorf("%s has lost its password", name)
	}
	isPresentExtra := isExtra && strings.HasSuffix(request.URL.Path, o.extraName(parent))
	if request.Method == http.MethodDelete && isParentSettled && (!isPresentExtra || wantsExtra(parent)) {
		o.t.Errorf("%s was pruned, although its parent does not ask for that", request.URL.Path)
	}
	if parent.Status.Message != "" && !strings.HasPrefix(parent.Status.Message, string(parent.UID)) {
		o.t.Errorf("%s with the UID %s has got the status %q", name, parent.UID, parent.Status.Message)
	}
	if parent.Status.Reason != oldParent.Status.Reason {
		o.t.Errorf("%s has lost another writer's status", name)
	}

	// Only a refused request can show somebody else's object that the cache lacks.
	if err == nil && (response.StatusCode != http.StatusConflict || o.selector == "") {
		o.writes++
	}
	if err == nil && o.losesResponse {
		o.losesResponse = false
		return nil, errors.Join(errCutOff, response.Body.Close())
	}
	return response, err
}

// identityOf returns what controllerOf returns for the children of a parent.
func (o *operator) identityOf(parent *corev1.Pod) string {
	if o.isDetached && parent.UID != "" {
		return writing.LabelValue(schema.GroupKind{Kind: "Pod"}, hark.Key{Namespace: parent.Namespace, Name: parent.Name})
	}
	return string(parent.UID)
}

// controllerOf returns the UID of a child's controller, or else its owner label, or "".
func controllerOf(child *corev1.ConfigMap) string {
	if controller := metav1.GetControllerOf(child); controller != nil {
		return string(controller.UID)
	}
	return child.Labels[writing.OwnerLabel]
}

// checkAtRest demands that all is repaired, and that a new process has nothing to write.
func (o *operator) checkAtRest() {
	time.Sleep(patience)
	for _, name := range operatorNames {
		parent, child := o.stored(name)
		if parent.UID == "" {
			continue
		}

		hasChild := child.UID == "" || controllerOf(child) == o.identityOf(parent)
		if want := messageFor(parent, hasChild); parent.Status.Message != want {
			o.t.Errorf("the status of %s is %q; want %q", name, parent.Status.Message, want)
		}
		if hasChild {
			o.checkChild(parent, child)
		} else if _, hasLabel := child.Labels["child"]; o.adopts && hasLabel && controllerOf(child) == "" {
			o.t.Errorf("%s is not adopted", name)
		}

		extra := &corev1.ConfigMap{Namespace: "default", Name: o.extraName(parent)}
		if exists := o.server.Get(o.t.Context(), extra) == nil; exists != wantsExtra(parent) {
			o.t.Errorf("the second child of %s exists: %v; want %v", name, exists, !exists)
		}
	}

	// A new process does not know yet what the webhook makes of a configuration.
	allowed := 0
	if o.hasWebhook {
		allowed = len(operatorNames)
	}
	o.takeWrites()
	o.restart("")
	time.Sleep(time.Minute)
	if writes := o.takeWrites(); writes > allowed {
		o.t.Errorf("a restart at rest has sent %d writes", writes)
	}
}

// takeWrites returns the number of writes since its last call. It also cancels the loss of
// the next response, which would cost a further write.
func (o *operator) takeWrites() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	writes := o.writes
	o.writes = 0
	o.losesResponse = false
	return writes
}

func (o *operator) checkChild(parent *corev1.Pod, child *corev1.ConfigMap) {
	maps.DeleteFunc(child.Data, func(key, value string) bool { return key == "password" || value == foreign })
	if !maps.Equal(child.Data, parent.Annotations) {
		o.t.Errorf("the child %s has %v; want %v", child.Name, child.Data, parent.Annotations)
	}

	want := map[string]string{"": "pod", "operator": "operator"}[o.fieldManager]
	if !slices.ContainsFunc(child.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return e.Manager == want }) {
		o.t.Errorf("the child %s was not applied by %s: %v", child.Name, want, child.ManagedFields)
	}
}

// Changes by other writers.

// change calls a function that writes the stored objects of a name.
func (o *operator) change(name, what string, write func(context.Context, *corev1.Pod, *corev1.ConfigMap) error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.t.Log(time.Now().Format(time.StampMilli), what, name)
	parent, child := o.stored(name)
	rig.Must(o.t, write(o.t.Context(), parent, child))
}

// changeChild edits a child, if that exists.
func (o *operator) changeChild(name, what string, edit func(*corev1.ConfigMap)) {
	o.change(name, what, func(ctx context.Context, _ *corev1.Pod, child *corev1.ConfigMap) error {
		if child.UID == "" {
			return nil
		}
		edit(child)
		return o.server.Update(ctx, child)
	})
}

// withOneChange returns fields in which one is set to a value, or removed.
func (o *operator) withOneChange(fields map[string]string, value string) map[string]string {
	changed := map[string]string{}
	maps.Copy(changed, fields)
	key := pick(o.random, "x", "y")
	changed[key] = value
	if o.random.oneIn(3) {
		delete(changed, key)
	}
	return changed
}

func (o *operator) editParent(name string) {
	o.change(name, "edit the parent", func(ctx context.Context, parent *corev1.Pod, _ *corev1.ConfigMap) error {
		o.changed[name] = time.Now()
		parent.Annotations = o.withOneChange(parent.Annotations, pick(o.random, "1", "2"))
		parent.Spec.NodeSelector = nil
		if y := parent.Annotations["y"]; y != "" {
			parent.Spec.NodeSelector = map[string]string{"y": y}
		}
		if parent.UID == "" {
			return o.server.Create(ctx, parent)
		}
		return o.server.Update(ctx, parent)
	})
}

func (o *operator) replaceParent(name string) {
	o.deleteParent(name)
	o.editParent(name)
}

// orphanChild does what a deletion with --cascade=orphan does.
func (o *operator) orphanChild(name string) {
	o.deleteParent(name)
	time.Sleep(100 * time.Millisecond)
	o.releaseChild(name)
}

func (o *operator) deleteParent(name string) {
	o.change(name, "delete the parent", func(ctx context.Context, parent *corev1.Pod, _ *corev1.ConfigMap) error {
		if parent.UID == "" {
			return nil
		}
		o.changed[name] = time.Now()
		return o.server.Delete(ctx, parent)
	})
}

func (o *operator) editStatus(name string) {
	o.change(name, "edit the status", func(ctx context.Context, parent *corev1.Pod, _ *corev1.ConfigMap) error {
		if parent.UID == "" {
			return nil
		}
		parent.Status.Reason += "x"
		return o.server.UpdateStatus(ctx, parent)
	})
}

func (o *operator) editChild(name string) {
	o.changeChild(name, "edit the child", func(child *corev1.ConfigMap) {
		child.Data = o.withOneChange(child.Data, foreign)
	})
}

func (o *operator) rotatePassword(name string) {
	o.changeChild(name, "rotate the password", func(child *corev1.ConfigMap) {
		if child.Data["password"] != "" {
			child.Data["password"] = o.unique()
		}
	})
}

func (o *operator) unlabelChild(name string) {
	o.changeChild(name, "remove the label", func(child *corev1.ConfigMap) { child.Labels = nil })
}

func (o *operator) releaseChild(name string) {
	o.changeChild(name, "release the child", func(child *corev1.ConfigMap) {
		child.OwnerReferences = nil
		delete(child.Labels, writing.OwnerLabel)
	})
}

// copyChild creates an object with the labels of a child, which must never be pruned.
func (o *operator) copyChild(name string) {
	o.change(name, "copy the child", func(ctx context.Context, _ *corev1.Pod, child *corev1.ConfigMap) error {
		return o.server.Create(ctx, &corev1.ConfigMap{Namespace: "default", Name: "copy-" + o.unique(), Labels: child.Labels})
	})
}

func (o *operator) deleteChild(name string) {
	o.change(name, "delete the child", func(ctx context.Context, _ *corev1.Pod, child *corev1.ConfigMap) error {
		if child.UID == "" {
			return nil
		}
		return o.server.Delete(ctx, child)
	})
}

// replaceChild gives the name of a child to somebody else's object.
func (o *operator) replaceChild(name string) {
	o.change(name, "replace the child", func(ctx context.Context, _ *corev1.Pod, child *corev1.ConfigMap) error {
		if child.UID != "" {
			rig.Must(o.t, o.server.Delete(ctx, child))
		}
		return o.server.Create(ctx, rig.ConfigMap(name))
	})
}

// Faults.

func (o *operator) delayEvents(string) {
	fault := harktest.Fault{
		Resource:   pick(o.random, "pods", "configmaps"),
		EventDelay: pick(o.random, 100*time.Millisecond, 5*time.Second),
	}
	o.t.Logf("the events of %s are %v late", fault.Resource, fault.EventDelay)
	time.AfterFunc(6*time.Second, o.server.Inject(fault))
}

func (o *operator) loseResponse(string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.t.Log("the next response is lost")
	o.losesResponse = true
}

// cutOff makes the informers list again, so they miss short-lived objects.
func (o *operator) cutOff(string) {
	o.t.Log("the process is cut off")
	o.link.inject(refused, "", 3*time.Second)
	time.AfterFunc(2*time.Second, o.server.Compact)
}

func (o *operator) restart(string) {
	o.t.Log("the process restarts")
	o.stop()
	o.start()
}
