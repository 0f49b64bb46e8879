package history

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/apiserver/object"
)

// fieldValues is the form in which objects are compared: it maps the path of each
// field to its sorted values. The items of a list are told apart by their name or
// type, and not by their order. Empty lists and maps count as absent. For example,
//
//	{"args": ["b", "a"], "env": [], "ports": [{"name": "web", "port": 80}]}
//
// becomes
//
//	args[]            "a", "b"
//	ports[web].name   "web"
//	ports[web].port   80
type fieldValues map[string][]string

func (f fieldValues) add(path string, values ...string) { f[path] = append(f[path], values...) }

func (f fieldValues) sort() {
	for _, values := range f {
		slices.Sort(values)
	}
}

// ForeignAnnotation is what another client adds to cause a conflict. It is not
// compared.
const ForeignAnnotation = "harktest.example.com/another-client"

// fieldsOf returns the merged fields of the objects in a group, which share a
// canonical name such as "pods/default/web-*". Each path thus has the values of
// all these objects. The result is cached, and must not be modified.
func (v *view) fieldsOf(g *group) fieldValues {
	if g.fields != nil {
		return g.fields
	}

	g.fields = fieldValues{}
	for _, version := range g.objects {
		for path, values := range v.fieldsOfObject(version) {
			g.fields.add(path, values...)
		}
	}
	g.fields.sort()
	return g.fields
}

// fieldsOfObject returns the fields of an object, or nil if version is nil. The
// result is cached, and must not be modified.
func (v *view) fieldsOfObject(version *object.Version) fieldValues {
	if version == nil || v.flattened[version] != nil {
		return v.flattened[version]
	}

	fields := v.flatten(contentOf(version), unchanged)
	fields.maskGeneration(version.Meta().GetGeneration())
	v.flattened[version] = fields
	return fields
}

// contentOf returns the parts of an object that are compared, as decoded JSON.
func contentOf(version *object.Version) map[string]any {
	var content map[string]any
	encoded, err := version.JSON(version.Kind())
	if err == nil {
		err = json.Unmarshal(encoded, &content)
	}
	if err != nil {
		// The server has checked that the object encodes.
		panic("history: a stored object does not encode: " + err.Error())
	}

	if secret, isSecret := version.Object().(*corev1.Secret); isSecret {
		data, _ := content["data"].(map[string]any)
		for name, value := range secret.Data {
			// Base64 would hide the times and names in a value.
			data[name] = string(value)
		}
	}

	// Drop what the group's name already says, and the server's bookkeeping.
	delete(content, "apiVersion")
	delete(content, "kind")
	if metadata, isMap := content["metadata"].(map[string]any); isMap {
		for _, field := range []string{
			"name", "managedFields", "uid", "creationTimestamp", "resourceVersion", "generation",
		} {
			delete(metadata, field)
		}
	}
	return content
}

// maskGeneration replaces the current generation by a placeholder in fields such
// as status.observedGeneration. A fault may change the number of generations, so
// all that counts is whether such a field is up to date.
func (f fieldValues) maskGeneration(generation int64) {
	current := []string{strconv.FormatInt(generation, 10)}
	for path, values := range f {
		isGeneration := strings.HasPrefix(path, "status.") && strings.HasSuffix(path, "Generation")
		if isGeneration && slices.Equal(values, current) {
			f[path] = []string{"the current generation"}
		}
	}
}

func unchanged(text string) string { return text }

// flatten returns the fields of decoded JSON. It masks times, UIDs and random
// names as v does, and passes each key of a map and each name of a list item
// through canonical, which may replace random parts.
func (v *view) flatten(root any, canonical func(key string) string) fieldValues {
	f := flattener{clean: v.clean, canonical: canonical, fields: fieldValues{}}
	f.walk("", root)
	f.fields.sort()
	return f.fields
}

// flattener holds the state of one call of flatten.
type flattener struct {
	clean     func(string) string // masks times, UIDs and the like in keys and values
	canonical func(key string) string

	fields fieldValues // the result
}

// walk adds the value at path, or all the fields below it.
func (f *flattener) walk(path string, value any) {
	switch value := value.(type) {
	case nil:
		// A null counts as absent.
	case map[string]any:
		for key, member := range value {
			if key != ForeignAnnotation {
				key = f.clean(key)
				name := f.canonical(key)
				f.walkEntry(strings.TrimPrefix(path+"."+name, "."), member, name != key)
			}
		}
	case []any:
		for _, item := range value {
			key := f.clean(nameOfItem(item))
			name := f.canonical(key)
			f.walkEntry(path+"["+name+"]", item, name != key)
		}
	case string:
		f.fields.add(path, strconv.Quote(f.clean(value)))
	case float64:
		// A number may be a Unix time.
		f.fields.add(path, f.clean(strconv.FormatFloat(value, 'f', -1, 64)))
	default:
		f.fields.add(path, fmt.Sprint(value))
	}
}

// walkEntry adds an entry of a map or list. Entries with random keys share one
// path, such as "buckets.app-*", and the number of values at that path tells how
// many there are. A map, a list or a null adds no value at its own path, so it
// gets a placeholder there in order to be counted.
func (f *flattener) walkEntry(path string, value any, hasRandomKey bool) {
	if hasRandomKey {
		switch value.(type) {
		case nil, map[string]any, []any:
			f.fields.add(path, "an entry")
		}
	}
	f.walk(path, value)
}

// nameOfItem returns the name or else the type of a list item, or "".
func nameOfItem(item any) string {
	members, _ := item.(map[string]any)
	name, _ := members["name"].(string)
	itemType, _ := members["type"].(string)
	return cmp.Or(name, itemType)
}
