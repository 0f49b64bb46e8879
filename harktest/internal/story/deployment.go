package story

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/validation"
)

// This file simulates the deployment controller. A deployment owns one replica
// set for each pod template that it has had, and moves its replicas to the set
// of the current one. The strategy in its spec is ignored; see scaleForRollout.

var deploymentKind = appsv1.SchemeGroupVersion.WithKind("Deployment")

// revisionAnnotation holds the revision of a replica set. Revisions count the
// rollouts of a deployment from 1. The deployment has the annotation too, with
// the revision of its newest set.
const revisionAnnotation = "deployment.kubernetes.io/revision"

// reconcileDeployment takes the next step of a rollout. The resulting change of
// a replica set queues the deployment for the step after it, so the returned
// delay is always 0.
func (s *Story) reconcileDeployment(ref Ref) time.Duration {
	deployment := s.getObject[appsv1.Deployment](ref)
	if deployment == nil || deployment.DeletionTimestamp != nil {
		return 0
	}
	if deployment.Spec.Selector == nil {
		return 0 // invalid, but this server does not validate selectors
	}

	sets := s.replicaSetsOf(deployment)

	// Find the set of the current template, which is called the newest below. If
	// there is none, the template needs a rollout, unless rollouts are paused.
	hash := templateHash(&deployment.Spec.Template)
	var newest *appsv1.ReplicaSet
	var old []*appsv1.ReplicaSet
	for _, set := range sets {
		if newest == nil && set.Labels[appsv1.DefaultDeploymentUniqueLabelKey] == hash {
			newest = set
		} else {
			old = append(old, set)
		}
	}
	if newest == nil && !deployment.Spec.Paused {
		s.startRollout(deployment, hash, nextRevision(sets))
		return 0
	}

	if next := nextRevision(old); newest != nil && revisionOf(newest) < next {
		// A rollback reuses an old set, which now gets the highest revision.
		s.update(refTo(replicaSetResource, newest), "", func(set *appsv1.ReplicaSet) {
			metav1.SetMetaDataAnnotation(&set.ObjectMeta, revisionAnnotation, strconv.Itoa(next))
		})
		return 0
	}

	if deployment.Spec.Paused {
		s.scalePaused(sets, *deployment.Spec.Replicas)
	} else {
		s.scaleForRollout(newest, old, *deployment.Spec.Replicas)
	}
	s.updateDeploymentStatus(deployment, func(d *appsv1.Deployment) {
		setDeploymentStatus(d, newest, sets)
	})
	return 0
}

// updateDeploymentStatus is like update for the status of read, the deployment
// on which a reconcile has acted. It writes nothing if the spec has changed
// since, because the status would then claim a generation that no reconcile has
// seen. That change queues the deployment again. The result is true if the
// status now has the change.
func (s *Story) updateDeploymentStatus(
	read *appsv1.Deployment, change func(*appsv1.Deployment),
) bool {
	isCurrent := false
	ok := s.update(refTo(deploymentResource, read), "status", func(latest *appsv1.Deployment) {
		isCurrent = latest.UID == read.UID && latest.Generation == read.Generation
		if isCurrent {
			change(latest)
		}
	})
	return ok && isCurrent
}

// startRollout creates the replica set for a new template. If that fails, it
// reports the reason in the deployment's status.
func (s *Story) startRollout(d *appsv1.Deployment, hash string, revision int) {
	name := replicaSetName(d.Name, hash)
	err := s.createReplicaSet(d, name, hash, revision)
	s.recordWrite(err)
	if err != nil {
		message := fmt.Sprintf("Failed to create new replica set %q: %v", name, err)
		s.reportDeploymentFailure(d, message)
	}
}

// scaleForRollout scales the newest set to the wanted number of replicas at
// once. It scales the old sets down, but keeps one old pod for each new one
// that is not ready yet. For example, with 3 replicas of which 1 new pod is
// ready, the old sets keep at most 2 pods in total.
func (s *Story) scaleForRollout(newest *appsv1.ReplicaSet, old []*appsv1.ReplicaSet, want int32) {
	s.scaleReplicaSet(newest, want)

	missing := max(0, want-newest.Status.ReadyReplicas)
	for _, set := range old {
		keep := min(*set.Spec.Replicas, missing)
		missing -= keep
		s.scaleReplicaSet(set, keep)
	}
}

