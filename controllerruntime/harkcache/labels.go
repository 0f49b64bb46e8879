package harkcache

import (
	"strings"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/informer/compact"
)

// controller-runtime's reader matches the labels of each object of a namespace. It asks an index only for a field. So
// List adds a field whose value is the label selector, and labelIndexer answers for it. The reader still matches the labels.

// labelsField is that field. The other two are controller-runtime's names for its index, and for all namespaces in it.
const (
	labelsField   = "hark labels"
	labelsIndex   = "field:" + labelsField
	allNamespaces = "__all_namespaces"
)

// labelsAsField returns the option that passes the label selector of a List to labelIndexer, or nil.
func labelsAsField(o *client.ListOptions) client.ListOption {
	if o.FieldSelector != nil || o.LabelSelector == nil {
		return nil
	}
	isAmbiguous := o.Namespace == allNamespaces || strings.Contains(o.Namespace, "/")
	if isAmbiguous || o.LabelSelector.Empty() {
		return nil
	}
	return client.MatchingFieldsSelector{Selector: fields.OneTermEqualSelector(labelsField, o.LabelSelector.String())}
}

// labelIndexer is the store of controller-runtime's reader.
type labelIndexer struct {
	toolscache.Indexer
	informer *compact.Informer // nil for a kind that stays decoded: an index would make it larger than in the stock cache
	kind     *kindState
}

// ByIndex implements toolscache.Indexer.
func (x labelIndexer) ByIndex(name, value string) ([]any, error) {
	if name != labelsIndex {
		return x.Indexer.ByIndex(name, value)
	}
	namespace, text, _ := strings.Cut(value, "/")
	if namespace == allNamespaces {
		namespace = ""
	}
	if items, ok := x.byLabels(namespace, text); ok {
		return items, nil
	}
	if namespace == "" {
		return x.List(), nil
	}
	return x.Indexer.ByIndex(toolscache.NamespaceIndex, namespace)
}

func (x labelIndexer) byLabels(namespace, text string) (items []any, ok bool) {
	if x.informer == nil {
		return nil, false
	}
	selector, err := labels.Parse(text)
	if err != nil { // a selector from a map may have any values
		return nil, false
	}
	return x.informer.ByLabels(namespace, selector, x.kind.noCopy.Load)
}
