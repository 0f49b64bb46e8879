package explain

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

// This file holds the methods in byKind for Nodes, Services, ConfigMaps and
// Secrets. Each adds sentences to an explanation. It also consumes the changes
// that these sentences cover, which keeps later steps from mentioning them
// again.

// describeNode describes changes of a node's readiness, cordon and taints.
func (e *explanation) describeNode() {
	// The readiness is read from the plain object, so it is described even if
	// the Node cannot be decoded.
	e.describeNodeReadiness()

	var old, now corev1.Node
	if !decode(e.old, &old) || !decode(e.now, &now) {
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
				"reason", cmp.Or(c.message, c.reason, c.status))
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

	// The text of a taint includes its value.
	oldTexts := sets.New[string]()
	for _, t := range old.Spec.Taints {
		oldTexts.Insert(t.ToString())
	}

	// remaining holds the keys and effects of the current taints, without values.
	remaining := sets.New[corev1.Taint]()
	for _, t := range now.Spec.Taints {
		remaining.Insert(corev1.Taint{Key: t.Key, Effect: t.Effect})
		if !oldTexts.Has(t.ToString()) {
			e.addSentence(text.TaintAdded, "taint", t.ToString())
		}
	}

	for _, t := range old.Spec.Taints {
		if !remaining.Has(corev1.Taint{Key: t.Key, Effect: t.Effect}) {
			e.addSentence(text.TaintRemoved, "taint", t.ToString())
		}
	}
}

// describeService describes a change of the load balancer's addresses.
func (e *explanation) describeService() {
	changes := e.consumeChanges("status.loadBalancer")
	var now corev1.Service
	if len(changes) == 0 || !decode(e.now, &now) {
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

// describeData names the changed entries of a ConfigMap or Secret, but never
// their values.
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
