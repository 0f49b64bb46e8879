package engine

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Relation says which objects of a second kind belong to a primary object.
type Relation string

// The relations.
const (
	Owned     Relation = "owned"     // those that it controls
	Namespace Relation = "namespace" // those of its namespace; for a Namespace, those in it

	// Referenced is like Namespace, but has only the objects whose name occurs
	// as a string in the primary object.
	//
	// Each update must pass Options.On and Options.When as a creation would. A
	// related change cannot find a reference that has not reached the cache
	// yet, so the run for the update that adds the reference must make up for
	// it.
	Referenced Relation = "referenced"

	All Relation = "all"
)

// IsByNamespace reports whether the relation joins objects of one namespace,
// whoever owns them.
func (r Relation) IsByNamespace() bool { return r == Namespace || r == Referenced }

// primaryValue and relatedValue are equal for objects that belong together.
func (r Relation) primaryValue(o *wire.Object) string {
	switch r {
	case Owned:
		return o.UID()
	case Namespace, Referenced:
		return cmp.Or(o.Key().Namespace, o.Key().Name)
	}
	return string(All)
}

func (r Relation) relatedValue(o *wire.Object) string {
	if r == Owned {
		return o.Owner().UID
	}
	return r.primaryValue(o)
}

// namespaceOf returns the namespace of the objects that belong to a primary
// object, or "" if any can have them.
func (r Relation) namespaceOf(primary *wire.Object) string {
	switch r {
	case Owned:
		return primary.Key().Namespace
	case Namespace, Referenced:
		return r.primaryValue(primary)
	}
	return ""
}

// allows reports whether two objects may belong together. It rejects an owner
// in another namespace, as the garbage collector does.
func (r Relation) allows(primary, related *wire.Object) bool {
	return r != Owned || primary.Key().Namespace == "" ||
		primary.Key().Namespace == related.Key().Namespace
}

// namesIn returns a test for the names of the related objects that a primary
// object can have. All names pass for an object that cannot be decoded, because
// its run reports that.
func (r Relation) namesIn(kind kube.Kind, primary *wire.Object) func(name string) bool {
	everyName := func(string) bool { return true }
	if r != Referenced {
		return everyName
	}

	object, err := follow.Decode(kind, primary)
	if err != nil {
		return everyName
	}

	unstructured.RemoveNestedField(object, "metadata", "managedFields")
	found := map[string]bool{}
	collectStrings(object, found)
	return func(name string) bool { return found[name] }
}

// collectStrings adds the strings in a JSON value to a set, without the names
// of fields.
func collectStrings(value any, set map[string]bool) {
	switch value := value.(type) {
	case string:
		set[value] = true
	case []any:
		for _, item := range value {
			collectStrings(item, set)
		}
	case map[string]any:
		for _, field := range value {
			collectStrings(field, set)
		}
	}
}

func (r Relation) addIndex(i *informer.Informer, value func(*wire.Object) string) error {
	return i.AddIndex(string(r), func(dst []string, o *wire.Object) ([]string, error) {
		return append(dst, value(o)), nil
	})
}

// AddRelated adds an informer for one of Options.Relations. Call it before Sync.
func (e *Engine) AddRelated(r Relation, selection *listwatch.Source, i *informer.Informer) error {
	return e.addRelated(r, &source{selection: selection, informer: i, groupOf: r.relatedValue})
}

// AddOptional is like AddRelated for an informer with
// informer.Options.Optional. The program gets its objects under a name.
func (e *Engine) AddOptional(
	r Relation, name string, selection *listwatch.Source, i *informer.Informer,
) error {
	return e.addRelated(r, &source{
		selection: selection,
		informer:  i,
		groupOf:   r.relatedValue,
		optional:  name,
	})
}

func (e *Engine) addRelated(r Relation, s *source) error {
	if err := r.addIndex(s.informer, r.relatedValue); err != nil {
		return err
	}

	e.core.AddSource(&controller.Source{Informer: s.informer, Selection: s.selection})
	e.requireNamespaces(s.informer)

	e.adding.Lock()
	defer e.adding.Unlock()

	e.related[r] = append(e.related[r], s)

	// Sources are added in any order, but the program gets their objects in a
	// fixed one.
	slices.SortFunc(e.related[r], func(a, b *source) int {
		x, y := a.selection.Options(), b.selection.Options()
		return cmp.Or(cmp.Compare(a.selection.Kind().String(), b.selection.Kind().String()),
			cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.FieldSelector, y.FieldSelector))
	})
	return nil
}

// followRelated waits for the related sources, and passes their changes to the
// mailboxes from then on.
func (e *Engine) followRelated(ctx context.Context) error {
	for r, sources := range e.related {
		for _, s := range sources {
			if err := s.informer.WaitSync(ctx); err != nil {
				return err
			}

			onMissedChanges := func() {
				e.postRelated(e.core.ObjectKeys(),
					controller.CauseWithoutObject(telemetry.ReasonRequeueAll))
			}
			handle := func(event informer.Event) {
				switch event.Cause {
				case watch.CauseInitial:
					// Either no work has begun yet, or an optional kind has appeared and
					// onMissedChanges follows.
				case watch.CauseScope:
					// The object was neither created nor deleted, so the cause does not
					// name it.
					cause := controller.CauseWithoutObject(telemetry.ReasonScope)
					cause.Received = event.Received
					e.postRelated(e.keysRelatedTo(r, event), cause)
				default:
					cause := telemetry.CauseOf(new(s.selection.Kind()), event)
					e.core.ReportChange(cause)
					e.postRelated(e.keysRelatedTo(r, event), cause)
				}
			}

			options := informer.HandlerOptions{Name: e.options.Name, OnMissedChanges: onMissedChanges}
			if _, err := s.informer.Handle(handle, options); err != nil {
				return err
			}
		}
	}
	return nil
}

