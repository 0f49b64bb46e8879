package explain

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

// describeNode describes changes of a node's readiness, cordon and taints.
func (s *explanation) describeNode() {
	for _, c := range s.changedConditions() {
		switch {
		case c.kind != "Ready":
		case c.status == "True":
			s.addSentence(text.NodeReady)
		default:
			s.addSentence(text.NodeNotReady,
				"reason", shortenMessage(cmp.Or(c.message, c.reason, c.status)))
		}
	}
	s.minor = []string{"Ready"}

	var old, now corev1.Node
	if !decode(s.old, &old) || !decode(s.new, &now) {
		return
	}
	switch changed := len(s.consumeChanges("spec.unschedulable")) > 0; {
	case changed && now.Spec.Unschedulable:
		s.addSentence(text.Cordoned)
	case changed:
		s.addSentence(text.Uncordoned)
	}

	// A taint is identified by its key and effect. If only its value changes, it
	// is reported as added, and not also as removed.
	s.consumeChanges("spec.taints")
	before, kept := sets.New[string](), sets.New[corev1.Taint]()
	for _, t := range old.Spec.Taints {
		before.Insert(t.ToString())
	}
	for _, t := range now.Spec.Taints {
		kept.Insert(corev1.Taint{Key: t.Key, Effect: t.Effect})
		if !before.Has(t.ToString()) {
			s.addSentence(text.TaintAdded, "taint", t.ToString())
		}
	}
	for _, t := range old.Spec.Taints {
		if !kept.Has(corev1.Taint{Key: t.Key, Effect: t.Effect}) {
			s.addSentence(text.TaintRemoved, "taint", t.ToString())
		}
	}
}

// describeService describes a change of the load balancer's addresses.
func (s *explanation) describeService() {
	var now corev1.Service
	if len(s.consumeChanges("status.loadBalancer")) == 0 || !decode(s.new, &now) {
		return
	}

	var addresses []string
	for _, i := range now.Status.LoadBalancer.Ingress {
		addresses = append(addresses, cmp.Or(i.IP, i.Hostname))
	}
	if len(addresses) > 0 {
		s.addSentence(text.Reachable, "address", s.lang.List(addresses))
	} else {
		s.addSentence(text.Unreachable)
	}
}

// describeData names the keys of a ConfigMap or Secret.
func (s *explanation) describeData() {
	for _, c := range append(s.consumeMapChanges("data"), s.consumeMapChanges("binaryData")...) {
		switch c.Op {
		case diff.Added:
			s.addSentence(text.KeyAdded, "name", c.Path)
		case diff.Removed:
			s.addSentence(text.KeyRemoved, "name", c.Path)
		default:
			s.addSentence(text.KeyChanged, "name", c.Path)
		}
	}
}
