package finalizer

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
)

// This file reads the metadata.finalizers of objects, and decides from them
// which events matter. The finalizer may have been renamed, so an object can
// have it under its current name, Options.Name, or under one of Options.Former.
// An object is called living until it has a deletionTimestamp.

// ValidateName returns an error for a name that no server accepts, or that
// belongs to the garbage collector. Some built-in kinds also require a slash in
// the name, but that is left to the server to report.
func ValidateName(name string) error {
	if wrong := validation.IsQualifiedName(name); len(wrong) > 0 {
		return fmt.Errorf("the finalizer needs a name such as example.com/cleanup, not %q: %s",
			name, strings.Join(wrong, "; "))
	}
	if name == metav1.FinalizerOrphanDependents || name == metav1.FinalizerDeleteDependents {
		return fmt.Errorf("the finalizer %q belongs to the garbage collector: "+
			"take a name such as example.com/cleanup", name)
	}
	return nil
}

func finalizersOf(o *wire.Object) ([]string, error) {
	metadata, err := codec.As[metav1.PartialObjectMetadata](o)
	if err != nil {
		return nil, err
	}
	return metadata.Finalizers, nil
}

func (f *Finalizer) isOwnName(name string) bool {
	return name == f.options.Name || slices.Contains(f.options.Former, name)
}

// IsOn reports whether an object has the finalizer, under its name or a former
// one. An object whose metadata cannot be decoded counts as lacking it. The
// error is not lost, because source.patch meets it again when it adds the
// finalizer.
func (f *Finalizer) IsOn(o *wire.Object) bool {
	names, _ := finalizersOf(o)
	return slices.ContainsFunc(names, f.isOwnName)
}

// Holds reports whether an object is terminating with the finalizer. Only such an
// object gets a cleanup. o may be nil.
func (f *Finalizer) Holds(o *wire.Object) bool { return o != nil && o.Deleting() && f.IsOn(o) }

// IsCurrent reports whether an object has the finalizer under its name, and
// under no former one.
func (f *Finalizer) IsCurrent(o *wire.Object) bool {
	names, _ := finalizersOf(o) // see IsOn for the error
	own := slices.DeleteFunc(names, func(name string) bool { return !f.isOwnName(name) })
	return slices.Equal(own, []string{f.options.Name})
}

// withoutOwnNames removes the current and the former names from a list of
// finalizers, in place.
func (f *Finalizer) withoutOwnNames(names []string) []string {
	return slices.DeleteFunc(names, f.isOwnName)
}

// withCurrentName is like withoutOwnNames, but then appends the current name.
func (f *Finalizer) withCurrentName(names []string) []string {
	return append(f.withoutOwnNames(names), f.options.Name)
}

// Needs reports whether the Finalizer needs a reconcile after an event of a
// reconciled object, even if the user's filter rejects that event.
func (f *Finalizer) Needs(e informer.Event) bool {
	switch {
	case e.Old == nil, e.New == nil:
		// The object was added or removed.
		return true
	case e.New.Deleting():
		// Only the start of the deletion and a change of our finalizer matter.
		return !e.Old.Deleting() || f.IsOn(e.Old) != f.IsOn(e.New)
	}

	// The old state counts too: the event of the patch that adds the finalizer is
	// what triggers the first call of Options.Reconcile.
	return f.needsPatch(e.Old) || f.needsPatch(e.New)
}

// needsPatch reports whether a living object has yet to get the finalizer under
// its current name. It returns true if Options.Needed fails, so that a
// reconcile runs and reports the error.
func (f *Finalizer) needsPatch(o *wire.Object) bool {
	if f.IsCurrent(o) {
		return false
	}
	isNeeded, err := f.belongsOn(o)
	return isNeeded || err != nil
}

// belongsOn reports whether a living object should have the finalizer. An
// object that has it under any name keeps it, whatever Options.Needed says.
func (f *Finalizer) belongsOn(o *wire.Object) (bool, error) {
	if f.options.Needed == nil || f.IsOn(o) {
		return true, nil
	}
	return f.options.Needed(o)
}

// IsProgress reports whether an event of a reconciled object moves its key on
// to different work, as when the finalizer has been added and Options.Reconcile
// is next. The backoff of earlier failures must not delay that work. A patch
// that has had no effect is not progress.
func (f *Finalizer) IsProgress(e informer.Event) bool {
	isLivingUpdate := e.Old != nil && e.New != nil && !e.New.Deleting()
	if isLivingUpdate {
		return f.needsPatch(e.Old) != f.needsPatch(e.New)
	}
	return f.Needs(e)
}