// keysRelatedTo returns the keys of the primary objects that either state of an
// event belongs to.
func (e *Engine) keysRelatedTo(r Relation, event informer.Event) []controller.Key {
	var keys []controller.Key
	states := []*wire.Object{event.Old, event.New}
	if r == Referenced {
		// Both states have the same name, and looking at each would decode the
		// primary objects twice.
		states = []*wire.Object{cmp.Or(event.New, event.Old)}
	}

	for _, related := range states {
		if related == nil {
			continue
		}
		for _, p := range e.primarySources() {
			resource := p.selection.Kind().String()
			for o := range p.informer.Store().Indexed(string(r), r.relatedValue(related)) {
				// An object is not related to itself: its primary source has an
				// event for the change too.
				if !r.allows(o, related) || o.UID() == related.UID() {
					continue
				}
				if r == Referenced && !mayContain(o, event.Key.Name) {
					continue
				}
				if hasName := r.namesIn(p.selection.Kind(), o); hasName(event.Key.Name) {
					keys = append(keys, controller.Key{Resource: resource, Key: o.Key()})
				}
			}
		}
	}

	slices.SortFunc(keys, resourcekey.Compare)
	return slices.Compact(keys)
}

// plainName matches the names that JSON and protobuf both write as they are.
var plainName = regexp.MustCompile(`^[\w.:-]+$`)

// mayContain reports whether an object may have a name as a value. It is far
// quicker than decoding the object.
func mayContain(o *wire.Object, name string) bool {
	return !plainName.MatchString(name) ||
		bytes.Contains(o.AppendBytes(nil), []byte(name))
}

// postRelated adds a cause for those keys whose objects exist, and would pass
// the filters at a start.
func (e *Engine) postRelated(keys []controller.Key, cause telemetry.Cause) {
	if len(keys) == 0 || e.options.Once {
		return
	}

	author := e.manager.authorOf(&cause)
	batch := controller.BatchOf(cause, len(keys))
	for _, k := range keys {
		kind, object := e.presentObject(k)
		if object == nil || !e.causesRun(kind, controller.InitialEvent(object)) {
			continue
		}

		// Options.When has run without the lock, so the object may be gone by now.
		e.mu.Lock()
		box := e.mailboxes.At(k)
		exists := box != nil && box.present.is(object)
		if !exists || !e.worksOn(k) || !box.mayHaveMissed(&cause) {
			e.mu.Unlock()
			continue
		}

		e.post(k, box, cause, author, batch)
		queueAuthor := box.queueAuthor(&cause, author)
		e.mu.Unlock()

		e.core.DetectFight(k, cause, queueAuthor)
	}
}

// mayHaveMissed reports whether a related change needs a run. The objects of a
// namespace that enters need none if the key's last run has begun later, or its
// first run is still to come.
func (b *mailbox) mayHaveMissed(cause *telemetry.Cause) bool {
	if cause.Reason != telemetry.ReasonScope {
		return true
	}
	return !b.lastRun.started.IsZero() && !b.lastRun.started.After(cause.Received)
}

// presentObject returns the object of a key as of its last event, or nil.
func (e *Engine) presentObject(k controller.Key) (*kube.Kind, *wire.Object) {
	e.mu.Lock()
	defer e.mu.Unlock()

	box := e.mailboxes.At(k)
	if box == nil {
		return nil, nil
	}
	return box.kind, box.object()
}

// addRelatedTo adds the related objects to a request. It fails if one cannot be
// decoded, because the program would take it as absent.
func (e *Engine) addRelatedTo(request *hook.Request, groups []relatedGroup) error {
	request.Related = map[string][]map[string]any{}
	request.Optional = map[string]map[string][]map[string]any{}

	for _, g := range groups {
		lists := request.Related
		name := string(g.relation)
		if g.optional != "" {
			if request.Optional[name] == nil {
				request.Optional[name] = map[string][]map[string]any{}
			}
			lists = request.Optional[name]
			name = g.optional
		}

		// The list is nil if any source has found the type to be missing.
		// Otherwise it is not nil, even if it is empty.
		list, exists := lists[name]
		isKnownMissing := exists && list == nil
		if g.isMissing || isKnownMissing {
			lists[name] = nil
			continue
		}

		if !exists {
			list = []map[string]any{}
		}
		for _, o := range g.objects {
			object, err := e.decode(g.kind, o)
			if err != nil {
				return fmt.Errorf("related %s %s: %w", g.kind, o.Key(), err)
			}
			list = append(list, object)
		}
		lists[name] = list
	}
	return nil
}

// decode returns an object as the program gets it.
func (e *Engine) decode(kind kube.Kind, o *wire.Object) (map[string]any, error) {
	object, err := follow.Decode(kind, o)
	if !e.options.ManagedFields {
		unstructured.RemoveNestedField(object, "metadata", "managedFields")
	}
	return object, err
}
