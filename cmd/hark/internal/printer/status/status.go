// Package status describes the state of an object in a few words, for the end
// of a line of "hark watch". Examples are the status that kubectl shows for a
// pod, the number of ready replicas, and the condition Ready of a custom
// resource.
package status

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Of returns the state of an object of the given API group and kind, such as
// "0/1 Pending" or "ready=1/3". It returns "" if there is nothing to say.
// object is decoded JSON, in which any field may be missing or of the wrong
// type. now is the time up to which the age of an Event is counted.
//
// During a rollout, Of adds what is unfinished. "updated=1" is the number of
// replicas with the newest template, and "observed=1/2" means that the
// controller has seen generation 1 of the object, but not yet generation 2.
//
// The words are those of the API, and are not translated.
func Of(group, kind string, object map[string]any, now time.Time) string {
	if kind == "Event" && (group == "" || group == "events.k8s.io") {
		return eventStatus(object, now)
	}
	if statusOf, known := byKind[group+"/"+kind]; known {
		return statusOf(object)
	}
	return genericStatus(object)
}

// byKind holds the functions for built-in kinds, by "group/Kind". The name of
// the core group is empty. All other kinds except Events use genericStatus.
var byKind = map[string]func(map[string]any) string{
	"/Pod":                   podStatus,
	"/Namespace":             phaseStatus,
	"/PersistentVolume":      phaseStatus,
	"/PersistentVolumeClaim": phaseStatus,
	"/Node":                  nodeStatus,
	"/Service":               serviceStatus,
	"/ConfigMap":             dataCountStatus,
	"/Secret":                dataCountStatus,
	"/Endpoints":             func(map[string]any) string { return "" },
	"/ReplicationController": replicaStatus,

	"apps/Deployment":  rolloutStatus,
	"apps/StatefulSet": rolloutStatus,
	"apps/ReplicaSet":  replicaStatus,
	"apps/DaemonSet":   daemonSetStatus,

	"batch/Job":     jobStatus,
	"batch/CronJob": cronJobStatus,

	"apiextensions.k8s.io/CustomResourceDefinition": crdStatus,
	"autoscaling/HorizontalPodAutoscaler":           autoscalerStatus,
	"coordination.k8s.io/Lease":                     leaseStatus,
	"discovery.k8s.io/EndpointSlice":                endpointSliceStatus,
	"networking.k8s.io/Ingress":                     addressStatus,
	"policy/PodDisruptionBudget":                    disruptionBudgetStatus,
	"storage.k8s.io/VolumeAttachment":               attachmentStatus,
}

// formatKeyValue returns name=value, or "" without a value.
func formatKeyValue(name, value string) string {
	if value == "" {
		return ""
	}
	return name + "=" + value
}

// formatRatio returns "name=have/want", such as "ready=1/3".
func formatRatio(name string, have, want int64) string {
	return fmt.Sprintf("%s=%d/%d", name, have, want)
}

// textAt returns the string at the path, or "" if there is none.
func textAt(o map[string]any, path ...string) string {
	value, _ := valueAt(o, path...).(string)
	return value
}

// findCondition returns the entry of status.conditions with the given type. If
// there is none it returns nil, which callers can index like an empty map.
func findCondition(o map[string]any, conditionType string) map[string]any {
	conditions, _ := valueAt(o, "status", "conditions").([]any)
	for _, element := range conditions {
		if c, _ := element.(map[string]any); c["type"] == conditionType {
			return c
		}
	}
	return nil
}

// valueAt returns the value at the path. It returns nil if the value is
// missing, or if the path leads through something that is not an object.
func valueAt(o map[string]any, path ...string) any {
	value, _, _ := unstructured.NestedFieldNoCopy(o, path...)
	return value
}

// intAt returns the number at the path, without any fraction, and whether there
// is a number.
func intAt(o map[string]any, path ...string) (int64, bool) {
	switch n := valueAt(o, path...).(type) {
	case int64:
		return n, true
	case float64:
		return int64(n), true
	}
	return 0, false
}
