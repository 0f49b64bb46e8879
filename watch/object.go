package watch

import (
	"github.com/gocampus/hark/internal/encoding/wire"
)

// Object is one version of an object, as the server sent it. kube.As decodes
// it. An Object is immutable and safe for concurrent use. The strings that its
// methods return may keep its bytes in memory: use strings.Clone for a string
// that outlives it.
type Object wire.Object

// Key returns the object's namespace and name.
func (o *Object) Key() Key { return (*wire.Object)(o).Key() }

// UID returns metadata.uid. An object that is deleted and created again under
// the same name has another UID.
func (o *Object) UID() string { return (*wire.Object)(o).UID() }

// ResourceVersion returns metadata.resourceVersion.
func (o *Object) ResourceVersion() string { return (*wire.Object)(o).ResourceVersion() }

// Deleting reports whether metadata.deletionTimestamp is set.
func (o *Object) Deleting() bool { return (*wire.Object)(o).Deleting() }

// Label returns the value of a label, and whether the object has it.
func (o *Object) Label(name string) (string, bool) { return (*wire.Object)(o).Label(name) }

// Annotation returns the value of an annotation, and whether the object has it.
func (o *Object) Annotation(name string) (string, bool) { return (*wire.Object)(o).Annotation(name) }

// OwnerUID returns the UID of the controlling owner, or "" if the object has none.
func (o *Object) OwnerUID() string { return (*wire.Object)(o).Owner().UID }

// String returns the object's key and version: "default/web@1234".
func (o *Object) String() string { return (*wire.Object)(o).String() }

// Equal reports whether both objects have the same content.
func (o *Object) Equal(other *Object) bool { return (*wire.Object)(o).Equal((*wire.Object)(other)) }
