package conformance

import (
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/internal/testing/applytest"
	"github.com/gocampus/hark/internal/testing/must"
)

// This file describes the children of the random test in children_random_test.go.

// A slot is a part of a child that can be chosen independently of the others: any
// combination of the operator's values is valid.
type slot struct {
	// path names fields, and in brackets the item of a list by its name.
	path string
	// values are alternatives in YAML, separated by "|".
	values string
	use    slotUse
}

type slotUse int

const (
	optional     slotUse = iota // the operator may set or omit it, and an admin may edit it
	required                    // the same, but it is never omitted
	scaled                      // optional, but it keeps its value when the operator drops it
	adminOnly                   // only an admin sets it, and it contradicts nothing
	otherApplier                // only another applier sets it, and it contradicts nothing
	guard                       // only an admin sets it, and the server may then refuse the operator
	disputed                    // only an admin sets it, and the server may clear it
)

func (s slot) isOperators() bool { return s.use == optional || s.use == required || s.use == scaled }

// A childShape is a kind with the fields that never change, and its slots.
type childShape struct {
	kind  string
	fixed string
	slots []slot
}

var metadataSlots = []slot{
	{"metadata/labels/tier", "a|b", optional},
	{"metadata/annotations/note", "a|b", optional},
	{"metadata/labels/team", "a|b", adminOnly},
	{"metadata/annotations/ticket", "a|b", adminOnly},
	{"metadata/labels/mesh", "a|b", otherApplier},
}

// podSlots returns the slots of a pod template.
func podSlots(template string) []slot {
	pod, web := template+"/spec/", template+"/spec/containers/[web]/"
	return []slot{
		{web + "image", "a|b", required},
		{web + "args", "[a]|[a, b]|[b, a]", optional},
		{web + "env/[A]", "{value: a}|{value: b}|{valueFrom: {fieldRef: {fieldPath: metadata.name}}}|" +
			"{valueFrom: {secretKeyRef: {name: s, key: k}}}", optional},
		{web + "env/[B]", `{value: ""}|{value: a}|{valueFrom: {configMapKeyRef: {name: c, key: k}}}`, optional},
		{web + "ports/[http]", "{containerPort: 80}|{containerPort: 8080}|{containerPort: 80, protocol: UDP}", optional},
		{web + "readinessProbe", "{httpGet: {port: 80}}|{tcpSocket: {port: 80}}|{exec: {command: [a]}, periodSeconds: 3}", optional},
		{web + "lifecycle", "{preStop: {exec: {command: [a]}}}|{preStop: {httpGet: {port: 80}}}", optional},
		{web + "resources/requests/cpu", `500m|"2"`, optional},
		{web + "resources/limits/memory", "1Gi|2Gi", optional},
		{pod + "containers/[side]", "{image: a}|{image: b, args: [a]}", optional},
		{pod + "volumes/[data]", "{emptyDir: {}}|{secret: {secretName: s}}|{configMap: {name: c}}", optional},
		{pod + "nodeSelector", "{a: x}|{a: x, b: x}", optional},
		{pod + "tolerations", "[{key: a}]|[{key: b, operator: Exists}]", optional},
		{pod + "serviceAccountName", "a|b", optional},
		{pod + "securityContext/runAsUser", "0|1000", optional},
		{pod + "terminationGracePeriodSeconds", "5|60", optional},

		{web + "resources/limits/cpu", `"1"`, guard},
		{web + "env/[DEBUG]", "{value: a}|{value: b}", adminOnly},
		{web + "ports/[debug]", "{containerPort: 6060}", adminOnly},
		{web + "livenessProbe", "{tcpSocket: {port: 81}}", adminOnly},
		{pod + "containers/[debug]", "{image: a}", adminOnly},
		{pod + "volumes/[scratch]", "{emptyDir: {}}", adminOnly},
		{pod + "securityContext/fsGroup", "1|2", adminOnly},
		{template + "/metadata/annotations/restartedAt", "a|b", adminOnly},
		{pod + "containers/[proxy]", "{image: a}|{image: b}", otherApplier},
		{web + "env/[PROXY]", "{value: a}", otherApplier},
	}
}

const fixedWorkload = "spec: {selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}}}"

