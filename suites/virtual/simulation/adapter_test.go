package simulation

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/workqueue"
)

// controller is the subject of the test.
type controller struct {
	*hark.Controller[corev1.ConfigMap]
	client      *kube.Client
	writer      writer
	factory     *informer.Factory // nil without combination.Shared
	elector     *replicas.Elector // nil without shards
	registry    *prometheus.Registry
	combination *combination
}

func newController(r *replica, config *rest.Config) (*controller, error) {
	config.QPS = r.QPS
	config.Burst = int(2 * r.QPS)
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return nil, err
	}

	c := &controller{client: client, registry: prometheus.NewRegistry(), combination: &r.combination}
	logger := slog.New(logHandler{replica: r})
	if r.Shared {
		c.factory = informer.NewFactory(client, informer.Options{Logger: logger})
	}
	if r.Shards > 0 {
		c.elector, err = replicas.New(client, replicas.Options{
			Namespace:     "default",
			Name:          leaseName,
			RenewDeadline: renewDeadline,
			Identity:      r.name,
			Shards:        r.Shards,
			ByNamespace:   r.ByNamespace,
			DivideCache:   r.DivideCache,
			RetryPeriod:   r.RetryPeriod,
			Logger:        logger,
		})
		if err != nil {
			return nil, err
		}
	}

	c.writer.objects, err = dynamic.NewForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		return nil, err
	}
	c.writer.metadata, err = metadata.NewForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		return nil, err
	}

	shared := c.managerOptions(r, logger)
	shared.DrainTimeout = r.DrainTimeout
	shared.Cache.MaxPending = r.MaxPending
	if r.Dashboard {
		shared.Observers = append(shared.Observers, telemetry.Public(dash.New(dash.Options{})))
	}
	if r.HookTime > 0 {
		shared.Observers = append(shared.Observers, telemetry.Public(slowObserver{r}))
	}
	if r.Metrics {
		collector, err := metrics.New(c.registry, metrics.Options{})
		if err != nil {
			return nil, err
		}
		shared.Observers = append(shared.Observers, collector)
	}

	c.Controller = hark.New(hark.NewManager(client, shared), controllerOptions(r))
	return c, nil
}

// managerOptions returns the options that the controller of a replica has in common with its guests.
func (c *controller) managerOptions(r *replica, logger *slog.Logger) hark.ManagerOptions {
	return hark.ManagerOptions{
		Namespaces: namespacesOf(r), Replicas: c.elector, Logger: logger,
		Cache: hark.CacheOptions{AllowStale: r.AllowStale, Factory: c.factory},
	}
}

func controllerOptions(r *replica) hark.Options[corev1.ConfigMap] {
	o := hark.Options[corev1.ConfigMap]{
		LabelSelector: selector(r, parents),
		Watches:       watches(r),
		Resync:        r.Resync,
		Workers:       r.Workers,
		Queue: hark.QueueOptions{
			Backoff: workqueue.Backoff{Base: firstBackoff, Max: maxBackoff}, MaxTries: r.MaxTries,
			Debounce: r.Debounce, Pace: &hark.Pace{Burst: r.PaceBurst, Rest: paceRest},
		},
		Reconcile: func(
			ctx context.Context, c *hark.Cache, k hark.Key, object *corev1.ConfigMap,
		) (hark.Result, error) {
			if object == nil {
				return r.reconcile(ctx, r.cacheOf(ctx, c), &reconcile{
					presence: absent,
					parent:   state{id: id{parents, k.Namespace, k.Name}},
				})
			}
			return r.reconcile(ctx, r.cacheOf(ctx, c), callFor(object, present))
		},
	}

	if r.Finalizer {
		o.Finalizer.Name = finalizer
		o.Finalizer.Cleanup = func(
			ctx context.Context, c *hark.Cache, _ hark.Key, object *corev1.ConfigMap,
		) (hark.Result, error) {
			return r.reconcile(ctx, r.cacheOf(ctx, c), callFor(object, cleanup))
		}
	}
	if r.Needed {
		o.Finalizer.Needed = func(object *corev1.ConfigMap) bool {
			return r.needsFinalizer(stateOf(parents, object))
		}
	}
	if r.FormerName {
		o.Finalizer.FormerNames = []string{formerFinalizer}
	}

	if r.RetryLimit > 0 {
		o.Queue.RetryLimit = rate.NewLimiter(rate.Limit(r.RetryLimit), 1)
	}
	if r.Lanes {
		o.Queue.Lane = func(ctx context.Context, c *hark.Cache, k hark.Key) string {
			parent, err := get[corev1.ConfigMap](r.cacheOf(ctx, c), k)
			if err != nil {
				return ""
			}
			return parent.Labels["value"]
		}
	}

	if f := filters[corev1.ConfigMap](r, parents); f != nil {
		o.Filter = f[0]
	}
	if r.Indexes && r.Mapping != "" {
		o.Indexes = []hark.Index{targetIndex[corev1.ConfigMap](parents), targetIndex[corev1.Secret](inputs)}
		if r.Views {
			o.Indexes[1] = targetIndex[inputView](inputs)
		}
	}
	return o
}

