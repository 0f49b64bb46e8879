package apply

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// This file lists all that Apply ever removes of other writers. Two fields contradict each
// other if the Kubernetes API refuses them together. A field that guards something, such as a
// limit or loadBalancerSourceRanges, does not belong here even then. A missing row only leaves
// the server's error to a person.
//
// TestContradictions in suites/real/conformance has a case for each row.

// A removalRule returns the names of the fields of a map that cannot stay. It may also return
// names that the configuration sets or that the map lacks, which are ignored.
type removalRule func(m mapStates) []string

// mapStates holds one map of the configuration, of the child, and of their merge.
type mapStates struct{ given, live, merged map[string]any }

// removalRules are those of one kind, by the name of the field that holds the map.
type removalRules map[string]removalRule

var podRules = removalRules{
	"containers":      withoutHandler("livenessProbe", "readinessProbe", "startupProbe"),
	"initContainers":  withoutHandler("livenessProbe", "readinessProbe", "startupProbe"),
	"lifecycle":       withoutHandler("postStart", "preStop"),
	"livenessProbe":   oneHandler,
	"readinessProbe":  oneHandler,
	"startupProbe":    oneHandler,
	"postStart":       oneHandler,
	"preStop":         oneHandler,
	"env":             oneOf("value", "valueFrom"),
	"valueFrom":       oneSource,
	"volumes":         oneSource,
	"volumeMounts":    oneOf("subPath", "subPathExpr"),
	"resourceClaims":  oneOf("resourceClaimName", "resourceClaimTemplateName"),
	"seccompProfile":  onlyWithType("localhostProfile", "Localhost"),
	"appArmorProfile": onlyWithType("localhostProfile", "Localhost"),
}

var (
	serviceKind  = schema.GroupKind{Kind: "Service"}
	webhookRules = removalRules{"clientConfig": oneOf("url", "service")}
)

// rulesByKind has all kinds whose contradictions Apply removes. For their ports, see editedPort.
var rulesByKind = map[schema.GroupKind]removalRules{
	{Group: "apps", Kind: "Deployment"}:  podRules.with("strategy", oneStrategy),
	{Group: "apps", Kind: "StatefulSet"}: podRules.with("updateStrategy", oneStrategy),
	{Group: "apps", Kind: "DaemonSet"}:   podRules, // it may have a rollingUpdate with any type
	{Group: "apps", Kind: "ReplicaSet"}:  podRules,
	{Group: "batch", Kind: "CronJob"}:    podRules,
	{Kind: "ReplicationController"}:      podRules,
	{Kind: "PodTemplate"}:                podRules,
	serviceKind:                          {},

	{Group: "policy", Kind: "PodDisruptionBudget"}: {"spec": oneOf("minAvailable", "maxUnavailable")},
	{Group: "networking.k8s.io", Kind: "Ingress"}: {
		"defaultBackend": oneOf("service", "resource"),
		"port":           oneOf("name", "number"),
	},
	{Group: "admissionregistration.k8s.io", Kind: "MutatingWebhookConfiguration"}:   webhookRules,
	{Group: "admissionregistration.k8s.io", Kind: "ValidatingWebhookConfiguration"}: webhookRules,
}

// isKnownKind reports whether a kind is one of the built-in kinds in rulesByKind. Only for those
// does this package know which fields identify the items of a list, and which maps are atomic.
func isKnownKind(kind schema.GroupKind) bool {
	_, exists := rulesByKind[kind]
	return exists
}

// listKeysOf returns the fields that identify the items of a list on the way to a map that has
// a rule, or nil. They are needed only if nobody owns an item, because managedFields show them too.
func listKeysOf(kind schema.GroupKind, list string) []string {
	if !isKnownKind(kind) {
		return nil
	}
	switch list {
	case "containers", "initContainers", "env", "volumes", "resourceClaims", "webhooks":
		return []string{"name"}
	case "volumeMounts":
		return []string{"mountPath"}
	case "ports":
		if kind == serviceKind {
			return []string{"port", "protocol"}
		}
		return []string{"containerPort", "protocol"}
	}
	return nil
}

func (r removalRules) with(name string, rule removalRule) removalRules {
	r = maps.Clone(r)
	r[name] = rule
	return r
}

// oneOf is for a map that may have only one of some fields. An empty string counts as absent.
func oneOf(members ...string) removalRule {
	return func(m mapStates) []string {
		isGiven := func(name string) bool { return m.given[name] != nil && m.given[name] != "" }
		if slices.ContainsFunc(members, isGiven) {
			return members
		}
		return nil
	}
}

var oneHandler = oneOf("exec", "httpGet", "tcpSocket", "grpc", "sleep")

// oneSource is for a map that may have only one field beside its name.
func oneSource(m mapStates) []string {
	sources := slices.DeleteFunc(slices.Sorted(maps.Keys(m.merged)), func(name string) bool { return name == "name" })
	return oneOf(sources...)(m)
}

// onlyWithType is for a field that needs a certain value in the field "type" beside it.
func onlyWithType(name, needed string) removalRule {
	return func(m mapStates) []string {
		if given, _ := m.given["type"].(string); given != "" && given != needed {
			return []string{name}
		}
		return nil
	}
}

// oneStrategy never removes the type. Whoever has set OnDelete or Recreate wants to decide when
// or how pods are replaced, so the type is a guard.
var oneStrategy = onlyWithType("rollingUpdate", "RollingUpdate")

// withoutHandler is for a map that holds probes or hooks. If the configuration drops the
// handler of one, the rest of it cannot stay either, such as an edited timeout.
func withoutHandler(names ...string) removalRule {
	return func(m mapStates) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return !hasHandler(m.live[name]) || hasHandler(m.merged[name])
		})
	}
}

func hasHandler(probe any) bool {
	has := func(path ...string) bool { return fieldOf(probe, path...) != absent{} }
	return has("exec") || has("sleep") || has("httpGet", "port") || has("tcpSocket", "port") || has("grpc", "port")
}

// editedPort takes a port of the child whose number and protocol no given port has. It
// returns the index of the given port that this one is an edit of, or -1. The names of ports
// are unique, and a Service's port may lack one only if it is the only port.
func editedPort(kind schema.GroupKind, port any, given []any, isOnly bool) int {
	if !isKnownKind(kind) {
		return -1
	}
	name, _ := fieldOf(port, "name").(string)
	return slices.IndexFunc(given, func(other any) bool {
		otherName, _ := fieldOf(other, "name").(string)
		if name == "" || otherName == "" {
			return kind == serviceKind && isOnly
		}
		return name == otherName
	})
}

// restoredPort returns a given port with those fields of its edit that do not contradict it.
// If the name was edited too, it may be a port for something else, and passes on only its
// nodePort, and only if no other port could want that.
func restoredPort(given, edited any, isOnly bool) any {
	fields, _ := given.(map[string]any)
	old, _ := edited.(map[string]any)

	restored := map[string]any{}
	for name, value := range old {
		// These default to the number, and must follow it.
		isDefaultTarget := name == "targetPort" && value == old["port"]
		isDefaultHost := name == "hostPort" && value == old["containerPort"]
		isDefault := isDefaultTarget || isDefaultHost

		stays := old["name"] == fields["name"] && name != "protocol" && !isDefault
		isInherited := name == "nodePort" && isOnly
		if stays || isInherited {
			restored[name] = value
		}
	}
	maps.Copy(restored, fields)
	return restored
}
