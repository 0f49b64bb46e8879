package telemetry_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/kube"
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

// entry returns the entry of a manager that owns n variables, with a time in seconds.
func entry(manager string, second int64, n int) metav1.ManagedFieldsEntry {
	variables := make([]string, n)
	for i := range variables {
		variables[i] = fmt.Sprintf(`"k:{\"name\":\"V%d\"}":{".":{},"f:name":{},"f:value":{}}`, i)
	}
	return metav1.ManagedFieldsEntry{
		Manager:  manager,
		Time:     &metav1.Time{Time: time.Unix(second, 0)},
		FieldsV1: metav1.NewFieldsV1(`{"f:env":{` + strings.Join(variables, ",") + "}}"),
	}
}

type entries = []metav1.ManagedFieldsEntry

// update returns a change of a ConfigMap's managedFields, and of data.a.
func update(t *testing.T, encoding wire.Encoding, before, after entries) *telemetry.Cause {
	version := func(fields entries, value string) *wire.Object {
		return wiretest.Encode(t, encoding, &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: "a", ManagedFields: fields},
			Data:       map[string]string{"a": value},
		})
	}
	return &telemetry.Cause{
		Kind: &kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap")},
		Old:  version(before, "old"),
		New:  version(after, "new"),
	}
}

func TestWriters_ofLargeFieldSets(t *testing.T) {
	const huge = 4000
	for name, test := range map[string]struct {
		before, after entries
		want          string
	}{
		"a new time": {
			entries{entry("a", 1, huge)},
			entries{entry("a", 2, huge+1)},
			"a for certain",
		},
		"one more of 130 variables in the same second": {
			entries{entry("a", 1, 130)},
			entries{entry("a", 1, 131)},
			"a for certain",
		},
		"a new time beside a huge set that changes": {
			entries{entry("a", 1, huge), entry("b", 1, 1)},
			entries{entry("a", 1, huge-1), entry("b", 2, 1)},
			"b for certain",
		},
		"a new field beside a huge set that changes": {
			entries{entry("a", 1, huge), entry("b", 1, 1)},
			entries{entry("a", 1, huge-1), entry("b", 1, 2)},
			"b for certain",
		},
		"a huge set that stays the same": {
			entries{entry("a", 2, huge), entry("b", 1, 1)},
			entries{entry("a", 2, huge), entry("b", 1, 1)},
			"a",
		},
		"a huge set that may explain the change": {
			entries{entry("a", 1, huge), entry("b", 2, 1)},
			entries{entry("a", 1, huge-1), entry("b", 2, 1)},
			"",
		},
	} {
		writers, certain := update(t, wire.Protobuf, test.before, test.after).Writers()
		got := ""
		for _, w := range writers {
			got += w.Manager
		}
		if certain {
			got += " for certain"
		}
		if got != test.want {
			t.Errorf("%s: %q; want %q", name, got, test.want)
		}
	}
}

func TestCause_decodesLittleOfLargeFieldSets(t *testing.T) {
	for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
		for managers, variables := range map[int]int{1: 10_000, 100: 100} {
			var before, after entries
			for i := range managers {
				before = append(before, entry(fmt.Sprint(i), 1, variables))
				after = append(after, entry(fmt.Sprint(i), 1, variables-1))
			}
			cause := update(t, encoding, before, after)
			limit := 5 * (cause.Old.Size() + cause.New.Size())

			if allocated := heaptest.Allocated(func() { cause.Writers() }); allocated > limit {
				t.Errorf("%s, %d managers: Writers allocates %d bytes; want %d at most",
					encoding, managers, allocated, limit)
			}

			var fields []string
			allocated := heaptest.Allocated(func() { fields = cause.ChangedFields() })
			if allocated > limit || fmt.Sprint(fields) != "[data.a]" {
				t.Errorf("%s, %d managers: ChangedFields allocates %d bytes for %v; want %d at most",
					encoding, managers, allocated, fields, limit)
			}
		}
	}
}
