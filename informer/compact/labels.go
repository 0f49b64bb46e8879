package compact

import (
	"slices"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/informer/wire"
)

// These bound the indexes that reads add. See docs/decisions/0028-selectors-use-indexes.md.
const (
	maxLabelIndexes = 8
	// labelIndexSize is the number of bytes that an index takes for each object, if all values are different.
	labelIndexSize = 320
)

// savings counts the bytes that the compactor has saved.
type savings struct{ versions, bytes int64 }

func (s *savings) add(compacted *wire.Object) {
	s.versions++
	s.bytes += int64(compacted.Size() - compacted.StoredSize())
}

// canAffordLabelIndex reports whether one more index fits into the memory that an average object saves. The first
// always does, because a handle has no map of labels. The caller holds labelIndexes.mu.
func (i *Informer) canAffordLabelIndex() bool {
	large := 0
	for _, found := range i.labelIndexes.found {
		if found <= fewItems { // an index with many objects for a value is small
			large++
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	saved := int(i.codec.pointer.Elem().Size()) + int(i.savings.bytes/max(1, i.savings.versions))
	return large == 0 || (large+1)*labelIndexSize <= saved
}

// labelIndex identifies an index of one label: by its value, or by the namespace and its value.
type labelIndex struct {
	label       string
	inNamespace bool
}

func (x labelIndex) name() string {
	if x.inNamespace {
		return "hark label in namespace " + x.label
	}
	return "hark label " + x.label
}

func (x labelIndex) entry(namespace, value string) string {
	if x.inNamespace {
		return namespace + "/" + value
	}
	return value
}

// values is the index function. It decodes no handle.
func (x labelIndex) values(obj any) ([]string, error) {
	if query, isQuery := obj.(indexQuery); isQuery {
		var entries []string
		for _, value := range query.values {
			entries = append(entries, x.entry(query.namespace, value))
		}
		return entries, nil
	}
	object, hasMetadata := obj.(metav1.Object)
	if !hasMetadata { // the reader cannot list it either
		return nil, nil
	}
	value, exists := labelsOf(object).Lookup(x.label)
	if !exists {
		return nil, nil
	}
	return []string{strings.Clone(x.entry(object.GetNamespace(), value))}, nil // else it would keep the bytes in memory
}

// labelsOf returns the labels of an object. For a handle it makes no map.
func labelsOf(object metav1.Object) labels.Labels {
	if h, isHandle := object.(*handle); isHandle {
		if bytes := h.bytes.Load(); bytes != nil {
			return bytes.Labels()
		}
	}
	return labels.Set(object.GetLabels())
}

// Matches reports whether the labels of an item of LazyIndexer, or of any object, match a selector. It decodes nothing.
func Matches(selector labels.Selector, object metav1.Object) bool {
	return selector.Matches(labelsOf(object))
}

// labelIndexes has the indexes that reads have added.
type labelIndexes struct {
	mu sync.Mutex // held while an index is added
	// found has the number of objects that the last read has got from each. client-go cannot count without a copy.
	found map[labelIndex]int
}

// ByLabels uses an index to find candidates for a label selector in a namespace; "" means all namespaces. The result has
// all matching items, as LazyIndexer returns them, and maybe others, so the caller must check their labels. A label is
// indexed when it is first used with = or in. ok is false if no index helps. An informer with few objects, or with any
// that stay decoded, adds no index.
func (i *Informer) ByLabels(namespace string, selector labels.Selector) (items []any, ok bool) {
	x, values, ok := i.chooseLabelIndex(namespace != "", selector)
	if !ok {
		return nil, false
	}
	items, err := i.LazyIndexer().Index(x.name(), indexQuery{namespace, values})
	if err != nil {
		return nil, false
	}
	i.labelIndexes.mu.Lock()
	defer i.labelIndexes.mu.Unlock()
	i.labelIndexes.found[x] = len(items)
	return items, true
}

// indexQuery asks an index for several values at one moment.
type indexQuery struct {
	namespace string
	values    []string
}

// chooseLabelIndex returns the index that has given the fewest objects last time. A new one counts as the best.
func (i *Informer) chooseLabelIndex(inNamespace bool, selector labels.Selector) (best labelIndex, values []string, ok bool) {
	s := &i.labelIndexes
	s.mu.Lock()
	defer s.mu.Unlock()
	requirements, _ := selector.Requirements()
	for _, r := range requirements {
		x := labelIndex{r.Key(), inNamespace}
		isIndexable := slices.Contains([]selection.Operator{selection.Equals, selection.DoubleEquals, selection.In}, r.Operator())
		isGoodEnough := ok && s.found[best] <= fewItems
		if !isIndexable || isGoodEnough || !i.addLabelIndex(x) {
			continue
		}
		if !ok || s.found[x] < s.found[best] {
			best = x
			values = r.ValuesUnsorted()
			ok = true
		}
	}
	return best, values, ok
}

// fewItems are not worth a further index.
const fewItems = 64

// addLabelIndex reports whether the store has an index, and adds it within the bound. The caller holds labelIndexes.mu.
func (i *Informer) addLabelIndex(x labelIndex) bool {
	s := &i.labelIndexes
	if _, exists := s.found[x]; exists {
		return true
	}
	if len(s.found) == maxLabelIndexes || i.keepsDecoded.Load() {
		return false
	}
	if !i.canAffordLabelIndex() || len(i.LazyIndexer().ListKeys()) <= fewItems {
		return false
	}
	if i.SharedIndexInformer.AddIndexers(cache.Indexers{x.name(): x.values}) != nil {
		return false
	}
	s.found[x] = 0
	return true
}
