package controller

import (
	"testing"

	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
)

func TestAuthorOf_readsManagedFields(t *testing.T) {
	object := func(entries ...map[string]any) map[string]any {
		var list []any
		for _, e := range entries {
			list = append(list, e)
		}
		return map[string]any{"metadata": map[string]any{"name": "a", "managedFields": list}}
	}
	entry := func(manager, at string, fields ...string) map[string]any {
		owned := map[string]any{}
		for _, f := range fields {
			owned["f:"+f] = map[string]any{}
		}
		return map[string]any{"manager": manager, "operation": "Update", "time": at, "fieldsV1": owned}
	}
	judge := func(old, new map[string]any, manager string, named bool) changeAuthor {
		cause := observe.Cause{Reason: observe.ReasonWatch}
		cause.Old, _ = kube.Encode(old) // nil for nil
		cause.New, _ = kube.Encode(new)
		return New(Options{Loops: LoopOptions{FieldManager: manager, Named: named}}).authorOf(&cause)
	}
	const early, late = "2026-01-01T00:00:00Z", "2026-01-01T00:00:09Z"
	for name, tc := range map[string]struct {
		old, new    map[string]any
		named, bare changeAuthor
	}{
		"a new time":              {object(entry("me", early, "a"), entry("you", early, "b")), object(entry("me", late, "a"), entry("you", early, "b")), own, own},
		"another's new time":      {object(entry("me", early, "a"), entry("you", early, "b")), object(entry("me", early, "a"), entry("you", late, "b")), foreign, unknown},
		"fields taken over":       {object(entry("me", early, "a"), entry("you", late, "b", "c")), object(entry("me", late, "a", "c"), entry("you", late, "b")), own, own},
		"a new entry":             {object(entry("you", late, "b")), object(entry("me", late, "a"), entry("you", late, "b")), own, own},
		"within the second, one":  {object(entry("me", late, "a"), entry("you", early, "b")), object(entry("me", late, "a"), entry("you", early, "b")), own, own},
		"within the second, two":  {object(entry("me", late, "a"), entry("you", late, "b")), object(entry("me", late, "a"), entry("you", late, "b")), unknown, unknown},
		"a merge of two":          {object(entry("me", early, "a"), entry("you", early, "b")), object(entry("me", late, "a"), entry("you", late, "b")), foreign, unknown},
		"a removed field":         {object(entry("me", late, "a"), entry("you", early, "b", "c")), object(entry("me", late, "a"), entry("you", early, "b")), unknown, unknown},
		"created":                 {nil, object(entry("me", early, "a")), own, own},
		"no managedFields at all": {object(), object(), unknown, unknown},
		"deleted":                 {object(entry("me", early, "a")), nil, unknown, unknown},
	} {
		if got := judge(tc.old, tc.new, "me", true); got != tc.named {
			t.Errorf("%s: %d; want %d", name, got, tc.named)
		}
		if got := judge(tc.old, tc.new, "me", false); got != tc.bare {
			t.Errorf("%s, by a program that may write under another name: %d; want %d", name, got, tc.bare)
		}
	}
}
