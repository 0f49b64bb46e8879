package service

import (
	"errors"
	"strconv"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
)

// objectSelector selects the objects of a list or watch.
type objectSelector struct {
	namespace string
	name      string // from a field selector metadata.name=…, or ""
	labels    labels.Selector
	fields    fields.Selector
}

func (s *Service) newObjectSelector(t Target, o ListOptions) (objectSelector, error) {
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

	transformed, err := o.FieldSelector.Transform(func(name, value string) (string, string, error) {
		known, ok := object.FieldName(t.Kind, name)
		if !ok {
			return "", "", errors.New(object.UnknownFieldError(t.Kind, name))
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
	return (sel.labels.Empty() || sel.labels.Matches(r.Value.Labels())) &&
		(sel.fields.Empty() || sel.fields.Matches(r.Value.Fields()))
}

// eventFor returns the event that a watch with this selection sends for a
// change. An object that begins to match is ADDED. An object that no longer
// matches is DELETED.
func (sel *objectSelector) eventFor(e *mvcc.Event[*object.Version]) (Event, bool) {
	if sel.namespace != "" && e.Current.Key.Namespace != sel.namespace {
		return Event{}, false
	}

	before := e.Prev != nil && (sel.empty() || sel.matches(e.Prev))
	after := e.Type != mvcc.Deleted && (sel.empty() || sel.matches(e.Current))
	switch {
	case before && after:
		return Event{watch.Modified, e.Current.Value}, true
	case after:
		return Event{watch.Added, e.Current.Value}, true
	case before && e.Type == mvcc.Deleted:
		return Event{watch.Deleted, e.Current.Value}, true
	case before:
		// The object still exists, but has left the selection. The event has the
		// last state that matched, with the version of the change.
		version := strconv.FormatUint(e.Version(), 10)
		return Event{watch.Deleted, e.Prev.Value.WithResourceVersion(version)}, true
	}
	return Event{}, false
}
