package randtest

import (
	"slices"
	"testing"
)

func seedsOfRun(t *testing.T, variable string) (seeds []uint64) {
	t.Setenv("HARK_SEED", variable)
	Run(t, 20, func(_ *testing.T, seed uint64) { seeds = append(seeds, seed) })
	return seeds
}

func TestRun_repeatsTheRequestedSeed(t *testing.T) {
	if seeds := seedsOfRun(t, "42"); !slices.Equal(seeds, []uint64{42}) {
		t.Errorf("got the seeds %v; want only 42", seeds)
	}
	if seeds := seedsOfRun(t, ""); len(seeds) != Scaled(20) || seeds[0] == seeds[1] {
		t.Errorf("got the seeds %v; want different ones", seeds)
	}
}

func TestCommand_namesThePackageAndTheTest(t *testing.T) {
	t.Run("subtest", func(t *testing.T) {
		want := "HARK_SEED=42 go test -C internal/testing/randtest -count=1 -run '^TestCommand_namesThePackageAndTheTest$'"
		if got := Command(t, 42); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	})
}
