package explain

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

func (s *explanation) describeDeployment() {
	s.describeScaling()
	s.describeRollout()
	s.describeReplicaCounts("spec.replicas", "status.updatedReplicas", text.ReplicasUpdated)
	s.describeReplicaCounts("spec.replicas", "status.readyReplicas", text.ReplicasReady)

	// Progressing=True is the normal state. Only the end of a rollout gets a
	// sentence of its own.
	for _, c := range s.changedConditions() {
		if c.kind != "Progressing" || c.status != "True" {
			continue
		}
		s.minor = []string{c.kind}
		if c.reason == "NewReplicaSetAvailable" {
			s.addSentence(text.RolloutDone)
		}
	}
}

func (s *explanation) describeReplicaSet() {
	s.describeScaling()
	s.describeReplicaCounts("spec.replicas", "status.replicas", text.PodsExist)
	s.describeReplicaCounts("spec.replicas", "status.readyReplicas", text.ReplicasReady)
}

func (s *explanation) describeStatefulSet() {
	s.describeScaling()
	s.describeRollout()
	s.describeReplicaCounts("spec.replicas", "status.updatedReplicas", text.ReplicasUpdated)
	s.describeReplicaCounts("spec.replicas", "status.readyReplicas", text.ReplicasReady)

	// A StatefulSet has no condition for its rollout, which is over when the two
	// revisions are equal.
	rolling := func(o map[string]any) bool {
		return valueText(o, "status.currentRevision") != valueText(o, "status.updateRevision")
	}
	if rolling(s.old) && !rolling(s.new) {
		s.addSentence(text.RolloutDone)
	}
}

func (s *explanation) describeDaemonSet() {
	s.describeRollout()
	s.describeReplicaCounts(
		"status.desiredNumberScheduled", "status.updatedNumberScheduled", text.PodsUpdated)
	s.describeReplicaCounts("status.desiredNumberScheduled", "status.numberReady", text.PodsReady)
}

func (s *explanation) describeJob() {
	s.describeReplicaCounts("spec.completions", "status.succeeded", text.JobSucceeded)
	s.describeReplicaCounts("spec.completions", "status.failed", text.JobFailures)

	for _, c := range s.changedConditions() {
		switch {
		case c.kind == "Complete" && c.status == "True":
			s.addSentence(text.JobComplete)
		case c.kind == "Failed" && c.status == "True":
			s.addSentence(text.JobFailed, "reason", shortenMessage(cmp.Or(c.message, c.reason)))
		}
	}
	s.minor = []string{"Complete", "Failed"}
}

func (s *explanation) describeScaling() {
	if len(s.consumeChanges("spec.replicas")) > 0 {
		s.addSentence(text.Scaled,
			"old", valueText(s.old, "spec.replicas"), "new", valueText(s.new, "spec.replicas"))
	}
}

// describeReplicaCounts describes a change of the number at path, in relation to
// the number at the path wanted. If they are missing, the first counts as 0 and
// the second as 1.
func (s *explanation) describeReplicaCounts(wanted, path string, m text.Message) {
	if len(s.consumeChanges(path)) == 0 {
		return
	}

	count, _ := strconv.Atoi(valueText(s.new, path))
	want, err := strconv.Atoi(valueText(s.new, wanted))
	if err != nil {
		want = 1
	}

	// While a workload scales down, "3 of 1 ready" would make no sense.
	if m == text.ReplicasReady && (count > want || want == 0) {
		m = text.MoreReady
	}
	s.addSentence(m, "count", strconv.Itoa(count), "wanted", strconv.Itoa(want))
}

// describeRollout describes a change of the pod template.
func (s *explanation) describeRollout() {
	// With OnDelete, a new template does not start a rollout.
	if valueText(s.new, "spec.updateStrategy.type") == "OnDelete" {
		return
	}

	// "kubectl rollout restart" works by setting this annotation.
	restarted := func(o map[string]any) string {
		at, _, _ := unstructured.NestedString(
			o, "spec", "template", "metadata", "annotations", "kubectl.kubernetes.io/restartedAt")
		return at
	}
	if restarted(s.old) != restarted(s.new) {
		s.consumeChanges("spec.template.metadata")
		s.addSentence(text.RolloutRestart)
		return
	}

	var images []string
	s.changes = slices.DeleteFunc(slices.Clone(s.changes), func(c diff.Change) bool {
		image, isText := c.New.(string)
		found := isText && strings.HasPrefix(c.Path, "spec.template.spec.") &&
			strings.HasSuffix(c.Path, "].image")
		if found {
			images = append(images, image)
		}
		return found
	})

	inTemplate := func(c diff.Change) bool { return strings.HasPrefix(c.Path, "spec.template.") }
	switch {
	case len(images) > 0:
		s.addSentence(text.Rollout, "images", s.lang.List(images))
	case slices.ContainsFunc(s.changes, inTemplate):
		s.addSentence(text.RolloutTemplate)
	}
}

// valueText returns a text or number of an object, or "".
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
