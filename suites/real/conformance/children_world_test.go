package conformance

import (
	"context"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/jsonpath"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// This file lets a test call single reconciles of an operator, on Hark or on
// controller-runtime, which write the child "child" of the ServiceAccount "owner".

// A household is a namespace with such an owner, and the kind of its child.
type household struct {
	t      *testing.T
	config *rest.Config
	admin  client.Client
	owner  *corev1.ServiceAccount
	kind   metav1.TypeMeta

	// These are options of the operators that are started later.
	adopts    bool
	refine    func(hark.Watch) hark.Watch // may be nil
	intercept flaky.Interceptor           // may be nil
	cache     hark.CacheOptions
}

// childLabel is the label of each child, by which the operators select it.
const childLabel = "example.com/child"

// newHousehold takes a kind such as "apps/v1 Deployment".
func newHousehold(t *testing.T, config *rest.Config, kind string) *household {
	admin, err := client.New(config, client.Options{})
	rig.Must(t, err)
	namespace := &corev1.Namespace{GenerateName: "children-"}
	rig.Must(t, admin.Create(t.Context(), namespace))

	h := &household{t: t, config: config, admin: client.WithFieldOwner(admin, "admin")}
	h.kind.APIVersion, h.kind.Kind, _ = strings.Cut(kind, " ")
	h.owner = &corev1.ServiceAccount{Namespace: namespace.Name, Name: "owner"}
	rig.Must(t, admin.Create(t.Context(), h.owner))
	return h
}

// manifest returns the child with some fields in YAML.
func (h *household) manifest(text string) *unstructured.Unstructured {
	converted, err := yaml.YAMLToJSON([]byte("kind: " + h.kind.Kind + "\n" + text))
	rig.Must(h.t, err)
	child := &unstructured.Unstructured{}
	rig.Must(h.t, child.UnmarshalJSON(converted))
	child.SetAPIVersion(h.kind.APIVersion)
	child.SetNamespace(h.owner.Namespace)
	child.SetName("child")
	child.SetLabels(labels.Merge(child.GetLabels(), labels.Set{childLabel: "yes"}))
	return child
}

func (h *household) child() *unstructured.Unstructured {
	child := h.manifest("")
	rig.Must(h.t, h.admin.Get(h.t.Context(), client.ObjectKeyFromObject(child), child))
	return child
}

// edit changes the child by a JSON patch if the YAML is a list, and else by a merge patch.
func (h *household) edit(text string) {
	h.t.Helper()
	patch, err := yaml.YAMLToJSON([]byte(text))
	rig.Must(h.t, err)
	patchType := types.MergePatchType
	if patch[0] == '[' {
		patchType = types.JSONPatchType
	}
	rig.Must(h.t, h.admin.Patch(h.t.Context(), h.manifest(""), client.RawPatch(patchType, patch)))
}

// applyAsOther applies some fields of the child as another field manager.
func (h *household) applyAsOther(text string) {
	h.t.Helper()
	config := client.ApplyConfigurationFromUnstructured(h.manifest(text))
	rig.Must(h.t, h.admin.Apply(h.t.Context(), config, client.FieldOwner("other"), client.ForceOwnership))
}

// want compares the result of a JSONPath template for the server's child.
func (h *household) want(template, want string) {
	h.t.Helper()
	path := jsonpath.New("").AllowMissingKeys(true)
	rig.Must(h.t, path.Parse(template))
	var got strings.Builder
	rig.Must(h.t, path.Execute(&got, h.child().Object))
	if got.String() != want {
		h.t.Errorf("%s is %q; want %q", template, got.String(), want)
	}
}

// A childProgram returns the fields of the child. It may call read, which returns the
// cached child, or nil.
type childProgram func(read func() *unstructured.Unstructured) string

// A childOperator is a running process.
type childOperator struct {
	*household
	network *flaky.Network
	writes  atomic.Int32
	log     logtest.Buffer

	// reconcile runs a program, and cached returns the child in the cache, or nil.
	reconcile func(childProgram) error
	cached    func() *unstructured.Unstructured

	// inReconcile calls a function in a reconcile. It is nil for controller-runtime.
	inReconcile func(func(context.Context, *hark.Cache) error) error
}

// newOperator returns an operator that does not run yet, and its connection.
func (h *household) newOperator() (*childOperator, *rest.Config) {
	o := &childOperator{household: h, network: flaky.New(flaky.Options{})}
	config := rest.CopyConfig(h.config)
	config.WarningHandler = rest.NoWarnings{}
	flaky.Install(config, o.network.Wrap)
	flaky.Install(config, flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if r.Method != http.MethodGet {
			o.writes.Add(1)
		}
		return next.RoundTrip(r)
	}))
	if h.intercept != nil {
		flaky.Install(config, flaky.Intercept(h.intercept))
	}
	return o, config
}

