package conformance

// thingDefinition is the CustomResourceDefinition of a random sequence. Only v2 has a default colour.
type thingDefinition struct {
	group    string
	storage  string
	versions []string
	// converted is true if a webhook converts things. Then v1 calls spec.count "size", and only
	// v3 has spec.extra.
	converted bool
}

func (d thingDefinition) path() string {
	return "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/things." + d.group
}

// countField returns the name of spec.count in a version.
func (d thingDefinition) countField(version string) string {
	if d.converted && version == "v1" {
		return "size"
	}
	return "count"
}

// resource returns the fields of things. Some of their values are invalid.
func (d thingDefinition) resource() resource {
	r := resource{group: d.group, plural: "things", kind: "Thing", versions: d.versions, subresources: []string{"status", "scale"}, fields: []randomField{
		field("spec/replicas", 0.5, `0`, `1`, `1`, `2`, `2`, `3`, `-1`),
		field("spec/"+d.countField("v1"), 0.3, `1`, `2`, `3`, `4`, `9`).in("v1"),
		field("spec/count", 0.3, `1`, `2`, `3`, `4`, `9`).in("v2", "v3"),
		field("spec/colour", 0.2, `"red"`, `"green"`, `"blue"`, `"black"`),
		field("spec/tags", 0.2, `[]`, `["a"]`, `["b"]`, `["a","b"]`),
		field("spec/ports", 0.2, `[{"name":"a"}]`, `[{"name":"a","port":1}]`, `[{"name":"b","port":2}]`),
		field("spec/unknown", 0.03, `1`),
		field("metadata/unknown", 0.02, `1`),
		field("status/replicas", 0.3, `1`, `2`),
		field("status/phase", 0.2, `"Up"`, `"Up"`, `"Down"`, `"Down"`, `"Unknown"`),
		conditionsField,
	}}
	// If managers have used three versions, an apply visits them in a random order, and its result varies.
	r.unusedVersion = map[string]string{"a": "v3", "b": "v1"}
	r.noScaleApply = true // the real server often fails with 500, because it converts the Scale like a thing
	if d.converted {
		r.fields = append(r.fields, field("spec/extra", 0.2, `1`, `2`).in("v3"))
	}
	return r
}

// manifest returns the definition. The revision is the default of the field probe.revision.
func (d thingDefinition) manifest(revision int, hooks *webhooks) object {
	var versions []object
	for _, name := range d.versions {
		versions = append(versions, object{
			"name": name, "served": true, "storage": name == d.storage,
			"subresources": decode(`{"status":{},"scale":{"specReplicasPath":".spec.replicas","statusReplicasPath":".status.replicas"}}`),
			"schema":       object{"openAPIV3Schema": d.schema(name, revision)},
		})
	}
	spec := object{"group": d.group, "scope": "Namespaced", "names": object{"plural": "things", "kind": "Thing"}, "versions": versions}
	if d.converted {
		spec["conversion"] = object{
			"strategy": "Webhook", "webhook": object{"conversionReviewVersions": []string{"v1"}, "clientConfig": hooks.clientConfig("Conversion")},
		}
	}
	return object{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": object{"name": "things." + d.group}, "spec": spec}
}

func (d thingDefinition) schema(version string, revision int) object {
	integer, text := object{"type": "integer"}, object{"type": "string"}
	structure := func(properties object) object { return object{"type": "object", "properties": properties} }
	listMap := func(key string, properties object) object {
		items := merge(structure(properties), object{"required": []string{key}})
		return object{"type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": []string{key}, "items": items}
	}
	colour := object{"type": "string", "maxLength": 10, "x-kubernetes-validations": []object{{"rule": "self != 'black'"}}}
	spec := object{
		"replicas":            integer,
		d.countField(version): object{"type": "integer", "maximum": 5},
		"colour":              colour,
		"tags":                object{"type": "array", "x-kubernetes-list-type": "set", "items": text},
		"ports":               listMap("name", object{"name": text, "port": object{"type": "integer", "default": 80}}),
	}
	if version == "v2" {
		colour["default"] = "red"
	}
	if version == "v3" && d.converted {
		spec["extra"] = integer
	}
	return structure(object{
		"spec": structure(spec),
		"status": structure(object{
			"replicas":   integer,
			"phase":      object{"type": "string", "pattern": "^(Up|Down)$"},
			"conditions": listMap("type", object{"type": text, "status": text}),
		}),
		"probe": structure(object{"revision": object{"type": "integer", "default": revision}}),
	})
}
