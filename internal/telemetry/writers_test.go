package telemetry_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
)

// ownedBy returns a Service whose only entry of managedFields has these fields, and always the same time.
func ownedBy(t *testing.T, manager, fields string) *wire.Object {
	t.Helper()
	var set metav1.FieldsV1
	if err := set.UnmarshalJSON([]byte(fields)); err != nil {
		t.Fatal(err)
	}
	object, err := codec.Encode(&corev1.Service{ObjectMeta: metav1.ObjectMeta{
		Name:          "a",
		ManagedFields: []metav1.ManagedFieldsEntry{{Manager: manager, Time: &metav1.Time{Time: time.Unix(1e9, 0)}, FieldsV1: &set}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return object
}

// When a client removes a field, managedFields shows only that the field's former manager has lost it. That manager may not be
// the client, so Writers must name nobody.
func TestWriters_nameTheManagerOfAnAddedFieldButNotOfARemovedOne(t *testing.T) {
	for name, fields := range map[string]struct{ fewer, more string }{
		"a label":                  {`{"f:labels":{"f:a":{}}}`, `{"f:labels":{"f:a":{},"f:b":{}}}`},
		"the last label":           {`{"f:labels":{}}`, `{"f:labels":{".":{},"f:a":{}}}`},
		"a finalizer":              {`{"f:finalizers":{".":{},"v:\"a\"":{}}}`, `{"f:finalizers":{".":{},"v:\"a\"":{},"v:\"b\"":{}}}`},
		"an element with two keys": {`{"f:ports":{"k:{\"port\":1,\"protocol\":\"TCP\"}":{}}}`, `{"f:ports":{"k:{\"port\":1,\"protocol\":\"TCP\"}":{},"k:{\"port\":2,\"protocol\":\"TCP\"}":{}}}`},
		"a field of such an element": {
			`{"f:ports":{"k:{\"port\":1,\"protocol\":\"TCP\"}":{".":{}}}}`, `{"f:ports":{"k:{\"port\":1,\"protocol\":\"TCP\"}":{".":{},"f:name":{}}}}`,
		},
	} {
		fewer, more := ownedBy(t, "owner", fields.fewer), ownedBy(t, "owner", fields.more)
		if writers, certain := (&telemetry.Cause{Old: fewer, New: more}).Writers(); len(writers) != 1 || !certain {
			t.Errorf("adding %s: %d writers, certain %t; want the owner for certain", name, len(writers), certain)
		}
		if writers, _ := (&telemetry.Cause{Old: more, New: fewer}).Writers(); len(writers) != 0 {
			t.Errorf("removing %s: %s is named; want nobody", name, writers[0].Manager)
		}
	}
}