// newGuestController returns a controller that shares the informers and the
// Elector of its host. Only guests watch Pods. It has a Manager of its own, so
// that the log and the observers of the host do not see it.
func newGuestController(g *guest) *hark.Controller[corev1.ConfigMap] {
	host := g.host
	o := hark.Options[corev1.ConfigMap]{
		Name: g.name, EveryReplica: g.EveryReplica, LabelSelector: selector(host, parents),
		Watches: []hark.Watch{hark.Reads[corev1.Pod]()},
		Indexes: []hark.Index{hark.IndexField("target", func(object *corev1.ConfigMap) []string {
			g.noteIndexCall()
			return []string{stateOf(parents, object).target}
		})},
		Reconcile: func(
			ctx context.Context, _ *hark.Cache, k hark.Key, object *corev1.ConfigMap,
		) (hark.Result, error) {
			parent := state{id: id{parents, k.Namespace, k.Name}}
			if object != nil && object.DeletionTimestamp == nil {
				parent = stateOf(parents, object)
			}
			return hark.Result{}, g.reconcile(ctx, parent)
		},
	}

	shared := host.controller.managerOptions(host, slog.New(slog.DiscardHandler))
	return hark.New(hark.NewManager(host.controller.client, shared), o)
}

type namespaceSet = informer.NamespaceSet

func newNamespaceSet() *namespaceSet { return informer.NewNamespaceSet() }

func namespacesOf(r *replica) informer.Namespaces {
	switch r.Scope {
	case bySelector:
		return informer.LabeledNamespaces(scopeLabel + "=true")
	case bySet:
		return r.set.Namespaces()
	}
	return informer.NamedNamespaces(r.Namespaces...)
}

// slowObserver takes HookTime in each hook, and stands still while its process is paused.
type slowObserver struct{ *replica }

func (o slowObserver) Attach(telemetry.Controller) telemetry.Hooks {
	pause := func() { o.spend(o.HookTime) }
	return telemetry.Hooks{
		Filtered: func(telemetry.Cause) { pause() },
		Started:  func(ctx context.Context, _ *telemetry.Reconcile) context.Context { pause(); return ctx },
		Ended:    func(context.Context, *telemetry.Reconcile) { pause() },
	}
}

func callFor(object *corev1.ConfigMap, presence string) *reconcile {
	return &reconcile{presence: presence, parent: stateOf(parents, object), finalizers: object.Finalizers}
}

// childView and inputView have the fields that a state needs. A watch of the
// metadata is enough for childView, whereas Type makes inputView need more.
type (
	childView struct {
		kube.View[corev1.ServiceAccount]
		viewMetadata `json:"metadata"`
	}
	inputView struct {
		kube.View[corev1.Secret]
		viewMetadata `json:"metadata"`
		Type         string `json:"type"`
	}
)

type viewMetadata struct {
	Namespace string                  `json:"namespace"`
	Name      string                  `json:"name"`
	UID       types.UID               `json:"uid"`
	Created   metav1.Time             `json:"creationTimestamp"`
	Labels    map[string]string       `json:"labels"`
	Owners    []metav1.OwnerReference `json:"ownerReferences"`
}

func (m *viewMetadata) metadata() metav1.Object {
	return &metav1.ObjectMeta{
		Namespace:         m.Namespace,
		Name:              m.Name,
		UID:               m.UID,
		CreationTimestamp: m.Created,
		Labels:            m.Labels,
		OwnerReferences:   m.Owners,
	}
}

// metadataOf returns the metadata of a whole object or a view.
func metadataOf(object any) metav1.Object {
	if view, isView := object.(interface{ metadata() metav1.Object }); isView {
		return view.metadata()
	}
	return object.(metav1.Object)
}

