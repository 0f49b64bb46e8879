// A newer client-go may have kinds that the table cannot name yet, because it must
// also compile with the version in go.mod.

//go:build !clientgo38

package main

import (
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/internal/testing/must"
)

func TestGenerate_findsNoKindThatTheTableLacks(t *testing.T) {
	committed := must.Get(os.ReadFile("../../kinds_generated.go"))
	if diff := cmp.Diff(string(committed), string(must.Get(generate()))); diff != "" {
		t.Errorf("run go generate ./clientgo/harkinformers (-committed +generated):\n%s", diff)
	}
}
