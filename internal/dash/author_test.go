package dash

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/kube"
)

func TestAuthor_ownsTheChangedField(t *testing.T) {
	// Each entry is the name of a manager, a space, and its fields.
	writers := func(entries ...string) (list []metav1.ManagedFieldsEntry) {
		for _, e := range entries {
			manager, fields, _ := strings.Cut(e, " ")
			var set metav1.FieldsV1
			if err := set.UnmarshalJSON([]byte(fields)); err != nil {
				t.Fatal(err)
			}
			list = append(list, metav1.ManagedFieldsEntry{Manager: manager, FieldsV1: &set})
		}
		return list
	}

	label := `label {"f:metadata":{"f:labels":{"f:team":{}}}}`
	note := `note {"f:metadata":{"f:annotations":{".":{},"f:example.com/note":{}}}}`
	other := `other {"f:metadata":{"f:annotations":{"f:other":{}}}}`
	kubelet := `kubelet {"f:status":{"f:conditions":{"k:{\"type\":\"Ready\"}":{".":{},"f:status":{}}},"f:phase":{}}}`
	gate := `gate {"f:status":{"f:conditions":{"k:{\"type\":\"Gate\"}":{".":{},"f:status":{}}}}}`
	ports := `ports {"f:spec":{"f:ports":{"k:{\"port\":80,\"protocol\":\"TCP\"}":{"f:port":{}}}}}`

	for _, test := range []struct {
		writers []metav1.ManagedFieldsEntry
		changed string
		want    string
	}{
		{writers(label, note), "metadata.annotations", "note"},
		{writers(label, note), `metadata.annotations["example.com/note"]`, "note"},
		{writers(note, other), "metadata.annotations.other", "other"},
		{writers(label, note), "metadata.labels.team", "label"},
		{writers(label, note), "metadata.labelsAndMore", ""},
		{writers(label, note), "metadata.finalizers metadata.labels.team", "label"},
		{writers(gate, kubelet), "status.conditions[type=Ready].status", "kubelet"},
		{writers(gate, kubelet), "status.conditions[type=Gate]", "gate"},
		{writers(label, ports), "spec.ports[port=80].port", "ports"},
		{writers(label, ports), "spec.replicas", ""}, // removed, or not in managedFields
		{writers(label, label), "metadata.labels.team", "label"},
		{[]metav1.ManagedFieldsEntry{{Manager: "only"}}, "spec.replicas", "only"},
		{[]metav1.ManagedFieldsEntry{{Manager: "creator"}}, "spec.nodeName", ""},
		{[]metav1.ManagedFieldsEntry{{Manager: "a"}, {Manager: "b"}}, "spec.replicas", ""},
		{nil, "spec.replicas", ""},
	} {
		var changes []dashapi.FieldChange
		for path := range strings.FieldsSeq(test.changed) {
			changes = append(changes, dashapi.FieldChange{Path: path})
		}
		if got := authorOf(
			&kube.Kind{GVK: schema.GroupVersionKind{Version: "v1", Kind: "Pod"}},
			test.writers,
			changes,
		); got != test.want {
			t.Errorf("%s: %q; want %q", test.changed, got, test.want)
		}
	}

	claim := &kube.Kind{GVK: schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Claim"}}
	if got := authorOf(
		claim,
		[]metav1.ManagedFieldsEntry{{Manager: "only"}},
		[]dashapi.FieldChange{{Path: "spec.nodeName"}},
	); got != "only" {
		t.Errorf("the node of another kind: %q; want only", got)
	}
}
