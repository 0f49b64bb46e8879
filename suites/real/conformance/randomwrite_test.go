package conformance

import (
	"encoding/json"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
)

// object is a JSON object.
type object = map[string]any

// The media types of patches.
const (
	applyPatch     = "application/apply-patch+yaml"
	jsonPatch      = "application/json-patch+json"
	mergePatch     = "application/merge-patch+json"
	strategicPatch = "application/strategic-merge-patch+json"
)

// objectNames are the names of the objects of each resource.
var objectNames = []string{"a", "b"}

// resource describes the objects that random writes send. Its version is v1.
type resource struct {
	group, plural, kind string
	subresources        []string
	fields              []randomField
}

// randomField is a field with its possible values.
type randomField struct {
	path   string   // with slashes
	chance float64  // that an object has the field; a field with the chance 1 is never removed
	values []string // in JSON
}

func field(path string, chance float64, values ...string) randomField {
	return randomField{path: path, chance: chance, values: values}
}

const (
	firstOwner  = `{"apiVersion":"v1","kind":"Secret","name":"first","uid":"1"}`
	secondOwner = `{"apiVersion":"v1","kind":"Secret","name":"second","uid":"2"}`
	conditionA  = `{"type":"A","status":"True"}`
	conditionB  = `{"type":"B","status":"False"}`
)

var metadataFields = []randomField{
	field("metadata/labels/a", 0.3, `"1"`, `"2"`),
	field("metadata/annotations/a", 0.2, `"1"`, `"2"`),
	field("metadata/finalizers", 0.25, `[]`, `["x.example/a"]`, `["x.example/a","x.example/b"]`),
	field("metadata/ownerReferences", 0.1, `[`+firstOwner+`]`,
		`[`+secondOwner+`]`, `[`+firstOwner+`,`+firstOwner+`]`),
	field("metadata/resourceVersion", 0.02, `"1"`),
	field("metadata/uid", 0.02, `"other"`),
	field("metadata/generation", 0.02, `7`),
}

var conditionsField = field("status/conditions", 0.3, `[`+conditionA+`]`,
	`[`+conditionB+`]`, `[`+conditionA+`,`+conditionB+`]`)

// builtinResources have only values that are valid in any combination, because
// harktest would accept invalid ones that the real server rejects.
var builtinResources = []resource{
	{plural: "configmaps", kind: "ConfigMap", fields: []randomField{
		field("data/a", 0.5, `"1"`, `"2"`),
		field("data/b", 0.3, `"1"`, `"2"`),
	}},
	{plural: "pods", kind: "Pod", subresources: []string{"status"}, fields: []randomField{
		field("spec/nodeName", 1, `"node"`),
		field("spec/containers", 1, `[{"name":"a","image":"a:1"}]`, `[{"name":"a","image":"a:2"}]`),
		field("status/message", 0.3, `"1"`, `"2"`),
		conditionsField,
	}},
	{
		group:        "apps",
		plural:       "deployments",
		kind:         "Deployment",
		subresources: []string{"status", "scale"},
		fields: []randomField{
			field("spec/selector", 1, `{"matchLabels":{"a":"b"}}`),
			field("spec/template/metadata/labels", 1, `{"a":"b"}`, `{"a":"b","c":"d"}`),
			field("spec/template/spec/containers", 1, `[{"name":"a","image":"a:1"}]`,
				`[{"name":"a","image":"a:2"},{"name":"b","image":"b"}]`),
			field("spec/replicas", 0.4, `0`, `1`, `2`),
			field("status/replicas", 0.4, `1`, `2`),
			conditionsField,
		},
	},
}

var scaleFields = []randomField{
	field("spec/replicas", 0.9, `0`, `1`, `2`, `3`, `-1`),
	field("metadata/resourceVersion", 0.05, `"1"`),
}

func (r resource) apiVersion() string {
	return strings.TrimPrefix(r.group+"/v1", "/")
}

func (r resource) path(namespace string) string {
	root := "/apis/"
	if r.group == "" {
		root = "/api/"
	}
	return root + r.apiVersion() + "/namespaces/" + namespace + "/" + r.plural
}

// write is a request that writes one object.
type write struct {
	step
	name string
	// changes is set for an update that reads the object first, and merges them
	// into it.
	changes object
}

