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
	object, err := codec.Encode(&corev1.Service{
		Name:          "a",
		ManagedFields: []metav1.ManagedFieldsEntry{{Manager: manager, Time: &metav1.Time{Time: time.Unix(1e9, 0)}, FieldsV1: &set}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return object
}

// When a client removes a field, managedFields shows only that the field's former manager has lost it. That manager may not be
// the client, so Author must name nobody.
func TestAuthor_namesTheManagerOfAnAddedFieldButNotOfARemovedOne(t *testing.T) {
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
		if author := oneWrite(fewer, more).Author(); author != "owner" {
			t.Errorf("adding %s: %q; want the owner", name, author)
		}
		if author := oneWrite(more, fewer).Author(); author != "" {
			t.Errorf("removing %s: %s is named; want nobody", name, author)
		}
	}
}

// oneWrite returns the cause for a watch event of a ConfigMap.
func oneWrite(older, newer *wire.Object) *telemetry.Cause {
	return &telemetry.Cause{
		Reason:   telemetry.ReasonWatch,
		Received: time.Now(),
		Kind:     &kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap")},
		Old:      older,
		New:      newer,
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
			Name: "a", ManagedFields: fields,
			Data: map[string]string{"a": value},
		})
	}
	return oneWrite(version(before, "old"), version(after, "new"))
}

// owning returns the entry of a manager that owns some keys of data. The second 0
// stands for an entry without a time, as that of the scale subresource is.
func owning(manager string, second int64, keys ...string) metav1.ManagedFieldsEntry {
	fields := `{"f:data":{"f:` + strings.Join(keys, `":{},"f:`) + `":{}}}`
	e := metav1.ManagedFieldsEntry{Manager: manager, FieldsV1: metav1.NewFieldsV1(fields)}
	if second > 0 {
		e.Time = &metav1.Time{Time: time.Unix(second, 0)}
	}
	return e
}

// In each case, the value of data.a changes.
func TestAuthor_isNamedOnlyIfItIsCertain(t *testing.T) {
	for name, test := range map[string]struct {
		before, after entries // after is nil if no entry changes
		one, several  string  // the author of one write, and of several
	}{
		"a new time": {
			entries{owning("x", 1, "a")}, entries{owning("x", 2, "a")}, "x", "x",
		},
		"a second write within a second, after scaling": {
			entries{owning("scaler", 0, "b"), owning("x", 1, "a")}, nil, "x", "x",
		},
		"scaling again": {
			entries{owning("scaler", 0, "a"), owning("x", 1, "b")}, nil, "scaler", "scaler",
		},
		"two managers with the same time": {
			entries{owning("y", 1, "b"), owning("x", 1, "a")}, nil, "x", "x",
		},
		"a field without an owner, as in a binding": {
			entries{owning("x", 1, "b")}, nil, "", "",
		},
		"a shared field": {
			entries{owning("x", 2, "a"), owning("y", 1, "a")}, nil, "", "",
		},
		"a new time that does not explain the field": {
			entries{owning("x", 1, "a"), owning("y", 1, "b")},
			entries{owning("x", 1, "a"), owning("y", 2, "b")}, "y", "",
		},
		"two new times": {
			entries{owning("x", 1, "a"), owning("y", 1, "b")},
			entries{owning("x", 2, "a"), owning("y", 2, "b")}, "", "",
		},
	} {
		if test.after == nil {
			test.after = test.before
		}
		for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
			one := *update(t, encoding, test.before, test.after)
			if got := one.Author(); got != test.one {
				t.Errorf("%s in %s: %q; want %q", name, encoding, got, test.one)
			}

			merged, relisted, inferred := one, one, one
			merged.Merged = 1
			relisted.Reason = telemetry.ReasonRelist
			inferred.Received = time.Time{}
			for i, several := range []telemetry.Cause{merged, relisted, inferred} {
				if got := several.Author(); got != test.several {
					t.Errorf("%s in %s, several writes (%d): %q; want %q", name, encoding, i, got, test.several)
				}
			}
		}
	}
}

func TestAuthor_ofLargeFieldSets(t *testing.T) {
	const huge = 4000
	for name, test := range map[string]struct {
		before, after entries
		want          string
	}{
		"a new time": {
			entries{entry("a", 1, huge)},
			entries{entry("a", 2, huge+1)},
			"a",
		},
		"one more of 130 variables in the same second": {
			entries{entry("a", 1, 130)},
			entries{entry("a", 1, 131)},
			"a",
		},
		"a new time beside a huge set that changes": {
			entries{entry("a", 1, huge), entry("b", 1, 1)},
			entries{entry("a", 1, huge-1), entry("b", 2, 1)},
			"b",
		},
		"a new field beside a huge set that changes": {
			entries{entry("a", 1, huge), entry("b", 1, 1)},
			entries{entry("a", 1, huge-1), entry("b", 1, 2)},
			"b",
		},
		"a huge set that stays the same": {
			entries{entry("a", 2, huge), entry("b", 1, 1)},
			entries{entry("a", 2, huge), entry("b", 1, 1)},
			"",
		},
		"a huge set that may explain the change": {
			entries{entry("a", 1, huge), entry("b", 2, 1)},
			entries{entry("a", 1, huge-1), entry("b", 2, 1)},
			"",
		},
	} {
		got := update(t, wire.Protobuf, test.before, test.after).Author()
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

			if allocated := heaptest.Allocated(func() { cause.Author() }); allocated > limit {
				t.Errorf("%s, %d managers: Author allocates %d bytes; want %d at most",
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
