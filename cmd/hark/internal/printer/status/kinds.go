package status

import (
	"cmp"
	"fmt"
	"strconv"
)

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

// dataCountStatus counts what a ConfigMap or Secret holds.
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

func readyReplicas(o map[string]any) string {
	have, _ := intAt(o, "status", "readyReplicas")
	return formatRatio("ready", have, wantedReplicas(o))
}

// rolloutStatus compares the number of updated replicas, and the generation that the
// controller has seen, with the wanted ones.
func rolloutStatus(o map[string]any) string {
	return rolloutProgressSuffix(o, "updatedReplicas", wantedReplicas(o))
}

func daemonSetStatus(o map[string]any) string {
	have, _ := intAt(o, "status", "numberReady")
	want, _ := intAt(o, "status", "desiredNumberScheduled")
	return formatRatio("ready", have, want) +
		rolloutProgressSuffix(o, "updatedNumberScheduled", want)
}

// rolloutProgressSuffix returns the unfinished parts of a rollout, each after a
// blank. It returns "" until a controller has seen the object.
func rolloutProgressSuffix(o map[string]any, updated string, want int64) string {
	observed, seen := intAt(o, "status", "observedGeneration")
	if !seen {
		return ""
	}

	line := ""
	if n, _ := intAt(o, "status", updated); n != want { // an absent number means 0
		line = fmt.Sprintf(" updated=%d", n)
	}
	if generation, _ := intAt(o, "metadata", "generation"); observed < generation {
		line += " " + formatRatio("observed", observed, generation)
	}
	return line
}

// jobStatus returns the number of successes, or the reason why the job failed. A job
// without completions needs one success.
func jobStatus(o map[string]any) string {
	if failed := findCondition(o, "Failed"); failed["status"] == "True" {
		return formatKeyValue("failed", cmp.Or(textAt(failed, "reason"), "True"))
	}

	want, ok := intAt(o, "spec", "completions")
	if !ok {
		want = 1
	}
	have, _ := intAt(o, "status", "succeeded")
	return formatRatio("succeeded", have, want)
}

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
	if kind := textAt(o, "spec", "type"); kind != "LoadBalancer" {
		return formatKeyValue("type", kind)
	}
	return addressStatus(o)
}

// addressStatus returns the first address of the load balancer of a Service or
// an Ingress.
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

// endpointsStatus counts the ready endpoints. An unknown condition counts as
// ready, as the API defines it for EndpointConditions.
func endpointsStatus(o map[string]any) string {
	list, _ := o["endpoints"].([]any)
	var have int64
	for _, element := range list {
		endpoint, _ := element.(map[string]any)
		if valueAt(endpoint, "conditions", "ready") != false {
			have++
		}
	}
	return formatRatio("ready", have, int64(len(list)))
}

func disruptionBudgetStatus(o map[string]any) string {
	have, _ := intAt(o, "status", "currentHealthy")
	want, _ := intAt(o, "status", "desiredHealthy")
	return formatRatio("healthy", have, want)
}

func autoscalerStatus(o map[string]any) string {
	have, _ := intAt(o, "status", "currentReplicas")
	want, _ := intAt(o, "status", "desiredReplicas")
	return formatRatio("replicas", have, want)
}

func attachmentStatus(o map[string]any) string {
	if value, ok := valueAt(o, "status", "attached").(bool); ok {
		return "attached=" + strconv.FormatBool(value)
	}
	return ""
}

// genericStatus returns the status of all other kinds: a common condition, a
// phase or state, or the number of ready replicas.
func genericStatus(o map[string]any) string {
	for _, c := range [...]struct{ conditionType, label string }{
		{"Ready", "ready"}, {"Available", "available"}, {"Succeeded", "succeeded"},
		{"Established", "established"}, {"Healthy", "healthy"}, {"Synced", "synced"},
		{"Accepted", "accepted"}, {"Programmed", "programmed"},
	} {
		if status := textAt(findCondition(o, c.conditionType), "status"); status != "" {
			return formatKeyValue(c.label, status)
		}
	}

	for _, name := range [...]string{"phase", "state"} {
		if value := textAt(o, "status", name); value != "" {
			return formatKeyValue(name, value)
		}
	}

	have, hasReady := intAt(o, "status", "readyReplicas")
	want, hasReplicas := intAt(o, "spec", "replicas")
	if hasReady && hasReplicas {
		return formatRatio("ready", have, want)
	}
	return ""
}

// eventStatus returns an Event's reason and message, and how often it was seen:
// "BackOff: Back-off restarting … (x3)". In events.k8s.io the message is called
// note.
func eventStatus(o map[string]any) string {
	summary, message := textAt(o, "reason"), cmp.Or(textAt(o, "message"), textAt(o, "note"))
	if summary != "" && message != "" {
		summary += ": "
	}
	summary += message

	// Where the count is depends on the API group, and on whether the Event is
	// part of a series.
	for _, path := range [...][]string{{"series", "count"}, {"count"}, {"deprecatedCount"}} {
		if n, _ := intAt(o, path...); n > 1 {
			return fmt.Sprintf("%s (x%d)", summary, n)
		}
	}
	return summary
}
