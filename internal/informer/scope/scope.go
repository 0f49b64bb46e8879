// Package scope keeps an informer.Scope equal to a rule: the namespaces with some labels, those that the program has
// set, those of the shards that the process holds, or a combination.
package scope

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/kube"
)

// Shards divides the namespaces among processes.
type Shards interface {
	// ShardOf returns the shard of a namespace.
	ShardOf(namespace string) int
	// Held returns the shards of this process, and a channel that is closed when they may have changed.
	Held() (shards []int, changed <-chan struct{})
}

// Options of a Follower. At least one is set, and at most one of Selected and Set.
type Options struct {
	// Selected is an informer of Namespaces: see NamespaceKind. The caller runs it.
	Selected *informer.Informer
	// Selector is the label selector of Selected, for the status.
	Selector string
	// Set has namespaces as its parts.
	Set *informer.Scope
	// Shards limits the namespaces to those of the held shards.
	Shards Shards
}

func (o Options) describe() string {
	text := "namespaces"
	if o.Selected != nil {
		text += " with " + o.Selector
	}
	if o.Set != nil {
		text += " set by the program"
	}
	if o.Shards != nil {
		text += " in own shards"
	}
	return text
}

// NamespaceKind is the kind of Options.Selected. Every server has it.
var NamespaceKind = kube.Kind{
	GVK:      schema.GroupVersionKind{Version: "v1", Kind: "Namespace"},
	GVR:      schema.GroupVersionResource{Version: "v1", Resource: "namespaces"},
	Singular: "namespace", Protobuf: true, Watchable: true,
}

// NamespaceOptions returns the options of Options.Selected for a label selector.
func NamespaceOptions(selector string) kube.SourceOptions {
	return kube.SourceOptions{LabelSelector: selector, MetadataOnly: true, DropManagedFields: true}
}

// Follower sets the parts of a scope.
type Follower struct {
	Scope   *informer.Scope
	options Options
	held    atomic.Pointer[[]int] // the shards of the process; nil before they are known
}

// New returns a follower. Its scope is not known before Run.
func New(o Options) *Follower {
	f := &Follower{options: o}
	options := informer.ScopeOptions{Name: o.describe()}
	if o.Shards != nil {
		options.IsElsewhere = f.isInOtherShard
	}
	if o.Selected == nil && o.Set == nil {
		options.PartOf = func(namespace string) string { return strconv.Itoa(o.Shards.ShardOf(namespace)) }
	}
	f.Scope = informer.NewScope(options)
	return f
}

func (f *Follower) isInOtherShard(namespace string) bool {
	held := f.held.Load()
	return held != nil && !slices.Contains(*held, f.options.Shards.ShardOf(namespace))
}

// Run follows the rule until ctx ends, or Options.Selected stops.
func (f *Follower) Run(ctx context.Context) {
	o := f.options
	namesChanged := make(chan struct{}, 1)
	if o.Set != nil {
		defer o.Set.Notify(namesChanged)()
	}
	if o.Selected != nil {
		stop, err := notifyOfChanges(o.Selected, namesChanged)
		if err != nil {
			return
		}
		defer stop()
		if o.Selected.WaitSync(ctx) != nil {
			return
		}
	}
	var heldBefore []int
	for {
		var held []int
		var shardsChanged <-chan struct{}
		if o.Shards != nil {
			held, shardsChanged = o.Shards.Held()
			f.held.Store(&held)
		}
		isNew := func(shard int) bool { return !slices.Contains(heldBefore, shard) }
		if slices.ContainsFunc(held, isNew) { // its term begins with a list
			f.Scope.SetBeforeRefresh(f.parts(held))
		} else {
			f.Scope.Set(f.parts(held))
		}
		heldBefore = held
		select {
		case <-namesChanged:
		case <-shardsChanged:
		case <-ctx.Done():
			return
		}
	}
}

// parts returns the parts that the rule gives now.
func (f *Follower) parts(held []int) (parts []string) {
	o := f.options
	switch {
	case o.Selected != nil:
		for namespace := range o.Selected.Store().All() {
			parts = append(parts, namespace.Key().Clone().Name)
		}
	case o.Set != nil:
		parts = slices.Collect(maps.Keys(o.Set.Parts()))
	default:
		for _, shard := range held {
			parts = append(parts, strconv.Itoa(shard))
		}
		return parts
	}
	if o.Shards == nil {
		return parts
	}
	return slices.DeleteFunc(parts, func(namespace string) bool { return !slices.Contains(held, o.Shards.ShardOf(namespace)) })
}

// notifyOfChanges signals each change of an informer's store, until stop is called.
func notifyOfChanges(i *informer.Informer, changed chan<- struct{}) (stop func(), err error) {
	signal := func() { chans.TrySignal(changed) }
	handler, err := i.Handle(func(informer.Event) { signal() }, informer.HandlerOptions{Name: "scope", OnMissedChanges: signal})
	if err != nil {
		return nil, err
	}
	return func() {
		handler.Close()
		<-handler.Done()
	}, nil
}
