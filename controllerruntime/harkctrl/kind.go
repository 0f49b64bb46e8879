package harkctrl

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/controllerruntime/internal/stock"
	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/informer/decoded"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/view"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// kind has the informers of one kindID. It is safe for concurrent use.
type kind struct {
	id      kindID
	objects cached.Kind
	// configs has the options of each watched namespace. The key "" stands for all others.
	configs map[string]cache.Config
	// resyncs has the interval of each of objects.Informers.
	resyncs []time.Duration
	decodes decoded.Cache
	log     *slog.Logger

	mu      sync.Mutex
	indexes map[string]*reads.Index // by field; each is in all informers
	// undo removes the handlers and indexes from the informers, which another form of the kind may share.
	undo       map[*func()]bool
	isReleased bool
}

// defaultResync is controller-runtime's default of cache.Options.SyncPeriod.
const defaultResync = 10 * time.Hour

// selection is equal for the namespaces that share an informer.
type selection struct {
	options kube.SourceOptions
	resync  time.Duration
}

// newKind returns a kind whose informers are not started.
func (c *sharedCache) newKind(id kindID, mapping *meta.RESTMapping, onDemand bool) (*kind, error) {
	described := &kube.Kind{
		GVK: id.gvk, GVR: mapping.Resource, Singular: strings.ToLower(id.gvk.Kind), Watchable: true,
		Namespaced: mapping.Scope.Name() == meta.RESTScopeNameNamespace, Protobuf: isBuiltIn(id.gvk),
	}
	k := &kind{
		id: id, objects: cached.Kind{Kind: described, OnDemand: onDemand}, configs: c.configsOf(described), log: c.log,
		indexes: map[string]*reads.Index{}, undo: map[*func()]bool{},
	}
	var selections []selection
	namespaces := map[selection][]string{}
	for _, namespace := range slices.Sorted(maps.Keys(k.configs)) {
		s := k.selectionIn(namespace)
		if err := cmp.Or(s.options.Validate(), kube.SourceOptions{Namespace: namespace}.Validate()); err != nil {
			return nil, fmt.Errorf("harkctrl: the cache's options for %s: %w", id, err)
		}
		if namespaces[s] == nil {
			selections = append(selections, s)
		}
		namespaces[s] = append(namespaces[s], namespace)
	}
	for _, s := range selections {
		i := c.factory.Acquire(*described, s.options, factory.Rule{Names: factory.NamesOf(namespaces[s]...)})
		k.objects.Informers = append(k.objects.Informers, i)
		k.resyncs = append(k.resyncs, s.resync)
	}
	if onDemand { // this tracker has no readers, so it fetches objects and keeps none
		k.objects.Reads = k.trackIn(reads.New(nil))
	}
	return k, nil
}

// isBuiltIn reports whether the server has a kind in protobuf. Tests often add their custom resources to client-go's scheme.
func isBuiltIn(gvk schema.GroupVersionKind) bool {
	object, err := scheme.Scheme.New(gvk)
	return err == nil && strings.HasPrefix(reflect.TypeOf(object).Elem().PkgPath(), "k8s.io/api/")
}

// configsOf returns kind.configs. The options take precedence in the order that cache.Options describes.
func (c *sharedCache) configsOf(described *kube.Kind) map[string]cache.Config {
	o := &c.options
	own := c.byObject[described.GVK]
	ofKind := cache.Config{
		LabelSelector: own.Label, FieldSelector: own.Field, Transform: own.Transform,
		UnsafeDisableDeepCopy: own.UnsafeDisableDeepCopy, SyncPeriod: own.SyncPeriod,
	}
	defaults := cache.Config{
		LabelSelector: o.DefaultLabelSelector, FieldSelector: o.DefaultFieldSelector, Transform: o.DefaultTransform,
		UnsafeDisableDeepCopy: o.DefaultUnsafeDisableDeepCopy, SyncPeriod: o.SyncPeriod,
	}
	namespaces := own.Namespaces
	if namespaces == nil {
		namespaces = o.DefaultNamespaces
	}
	if !described.Namespaced || len(namespaces) == 0 {
		return map[string]cache.Config{cache.AllNamespaces: firstSet(ofKind, defaults)}
	}
	configs := map[string]cache.Config{}
	for namespace, config := range namespaces {
		configs[namespace] = firstSet(config, ofKind, o.DefaultNamespaces[namespace], defaults)
	}
	return configs
}

// firstSet takes each field from the first configuration that has it.
func firstSet(configs ...cache.Config) (first cache.Config) {
	for _, c := range slices.Backward(configs) {
		if c.LabelSelector != nil {
			first.LabelSelector = c.LabelSelector
		}
		if c.FieldSelector != nil {
			first.FieldSelector = c.FieldSelector
		}
		if c.Transform != nil {
			first.Transform = c.Transform
		}
		first.UnsafeDisableDeepCopy = cmp.Or(c.UnsafeDisableDeepCopy, first.UnsafeDisableDeepCopy)
		first.SyncPeriod = cmp.Or(c.SyncPeriod, first.SyncPeriod)
	}
	return first
}

// selectionIn returns the selection for a key of configs.
func (k *kind) selectionIn(namespace string) selection {
	config := k.configs[namespace]
	o := kube.SourceOptions{DropManagedFields: stock.StripsManagedFields(config.Transform)}
	view.SetIdentityOnly(&o, k.objects.OnDemand)
	if config.LabelSelector != nil {
		o.LabelSelector = config.LabelSelector.String()
	}
	var terms []fields.Selector
	if config.FieldSelector != nil && !config.FieldSelector.Empty() {
		terms = append(terms, config.FieldSelector)
	}
	if namespace == cache.AllNamespaces {
		for _, other := range slices.Sorted(maps.Keys(k.configs))[1:] {
			terms = append(terms, fields.OneTermNotEqualSelector("metadata.namespace", other))
		}
	}
	o.FieldSelector = fields.AndSelectors(terms...).String()
	return selection{listwatch.OptionsFor(o, k.id.pointer.Elem()), ptr.Deref(config.SyncPeriod, defaultResync)}
}

