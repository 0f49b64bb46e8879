package story

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/validation"
)

// revisionAnnotation numbers the templates of a deployment.
const revisionAnnotation = "deployment.kubernetes.io/revision"

// reconcileDeployment keeps one replica set for the deployment's template. It scales
// older replica sets down as the pods of this one become ready.
func (s *Story) reconcileDeployment(it Ref) time.Duration {
	d := getObject[appsv1.Deployment](s, it)
	if d == nil || d.DeletionTimestamp != nil || d.Spec.Selector == nil {
		return 0
	}

	sets := s.replicaSetsOf(d)
	hash := templateHash(&d.Spec.Template)
	i := slices.IndexFunc(sets, func(set *appsv1.ReplicaSet) bool {
		return set.Labels[appsv1.DefaultDeploymentUniqueLabelKey] == hash
	})
	if i < 0 {
		if d.Spec.Paused {
			return 0
		}
		s.createRolloutReplicaSet(it, d, hash, nextRevision(sets))
		return 0
	}

	newest := sets[i]
	old := slices.Delete(slices.Clone(sets), i, i+1)
	if next := nextRevision(old); revision(newest) < next {
		// A rollback has reused an old set, which now gets the highest revision. Its
		// event queues the deployment again.
		update(s, refTo(replicaSetResource, newest), "", func(set *appsv1.ReplicaSet) {
			metav1.SetMetaDataAnnotation(&set.ObjectMeta, revisionAnnotation, strconv.Itoa(next))
		})
		return 0
	}

	// The newest set gets all replicas at once, and old pods stand in for those
	// that are not ready. With 3 replicas and 1 new pod ready, the old sets keep 2
	// pods in total.
	want := *d.Spec.Replicas
	s.scaleReplicaSet(newest, want)
	spare := max(0, want-newest.Status.ReadyReplicas)
	for _, set := range old {
		keep := min(*set.Spec.Replicas, spare)
		spare -= keep
		s.scaleReplicaSet(set, keep)
	}

	s.updateDeploymentStatus(it, newest, sets)
	return 0
}

// createRolloutReplicaSet creates the replica set of a new template. The event
// of the new set schedules the deployment again. If the creation fails, the
// deployment's status has the reason.
func (s *Story) createRolloutReplicaSet(it Ref, d *appsv1.Deployment, hash string, revision int) {
	name := replicaSetName(d.Name, hash)
	if err := s.createReplicaSet(d, name, hash, revision); !s.recordWrite(err) {
		s.reportDeploymentFailure(it,
			fmt.Sprintf("Failed to create new replica set %q: %v", name, err))
	}
}

// replicaSetName returns the name of a replica set. It cuts the deployment's name if
// there is no room for the hash, as the controller does.
func replicaSetName(deployment, hash string) string {
	room := validation.DNS1123SubdomainMaxLength - len(hash) - 1
	return deployment[:min(len(deployment), room)] + "-" + hash
}

// replicaSetsOf returns the replica sets that a deployment controls and that are
// not being deleted, the lowest revision first.
func (s *Story) replicaSetsOf(d *appsv1.Deployment) []*appsv1.ReplicaSet {
	var sets []*appsv1.ReplicaSet
	for dependent := range s.owned[d.UID] {
		if dependent.Resource != replicaSetResource {
			continue
		}
		set := getObject[appsv1.ReplicaSet](s, dependent)
		if set != nil && set.DeletionTimestamp == nil && metav1.IsControlledBy(set, d) {
			sets = append(sets, set)
		}
	}

	slices.SortFunc(sets, func(a, b *appsv1.ReplicaSet) int { return revision(a) - revision(b) })
	return sets
}

// revision returns the revision of a set, or 0 if no deployment has numbered it.
func revision(set *appsv1.ReplicaSet) int {
	n, err := strconv.Atoi(set.Annotations[revisionAnnotation])
	if err != nil {
		return 0
	}
	return n
}

func nextRevision(sets []*appsv1.ReplicaSet) int {
	last := 0
	for _, set := range sets {
		last = max(last, revision(set))
	}
	return last + 1
}

// templateHash returns a hash of a template that can be used in names and labels.
func templateHash(t *corev1.PodTemplateSpec) string {
	data, err := json.Marshal(t)
	if err != nil {
		panic("story: a pod template does not encode: " + err.Error())
	}

	h := fnv.New32a()
	_, _ = h.Write(data)
	return rand.SafeEncodeString(fmt.Sprint(h.Sum32()))
}

