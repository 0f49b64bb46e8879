package apply

import (
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// The server adds defaults to a configuration. Most of them have no owner, and so play
// no part in a comparison. But a manager owns an atomic value together with the defaults
// inside it. This file has those of the common kinds. They are part of a stable API, so
// they cannot change. A default that is missing here only costs a request.

const rbacGroup = "rbac.authorization.k8s.io"

// A defaulter completes the value of a field, or one item of it.
type defaulter func(value map[string]any)

// defaulters has the functions for each API version, by the name of a field.
var defaulters = map[schema.GroupVersion]map[string]defaulter{
	{Version: "v1"}:                             workloadDefaulters,
	{Group: "apps", Version: "v1"}:              workloadDefaulters,
	{Group: "batch", Version: "v1"}:             workloadDefaulters,
	{Group: "networking.k8s.io", Version: "v1"}: {"ports": defaultOf("protocol", "TCP")},
	{Group: rbacGroup, Version: "v1"}: {
		"roleRef":  defaultOf("apiGroup", rbacGroup),
		"subjects": defaultSubject,
	},
}

var workloadDefaulters = map[string]defaulter{
	"fieldRef":             defaultOf("apiVersion", "v1"),
	"serviceAccountToken":  defaultOf("expirationSeconds", int64(3600)),
	"volumeClaimTemplates": defaultClaimTemplate,
}

// defaultOf returns a defaulter that sets a field if it is missing or empty.
func defaultOf(name string, fallback any) defaulter {
	return func(value map[string]any) {
		if value[name] == nil || value[name] == "" {
			value[name] = fallback
		}
	}
}

func defaultSubject(subject map[string]any) {
	if subject["kind"] == "User" || subject["kind"] == "Group" {
		defaultOf("apiGroup", rbacGroup)(subject)
	}
}

func defaultClaimTemplate(claim map[string]any) {
	// The server sets these two, whatever they were, and protobuf leaves them out.
	delete(claim, "apiVersion")
	delete(claim, "kind")

	visitMaps(claim["spec"], defaultOf("volumeMode", "Filesystem"))
	visitMaps(claim["status"], defaultOf("phase", "Pending"))
}

// addDefaults completes the fields of an object, at any depth.
func addDefaults(fields map[string]any, byName map[string]defaulter) {
	for name, field := range fields {
		visitMaps(field, func(value map[string]any) {
			if complete := byName[name]; complete != nil {
				complete(value)
			}
			addDefaults(value, byName)
		})
	}
}