// configIn returns the options of a namespace, and whether the cache has it. "" stands for all namespaces.
func (k *kind) configIn(namespace string) (config cache.Config, isWatched bool) {
	if named, isNamed := k.configs[namespace]; isNamed {
		return named, true
	}
	config, isWatched = k.configs[cache.AllNamespaces]
	return config, isWatched
}

// trackIn adds the kind to a tracker.
func (k *kind) trackIn(tracker *reads.Tracker) *reads.Kind {
	isMetadata := listwatch.OptionsFor(kube.SourceOptions{}, k.id.pointer.Elem()).MetadataOnly
	return tracker.AddKind(reads.KindOptions{Kind: k.objects.Kind, Informers: k.objects.Informers, MetadataOnly: isMetadata})
}

func (k *kind) start() {
	for _, i := range k.objects.Informers {
		i.Start()
	}
}

// release stops using the informers. It waits for the running calls of handlers.
func (k *kind) release() {
	k.mu.Lock()
	k.isReleased = true
	all := k.undo
	k.undo = nil
	k.mu.Unlock()
	for undo := range all {
		(*undo)()
	}
	for _, i := range k.objects.Informers {
		i.Release()
	}
}

// onRelease makes release call undo, until cancel is called. If that is too late, it calls undo itself, and returns an error.
func (k *kind) onRelease(undo func()) (cancel func(), err error) {
	k.mu.Lock()
	isReleased := k.isReleased
	if !isReleased {
		k.undo[&undo] = true
	}
	k.mu.Unlock()
	if isReleased {
		undo()
		return nil, fmt.Errorf("harkctrl: the informer of %s has stopped", k.id)
	}
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.undo, &undo)
	}, nil
}

func (k *kind) isSynced() bool {
	return !slices.ContainsFunc(k.objects.Informers, func(i *factory.Informer) bool { return !chans.IsClosed(i.Synced()) })
}

// awaitSync waits for the first lists. If ctx ends first, the error has the reason, such as a missing permission.
func (k *kind) awaitSync(ctx context.Context) error {
	for _, i := range k.objects.Informers {
		if err := i.WaitSync(ctx); err != nil {
			return err
		}
	}
	return nil
}

// addIndex adds the index of a field.
func (k *kind) addIndex(field string, values func(client.Object) ([]string, error)) error {
	index := &reads.Index{Name: field}
	index.ID = fmt.Sprintf("%s (%p)", field, index)
	index.Values = func(raw *watch.Object) (result []string, err error) {
		err = controller.Protect(k.objects.Kind, raw.Key(), func() error {
			object, err := k.share(raw)
			if err == nil {
				result, err = values(object)
			}
			return err
		})
		return result, err
	}
	errTaken := fmt.Errorf("indexer conflict: %s has an index of the field %q already", k.id, field)
	if k.indexOf(field) != nil {
		return errTaken
	}
	for _, i := range k.objects.Informers {
		remove, err := cached.UseIndex(i, index)
		if err != nil {
			return err
		}
		if _, err := k.onRelease(remove); err != nil {
			return err
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.indexes[field] != nil {
		return errTaken
	}
	k.indexes[field] = index
	return nil
}

// indexOf returns the index of a field, or nil.
func (k *kind) indexOf(field string) *reads.Index {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.indexes[field]
}

// share returns an object that others may read too. So the predicates, handlers and indexes of one event share a decoding.
func (k *kind) share(raw *watch.Object) (client.Object, error) {
	shared, err := k.decodes.Share(k.id.pointer, *k.objects.Kind, raw, func() (any, error) {
		object := reflect.New(k.id.pointer.Elem()).Interface()
		if err := k.objects.Kind.Decode(raw, object); err != nil {
			return nil, err
		}
		return k.transform(raw, object)
	})
	if err != nil {
		return nil, err
	}
	return shared.(client.Object), nil
}

// decode returns an object for a read. noCopy is the read's own UnsafeDisableDeepCopy.
func (k *kind) decode(raw *watch.Object, noCopy *bool) (client.Object, error) {
	config, _ := k.configIn(raw.Key().Namespace)
	if ptr.Deref(noCopy, false) || ptr.Deref(config.UnsafeDisableDeepCopy, false) {
		return k.share(raw)
	}
	if recent := k.decodes.Recent(k.id.pointer, *k.objects.Kind, raw); recent != nil {
		return recent.(client.Object).DeepCopyObject().(client.Object), nil
	}
	object, err := k.decodes.Copy(k.id.pointer, *k.objects.Kind, raw)
	if err != nil {
		return nil, err
	}
	return k.transform(raw, object)
}

// transform applies the transform of the options to an object that nobody else has.
func (k *kind) transform(raw *watch.Object, object any) (client.Object, error) {
	config, _ := k.configIn(raw.Key().Namespace)
	if config.Transform == nil {
		return object.(client.Object), nil
	}
	result, err := config.Transform(object)
	if err != nil {
		return nil, fmt.Errorf("harkctrl: transform %s %s: %w", k.id.gvk.Kind, raw.Key(), err)
	}
	if reflect.TypeOf(result) != k.id.pointer {
		return nil, fmt.Errorf("harkctrl: the transform of %s has returned a %T", k.id, result)
	}
	transformed := result.(client.Object)
	transformed.GetObjectKind().SetGroupVersionKind(k.id.gvk)
	return transformed, nil
}