// randomWrite returns a write of any verb.
func (r resource) randomWrite(random *rand.Rand, namespace string) write {
	w := write{name: pick(random, objectNames...)}
	verb := pick(random, "create", "update", "update", "replace", "delete", mergePatch,
		mergePatch, jsonPatch, strategicPatch, applyPatch, applyPatch, applyPatch)
	body := object{"apiVersion": r.apiVersion(), "kind": r.kind, "metadata": object{"name": w.name}}
	fields := slices.Concat(metadataFields, r.fields)

	path := r.path(namespace)
	if verb != "create" {
		path += "/" + w.name
	}
	if len(r.subresources) > 0 && verb != "create" && verb != "delete" && random.IntN(5) < 2 {
		subresource := pick(random, r.subresources...)
		path += "/" + subresource
		if subresource == "scale" {
			body["apiVersion"], body["kind"], fields = "autoscaling/v1", "Scale", scaleFields
		}
	}
	path += "?" + randomQuery(random, verb).Encode()

	switch verb {
	case "create":
		w.step = step{
			verb: "POST", target: path, body: encode(setFields(body, random, fields, false)),
		}
	case "update":
		w.changes = setFields(body, random, fields, false)
		w.step = step{verb: "PUT", target: path, body: encode(w.changes)}
	case "replace":
		w.step = step{verb: "PUT", target: path, body: encode(setFields(body, random, fields, false))}
	case "delete":
		w.step = step{verb: "DELETE", target: path}
	case jsonPatch:
		w.step = patchStep(path, verb, []object{randomOperation(random, fields)})
	case applyPatch:
		w.step = patchStep(path, verb, setFields(body, random, fields, false))
	default:
		w.step = patchStep(path, verb, setFields(object{}, random, fields, true))
	}
	return w
}

func randomQuery(random *rand.Rand, verb string) url.Values {
	query := url.Values{}
	if random.IntN(10) == 0 {
		query.Set("dryRun", "All")
	}

	switch verb {
	case "delete":
		// If a dry run removes the last finalizer, the real server returns an
		// empty object.
		policy := pick(random, "", "", "Background", "Background", "Foreground", "Orphan")
		if policy != "" && (policy != "Background" || !query.Has("dryRun")) {
			query.Set("propagationPolicy", policy)
		}
		query.Set("gracePeriodSeconds", pick(random, "0", "0", "20"))
	case applyPatch:
		query.Set("fieldManager", pick(random, "client", "first", "second"))
		query.Set("force", pick(random, "true", "false"))
	default:
		// An object has at most three such managers, one for each endpoint. A
		// server merges the oldest ones if there are more than ten, and that
		// depends on the clock.
		query.Set("fieldManager", "client")
	}
	return query
}

// setFields sets some of the fields in an object. With nulls it may also set
// optional fields to null.
func setFields(to object, random *rand.Rand, fields []randomField, nulls bool) object {
	for _, f := range fields {
		if random.Float64() >= f.chance {
			continue
		}

		value := decode(pick(random, f.values...))
		if nulls && f.chance < 1 && random.IntN(3) == 0 {
			value = nil
		}

		for _, name := range slices.Backward(strings.Split(f.path, "/")) {
			value = object{name: value}
		}
		merge(to, value.(object))
	}
	return to
}

func randomOperation(random *rand.Rand, fields []randomField) object {
	f := pick(random, fields...)
	if f.chance < 1 && random.IntN(3) == 0 {
		return object{"op": "remove", "path": "/" + f.path}
	}
	return object{
		"op": pick(random, "add", "add", "replace", "test"), "path": "/" + f.path,
		"value": decode(pick(random, f.values...)),
	}
}

func patchStep(target, mediaType string, patch any) step {
	return step{
		verb:    "PATCH",
		target:  target,
		headers: [][2]string{{"Content-Type", mediaType}},
		body:    encode(patch),
	}
}

// merge copies the leaves of from into to, and returns to.
func merge(to, from object) object {
	for name, value := range from {
		inner, isObject := value.(object)
		if existing, ok := to[name].(object); ok && isObject {
			merge(existing, inner)
		} else {
			to[name] = value
		}
	}
	return to
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func encode(value any) string {
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(data)
}

func decode(text string) (value any) {
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		panic(err)
	}
	return value
}
