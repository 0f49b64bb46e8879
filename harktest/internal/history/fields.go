package history

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest/internal/object"
)

// ForeignAnnotation is what another client adds to cause a conflict. It is not
// compared.
const ForeignAnnotation = "harktest.example.com/another-client"

// fieldsOf returns the fields of a group's objects.
func (v *view) fieldsOf(g *group) map[string][]string {
	if g.fields != nil {
		return g.fields
	}

	g.fields = map[string][]string{}
	for _, version := range g.objects {
		for path, values := range v.fieldsOfObject(version) {
			g.fields[path] = append(g.fields[path], values...)
		}
	}
	for _, values := range g.fields {
		slices.Sort(values)
	}
	return g.fields
}

// fieldsOfObject returns the fields of an object, which may be nil.
func (v *view) fieldsOfObject(version *object.Version) map[string][]string {
	if version == nil || v.flattened[version] != nil {
		return v.flattened[version]
	}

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
	fields := v.flatten(content, func(key string) (string, bool) { return key, false })

	// A fault may change the number of generations. So for a field such as
	// observedGeneration, it only counts whether it is up to date.
	generation := []string{strconv.FormatInt(version.Meta().GetGeneration(), 10)}
	for path, values := range fields {
		isGeneration := strings.HasPrefix(path, "status.") && strings.HasSuffix(path, "Generation")
		if isGeneration && slices.Equal(values, generation) {
			fields[path] = []string{"the current generation"}
		}
	}

	v.flattened[version] = fields
	return fields
}

// flatten returns the sorted values of each path in decoded JSON. The items of a
// list are told apart by their name or type, and not by their order. Empty lists
// and maps count as absent. For example,
//
//	{"args": ["b", "a"], "env": [], "ports": [{"name": "web", "port": 80}]}
//
// becomes
//
//	args[]            "a", "b"
//	ports[web].name   "web"
//	ports[web].port   80
//
// Keys and the names of items go through canonical. Several random ones share a
// path, so each of them gets a value there, by which they are counted.
func (v *view) flatten(
	root any, canonical func(key string) (name string, isRandom bool),
) map[string][]string {
	fields := map[string][]string{}
	var walk func(path string, value any, isCounted bool)
	walk = func(path string, value any, isCounted bool) {
		switch value.(type) {
		case nil, map[string]any, []any:
			if isCounted {
				fields[path] = append(fields[path], "an entry")
			}
		}

		switch value := value.(type) {
		case nil:
		case map[string]any:
			for name, member := range value {
				if name != ForeignAnnotation {
					name, isRandom := canonical(v.clean(name))
					walk(strings.TrimPrefix(path+"."+name, "."), member, isRandom)
				}
			}
		case []any:
			for _, item := range value {
				members, _ := item.(map[string]any)
				name, _ := members["name"].(string)
				itemType, _ := members["type"].(string)
				name, isRandom := canonical(v.clean(cmp.Or(name, itemType)))
				walk(path+"["+name+"]", item, isRandom)
			}
		case string:
			fields[path] = append(fields[path], strconv.Quote(v.clean(value)))
		case float64:
			fields[path] = append(fields[path], v.clean(strconv.FormatFloat(value, 'f', -1, 64)))
		default:
			fields[path] = append(fields[path], fmt.Sprint(value))
		}
	}

	walk("", root, false /* isCounted */)
	for _, values := range fields {
		slices.Sort(values)
	}
	return fields
}
