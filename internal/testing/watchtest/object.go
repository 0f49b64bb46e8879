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

// Object returns an object in the namespace "ns" from "name@version" or
// "name/UID@version". labels are names and values in turn.
func Object(text string, labels ...string) *wire.Object {
	name, version, _ := strings.Cut(text, "@")
	name, uid, ok := strings.Cut(name, "/")
	if !ok {
		uid = "uid-" + name
	}

	var more strings.Builder
	for i := 0; i+1 < len(labels); i += 2 {
		fmt.Fprintf(&more, ",%q:%q", labels[i], labels[i+1])
	}

	object, err := wire.NewObject(wire.JSON, fmt.Appendf(nil,
		`{"metadata":{"namespace":"ns","name":%q,"uid":%q,"resourceVersion":%q,`+
			`"labels":{"name":%q%s}}}`,
		name, uid, version, name, more.String()))
	if err != nil {
		panic(err)
	}
	return object
}

// Key returns the key of an object.
func Key(name string) watch.Key { return watch.Key{Namespace: "ns", Name: name} }

// Text returns the notation of an object, without the default UID, or "-" for nil.
func Text(o *wire.Object) string {
	if o == nil {
		return "-"
	}

	name := o.Key().Name
	if o.UID() == "uid-"+name {
		return name + "@" + o.ResourceVersion()
	}
	return name + "/" + o.UID() + "@" + o.ResourceVersion()
}
