package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gocampus/hark/test/bench/internal/client"
	"github.com/gocampus/hark/test/bench/internal/report"
	"github.com/gocampus/hark/test/bench/internal/rows"
)

// TestMain also runs the test binary as the processes of the benchmark.
func TestMain(m *testing.M) {
	if len(os.Args) > 2 && (os.Args[1] == "serve" || os.Args[1] == "side") {
		if err := run(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

func TestAll_measuresEveryRowAndEveryWayToRead(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	r := rows.Runner{Program: program, Log: t.Output(), Sides: append(slices.Clone(rows.Sides), "hark+http1", "hark+list", "floor+http1+plain")}
	scale := rows.Scale{Rounds: 1, Objects: 60, Runs: []client.Run{
		{Name: "warm", Updates: 60}, {Name: "flood", Updates: 100},
		{Name: "4000", Updates: 40, Rate: 4000}, {Name: "1000", Updates: 40, Rate: 1000}, {Name: "200", Updates: 10, Rate: 200},
	}}
	lines, err := r.All(t.Context(), scale, regexp.MustCompile("pods|json|queue"), t.Output())
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range lines {
		if !(l.Ratio > 0) {
			t.Errorf("%s was not measured: %s", l.Name, l)
		}
	}
	if len(lines) != 15 {
		t.Errorf("%d rows; want 15", len(lines))
	}
}

func TestParse_takesEverySide(t *testing.T) {
	o, err := parse([]string{"-sides", "hark+http1,floor+http1+plain"})
	if err != nil || !slices.Equal(o.sides, []string{"hark+http1", "floor+http1+plain"}) {
		t.Errorf("%+v, %v", o, err)
	}
}

func TestParse_rejectsInvalidArguments(t *testing.T) {
	dir := t.TempDir()
	plain, named := filepath.Join(dir, "perf"), filepath.Join(dir, "perf.md")
	for _, name := range []string{plain, named} {
		if err := os.WriteFile(name, []byte("no markers"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for want, args := range map[string][]string{
		"-rows: error parsing":          {"-rows", "("},
		"pods, json, idle, queue, real": {"-rows", "nosuch"},
		"client-go, hark":               {"-sides", "hark,nosuch+http1"},
		`unknown argument "quick"`:      {"quick"},
		"no such file":                  {"-doc", filepath.Join(dir, "missing.md")},
		report.Begin:                    {"-doc", named},
		"-profiles: mkdir":              {"-profiles", filepath.Join(plain, "profiles")},
	} {
		if _, err := parse(args); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parse(%q) = %v; want %q", args, err, want)
		}
	}
	if left, err := filepath.Glob(filepath.Join(dir, "*")); err != nil || len(left) != 2 {
		t.Errorf("parse created files: %v, %v", left, err)
	}
}

func TestParse_makesTheDirectoryForProfiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	o, err := parse([]string{"-quick", "-rows", "^queue$", "-sides", "hark+http1", "-profiles", dir})
	if err != nil || !o.rows.MatchString("queue") || len(o.sides) != 1 {
		t.Fatalf("parse = %+v, %v", o, err)
	}
	if _, err := os.Stat(dir); err != nil {
		t.Error(err)
	}
}
