// Package watchtest provides fake sources of lists and watches for tests of the
// reflector and the informer. A [Source] follows a script, and a [Server]
// changes and fails at random. Tests write objects in the short notation
// "name@version".
package watchtest

import (
	"fmt"
	"strings"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Object returns the object for the notation "name@version" or
// "name/UID@version". The object is in the namespace "ns", and its UID defaults
// to "uid-NAME". It has the label name=NAME, and also the given labels, which
// are keys and values in turn.
func Object(text string, labels ...string) *wire.Object {
	name, version, _ := strings.Cut(text, "@")
	name, uid, hasUID := strings.Cut(name, "/")
	if !hasUID {
		uid = defaultUID(name)
	}

	var moreLabels strings.Builder
	for i := 0; i+1 < len(labels); i += 2 {
		fmt.Fprintf(&moreLabels, ",%q:%q", labels[i], labels[i+1])
	}

	object, err := wire.NewObject(wire.JSON, fmt.Appendf(nil,
		`{"metadata":{"namespace":"ns","name":%q,"uid":%q,"resourceVersion":%q,`+
			`"labels":{"name":%q%s}}}`,
		name, uid, version, name, moreLabels.String()))
	if err != nil {
		panic(err)
	}
	return object
}

func defaultUID(name string) string { return "uid-" + name }

// Key returns the key of the Object with this name.
func Key(name string) watch.Key { return watch.Key{Namespace: "ns", Name: name} }

// Text returns an object in the notation of Object, or "-" for nil. It omits the
// UID if that is the default.
func Text(o *wire.Object) string {
	if o == nil {
		return "-"
	}

	name := o.Key().Name
	if o.UID() == defaultUID(name) {
		return name + "@" + o.ResourceVersion()
	}
	return name + "/" + o.UID() + "@" + o.ResourceVersion()
}