// catchUp waits until the cache shows the server's state of the child.
func (o *childOperator) catchUp() {
	o.t.Helper()
	child := o.manifest("")
	err := o.admin.Get(o.t.Context(), client.ObjectKeyFromObject(child), child)
	rig.Must(o.t, client.IgnoreNotFound(err))
	isSelected := err == nil && child.GetLabels()[childLabel] != ""

	rig.Must(o.t, eventually(o.t, func() bool {
		cached := o.cached()
		if cached == nil {
			return !isSelected
		}
		return cached.GetResourceVersion() == child.GetResourceVersion()
	}))
}

func eventually(t *testing.T, isDone func() bool) error {
	return utilwait.PollUntilContextTimeout(t.Context(), 10*time.Millisecond, time.Minute, true,
		func(context.Context) (bool, error) { return isDone(), nil })
}

// freezeWatches keeps all further events from the cache.
func (o *childOperator) freezeWatches() {
	o.catchUp()
	for _, stream := range o.network.Streams() {
		stream.Freeze(time.Hour)
	}
}

// try reconciles with a current cache, and a program that does not read the child.
func (o *childOperator) try(text string) error {
	o.catchUp()
	return o.reconcile(func(func() *unstructured.Unstructured) string { return text })
}

// write is like try, but must succeed.
func (o *childOperator) write(text string) {
	o.t.Helper()
	rig.Must(o.t, o.try(text))
}

// wantSettled checks that further reconciles send nothing.
func (o *childOperator) wantSettled(text string) {
	o.t.Helper()
	before := o.writes.Load()
	o.write(text)
	o.write(text)
	rig.WantEqual(o.t, o.writes.Load()-before, 0)
}

// onPeer starts an operator that uses CreateOrUpdate. It assigns each field of the spec
// that its program names, and each other top-level field.
func (h *household) onPeer() *childOperator {
	o, config := h.newOperator()
	objects, err := cache.New(config, cache.Options{
		DefaultNamespaces:    map[string]cache.Config{h.owner.Namespace: {}},
		DefaultLabelSelector: labels.SelectorFromSet(labels.Set{childLabel: "yes"}),
	})
	rig.Must(h.t, err)
	c, err := client.New(config, client.Options{Cache: &client.CacheOptions{Reader: objects, Unstructured: true}})
	rig.Must(h.t, err)
	rig.Start(h.t, rig.RunFunc(objects.Start))
	objects.WaitForCacheSync(h.t.Context())

	// Like most operators, it uses the Go type of a built-in kind.
	newChild := func() client.Object {
		typed, err := c.Scheme().New(h.kind.GroupVersionKind())
		if err != nil {
			return h.manifest("")
		}
		child := typed.(client.Object)
		child.SetNamespace(h.owner.Namespace)
		child.SetName("child")
		return child
	}
	o.cached = func() *unstructured.Unstructured {
		child := newChild()
		if c.Get(h.t.Context(), client.ObjectKeyFromObject(child), child) != nil {
			return nil
		}
		return h.untyped(child)
	}
	o.reconcile = func(program childProgram) error {
		child := newChild()
		return rig.ErrorOf(controllerutil.CreateOrUpdate(h.t.Context(), c, child, func() error {
			fields := h.untyped(child)
			assign(fields, h.manifest(program(func() *unstructured.Unstructured {
				if child.GetUID() == "" {
					return nil
				}
				return fields
			})))
			if _, isUntyped := child.(*unstructured.Unstructured); !isUntyped {
				rig.Must(h.t, runtime.DefaultUnstructuredConverter.FromUnstructured(fields.Object, child))
			}
			return controllerutil.SetControllerReference(h.owner, child, c.Scheme())
		}))
	}
	return o
}

// untyped returns the fields of an object. An Unstructured shares them with the result.
func (h *household) untyped(object any) *unstructured.Unstructured {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	rig.Must(h.t, err)
	return &unstructured.Unstructured{Object: fields}
}

