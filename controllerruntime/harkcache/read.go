package harkcache

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/selection"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/informer/compact"
)

// controller-runtime's reader tells its store neither the label selector of a List, nor whether it will copy. It passes on
// only the values of fields. So List puts a field of its own in the first place. Its value identifies the call, and
// readerIndexer answers for it.

// listField is that field. The other two are controller-runtime's names for the index of a field, and for all namespaces in it.
const (
	listField        = "hark list"
	fieldIndexPrefix = "field:"
	allNamespaces    = "__all_namespaces"
)

// runningLists has the options of the calls of List that have added listField.
type runningLists struct {
	lastID  atomic.Uint64
	options sync.Map // *client.ListOptions by the value of listField
}

func (c *compactCache) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if ptr.Deref((&client.GetOptions{}).ApplyOptions(opts).UnsafeDisableDeepCopy, false) {
		k := c.kindOf(obj)
		k.noCopyGets.Add(1)
		defer k.noCopyGets.Add(-1)
	}
	return c.Cache.Get(ctx, key, obj, opts...)
}

func (c *compactCache) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	options := (&client.ListOptions{}).ApplyOptions(opts)
	terms, ok := exactTerms(options.FieldSelector)
	if !ok {
		return c.Cache.List(ctx, list, opts...) // it returns the error
	}
	id := strconv.FormatUint(c.lists.lastID.Add(1), 10)
	c.lists.options.Store(id, options)
	defer c.lists.options.Delete(id)

	forReader := *options
	forReader.LabelSelector = nil // the reader would need a map for each object
	forReader.FieldSelector = fields.OneTermEqualSelector(listField, id)
	if len(terms) > 1 {
		terms[0] = forReader.FieldSelector
		forReader.FieldSelector = fields.AndSelectors(terms...)
	}
	return c.Cache.List(ctx, list, &forReader)
}

// exactTerms returns the terms of a selector, which may be nil. ok is false if the reader rejects the selector.
func exactTerms(selector fields.Selector) (terms []fields.Selector, ok bool) {
	if selector == nil {
		return nil, true
	}
	for _, r := range selector.Requirements() {
		if r.Operator != selection.Equals && r.Operator != selection.DoubleEquals {
			return nil, false
		}
		terms = append(terms, fields.OneTermEqualSelector(r.Field, r.Value))
	}
	return terms, len(terms) > 0
}

// readerIndexer is the store of controller-runtime's reader. It returns handles to a read that copies.
type readerIndexer struct {
	toolscache.Indexer
	informer *compact.Informer // nil for a kind that stays decoded
	kind     *kindState
	lists    *runningLists
}

// GetByKey implements toolscache.Indexer.
func (x readerIndexer) GetByKey(key string) (any, bool, error) {
	item, exists, err := x.Indexer.GetByKey(key)
	isNoCopy := x.kind.noCopy || x.kind.noCopyGets.Load() > 0
	if isNoCopy && x.informer != nil {
		item = x.informer.KeepDecoded(item)
	}
	return item, exists, err
}

// ByIndex implements toolscache.Indexer. For listField it selects by namespace, labels and the first field.
func (x readerIndexer) ByIndex(name, value string) ([]any, error) {
	if name != fieldIndexPrefix+listField {
		return x.Indexer.ByIndex(name, value)
	}
	id := value[strings.LastIndex(value, "/")+1:] // it follows the namespace
	stored, _ := x.lists.options.Load(id)
	options := stored.(*client.ListOptions)
	isNoCopy := x.kind.noCopy || ptr.Deref(options.UnsafeDisableDeepCopy, false)

	items, err := x.candidates(options, isNoCopy)
	if options.LabelSelector != nil {
		items = slices.DeleteFunc(items, func(item any) bool {
			object, hasMetadata := item.(metav1.Object) // if not, the reader returns an error
			return hasMetadata && !compact.Matches(options.LabelSelector, object)
		})
	}
	if isNoCopy && x.informer != nil {
		for n, item := range items {
			items[n] = x.informer.KeepDecoded(item)
		}
	}
	return items, err
}

// candidates returns the items that the stock reader would look at, or fewer by the index of a label.
// A read without a copy adds no such index, because its objects save no memory that could pay for one.
func (x readerIndexer) candidates(o *client.ListOptions, isNoCopy bool) ([]any, error) {
	if o.FieldSelector != nil {
		first := o.FieldSelector.Requirements()[0]
		return x.Indexer.ByIndex(fieldIndexPrefix+first.Field, cmp.Or(o.Namespace, allNamespaces)+"/"+first.Value)
	}
	mayUseLabelIndex := o.LabelSelector != nil && x.informer != nil && !isNoCopy
	if mayUseLabelIndex {
		if items, ok := x.informer.ByLabels(o.Namespace, o.LabelSelector); ok {
			return items, nil
		}
	}
	if o.Namespace == "" {
		return x.List(), nil
	}
	return x.Indexer.ByIndex(toolscache.NamespaceIndex, o.Namespace)
}