func watches(r *replica) []hark.Watch {
	if r.Views {
		return watchesAs[childView, inputView](r)
	}
	return watchesAs[corev1.ServiceAccount, corev1.Secret](r)
}

func watchesAs[Child, Input any](r *replica) (all []hark.Watch) {
	if r.Owns {
		w := hark.Owns(filters[Child](r, children)...).WithLabelSelector(selector(r, children))
		if r.AnyOwner {
			w = w.AnyOwner()
		}
		all = append(all, w)
	}

	if r.Mapping == "" {
		return all
	}

	w := hark.Watches(func(ctx context.Context, c *hark.Cache, input *Input) (keys []hark.Key, err error) {
		mapped, err := r.mapInput(r.cacheOf(ctx, c), stateOf(inputs, input))
		for _, parent := range mapped {
			keys = append(keys, keyOf(parent.id))
		}
		return keys, err
	}, filters[Input](r, inputs)...)
	if r.Tracked {
		w = hark.Reads(filters[Input](r, inputs)...)
	}
	if r.OnDemand {
		w = w.OnDemand()
	}
	if r.Optional {
		w = w.Optional()
	}
	w = w.WithLabelSelector(selector(r, inputs))

	if r.SplitWatch {
		return append(all, w.InNamespaces(r.Namespaces[:1]...), w.InNamespaces(r.Namespaces[1:]...))
	}
	return append(all, w)
}

func selector(r *replica, kind string) string {
	if slices.Contains(r.Selectors, kind) {
		return "excluded=false"
	}
	return ""
}

func filters[T any](r *replica, kind string) []func(old, new *T) bool {
	if !slices.Contains(r.Filters, kind) {
		return nil
	}
	return []func(old, new *T) bool{
		func(old, new *T) bool {
			return r.passesFilter(stateOf(kind, old), stateOf(kind, new))
		},
	}
}

func targetIndex[T any](kind string) hark.Index {
	return hark.IndexField("target", func(object *T) []string {
		return []string{stateOf(kind, object).target}
	})
}

func keyOf(i id) hark.Key { return hark.Key{Namespace: i.namespace, Name: i.name} }

// result is the result of a reconcile.
type result = hark.Result

func permanent(err error) error { return hark.Permanent(err) }

func retryAfter(err error, pause time.Duration) error { return hark.RetryAfter(err, pause) }

func isLeaseLost(err error) bool { return errors.Is(err, replicas.ErrLeaseLost) }

func isNotSynced(err error) bool { return errors.Is(err, hark.ErrNotSynced) }

func isKindMissing(err error) bool { return errors.Is(err, hark.ErrKindMissing) }

func isOutsideSelection(err error) bool { return errors.Is(err, hark.ErrOutsideSelection) }

// isFetchError reports whether a request of a read on demand has failed.
func isFetchError(err error) bool {
	return err != nil && strings.Contains(err.Error(), "fetch on demand")
}

func (c *controller) enqueue(i id, after time.Duration) bool {
	return c.Enqueue(keyOf(i), after) == nil
}

// exhausted returns the last errors of the keys that MaxTries has parked.
func (c *controller) exhausted() map[id]error {
	errs := map[id]error{}
	for _, attempt := range c.Parked() {
		if !errors.Is(attempt.Err, errPermanent) {
			errs[id{parents, attempt.Key.Namespace, attempt.Key.Name}] = attempt.Err
		}
	}
	return errs
}

func (c *controller) unpark(i id) { c.Unpark(keyOf(i)) }

func (c *controller) shardOf(i id) int {
	if c.elector == nil {
		return 0
	}
	return c.elector.ShardOf(keyOf(i))
}

// handlerNames returns the names of all handlers of the controller's informers.
func (c *controller) handlerNames() (names []string) {
	for _, informer := range opaque.Unwrap(c).Status().Informers {
		for _, handler := range informer.Handlers {
			names = append(names, handler.Name)
		}
	}
	return names
}

func (c *controller) cache() cache { return c.combination.cacheOf(context.Background(), c.Cache()) }