// createReplicaSet creates the set for a deployment's template. The hash goes
// into its labels, selector and template, which tells its pods from those of
// other revisions.
func (s *Story) createReplicaSet(d *appsv1.Deployment, name, hash string, revision int) error {
	label := func(m map[string]string) map[string]string {
		m = maps.Clone(m)
		if m == nil {
			m = map[string]string{}
		}
		m[appsv1.DefaultDeploymentUniqueLabelKey] = hash
		return m
	}

	owner := metav1.NewControllerRef(d, appsv1.SchemeGroupVersion.WithKind("Deployment"))
	set := &appsv1.ReplicaSet{
		ObjectMeta: metav1.ObjectMeta{
			Name:            name,
			Namespace:       d.Namespace,
			Labels:          label(d.Spec.Template.Labels),
			Annotations:     map[string]string{revisionAnnotation: strconv.Itoa(revision)},
			OwnerReferences: []metav1.OwnerReference{*owner},
		},
		Spec: appsv1.ReplicaSetSpec{
			Replicas:        new(*d.Spec.Replicas),
			Selector:        d.Spec.Selector.DeepCopy(),
			Template:        *d.Spec.Template.DeepCopy(),
			MinReadySeconds: d.Spec.MinReadySeconds,
		},
	}
	set.Spec.Selector.MatchLabels = label(set.Spec.Selector.MatchLabels)
	set.Spec.Template.Labels = label(set.Spec.Template.Labels)

	return s.cluster.Create(refTo(replicaSetResource, set), set)
}

func (s *Story) scaleReplicaSet(set *appsv1.ReplicaSet, replicas int32) {
	if *set.Spec.Replicas != replicas {
		update(s, refTo(replicaSetResource, set), "", func(set *appsv1.ReplicaSet) {
			set.Spec.Replicas = &replicas
		})
	}
}

func (s *Story) updateDeploymentStatus(it Ref, newest *appsv1.ReplicaSet, sets []*appsv1.ReplicaSet) {
	update(s, it, "status", func(d *appsv1.Deployment) {
		metav1.SetMetaDataAnnotation(&d.ObjectMeta, revisionAnnotation,
			strconv.Itoa(revision(newest)))

		status := &d.Status
		status.Replicas = 0
		status.ReadyReplicas = 0
		for _, set := range sets {
			status.Replicas += set.Status.Replicas
			status.ReadyReplicas += set.Status.ReadyReplicas
		}
		status.AvailableReplicas = status.ReadyReplicas
		status.UpdatedReplicas = newest.Status.Replicas
		status.UnavailableReplicas = max(0, *d.Spec.Replicas-status.AvailableReplicas)
		status.ObservedGeneration = d.Generation

		available := status.AvailableReplicas >= *d.Spec.Replicas
		reason := "MinimumReplicasUnavailable"
		if available {
			reason = "MinimumReplicasAvailable"
		}
		setDeploymentCondition(status, appsv1.DeploymentAvailable, available, reason, "")

		reason = "ReplicaSetUpdated"
		if available && newest.Status.ReadyReplicas == *d.Spec.Replicas {
			reason = "NewReplicaSetAvailable"
		}
		setDeploymentCondition(status, appsv1.DeploymentProgressing, true /* holds */, reason, "")
	})
}

// reasonCreateError is the reason in a condition and an Event when a replica set
// cannot be created.
const reasonCreateError = "ReplicaSetCreateError"

// reportDeploymentFailure writes the reason of a failure to the deployment's
// status, and to one Event.
func (s *Story) reportDeploymentFailure(it Ref, message string) {
	d := getObject[appsv1.Deployment](s, it)
	isReported := func(c appsv1.DeploymentCondition) bool {
		return c.Reason == reasonCreateError && c.Message == message
	}
	if d == nil || slices.ContainsFunc(d.Status.Conditions, isReported) {
		return
	}

	exists := update(s, it, "status", func(failed *appsv1.Deployment) {
		setDeploymentCondition(&failed.Status, appsv1.DeploymentProgressing,
			false /* holds */, reasonCreateError, message)
		failed.Status.ObservedGeneration = failed.Generation
	})
	if exists {
		about := involvedObject{kind: appsv1.SchemeGroupVersion.WithKind("Deployment"), object: d}
		s.recordEvent(about, corev1.EventTypeWarning, reasonCreateError,
			"deployment-controller", message)
	}
}

// setDeploymentCondition sets a condition. The times of the condition change
// only if the condition changes.
func setDeploymentCondition(
	status *appsv1.DeploymentStatus, kind appsv1.DeploymentConditionType,
	holds bool, reason, message string,
) {
	value := corev1.ConditionFalse
	if holds {
		value = corev1.ConditionTrue
	}

	at := now()
	for i := range status.Conditions {
		c := &status.Conditions[i]
		if c.Type != kind {
			continue
		}

		if c.Status != value {
			c.LastTransitionTime = at
		}
		if c.Status != value || c.Reason != reason {
			c.LastUpdateTime = at
		}
		c.Status = value
		c.Reason = reason
		c.Message = message
		return
	}

	status.Conditions = append(status.Conditions, appsv1.DeploymentCondition{
		Type:               kind,
		Status:             value,
		Reason:             reason,
		Message:            message,
		LastTransitionTime: at,
		LastUpdateTime:     at,
	})
}
