package service

import (
	"strconv"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// objectSelector decides which objects a list returns and which changes a watch
// sends. An object is selected if it is in the namespace, and matches both the
// label selector and the field selector.
type objectSelector struct {
	// namespace is that of the request, or "" for all namespaces.
	namespace string

	// labels and fields are the selectors of the request. They are never nil.
	labels labels.Selector
	fields fields.Selector

	// name is the metadata.name that the field selector requires, or "" if it
	// requires none. It lets matches rule out other objects by their key, without
	// computing their fields.
	name string
}

// newObjectSelector returns the selector of a request. It fails if the field
// selector names a field that the kind does not support.
func newObjectSelector(t Target, o ListOptions) (objectSelector, error) {
	sel := objectSelector{
		namespace: t.Namespace,
		labels:    labels.Everything(),
		fields:    fields.Everything(),
	}
	if o.LabelSelector != nil {
		sel.labels = o.LabelSelector
	}
	if o.FieldSelector == nil || o.FieldSelector.Empty() {
		return sel, nil
	}

	// Check each field that the selector names, and replace aliases such as
	// spec.host with the name under which an object offers the value.
	transformed, err := o.FieldSelector.Transform(func(name, value string) (string, string, error) {
		known, ok := object.FieldName(t.Kind, name)
		if !ok {
			return "", "", object.UnknownFieldError(t.Kind, name)
		}
		return known, value, nil
	})
	if err != nil {
		return sel, BadRequest("%v", err)
	}

	sel.fields = transformed
	sel.name, _ = transformed.RequiresExactMatch("metadata.name")
	return sel, nil
}

// empty reports whether there is neither a label nor a field selector. The
// namespace may still be restricted.
func (sel *objectSelector) empty() bool {
	return sel.labels.Empty() && sel.fields.Empty()
}

// matches reports whether a record is selected.
func (sel *objectSelector) matches(r *Record) bool {
	isOtherNamespace := sel.namespace != "" && r.Key.Namespace != sel.namespace
	isOtherName := sel.name != "" && r.Key.Name != sel.name
	if isOtherNamespace || isOtherName {
		return false
	}

	if !sel.labels.Empty() && !sel.labels.Matches(r.Value.Labels()) {
		return false
	}
	return sel.fields.Empty() || sel.fields.Matches(r.Value.Fields())
}

// eventFor returns the event that a watch sends for a change, and whether it
// sends one. An object that begins to match is ADDED, and one that no longer
// matches is DELETED.
func (sel *objectSelector) eventFor(e *mvcc.Event[*object.Version]) (Event, bool) {
	matchedBefore := e.Prev != nil && sel.matches(e.Prev)
	matchesNow := e.Type != mvcc.Deleted && sel.matches(e.Current)
	switch {
	case matchedBefore && matchesNow:
		return Event{Type: watch.Modified, Version: e.Current.Value}, true
	case matchesNow:
		return Event{Type: watch.Added, Version: e.Current.Value}, true
	case matchedBefore && e.Type == mvcc.Deleted:
		return Event{Type: watch.Deleted, Version: e.Current.Value}, true
	case matchedBefore:
		// The object still exists, but no longer matches. The event carries the
		// last state that matched, with the version of the change.
		last := e.Prev.Value.WithResourceVersion(strconv.FormatUint(e.Version(), 10))
		return Event{Type: watch.Deleted, Version: last}, true
	}
	return Event{}, false
}