func (c *controller) status() figures {
	s := opaque.Unwrap(c).Status()
	f := figures{
		succeeded: int(s.Counts.Succeeded),
		failed:    int(s.Counts.Failures),
		panicked:  int(s.Counts.Panics),
		parked:    s.Queue.Parked,
		running:   len(s.Running),
		queued:    s.Queue.Queued,
	}

	for _, informer := range s.Informers {
		f.objects += informer.Objects
	}
	for _, lease := range s.Replicas.Leases {
		if lease.Working {
			f.leases++
		}
	}
	return f
}

func (c *controller) metrics() (figures, error) {
	families, err := c.registry.Gather()
	sums := map[string]int{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			name := family.GetName()
			for _, label := range m.GetLabel() {
				if label.GetName() == "result" {
					name += " " + label.GetValue()
				}
			}
			sums[name] += int(m.GetCounter().GetValue() + m.GetGauge().GetValue())
		}
	}

	return figures{
		succeeded: sums["controller_runtime_reconcile_total success"],
		failed:    sums["controller_runtime_reconcile_errors_total"],
		panicked:  sums["controller_runtime_reconcile_panics_total"],
		parked:    sums["hark_parked_keys"],
		running:   sums["controller_runtime_active_workers"],
		queued:    sums["workqueue_depth"],
		objects:   sums["hark_informer_objects"],
		leases:    sums["leader_election_master_status"],
	}, err
}

// cache reads objects as states, for one call of a user's function.
type cache struct {
	*hark.Cache
	ctx      context.Context
	hasViews bool
	readOnly bool
}

func (c *combination) cacheOf(ctx context.Context, objects *hark.Cache) cache {
	return cache{objects, ctx, c.Views, c.ReadOnly}
}

func get[T any](c cache, k hark.Key) (*T, error) {
	if c.readOnly {
		return hark.GetReadOnly[T](c.ctx, c.Cache, k)
	}
	return hark.Get[T](c.ctx, c.Cache, k)
}

func (c cache) controlledBy(parent state) ([]state, error) {
	return c.list(children, hark.ControlledBy(&metav1.ObjectMeta{
		Namespace: parent.namespace,
		Name:      parent.name,
		UID:       parent.uid,
	}))
}

func (c cache) targeting(kind string, target id, indexed bool) ([]state, error) {
	match := hark.MatchingLabels(map[string]string{"target": target.name})
	if indexed {
		match = hark.MatchingField("target", target.name)
	}
	return c.list(kind, hark.InNamespace(target.namespace), match)
}

func (c cache) input(namespace, name string) ([]state, error) {
	k := hark.Key{Namespace: namespace, Name: name}
	if c.hasViews {
		return inputAs[inputView](c, k)
	}
	return inputAs[corev1.Secret](c, k)
}

func inputAs[T any](c cache, k hark.Key) ([]state, error) {
	object, err := get[T](c, k)
	switch {
	case apierrors.IsNotFound(err), errors.Is(err, hark.ErrOutsideSelection):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return []state{stateOf(inputs, object)}, checkWhole(object)
}

// isNotFound reports whether the cache says that a parent does not exist.
func (c cache) isNotFound(parent id) (bool, error) {
	_, err := get[corev1.ConfigMap](c, keyOf(parent))
	return apierrors.IsNotFound(err), err
}

func (c cache) listIn(kind, namespace string) ([]state, error) {
	return c.list(kind, hark.InNamespace(namespace))
}

// checkWhole returns an error if a read has returned only the identity of an
// object. Comparing states would not show that, because the identity includes
// the labels, in which a state is stored.
func checkWhole(object any) error {
	if m := metadataOf(object); m.GetCreationTimestamp().Time.IsZero() {
		return errors.New(m.GetName() + " lacks its content")
	}
	return nil
}

func (c cache) list(kind string, options ...hark.ListOption) ([]state, error) {
	switch {
	case kind == parents:
		return listAs[corev1.ConfigMap](c, kind, options)
	case kind == children && c.hasViews:
		return listAs[childView](c, kind, options)
	case kind == children:
		return listAs[corev1.ServiceAccount](c, kind, options)
	case c.hasViews:
		return listAs[inputView](c, kind, options)
	}
	return listAs[corev1.Secret](c, kind, options)
}

func listAs[T any](c cache, kind string, options []hark.ListOption) (states []state, err error) {
	list := hark.List[T]
	if c.readOnly {
		list = hark.ListReadOnly[T]
	}

	objects, err := list(c.ctx, c.Cache, options...)
	for _, object := range objects {
		states = append(states, stateOf(kind, object))
		err = errors.Join(err, checkWhole(object))
	}
	return states, err
}
