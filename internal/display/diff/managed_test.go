package diff

import (
	"slices"
	"testing"
)

func TestManaged_returnsPathsAsCompareDoes(t *testing.T) {
	for fields, want := range map[string][]string{
		`{"f:metadata":{"f:labels":{".":{},"f:a":{},"f:b/c":{}}}}`: {
			`metadata.labels`, `metadata.labels.a`, `metadata.labels["b/c"]`,
		},
		`{"f:status":{"f:conditions":{"k:{\"type\":\"Ready\"}":{"f:status":{}}}}}`: {
			`status.conditions[type=Ready].status`,
		},
		`{"f:ports":{"k:{\"port\":80,\"protocol\":\"TCP\"}":{"f:port":{}}}}`: {`ports`},
		`{"f:finalizers":{"v:\"a\"":{}}}`:                                    {`finalizers`},
		`{"f:x":[1]}`:                                                        {`x`},
		`{"k:{":{"f:x":{}}}`:                                                 {``},
		`[]`:                                                                 nil,
		`{`:                                                                  nil,
	} {
		got := Managed([]byte(fields))
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s: %q; want %q", fields, got, want)
		}
	}
}