func assign(child, want *unstructured.Unstructured) {
	for name, value := range want.Object {
		spec, hasSpec := child.Object[name].(map[string]any)
		switch {
		case name == "apiVersion", name == "kind":
		case name == "metadata":
			child.SetLabels(labels.Merge(child.GetLabels(), want.GetLabels()))
		case name == "spec" && hasSpec:
			maps.Copy(spec, value.(map[string]any))
		default:
			child.Object[name] = value
		}
	}
}

// onHark starts an operator that uses hark.Apply, with the Go type of a built-in kind.
func (h *household) onHark() *childOperator {
	start := map[string]func(*household) *childOperator{
		"Secret":        onHarkAs[corev1.Secret],
		"ConfigMap":     onHarkAs[corev1.ConfigMap],
		"Service":       onHarkAs[corev1.Service],
		"Deployment":    onHarkAs[appsv1.Deployment],
		"StatefulSet":   onHarkAs[appsv1.StatefulSet],
		"ReplicaSet":    onHarkAs[appsv1.ReplicaSet],
		"CronJob":       onHarkAs[batchv1.CronJob],
		"Job":           onHarkAs[batchv1.Job],
		"NetworkPolicy": onHarkAs[networkingv1.NetworkPolicy],
		"RoleBinding":   onHarkAs[rbacv1.RoleBinding],
	}[h.kind.Kind]
	if start == nil {
		start = onHarkAs[unstructured.Unstructured]
	}
	return start(h)
}

func onHarkAs[T any](h *household) *childOperator {
	o, config := h.newOperator()
	owns := hark.Owns[T]().OfKind(h.kind.GroupVersionKind()).WithLabelSelector(childLabel)
	if h.adopts {
		owns = owns.Adopt()
	}
	if h.refine != nil {
		owns = h.refine(owns)
	}

	steps := make(chan func(context.Context, *hark.Cache), 1)
	m := hark.NewManager(rig.Connect(h.t, config), hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(h.owner.Namespace),
		Cache:      h.cache,
		Logger:     o.log.Logger(),
	})
	controller := hark.New(m, hark.Options[corev1.ServiceAccount]{
		Watches: []hark.Watch{owns},
		Reconcile: func(ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ServiceAccount) (hark.Result, error) {
			select {
			case step := <-steps:
				step(ctx, c)
			default:
			}
			return hark.Result{}, nil
		},
	})
	rig.Start(h.t, controller)

	o.inReconcile = func(step func(context.Context, *hark.Cache) error) error {
		result := make(chan error)
		steps <- func(ctx context.Context, c *hark.Cache) { result <- step(ctx, c) }
		key := hark.Key{Namespace: h.owner.Namespace, Name: h.owner.Name}
		rig.Must(h.t, eventually(h.t, func() bool { return controller.Enqueue(key, 0) == nil }))
		return <-result
	}
	get := func(ctx context.Context, c *hark.Cache) *unstructured.Unstructured {
		child, err := hark.Get[T](ctx, c, hark.Key{Namespace: h.owner.Namespace, Name: "child"})
		if apierrors.IsNotFound(err) {
			return nil
		}
		rig.Must(h.t, err)
		return h.untyped(child)
	}
	o.cached = func() *unstructured.Unstructured { return get(h.t.Context(), controller.Cache()) }
	o.reconcile = func(program childProgram) error {
		return o.inReconcile(func(ctx context.Context, c *hark.Cache) error {
			want := h.manifest(program(func() *unstructured.Unstructured { return get(ctx, c) }))

			return rig.ErrorOf(hark.Apply[T](ctx, c, hark.Fields(want.Object)))
		})
	}

	// The first reconcile shows that the caches have synced.
	rig.Must(h.t, o.inReconcile(func(context.Context, *hark.Cache) error { return nil }))
	return o
}

// onBoth runs a test with CreateOrUpdate and with Apply. start starts an operator.
func onBoth(t *testing.T, config *rest.Config, name, kind string, test func(h *household, start func() *childOperator)) {
	t.Run(name+"/CreateOrUpdate", func(t *testing.T) {
		h := newHousehold(t, config, kind)
		test(h, h.onPeer)
	})
	t.Run(name+"/Apply", func(t *testing.T) {
		h := newHousehold(t, config, kind)
		test(h, h.onHark)
	})
}
