package explain

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

// This file holds the entries of byKind for Nodes, Services, ConfigMaps and
// Secrets. Each adds sentences to an explanation, and consumes the changes that
// they cover.

// describeNode describes changes of a node's readiness, cordon and taints.
func (e *explanation) describeNode() {
	e.describeNodeReadiness()

	var old, now corev1.Node
	if !decode(e.old, &old) || !decode(e.new, &now) {
		return
	}
	e.describeCordon(&now)
	e.describeTaints(&old, &now)
}

// describeNodeReadiness says that a node became ready, or why it is not.
func (e *explanation) describeNodeReadiness() {
	for _, c := range e.changedConditions() {
		switch {
		case c.conditionType != "Ready":
			continue
		case c.status == "True":
			e.addSentence(text.NodeReady)
		default:
			e.addSentence(text.NodeNotReady,
				"reason", shortenMessage(cmp.Or(c.message, c.reason, c.status)))
		}
	}

	// Keep describeConditions from repeating the sentence.
	e.minorConditions = []string{"Ready"}
}

// describeCordon says that a node was cordoned or uncordoned.
func (e *explanation) describeCordon(now *corev1.Node) {
	changes := e.consumeChanges("spec.unschedulable")
	if len(changes) == 0 {
		return
	}
	if now.Spec.Unschedulable {
		e.addSentence(text.NodeCordoned)
	} else {
		e.addSentence(text.NodeUncordoned)
	}
}

// describeTaints names the taints that were added or removed. A taint is
// identified by its key and effect. If only its value changes, it is reported as
// added, and not also as removed.
func (e *explanation) describeTaints(old, now *corev1.Node) {
	e.consumeChanges("spec.taints")

	before := sets.New[string]() // with their values
	for _, t := range old.Spec.Taints {
		before.Insert(t.ToString())
	}

	kept := sets.New[corev1.Taint]() // without their values
	for _, t := range now.Spec.Taints {
		kept.Insert(corev1.Taint{Key: t.Key, Effect: t.Effect})
		if !before.Has(t.ToString()) {
			e.addSentence(text.TaintAdded, "taint", t.ToString())
		}
	}

	for _, t := range old.Spec.Taints {
		if !kept.Has(corev1.Taint{Key: t.Key, Effect: t.Effect}) {
			e.addSentence(text.TaintRemoved, "taint", t.ToString())
		}
	}
}

// describeService describes a change of the load balancer's addresses.
func (e *explanation) describeService() {
	changes := e.consumeChanges("status.loadBalancer")
	var now corev1.Service
	if len(changes) == 0 || !decode(e.new, &now) {
		return
	}

	var addresses []string
	for _, ingress := range now.Status.LoadBalancer.Ingress {
		addresses = append(addresses, cmp.Or(ingress.IP, ingress.Hostname))
	}
	if len(addresses) > 0 {
		e.addSentence(text.LoadBalancerAssigned, "address", e.lang.List(addresses))
	} else {
		e.addSentence(text.LoadBalancerRemoved)
	}
}

// describeData names the changed keys of a ConfigMap or Secret, but never their
// values.
func (e *explanation) describeData() {
	data := e.consumeMapChanges("data")
	binaryData := e.consumeMapChanges("binaryData")
	for _, c := range append(data, binaryData...) {
		switch c.Op {
		case diff.Added:
			e.addSentence(text.DataKeyAdded, "name", c.Path)
		case diff.Removed:
			e.addSentence(text.DataKeyRemoved, "name", c.Path)
		default:
			e.addSentence(text.DataKeyChanged, "name", c.Path)
		}
	}
}