// scalePaused scales a paused deployment, whose sets are ordered by revision.
// The replicas go to the largest set, and not to that of the current template,
// because that would start a rollout. Among equals, the highest revision wins.
//
// A rollout that began before the pause still ends, because its set has all
// replicas from the start. The real controller, too, empties the old sets of a
// paused deployment once the new one is complete. But if an old set has yet to
// be scaled down to that size, it is the largest, and keeps the replicas until
// the deployment is resumed.
func (s *Story) scalePaused(sets []*appsv1.ReplicaSet, want int32) {
	if len(sets) == 0 {
		return
	}

	largest := 0
	for i, set := range sets {
		if *set.Spec.Replicas >= *sets[largest].Spec.Replicas {
			largest = i
		}
	}
	others := slices.Delete(slices.Clone(sets), largest, largest+1)
	s.scaleForRollout(sets[largest], others, want)
}

func (s *Story) scaleReplicaSet(set *appsv1.ReplicaSet, replicas int32) {
	if *set.Spec.Replicas != replicas {
		s.update(refTo(replicaSetResource, set), "", func(set *appsv1.ReplicaSet) {
			set.Spec.Replicas = &replicas
		})
	}
}

// replicaSetName returns the name of a replica set. Like the real controller,
// it cuts the deployment's name if there is no room for the hash.
func replicaSetName(deployment, hash string) string {
	room := validation.DNS1123SubdomainMaxLength - len("-") - len(hash)
	return deployment[:min(len(deployment), room)] + "-" + hash
}

// replicaSetsOf returns the replica sets that a deployment controls and that are
// not being deleted, the lowest revision first.
func (s *Story) replicaSetsOf(d *appsv1.Deployment) []*appsv1.ReplicaSet {
	sets := s.controlledBy[*appsv1.ReplicaSet](d)
	sets = slices.DeleteFunc(sets, func(set *appsv1.ReplicaSet) bool { return set.DeletionTimestamp != nil })
	slices.SortFunc(sets, func(a, b *appsv1.ReplicaSet) int {
		return revisionOf(a) - revisionOf(b)
	})
	return sets
}

// revisionOf returns the revision of a set, or 0 if no deployment has numbered
// the set.
func revisionOf(set *appsv1.ReplicaSet) int {
	n, err := strconv.Atoi(set.Annotations[revisionAnnotation])
	if err != nil {
		return 0
	}
	return n
}