var childShapes = []childShape{
	{"apps/v1 Deployment", fixedWorkload, append(podSlots("spec/template"),
		slot{"spec/replicas", "1|2|5", scaled},
		slot{"spec/strategy", "{type: Recreate}|{type: RollingUpdate}|{rollingUpdate: {maxSurge: 2}}", optional},
		slot{"spec/minReadySeconds", "1|2", adminOnly},
	)},
	{"apps/v1 StatefulSet", fixedWorkload, append(podSlots("spec/template"),
		slot{"spec/replicas", "1|2|5", scaled},
		slot{"spec/updateStrategy", "{type: OnDelete}|{type: RollingUpdate, rollingUpdate: {partition: 1}}", optional},
	)},
	{"batch/v1 CronJob", "spec: {jobTemplate: {spec: {template: {spec: {restartPolicy: Never}}}}}", append(
		podSlots("spec/jobTemplate/spec/template"),
		slot{"spec/schedule", "'@daily'|'@hourly'", required},
		slot{"spec/concurrencyPolicy", "Forbid|Replace", optional},
		slot{"spec/suspend", "true", adminOnly},
	)},
	{"v1 Service", "{}", []slot{
		{"spec/ports/[http]", "{port: 80}|{port: 8080}|{port: 80, targetPort: web}|{port: 80, protocol: UDP}", required},
		{"spec/ports/[https]", "{port: 443}|{port: 8443, targetPort: 443}", optional},
		{"spec/selector", "{a: x}|{a: x, b: x}", optional},
		{"spec/type", "ClusterIP|NodePort|LoadBalancer", optional},
		{"spec/sessionAffinity", "None|ClientIP", optional},
		{"spec/ports/[debug]", "{port: 6060}", adminOnly},
		{"spec/ports/[mesh]", "{port: 15000}", otherApplier},
		{"spec/externalTrafficPolicy", "Local", disputed},
		{"spec/loadBalancerSourceRanges", "[192.0.2.0/24]", guard},
	}},
	{"v1 Secret", "{}", []slot{
		{"data/a", `YQ==|Yg==|""`, optional},
		{"data/b", "YQ==|Yg==", optional},
		{"data/c", "YQ==|Yg==", adminOnly},
		{"data/d", "YQ==", otherApplier},
	}},
	{"networking.k8s.io/v1 NetworkPolicy", "spec: {policyTypes: [Ingress, Egress]}", []slot{
		{"spec/podSelector", "{}|{matchLabels: {a: x}}", required},
		{"spec/ingress", "[]|[{}]|[{ports: [{port: 53}]}]|[{from: [{podSelector: {}}]}]", optional},
		{"spec/egress", "[{}]|[{ports: [{port: 53, protocol: UDP}]}]", optional},
	}},
	{"rbac.authorization.k8s.io/v1 RoleBinding", "roleRef: {kind: Role, name: a}", []slot{
		{"subjects", "[]|[{kind: User, name: a}]|[{kind: User, name: a}, {kind: Group, name: b}]", optional},
	}},
	{"example.com/v1 Gadget", "spec: {ratio: 1.5}", []slot{
		{"spec/size", "0|2", optional},
		{"spec/order", "[a]|[a, b]|[b, a]", optional},
		{"spec/whole", "{a: x}|{a: x, b: x}", optional},
		{"spec/parts/a", "x|z", optional},
		{"spec/free/a", "{b: 1}|{c: [1]}", optional},
		{"spec/ports/[http]", "{port: 80}|{port: 80, protocol: TCP}", optional},
		{"spec/parts/lock", "x", guard},
		{"spec/parts/b", "x|z", adminOnly},
		{"spec/free/d", "1|{e: 1}", adminOnly},
		{"spec/ports/[debug]", "{port: 6060}", adminOnly},
		{"spec/ports/[mesh]", "{port: 15000}", otherApplier},
	}},
}

// guardedDefinition is that of a Gadget whose size cannot change while it has a lock.
var guardedDefinition = strings.Replace(applytest.Definition, "\n          spec:\n", `
          spec:
            x-kubernetes-validations:
            - rule: "!has(self.parts) || !('lock' in self.parts) || self.size == oldSelf.size"
`, 1)

func parseYAML(text string) (value any) {
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		panic(text + ": " + err.Error())
	}
	return value
}

func toYAML(value any) string { return string(must.Get(yaml.Marshal(value))) }

// indexOfItem returns the position of an item such as "[web]" in a list, or -1.
func indexOfItem(list []any, segment string) int {
	return slices.IndexFunc(list, func(item any) bool {
		return item.(map[string]any)["name"] == strings.Trim(segment, "[]")
	})
}

// valueAt returns the value at the path of a slot, or nil.
func valueAt(tree any, path string) any {
	for segment := range strings.SplitSeq(path, "/") {
		switch node := tree.(type) {
		case map[string]any:
			tree = node[segment]
		case []any:
			tree = nil
			if i := indexOfItem(node, segment); i >= 0 {
				tree = node[i]
			}
		default:
			return nil
		}
	}
	return tree
}

// withValueAt sets the value at a path, or removes it if it is nil. It returns the tree.
func withValueAt(tree any, path string, value any) any {
	if path == "" {
		return value
	}
	if value == nil && valueAt(tree, path) == nil {
		return tree
	}
	segment, rest, _ := strings.Cut(path, "/")

	if !strings.HasPrefix(segment, "[") {
		fields, _ := tree.(map[string]any)
		if fields == nil {
			fields = map[string]any{}
		}
		if fields[segment] = withValueAt(fields[segment], rest, value); fields[segment] == nil {
			delete(fields, segment)
		}
		return fields
	}

	list, _ := tree.([]any)
	i := indexOfItem(list, segment)
	if i < 0 {
		i, list = len(list), append(list, nil)
	}
	item, exists := withValueAt(list[i], rest, value).(map[string]any)
	if !exists {
		return slices.Delete(list, i, i+1)
	}
	item["name"] = strings.Trim(segment, "[]")
	list[i] = item
	return list
}
