package status

import (
	"cmp"
	"fmt"
	"strconv"
)

// node returns the STATUS that kubectl shows: Ready, NotReady,SchedulingDisabled.
func node(o map[string]any) string {
	state := "Unknown"
	if ready := condition(o, "Ready"); ready != nil {
		state = "NotReady"
		if ready["status"] == "True" {
			state = "Ready"
		}
	}
	if at(o, "spec", "unschedulable") == true {
		state += ",SchedulingDisabled"
	}
	return state
}

// data counts what a ConfigMap or Secret holds.
func data(o map[string]any) string {
	texts, _ := o["data"].(map[string]any)
	binary, _ := o["binaryData"].(map[string]any)
	return fmt.Sprintf("data=%d", len(texts)+len(binary))
}

// replicas returns the wanted number of replicas. A missing number means 1.
func replicas(o map[string]any) int64 {
	if want, ok := count(o, "spec", "replicas"); ok {
		return want
	}
	return 1
}

func readyReplicas(o map[string]any) string {
	have, _ := count(o, "status", "readyReplicas")
	return ratio("ready", have, replicas(o))
}

// rollout compares the number of updated replicas, and the generation that the
// controller has seen, with the wanted ones.
func rollout(o map[string]any) string { return left(o, "updatedReplicas", replicas(o)) }

func daemons(o map[string]any) string {
	have, _ := count(o, "status", "numberReady")
	want, _ := count(o, "status", "desiredNumberScheduled")
	return ratio("ready", have, want) + left(o, "updatedNumberScheduled", want)
}

// left returns the unfinished parts of a rollout, each after a blank. It returns
// "" until a controller has seen the object.
func left(o map[string]any, updated string, want int64) string {
	observed, seen := count(o, "status", "observedGeneration")
	if !seen {
		return ""
	}
	line := ""
	if n, _ := count(o, "status", updated); n != want { // an absent number means 0
		line = fmt.Sprintf(" updated=%d", n)
	}
	if generation, _ := count(o, "metadata", "generation"); observed < generation {
		line += " " + ratio("observed", observed, generation)
	}
	return line
}

// job returns the number of successes, or the reason why the job failed. A job
// without completions needs one success.
func job(o map[string]any) string {
	if failed := condition(o, "Failed"); failed["status"] == "True" {
		return named("failed", cmp.Or(text(failed, "reason"), "True"))
	}
	want, ok := count(o, "spec", "completions")
	if !ok {
		want = 1
	}
	have, _ := count(o, "status", "succeeded")
	return ratio("succeeded", have, want)
}

func cronJob(o map[string]any) string {
	if at(o, "spec", "suspend") == true {
		return "suspend=true"
	}
	active, _ := at(o, "status", "active").([]any)
	return fmt.Sprintf("active=%d", len(active))
}

// service returns the address of a load balancer, or the type of another service.
func service(o map[string]any) string {
	if kind := text(o, "spec", "type"); kind != "LoadBalancer" {
		return named("type", kind)
	}
	return address(o)
}

func address(o map[string]any) string {
	ingress, _ := at(o, "status", "loadBalancer", "ingress").([]any)
	for _, element := range ingress {
		entry, _ := element.(map[string]any)
		if found := cmp.Or(text(entry, "ip"), text(entry, "hostname")); found != "" {
			return "address=" + found
		}
	}
	return "address=<pending>"
}

// endpoints counts the ready endpoints. An unknown condition counts as ready, as
// the API defines it for EndpointConditions.
func endpoints(o map[string]any) string {
	list, _ := o["endpoints"].([]any)
	var have int64
	for _, element := range list {
		endpoint, _ := element.(map[string]any)
		if at(endpoint, "conditions", "ready") != false {
			have++
		}
	}
	return ratio("ready", have, int64(len(list)))
}

func healthy(o map[string]any) string {
	have, _ := count(o, "status", "currentHealthy")
	want, _ := count(o, "status", "desiredHealthy")
	return ratio("healthy", have, want)
}

func scale(o map[string]any) string {
	have, _ := count(o, "status", "currentReplicas")
	want, _ := count(o, "status", "desiredReplicas")
	return ratio("replicas", have, want)
}

func attached(o map[string]any) string {
	if value, ok := at(o, "status", "attached").(bool); ok {
		return "attached=" + strconv.FormatBool(value)
	}
	return ""
}

// general returns the status of all other kinds: a common condition, a phase or
// state, or the number of ready replicas.
func general(o map[string]any) string {
	for _, c := range [...][2]string{
		{"Ready", "ready"}, {"Available", "available"}, {"Succeeded", "succeeded"},
		{"Established", "established"}, {"Healthy", "healthy"}, {"Synced", "synced"},
		{"Accepted", "accepted"}, {"Programmed", "programmed"},
	} {
		if status := text(condition(o, c[0]), "status"); status != "" {
			return named(c[1], status)
		}
	}
	for _, name := range [...]string{"phase", "state"} {
		if value := text(o, "status", name); value != "" {
			return named(name, value)
		}
	}
	have, hasReady := count(o, "status", "readyReplicas")
	want, hasReplicas := count(o, "spec", "replicas")
	if hasReady && hasReplicas {
		return ratio("ready", have, want)
	}
	return ""
}

// occurrence returns an Event's reason and message, and how often it was seen:
// "BackOff: Back-off restarting … (x3)". In events.k8s.io the message is called
// note.
func occurrence(o map[string]any) string {
	summary, message := text(o, "reason"), cmp.Or(text(o, "message"), text(o, "note"))
	if summary != "" && message != "" {
		summary += ": "
	}
	summary += message
	for _, path := range [...][]string{{"series", "count"}, {"count"}, {"deprecatedCount"}} {
		if n, _ := count(o, path...); n > 1 {
			return fmt.Sprintf("%s (x%d)", summary, n)
		}
	}
	return summary
}
