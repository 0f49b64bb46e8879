package harkctrl

import (
	"cmp"
	"context"
	"reflect"
	goruntime "runtime"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/selection"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// This file replaces controller-runtime's own reader, the "stock" reader, which
// would make Hark decode every object that it looks at. A read here has four
// steps:
//
//   - It finds its informers (route.go).
//   - If it comes from the Reconciler of a Wrapper, it is recorded, so that a
//     later change requeues the reconciled object (tracked.go).
//   - It waits until the informers show the process's earlier writes.
//   - It finds the matching objects, and decodes only those.
//
// An unusual read, such as one of a missing object or with an unsupported
// selector, is passed on to the stock reader, which can read Hark's informers
// too. So it gets exactly the result or the error of controller-runtime. The
// kinds of WrapOptions.OnDemand are read differently: see demand.go.

// Get implements client.Reader.
func (c *harkCache) Get(
	ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption,
) error {
	call := callOf(ctx) // nil outside of a wrapped Reconciler; its methods allow that
	if metadata := call.metadataFor(c, into); metadata != nil {
		return c.getOnDemand(ctx, call, key, metadata, into)
	}

	i, err := c.informerFor(ctx, into, key.Namespace)
	if err != nil {
		return err
	}

	// There is no informer if the namespace is not cached, or if its informer is
	// not Hark's.
	if i == nil {
		return c.Cache.Get(ctx, key, into, options...)
	}

	call.recordGet(c, i, key)
	if err := i.AwaitWrites(ctx, storeKey(i, key)); err != nil {
		return err
	}

	o := new(client.GetOptions).ApplyOptions(options)
	if isDone := c.tryGet(call, i, key, into, o); !isDone {
		return c.Cache.Get(ctx, key, into, options...)
	}
	return nil
}

// tryGet copies an object from an informer to into. It returns false if the
// stock reader must answer instead, because the informer has no object under
// the key, or one of another type. A key with a namespace never finds a
// cluster-scoped object here, but the stock reader then does, because it
// ignores the namespace.
func (c *harkCache) tryGet(
	call *reconcileCall,
	i *dropin.SharedIndexInformer,
	key client.ObjectKey,
	into client.Object,
	o *client.GetOptions,
) (isDone bool) {
	object := i.Get(watch.Key(key))
	if object == nil {
		return false
	}
	call.noteRead(i, object)

	gvk, _ := apiutil.GVKForObject(into, c.options.Scheme) // the stock cache has found it
	isShared := ptr.Deref(o.UnsafeDisableDeepCopy, false) || c.sharesObjects(gvk, key.Namespace)
	value, _ := valueOf(i, gvk, object, isShared, decoded.NoList)

	if reflect.TypeOf(value) != reflect.TypeOf(into) {
		return false
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(value).Elem())
	return true
}

// valueOf returns the decoded object for a read, which is a copy unless isShared
// is set. It returns nil if a transform has turned the object into something
// other than a runtime.Object. listLength is the number of objects that the read
// returns, or decoded.NoList for a Get. For original, see the informer's Copy.
func valueOf(
	i *dropin.SharedIndexInformer,
	gvk schema.GroupVersionKind,
	object *wire.Object,
	isShared bool,
	listLength int,
) (value runtime.Object, original any) {
	if isShared {
		value, _ = i.Read(object, listLength).(runtime.Object)
		return value, nil
	}

	// Like the stock reader, set the kind only on a copy. A shared value must not
	// be modified.
	copied, original := i.Copy(object, listLength)
	value, ok := copied.(runtime.Object)
	if ok {
		value.GetObjectKind().SetGroupVersionKind(gvk)
	}
	return value, original
}

// List implements client.Reader.
func (c *harkCache) List(
	ctx context.Context, into client.ObjectList, options ...client.ListOption,
) error {
	o := new(client.ListOptions).ApplyOptions(options)
	gvk, example := c.itemOf(into)
	terms, isSupported := termsOf(o)
	if example == nil || !isSupported {
		return c.Cache.List(ctx, into, options...)
	}

	// A list with a field selector is never served on demand, because the index
	// of the field needs the whole objects in the cache anyway.
	call := callOf(ctx)
	if metadata := call.metadataFor(c, example); metadata != nil && o.FieldSelector == nil {
		return c.listOnDemand(ctx, call, metadata, example, into, o)
	}

	informers, err := c.informersFor(ctx, gvk, example, o.Namespace)
	if err != nil {
		return err
	}
	for _, i := range informers {
		call.recordList(c, i, o)
		if err := i.AwaitWrites(ctx, watch.Key{Namespace: o.Namespace}); err != nil {
			return err
		}
	}

	items, originals, isDone := c.tryList(call, informers, gvk, terms, o)
	if !isDone {
		return c.Cache.List(ctx, into, options...)
	}
	if err := setItems(into, items); err != nil {
		return err
	}
	return keepAliveWithItems(into, originals)
}

// keepAliveWithItems keeps the originals of a list's copies from being freed before its items.
// The next list would otherwise decode all strings again while this one still holds them.
func keepAliveWithItems(list client.ObjectList, originals []any) error {
	if len(originals) == 0 {
		return nil
	}
	items, err := meta.GetItemsPtr(list)
	if err != nil {
		return err
	}
	goruntime.AddCleanup((*byte)(reflect.ValueOf(items).Elem().UnsafePointer()), func([]any) {}, originals)
	return nil
}

// setItems stores the result of a List.
func setItems(into client.ObjectList, items []runtime.Object) error {
	if err := meta.SetList(into, items); err != nil {
		return err
	}

	into.SetContinue(continueToken)
	return nil
}

// tryList returns the matching objects of some informers, and the originals from valueOf.
// isDone is false if the stock reader must answer instead: there are no informers, a field
// has no index, or a transform has returned something other than a runtime.Object.
func (c *harkCache) tryList(
	call *reconcileCall,
	informers []*dropin.SharedIndexInformer,
	gvk schema.GroupVersionKind,
	terms []informer.Term,
	o *client.ListOptions,
) (items []runtime.Object, originals []any, isDone bool) {
	if len(informers) == 0 {
		return nil, nil, false
	}

	// The informers use the length of the whole list to decide which values to
	// keep decoded, so the objects of all namespaces are found before any is
	// decoded.
	byInformer := make([][]*wire.Object, len(informers))
	length, err := selectInto(byInformer, informers, terms, o)
	if err != nil {
		return nil, nil, false
	}

	items = make([]runtime.Object, 0, length)
	for at, i := range informers {
		found := byInformer[at]
		if len(found) == 0 {
			continue
		}

		// All objects of one informer fall under the same options of the cache, so
		// the first one decides whether they are shared.
		call.noteRead(i, found...)
		isShared := ptr.Deref(o.UnsafeDisableDeepCopy, false) ||
			c.sharesObjects(gvk, found[0].Key().Namespace)
		for _, object := range found {
			value, original := valueOf(i, gvk, object, isShared, length)
			items = append(items, value)
			if original != nil {
				originals = append(originals, original)
			}
		}
	}

	// An item is nil if the transform did not return a runtime.Object.
	return items, originals, !slices.Contains(items, nil)
}

// labelSelectorOf returns the selector of a list, or nil. It looks through the option
// MatchingLabelsSelector, which would get no index as a selector of an unknown type.
func labelSelectorOf(o *client.ListOptions) labels.Selector {
	if option, isOption := o.LabelSelector.(client.MatchingLabelsSelector); isOption {
		return option.Selector
	}
	return o.LabelSelector
}

// selectInto sets each element of byInformer to the matching objects of the
// informer at the same position. It stops at o.Limit, and returns the total
// number of objects.
func selectInto(
	byInformer [][]*wire.Object,
	informers []*dropin.SharedIndexInformer,
	terms []informer.Term,
	o *client.ListOptions,
) (total int, err error) {
	selector := dropin.NewSelector(labelSelectorOf(o))
	for at, i := range informers {
		// Without a limit, left is 0, which is dropin.NoLimit.
		left := max(int(o.Limit)-total, 0)
		if o.Limit > 0 && left == 0 {
			break
		}

		found, err := i.Select(terms, selector, left)
		if err != nil {
			return 0, err
		}
		byInformer[at] = found
		total += len(found)
	}
	return total, nil
}

// itemOf returns the kind of a list's items, and an empty item of that kind.
// The item is nil if the scheme does not know the list or its items.
func (c *harkCache) itemOf(
	list client.ObjectList,
) (gvk schema.GroupVersionKind, item client.Object) {
	gvk, err := apiutil.GVKForObject(list, c.options.Scheme)
	if err != nil {
		return gvk, nil
	}
	gvk.Kind = strings.TrimSuffix(gvk.Kind, "List")

	switch list.(type) {
	case runtime.Unstructured:
		item = new(unstructured.Unstructured)
	case *metav1.PartialObjectMetadataList:
		item = new(metav1.PartialObjectMetadata)
	default:
		typed, _ := c.options.Scheme.New(gvk)
		item, _ = typed.(client.Object)
	}

	if item != nil {
		item.GetObjectKind().SetGroupVersionKind(gvk)
	}
	return gvk, item
}

// These strings are private to controller-runtime. They must be the same here,
// because the stock cache's IndexField builds the indexes, and because its reader
// still answers some lists.
const (
	// fieldIndexPrefix begins the name of a field's index.
	fieldIndexPrefix = "field:"

	// allNamespaces stands for any namespace in the values of such an index.
	allNamespaces = "__all_namespaces"

	// continueToken is set on every list, so that asking for a second page fails.
	continueToken = "continue-not-supported"
)

// termsOf translates the namespace and the field selector of a list into
// lookups in the stock cache's indexes. isSupported is false for a continue
// token, and for a field selector that is not made of exact matches.
func termsOf(o *client.ListOptions) (terms []informer.Term, isSupported bool) {
	switch {
	case o.Continue != "":
		return nil, false
	case o.FieldSelector == nil && o.Namespace == "":
		return nil, true
	case o.FieldSelector == nil:
		return []informer.Term{{Index: toolscache.NamespaceIndex, Values: []string{o.Namespace}}}, true
	}

	// The values of a field index include the namespace, so it needs no term of
	// its own.
	for _, r := range o.FieldSelector.Requirements() {
		if r.Operator != selection.Equals && r.Operator != selection.DoubleEquals {
			return nil, false
		}
		terms = append(terms, fieldTerm(o.Namespace, r.Field, r.Value))
	}

	// The stock reader also refuses a field selector that is empty.
	return terms, len(terms) > 0
}

// fieldTerm returns the index term for a field. For example, spec.nodeName=n1 in
// the namespace web is the value "web/n1" in the index "field:spec.nodeName".
func fieldTerm(namespace, field, value string) informer.Term {
	return informer.Term{
		Index:  fieldIndexPrefix + field,
		Values: []string{cmp.Or(namespace, allNamespaces) + "/" + value},
	}
}