// nextRevision returns the revision that follows the highest one of sets.
func nextRevision(sets []*appsv1.ReplicaSet) int {
	last := 0
	for _, set := range sets {
		last = max(last, revisionOf(set))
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
	_, _ = h.Write(data) // a hash never returns an error
	return rand.SafeEncodeString(fmt.Sprint(h.Sum32()))
}

// createReplicaSet creates the set for a deployment's template. The hash goes
// into its labels, selector and template, which tells its pods from those of
// other revisions.
func (s *Story) createReplicaSet(d *appsv1.Deployment, name, hash string, revision int) error {
	withHash := func(m map[string]string) map[string]string {
		return labels.Merge(m, labels.Set{appsv1.DefaultDeploymentUniqueLabelKey: hash})
	}

	owner := metav1.NewControllerRef(d, deploymentKind)
	set := &appsv1.ReplicaSet{
		Name:            name,
		Namespace:       d.Namespace,
		Labels:          withHash(d.Spec.Template.Labels),
		Annotations:     map[string]string{revisionAnnotation: strconv.Itoa(revision)},
		OwnerReferences: []metav1.OwnerReference{*owner},
		Spec: appsv1.ReplicaSetSpec{
			Replicas:        new(*d.Spec.Replicas),
			Selector:        d.Spec.Selector.DeepCopy(),
			Template:        *d.Spec.Template.DeepCopy(),
			MinReadySeconds: d.Spec.MinReadySeconds,
		},
	}
	set.Spec.Selector.MatchLabels = withHash(set.Spec.Selector.MatchLabels)
	set.Spec.Template.Labels = withHash(set.Spec.Template.Labels)

	return s.cluster.Create(refTo(replicaSetResource, set), set)
}

// setDeploymentStatus sets the revision and the status of a deployment from its
// replica sets, which include newest. newest is nil if the deployment is paused
// and its template has no set. A ready pod counts as available at once.
func setDeploymentStatus(
	d *appsv1.Deployment, newest *appsv1.ReplicaSet, sets []*appsv1.ReplicaSet,
) {
	status := &d.Status
	status.UpdatedReplicas = 0
	if newest != nil {
		revision := strconv.Itoa(revisionOf(newest))
		metav1.SetMetaDataAnnotation(&d.ObjectMeta, revisionAnnotation, revision)
		status.UpdatedReplicas = newest.Status.Replicas
	}

	status.Replicas = 0
	status.ReadyReplicas = 0
	for _, set := range sets {
		status.Replicas += set.Status.Replicas
		status.ReadyReplicas += set.Status.ReadyReplicas
	}
	status.AvailableReplicas = status.ReadyReplicas
	status.UnavailableReplicas = max(0, *d.Spec.Replicas-status.AvailableReplicas)
	status.ObservedGeneration = d.Generation

	setRolloutConditions(d, newest)
}

// setRolloutConditions sets the conditions Available and Progressing. The
// counts in the deployment's status must be up to date. Unlike on a real
// cluster, Available requires all replicas, because maxUnavailable is ignored.
func setRolloutConditions(d *appsv1.Deployment, newest *appsv1.ReplicaSet) {
	available := appsv1.DeploymentCondition{
		Type:   appsv1.DeploymentAvailable,
		Status: corev1.ConditionFalse,
		Reason: "MinimumReplicasUnavailable",
	}
	progressing := appsv1.DeploymentCondition{
		Type:   appsv1.DeploymentProgressing,
		Status: corev1.ConditionTrue,
		Reason: "ReplicaSetUpdated",
	}

	if want := *d.Spec.Replicas; d.Status.AvailableReplicas >= want {
		available.Status = corev1.ConditionTrue
		available.Reason = "MinimumReplicasAvailable"
		if newest != nil && newest.Status.ReadyReplicas == want {
			progressing.Reason = "NewReplicaSetAvailable"
		}
	}
	if d.Spec.Paused {
		progressing.Status = corev1.ConditionUnknown
		progressing.Reason = "DeploymentPaused"
	}

	setDeploymentCondition(&d.Status, available)
	setDeploymentCondition(&d.Status, progressing)
}

// reasonCreateError is the reason in a condition and an Event when a replica set
// cannot be created.
const reasonCreateError = "ReplicaSetCreateError"

// reportDeploymentFailure writes the reason of a failure to the deployment's
// status and to an Event. A retry that fails in the same way is not reported
// again.
func (s *Story) reportDeploymentFailure(d *appsv1.Deployment, message string) {
	isReported := func(c appsv1.DeploymentCondition) bool {
		return c.Reason == reasonCreateError && c.Message == message
	}
	if slices.ContainsFunc(d.Status.Conditions, isReported) {
		return
	}

	updated := s.updateDeploymentStatus(d, func(failed *appsv1.Deployment) {
		setDeploymentCondition(&failed.Status, appsv1.DeploymentCondition{
			Type:    appsv1.DeploymentProgressing,
			Status:  corev1.ConditionFalse,
			Reason:  reasonCreateError,
			Message: message,
		})
		failed.Status.ObservedGeneration = failed.Generation
	})
	if updated {
		source := corev1.EventSource{Component: "deployment-controller"}
		s.recordEvent(deploymentKind, d, source, corev1.EventTypeWarning, reasonCreateError, message)
	}
}

// setDeploymentCondition adds a condition, or replaces the one of its type.
// LastTransitionTime changes only if the condition's Status does.
// LastUpdateTime changes only if its Status or its Reason does.
func setDeploymentCondition(status *appsv1.DeploymentStatus, condition appsv1.DeploymentCondition) {
	at := now()
	condition.LastTransitionTime = at
	condition.LastUpdateTime = at

	i := slices.IndexFunc(status.Conditions, func(c appsv1.DeploymentCondition) bool {
		return c.Type == condition.Type
	})
	if i < 0 {
		status.Conditions = append(status.Conditions, condition)
		return
	}

	if old := status.Conditions[i]; old.Status == condition.Status {
		condition.LastTransitionTime = old.LastTransitionTime
		if old.Reason == condition.Reason {
			condition.LastUpdateTime = old.LastUpdateTime
		}
	}
	status.Conditions[i] = condition
}
