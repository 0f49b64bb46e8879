package explain

import (
	"cmp"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// describePod adds sentences about what happened to a pod, in the order of its
// life: scheduling, containers, readiness, and its end. An added pod is
// compared with an empty one.
//
// The changes of the status need not be consumed, because describeOtherFields
// leaves them out once there is a sentence.
func (e *explanation) describePod() {
	var old, now corev1.Pod
	if !decode(e.old, &old) || !decode(e.now, &now) {
		return
	}

	if now.Spec.NodeName != old.Spec.NodeName {
		e.consumeChanges("spec.nodeName")
		e.addSentence(text.PodScheduled, "node", now.Spec.NodeName)
	}
	e.describeContainers(old.Status.InitContainerStatuses, now.Status.InitContainerStatuses)
	e.describeContainers(old.Status.ContainerStatuses, now.Status.ContainerStatuses)
	e.describePodConditions()
	if now.Status.Phase != old.Status.Phase {
		e.describePodEnd(&now.Status)
	}

	// These conditions mostly repeat what the sentences above have said.
	e.minorConditions = []string{
		string(corev1.PodScheduled),
		string(corev1.PodReady),
		string(corev1.ContainersReady),
		string(corev1.PodInitialized),
		string(corev1.PodReadyToStartContainers),
	}
}

// describePodConditions says that a pod cannot be scheduled, became ready, or
// is no longer ready.
func (e *explanation) describePodConditions() {
	for _, c := range e.changedConditions() {
		switch conditionType := corev1.PodConditionType(c.conditionType); {
		case conditionType == corev1.PodScheduled && c.status == "False":
			e.addSentence(text.PodUnschedulable,
				"reason", cmp.Or(c.message, c.reason))
		case conditionType == corev1.PodReady && c.status == "True":
			e.addSentence(text.PodReady)
		case conditionType == corev1.PodReady && c.oldStatus == "True":
			e.addSentence(text.PodNotReady)
		}
	}
}

// describePodEnd says that a pod succeeded, or why it failed. It says nothing
// about other phases, or about a failure for which the pod gives no reason.
func (e *explanation) describePodEnd(status *corev1.PodStatus) {
	switch reason := cmp.Or(status.Message, status.Reason); {
	case status.Phase == corev1.PodSucceeded:
		e.addSentence(text.PodSucceeded)
	case status.Phase == corev1.PodFailed && reason != "":
		e.addSentence(text.PodFailed, "reason", reason)
	}
}

// describeContainers compares the status of each container with the old one of
// the same name. A container without an old status is compared with an empty
// one.
func (e *explanation) describeContainers(old, now []corev1.ContainerStatus) {
	before := map[string]corev1.ContainerStatus{}
	for _, c := range old {
		before[c.Name] = c
	}
	for _, c := range now {
		e.describeStartOrEnd(before[c.Name], c)
		e.describeWaiting(before[c.Name], c)
	}
}

// describeStartOrEnd says that a container started, ended or restarted.
func (e *explanation) describeStartOrEnd(old, now corev1.ContainerStatus) {
	// A termination and the restart after it share one sentence.
	sentence := ""
	if end := lastTermination(now); end != nil && !showsTermination(old, end) {
		sentence = e.terminationSentence(now.Name, end)
	}
	switch restarts := int(now.RestartCount); {
	case restarts > int(old.RestartCount) && sentence != "":
		sentence += e.lang.Say(text.AndRestarted, "count", e.ordinal(restarts))
	case restarts > int(old.RestartCount):
		sentence = e.lang.Say(text.ContainerRestarted, "name", now.Name, "count", e.ordinal(restarts))
	case now.State.Running != nil && old.State.Running == nil:
		sentence = e.lang.Say(text.ContainerStarted, "name", now.Name)
	}
	if sentence != "" {
		e.sentences = append(e.sentences, sentence)
	}
}

// describeWaiting says why a container waits, but only when the wait begins or
// its reason or message changes.
func (e *explanation) describeWaiting(old, now corev1.ContainerStatus) {
	waiting := now.State.Waiting
	if waiting == nil {
		return
	}
	if was := old.State.Waiting; was != nil && *was == *waiting {
		return
	}

	switch waiting.Reason {
	case "", "PodInitializing":
		// There is no reason to tell, or the container waits for the init
		// containers, which have sentences of their own.
	case "ContainerCreating":
		e.addSentence(text.ContainerCreating, "name", now.Name)
	default:
		e.addSentence(text.ContainerWaiting,
			"name", now.Name, "reason", cmp.Or(waiting.Message, waiting.Reason))
	}
}

// lastTermination returns how the container has ended: its current state if
// that is a termination, or else the end of its previous instance. It returns
// nil if there is neither.
func lastTermination(c corev1.ContainerStatus) *corev1.ContainerStateTerminated {
	return cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
}

// showsTermination reports whether the old status of a container already shows
// this termination. A restart moves a termination from State to
// LastTerminationState, where it must not be reported a second time.
func showsTermination(old corev1.ContainerStatus, end *corev1.ContainerStateTerminated) bool {
	was := lastTermination(old)
	return was != nil && was.ContainerID == end.ContainerID && was.FinishedAt.Equal(&end.FinishedAt)
}

// terminationSentence returns the sentence about how a container ended.
func (e *explanation) terminationSentence(name string, end *corev1.ContainerStateTerminated) string {
	code := strconv.Itoa(int(end.ExitCode))

	var causes []string
	switch end.Reason {
	case "OOMKilled":
		return e.lang.Say(text.ContainerOOMKilled, "name", name, "code", code)
	case "", "Error", "Completed":
		// These reasons add nothing to the exit code.
	default:
		causes = append(causes, end.Reason)
	}
	if message := strings.Join(strings.Fields(end.Message), " "); message != "" {
		causes = append(causes, message)
	}

	if len(causes) == 0 {
		return e.lang.Say(text.ContainerEnded, "name", name, "code", code)
	}
	return e.lang.Say(text.ContainerEndedBecause,
		"name", name, "code", code, "reason", strings.Join(causes, ": "))
}

// ordinal formats n as an ordinal number, such as 5th. The Chinese messages
// already contain the word that makes a number ordinal, so they get plain digits.
func (e *explanation) ordinal(n int) string {
	number := strconv.Itoa(n)
	switch {
	case e.lang == text.Chinese:
		return number
	case n%100 >= 11 && n%100 <= 13:
		return number + "th"
	case n%10 == 1:
		return number + "st"
	case n%10 == 2:
		return number + "nd"
	case n%10 == 3:
		return number + "rd"
	}
	return number + "th"
}
