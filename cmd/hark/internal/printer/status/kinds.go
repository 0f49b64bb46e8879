package status

import (
	"cmp"
	"fmt"
	"strconv"
)

// This file holds the functions that Of chooses from. Each takes a decoded
// object of its kind, in which any field may be missing or of the wrong type. A
// missing count means 0 unless noted, because the API omits most zeros.

// phaseStatus returns the phase, such as "Active" or "Bound".
func phaseStatus(o map[string]any) string { return textAt(o, "status", "phase") }

// nodeStatus returns the STATUS that kubectl shows, such as "Ready" or
// "NotReady,SchedulingDisabled".
func nodeStatus(o map[string]any) string {
	state := "Unknown"
	if ready := findCondition(o, "Ready"); ready != nil {
		state = "NotReady"
		if ready["status"] == "True" {
			state = "Ready"
		}
	}
	if valueAt(o, "spec", "unschedulable") == true {
		state += ",SchedulingDisabled"
	}
	return state
}

// dataCountStatus returns the number of entries in a ConfigMap or Secret:
// "data=2".
func dataCountStatus(o map[string]any) string {
	texts, _ := o["data"].(map[string]any)
	binary, _ := o["binaryData"].(map[string]any)
	return fmt.Sprintf("data=%d", len(texts)+len(binary))
}

// wantedReplicas returns the wanted number of replicas. A missing number means 1.
func wantedReplicas(o map[string]any) int64 {
	if want, ok := intAt(o, "spec", "replicas"); ok {
		return want
	}
	return 1
}

// replicaStatus returns the ready and the wanted replicas: "ready=1/3".
func replicaStatus(o map[string]any) string {
	have, _ := intAt(o, "status", "readyReplicas")
	return formatRatio("ready", have, wantedReplicas(o))
}

// rolloutStatus returns the ready replicas of a Deployment or StatefulSet, and
// the progress of its rollout: "ready=1/3 updated=2".
func rolloutStatus(o map[string]any) string {
	return replicaStatus(o) + rolloutProgressSuffix(o, "updatedReplicas", wantedReplicas(o))
}

// daemonSetStatus is like rolloutStatus, with the fields of a DaemonSet.
func daemonSetStatus(o map[string]any) string {
	have, _ := intAt(o, "status", "numberReady")
	want, _ := intAt(o, "status", "desiredNumberScheduled")
	return formatRatio("ready", have, want) +
		rolloutProgressSuffix(o, "updatedNumberScheduled", want)
}

// rolloutProgressSuffix returns what is unfinished in a rollout, with a space
// before each item: " updated=2 observed=1/2". It returns "" if the rollout is
// complete, or if no controller has seen the object yet. updatedField names the
// field of the status that counts the updated pods, and want is the number that
// this field should reach.
func rolloutProgressSuffix(o map[string]any, updatedField string, want int64) string {
	observed, seen := intAt(o, "status", "observedGeneration")
	if !seen {
		return ""
	}

	line := ""
	if n, _ := intAt(o, "status", updatedField); n != want {
		line = fmt.Sprintf(" updated=%d", n)
	}
	if generation, _ := intAt(o, "metadata", "generation"); observed < generation {
		line += " " + formatRatio("observed", observed, generation)
	}
	return line
}

// jobStatus returns the succeeded and the wanted pods, "succeeded=1/3", or the
// reason why the Job has failed. A Job without spec.completions has no
// wanted number: any of its parallel pods may succeed.
func jobStatus(o map[string]any) string {
	if failed := findCondition(o, "Failed"); failed["status"] == "True" {
		return formatKeyValue("failed", cmp.Or(textAt(failed, "reason"), "True"))
	}

	have, _ := intAt(o, "status", "succeeded")
	want, ok := intAt(o, "spec", "completions")
	if !ok {
		return formatKeyValue("succeeded", strconv.FormatInt(have, 10))
	}
	return formatRatio("succeeded", have, want)
}

// cronJobStatus returns the number of active jobs, or "suspend=true".
func cronJobStatus(o map[string]any) string {
	if valueAt(o, "spec", "suspend") == true {
		return "suspend=true"
	}
	active, _ := valueAt(o, "status", "active").([]any)
	return fmt.Sprintf("active=%d", len(active))
}

