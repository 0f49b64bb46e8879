package explain

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

// This file holds the methods in byKind for the kinds that run pods. Most first
// say what the user changed, such as the scale or an image, and then how far
// the controller has got. Each step consumes the changes that it describes,
// which keeps later steps from mentioning them again.

func (e *explanation) describeDeployment() {
	e.describeScaling()
	e.describeRollout()
	e.describeReplicaCounts("spec.replicas", "status.updatedReplicas", text.ReplicasUpdated)
	e.describeReplicaCounts("spec.replicas", "status.readyReplicas", text.ReplicasReady)

	// Progressing=True is the normal state, so it is a minor condition. Its
	// reason tells when a rollout has ended, and only that gets a sentence
	// here.
	for _, c := range e.changedConditions() {
		if c.conditionType != "Progressing" || c.status != "True" {
			continue
		}
		e.minorConditions = []string{c.conditionType}
		if c.reason == "NewReplicaSetAvailable" {
			e.addSentence(text.RolloutDone)
		}
	}
}

func (e *explanation) describeReplicaSet() {
	e.describeScaling()
	e.describeReplicaCounts("spec.replicas", "status.replicas", text.PodsExist)
	e.describeReplicaCounts("spec.replicas", "status.readyReplicas", text.ReplicasReady)
}

func (e *explanation) describeStatefulSet() {
	e.describeScaling()
	e.describeRollout()
	e.describeReplicaCounts("spec.replicas", "status.updatedReplicas", text.ReplicasUpdated)
	e.describeReplicaCounts("spec.replicas", "status.readyReplicas", text.ReplicasReady)

	// A StatefulSet has no condition for its rollout, which is over when the two
	// revisions are equal.
	isRollingOut := func(o map[string]any) bool {
		return valueText(o, "status.currentRevision") != valueText(o, "status.updateRevision")
	}
	if isRollingOut(e.old) && !isRollingOut(e.now) {
		e.addSentence(text.RolloutDone)
	}
}

func (e *explanation) describeDaemonSet() {
	e.describeRollout()
	e.describeReplicaCounts(
		"status.desiredNumberScheduled", "status.updatedNumberScheduled", text.PodsUpdated)
	e.describeReplicaCounts("status.desiredNumberScheduled", "status.numberReady", text.PodsReady)
}

func (e *explanation) describeJob() {
	// A Job without spec.completions runs its pods until their work is done, so
	// there is no number of successes to reach.
	succeeded := text.JobPodsSucceeded
	if valueText(e.now, "spec.completions") == "" {
		succeeded = text.JobPodsSucceededNoTotal
	}
	e.describeReplicaCounts("spec.completions", "status.succeeded", succeeded)
	e.describeReplicaCounts("spec.completions", "status.failed", text.JobPodsFailed)

	for _, c := range e.changedConditions() {
		switch {
		case c.conditionType == "Complete" && c.status == "True":
			e.addSentence(text.JobComplete)
		case c.conditionType == "Failed" && c.status == "True":
			e.addSentence(text.JobFailed, "reason", cmp.Or(c.message, c.reason))
		}
	}

	// Keep describeConditions from repeating these sentences.
	e.minorConditions = []string{"Complete", "Failed"}
}

// describeScaling describes a change of spec.replicas.
func (e *explanation) describeScaling() {
	changes := e.consumeChanges("spec.replicas")
	if len(changes) > 0 {
		e.addSentence(text.WorkloadScaled,
			"old", valueText(e.old, "spec.replicas"), "new", valueText(e.now, "spec.replicas"))
	}
}

// describeReplicaCounts adds the message m, such as "2 of 3 replicas are
// ready", if the number at countPath has changed. That number fills the
// placeholder {count}, and the number at wantPath fills {wanted}. The paths are
// written with dots.
func (e *explanation) describeReplicaCounts(wantPath, countPath string, m text.Message) {
	changes := e.consumeChanges(countPath)
	if len(changes) == 0 {
		return
	}

	// The API omits a count of 0, which is also what Atoi returns if it fails. A
	// missing spec.replicas stands for 1.
	count, _ := strconv.Atoi(valueText(e.now, countPath))
	want, err := strconv.Atoi(valueText(e.now, wantPath))
	if err != nil {
		want = 1
	}

	// While a workload scales down, "3 of 1 replicas are ready" would make no
	// sense, so such messages are replaced.
	if isScalingDown := count > want || want == 0; isScalingDown {
		switch m {
		case text.ReplicasUpdated:
			m = text.SurplusUpdated
		case text.ReplicasReady:
			m = text.SurplusReady
		}
	}
	e.addSentence(m, "count", strconv.Itoa(count), "wanted", strconv.Itoa(want))
}

// describeRollout says that a change of the pod template has started a rollout.
// It gives the most specific cause: a restart, new images, or any other change.
func (e *explanation) describeRollout() {
	// A new template starts no rollout while a Deployment is paused, or if the
	// update strategy is OnDelete.
	isPaused, _, _ := unstructured.NestedBool(e.now, "spec", "paused")
	if isPaused || valueText(e.now, "spec.updateStrategy.type") == "OnDelete" {
		return
	}

	if e.isRestart() {
		e.consumeChanges("spec.template.metadata")
		e.addSentence(text.RolloutRestart)
		return
	}

	var images []string
	for _, c := range e.consumeChangesFunc(setsImage) {
		images = append(images, c.New.(string))
	}

	// The other changes of the template are not consumed, so that
	// describeOtherFields names them.
	inTemplate := func(c diff.Change) bool { return strings.HasPrefix(c.Path, "spec.template.") }
	switch {
	case len(images) > 0:
		e.addSentence(text.RolloutImages, "images", e.lang.List(images))
	case slices.ContainsFunc(e.changes, inTemplate):
		e.addSentence(text.RolloutTemplate)
	}
}

// isRestart reports whether the change looks like "kubectl rollout restart",
// which only sets an annotation of the template to the current time. An undo may
// change that annotation too, but usually to an earlier time, or along with the
// pod's spec.
func (e *explanation) isRestart() bool {
	inPodSpec := func(c diff.Change) bool { return strings.HasPrefix(c.Path, "spec.template.spec") }
	return restartedAt(e.now).After(restartedAt(e.old)) && !slices.ContainsFunc(e.changes, inPodSpec)
}

// restartedAt returns the annotation that "kubectl rollout restart" sets on the
// pod template, or zero if it is missing or malformed.
func restartedAt(object map[string]any) time.Time {
	const name = "kubectl.kubernetes.io/restartedAt"
	at, _, _ := unstructured.NestedString(object, "spec", "template", "metadata", "annotations", name)
	parsed, _ := time.Parse(time.RFC3339, at)
	return parsed
}

// setsImage reports whether c sets the image of a container in the pod template.
// If so, c.New is a string.
func setsImage(c diff.Change) bool {
	if _, ok := c.New.(string); !ok {
		return false
	}
	return strings.HasPrefix(c.Path, "spec.template.spec.") && strings.HasSuffix(c.Path, "].image")
}

// valueText returns the string or integer at a dotted path as text, or "".
func valueText(object map[string]any, path string) string {
	found, _, _ := unstructured.NestedFieldNoCopy(object, strings.Split(path, ".")...)
	switch found := found.(type) {
	case string:
		return found
	case int64:
		return strconv.FormatInt(found, 10)
	}
	return ""
}
