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

// resource describes the objects that random writes send.
type resource struct {
	group, plural, kind string
	versions            []string
	subresources        []string
	fields              []randomField
	noScaleApply        bool
	unusedVersion       map[string]string // by the name of an object: the version in which it is never written
}

// randomField is a field with its possible values.
type randomField struct {
	path     string   // with slashes
	chance   float64  // that an object has the field; a field with the chance 1 is never removed
	values   []string // in JSON
	versions []string // that have the field; nil for all
}

func field(path string, chance float64, values ...string) randomField {
	return randomField{path: path, chance: chance, values: values}
}

func (f randomField) in(versions ...string) randomField {
	f.versions = versions
	return f
}

const (
	firstOwner  = `{"apiVersion":"v1","kind":"Secret","name":"first","uid":"1"}`
	secondOwner = `{"apiVersion":"v1","kind":"Secret","name":"second","uid":"2"}`
	conditionA  = `{"type":"A","status":"True"}`
	conditionB  = `{"type":"B","status":"False"}`
)

var metadataFields = []randomField{
	field("metadata/labels/a", 0.3, `"1"`, `"2"`),
	field("metadata/labels/"+hookLabel, 0.2, `"none"`, `"none"`, `"spec"`, `"status"`, `"owners"`, `"deny"`),
	field("metadata/annotations/a", 0.2, `"1"`, `"2"`),
	field("metadata/finalizers", 0.25, `[]`, `["x.example/a"]`, `["x.example/a","x.example/b"]`),
	field("metadata/ownerReferences", 0.1, `[`+firstOwner+`]`, `[`+secondOwner+`]`, `[`+firstOwner+`,`+firstOwner+`]`),
	field("metadata/resourceVersion", 0.02, `"1"`),
	field("metadata/uid", 0.02, `"other"`),
	field("metadata/generation", 0.02, `7`),
}

var conditionsField = field("status/conditions", 0.3, `[`+conditionA+`]`, `[`+conditionB+`]`, `[`+conditionA+`,`+conditionB+`]`)

// builtinResources have only valid values, in any combination: harktest accepts invalid ones.
var builtinResources = []resource{
	{plural: "configmaps", kind: "ConfigMap", versions: []string{"v1"}, fields: []randomField{
		field("data/a", 0.5, `"1"`, `"2"`),
		field("data/b", 0.3, `"1"`, `"2"`),
	}},
	{plural: "pods", kind: "Pod", versions: []string{"v1"}, subresources: []string{"status"}, fields: []randomField{
		field("spec/nodeName", 1, `"node"`),
		field("spec/containers", 1, `[{"name":"a","image":"a:1"}]`, `[{"name":"a","image":"a:2"}]`),
		field("status/message", 0.3, `"1"`, `"2"`),
		conditionsField,
	}},
	// Without the status: there the real server creates a missing service, and harktest does not.
	{plural: "services", kind: "Service", versions: []string{"v1"}, fields: []randomField{
		field("spec/ports", 1, `[{"name":"a","port":1}]`, `[{"name":"a","port":1,"targetPort":3},{"name":"b","port":2}]`),
		field("spec/selector", 0.4, `{"a":"1"}`, `{"b":"1"}`),
	}},
	{group: "apps", plural: "deployments", kind: "Deployment", versions: []string{"v1"}, subresources: []string{"status", "scale"}, fields: []randomField{
		field("spec/selector", 1, `{"matchLabels":{"a":"b"}}`),
		field("spec/template/metadata/labels", 1, `{"a":"b"}`, `{"a":"b","c":"d"}`),
		field("spec/template/spec/containers", 1, `[{"name":"a","image":"a:1"}]`, `[{"name":"a","image":"a:2"},{"name":"b","image":"b"}]`),
		field("spec/replicas", 0.4, `0`, `1`, `2`),
		field("status/replicas", 0.4, `1`, `2`),
		conditionsField,
	}},
	{group: "autoscaling", plural: "horizontalpodautoscalers", kind: "HorizontalPodAutoscaler", versions: []string{"v1", "v2"}, subresources: []string{"status"}, fields: []randomField{
		field("spec/scaleTargetRef", 1, `{"apiVersion":"apps/v1","kind":"Deployment","name":"a"}`),
		field("spec/maxReplicas", 1, `3`, `4`),
		field("spec/minReplicas", 0.4, `1`, `2`),
		field("spec/targetCPUUtilizationPercentage", 0.3, `50`, `60`).in("v1"),
		field("status/currentReplicas", 0.4, `1`, `2`),
	}},
}

