package explain

import (
	"cmp"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// describePod describes scheduling and the containers' states.
func (s *explanation) describePod() {
	var old, now corev1.Pod
	if !decode(s.old, &old) || !decode(s.new, &now) {
		return
	}

	if now.Spec.NodeName != old.Spec.NodeName {
		s.consumeChanges("spec.nodeName")
		s.addSentence(text.Scheduled, "node", now.Spec.NodeName)
	}

	for _, containers := range []struct{ old, now []corev1.ContainerStatus }{
		{old.Status.InitContainerStatuses, now.Status.InitContainerStatuses},
		{old.Status.ContainerStatuses, now.Status.ContainerStatuses},
	} {
		before := map[string]corev1.ContainerStatus{}
		for _, c := range containers.old {
			before[c.Name] = c
		}
		for _, c := range containers.now {
			s.describeContainer(before[c.Name], c)
		}
	}

	for _, c := range s.changedConditions() {
		switch kind := corev1.PodConditionType(c.kind); {
		case kind == corev1.PodScheduled && c.status == "False":
			s.addSentence(text.Unschedulable, "reason", shortenMessage(cmp.Or(c.message, c.reason)))
		case kind == corev1.PodReady && c.status == "True":
			s.addSentence(text.PodReady)
		case kind == corev1.PodReady && c.before == "True":
			s.addSentence(text.PodNotReady)
		}
	}

	if now.Status.Phase != old.Status.Phase {
		switch reason := cmp.Or(now.Status.Message, now.Status.Reason); {
		case now.Status.Phase == corev1.PodSucceeded:
			s.addSentence(text.PodSucceeded)
		case now.Status.Phase == corev1.PodFailed && reason != "":
			s.addSentence(text.PodFailed, "reason", shortenMessage(reason))
		}
	}

	// These conditions mostly repeat what the sentences above have said.
	s.minor = []string{
		string(corev1.PodScheduled),
		string(corev1.PodReady),
		string(corev1.ContainersReady),
		string(corev1.PodInitialized),
		string(corev1.PodReadyToStartContainers),
	}
}

// describeContainer describes a container: how it ended, that it was started, or
// why it waits.
func (s *explanation) describeContainer(old, now corev1.ContainerStatus) {
	// A termination and the restart after it share one sentence.
	sentence := ""
	if end := lastTermination(now); end != nil && !showsTermination(old, end) {
		sentence = s.describeTermination(now.Name, end)
	}
	switch restarts := int(now.RestartCount); {
	case restarts > int(old.RestartCount) && sentence != "":
		sentence += s.lang.Say(text.AndRestarted, "count", s.ordinal(restarts))
	case restarts > int(old.RestartCount):
		sentence = s.lang.Say(text.Restarted, "name", now.Name, "count", s.ordinal(restarts))
	case now.State.Running != nil && old.State.Running == nil:
		sentence = s.lang.Say(text.Started, "name", now.Name)
	}
	if sentence != "" {
		s.sentences = append(s.sentences, sentence)
	}

	// A wait is described only when it begins or its reason changes.
	waiting := now.State.Waiting
	if waiting == nil || old.State.Waiting != nil && old.State.Waiting.Reason == waiting.Reason {
		return
	}
	switch waiting.Reason {
	case "", "PodInitializing":
	case "ContainerCreating":
		s.addSentence(text.Creating, "name", now.Name)
	default:
		s.addSentence(text.Waits,
			"name", now.Name, "reason", shortenMessage(cmp.Or(waiting.Message, waiting.Reason)))
	}
}

// lastTermination returns the container's last termination, or nil.
func lastTermination(c corev1.ContainerStatus) *corev1.ContainerStateTerminated {
	return cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
}

// showsTermination reports whether the old state already shows this termination.
func showsTermination(c corev1.ContainerStatus, end *corev1.ContainerStateTerminated) bool {
	was := lastTermination(c)
	return was != nil && was.ContainerID == end.ContainerID && was.FinishedAt.Equal(&end.FinishedAt)
}

// describeTermination returns the sentence about how a container has ended.
func (s *explanation) describeTermination(name string, end *corev1.ContainerStateTerminated) string {
	code := strconv.Itoa(int(end.ExitCode))
	switch end.Reason {
	case "OOMKilled":
		return s.lang.Say(text.OOMKilled, "name", name, "code", code)
	case "", "Error", "Completed":
		return s.lang.Say(text.Ended, "name", name, "code", code)
	}
	return s.lang.Say(text.EndedBecause, "name", name, "code", code, "reason", end.Reason)
}

// ordinal returns 5th in English and 5 in Chinese.
func (s *explanation) ordinal(n int) string {
	number := strconv.Itoa(n)
	switch {
	case s.lang == text.Chinese:
		return number
	case n%100 >= 11 && n%100 <= 13:
	case n%10 == 1:
		return number + "st"
	case n%10 == 2:
		return number + "nd"
	case n%10 == 3:
		return number + "rd"
	}
	return number + "th"
}