// serviceStatus returns the address of a load balancer, or the type of another
// service.
func serviceStatus(o map[string]any) string {
	if serviceType := textAt(o, "spec", "type"); serviceType != "LoadBalancer" {
		return formatKeyValue("type", serviceType)
	}
	return addressStatus(o)
}

// addressStatus returns the first address of the load balancer of a Service or
// an Ingress, or "address=<pending>" if it has none yet.
func addressStatus(o map[string]any) string {
	ingress, _ := valueAt(o, "status", "loadBalancer", "ingress").([]any)
	for _, element := range ingress {
		entry, _ := element.(map[string]any)
		if found := cmp.Or(textAt(entry, "ip"), textAt(entry, "hostname")); found != "" {
			return "address=" + found
		}
	}
	return "address=<pending>"
}

// endpointSliceStatus counts the ready endpoints. An unknown condition counts as
// ready, as the API defines it for EndpointConditions.
func endpointSliceStatus(o map[string]any) string {
	list, _ := o["endpoints"].([]any)
	var have int64
	for _, element := range list {
		endpoint, _ := element.(map[string]any)
		if valueAt(endpoint, "conditions", "ready") != false { // true or absent
			have++
		}
	}
	return formatRatio("ready", have, int64(len(list)))
}

// disruptionBudgetStatus returns the healthy pods and their minimum:
// "healthy=3/2".
func disruptionBudgetStatus(o map[string]any) string {
	have, _ := intAt(o, "status", "currentHealthy")
	want, _ := intAt(o, "status", "desiredHealthy")
	return formatRatio("healthy", have, want)
}

// autoscalerStatus returns the current and the desired replicas:
// "replicas=2/4".
func autoscalerStatus(o map[string]any) string {
	have, _ := intAt(o, "status", "currentReplicas")
	want, _ := intAt(o, "status", "desiredReplicas")
	return formatRatio("replicas", have, want)
}

// attachmentStatus returns whether a volume is attached, or "" if that is
// unknown.
func attachmentStatus(o map[string]any) string {
	if value, ok := valueAt(o, "status", "attached").(bool); ok {
		return "attached=" + strconv.FormatBool(value)
	}
	return ""
}

// leaseStatus returns the holder of a Lease, or "" if it is free.
func leaseStatus(o map[string]any) string {
	return formatKeyValue("holder", textAt(o, "spec", "holderIdentity"))
}

// crdStatus returns the condition Established of a CustomResourceDefinition.
func crdStatus(o map[string]any) string {
	return formatKeyValue("established", textAt(findCondition(o, "Established"), "status"))
}

// summaryConditions lists conditions that commonly sum up the state of a custom
// resource. The first one that an object has is shown.
var summaryConditions = []struct{ conditionType, label string }{
	{conditionType: "Ready", label: "ready"},
	{conditionType: "Available", label: "available"},
	{conditionType: "Succeeded", label: "succeeded"},
	{conditionType: "Established", label: "established"},
	{conditionType: "Healthy", label: "healthy"},
	{conditionType: "Synced", label: "synced"},
	{conditionType: "Accepted", label: "accepted"},
	{conditionType: "Programmed", label: "programmed"},
}

// genericStatus returns the status of a kind that is not in byKind, such as a
// custom resource. It uses the first of these that the object has: one of
// summaryConditions, status.phase, status.state, or the numbers of ready and
// wanted replicas. Otherwise it returns a few fields of the status.
func genericStatus(o map[string]any) string {
	for _, c := range summaryConditions {
		status := textAt(findCondition(o, c.conditionType), "status")
		if status != "" && !mayContainCredential(status) {
			return formatKeyValue(c.label, status)
		}
	}

	for _, name := range [...]string{"phase", "state"} {
		value := textAt(o, "status", name)
		if value != "" && !phaseMayContainCredential(value) {
			return formatKeyValue(name, value)
		}
	}

	have, hasReady := intAt(o, "status", "readyReplicas")
	want, hasReplicas := intAt(o, "spec", "replicas")
	if hasReady && hasReplicas {
		return formatRatio("ready", have, want)
	}
	return fieldsStatus(o)
}
