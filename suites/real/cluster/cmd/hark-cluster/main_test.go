package main

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/gocampus/hark/suites/real/cluster"
)

func TestRun_printsTheDirectoryOfTheBinaries(t *testing.T) {
	want, _ := cluster.BuildOptions{}.BinDir()
	var out strings.Builder
	if err := run(t.Context(), []string{"path"}, &out); err != nil || out.String() != want+"\n" {
		t.Errorf("got %q, %v; want %s", &out, err, want)
	}
}

func TestRun_rejectsUnknownCommands(t *testing.T) {
	for _, args := range []string{"", "down", "build now"} {
		if err := run(t.Context(), strings.Fields(args), io.Discard); !errors.Is(err, errUsage) {
			t.Errorf("%q: got %v; want the usage", args, err)
		}
	}
}