var scaleFields = []randomField{
	field("spec/replicas", 0.9, `0`, `1`, `2`, `3`, `-1`),
	field("metadata/resourceVersion", 0.05, `"1"`),
}

func (r resource) apiVersion(version string) string {
	return strings.TrimPrefix(r.group+"/"+version, "/")
}

func (r resource) path(version, namespace string) string {
	root := "/apis/"
	if r.group == "" {
		root = "/api/"
	}
	return root + r.apiVersion(version) + "/namespaces/" + namespace + "/" + r.plural
}

func (r resource) versionsToWrite(name string) []string {
	return slices.DeleteFunc(slices.Clone(r.versions), func(version string) bool { return version == r.unusedVersion[name] })
}

// write is a request that writes one object.
type write struct {
	step
	name string
	// changes is set for an update that reads the object first, and merges them into it.
	changes object
}

// randomWrite returns a write of any verb.
func (r resource) randomWrite(random *rand.Rand, namespace string) write {
	w := write{name: pick(random, objectNames...)}
	version := pick(random, r.versionsToWrite(w.name)...)
	verb := pick(random, "create", "update", "update", "replace", "delete", mergePatch, mergePatch, jsonPatch, strategicPatch, applyPatch, applyPatch, applyPatch)
	body := object{"apiVersion": r.apiVersion(version), "kind": r.kind, "metadata": object{"name": w.name}}
	fields := slices.DeleteFunc(slices.Concat(metadataFields, r.fields), func(f randomField) bool {
		return f.versions != nil && !slices.Contains(f.versions, version)
	})
	path := r.path(version, namespace)
	if verb != "create" {
		path += "/" + w.name
	}
	if len(r.subresources) > 0 && verb != "create" && verb != "delete" && random.IntN(5) < 2 {
		subresource := pick(random, r.subresources...)
		path += "/" + subresource
		if subresource == "scale" && verb == applyPatch && r.noScaleApply {
			verb = mergePatch
		}
		if subresource == "scale" {
			body["apiVersion"], body["kind"], fields = "autoscaling/v1", "Scale", scaleFields
		}
	}
	path += "?" + randomQuery(random, verb, version).Encode()
	switch verb {
	case "create":
		w.step = step{verb: "POST", target: path, body: encode(setFields(body, random, fields, false))}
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

func randomQuery(random *rand.Rand, verb, version string) url.Values {
	query := url.Values{}
	if random.IntN(10) == 0 {
		query.Set("dryRun", "All")
	}
	switch verb {
	case "delete":
		// If a dry run removes the last finalizer, the real server returns an empty object.
		policy := pick(random, "", "", "Background", "Background", "Foreground", "Orphan")
		if policy != "" && (policy != "Background" || !query.Has("dryRun")) {
			query.Set("propagationPolicy", policy)
		}
		query.Set("gracePeriodSeconds", pick(random, "0", "0", "20"))
	case applyPatch:
		query.Set("fieldManager", pick(random, "v1-client", "first", "second"))
		query.Set("force", pick(random, "true", "false"))
	default:
		// An object has at most six such managers: two versions of three endpoints. A server
		// merges the oldest ones if there are more than ten, and that depends on the clock.
		query.Set("fieldManager", version+"-client")
	}
	return query
}

// setFields sets some of the fields in an object. With nulls it may also set optional fields to null.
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
	return object{"op": pick(random, "add", "add", "replace", "test"), "path": "/" + f.path, "value": decode(pick(random, f.values...))}
}

func patchStep(target, mediaType string, patch any) step {
	return step{verb: "PATCH", target: target, headers: [][2]string{{"Content-Type", mediaType}}, body: encode(patch)}
}

// applyStep returns a forced apply.
func applyStep(target string, o object) step {
	separator := "?"
	if strings.Contains(target, "?") {
		separator = "&"
	}
	return patchStep(target+separator+"fieldManager=setup&force=true", applyPatch, o)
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
