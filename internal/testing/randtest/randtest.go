// Package randtest gives random tests their seeds. It logs the command that
// repeats a seed, so go test shows that command if the test fails:
//
//	HARK_SEED=42 go test -C internal/encoding/wire -count=1 -run '^TestName$'
//
// HARK_SEED is an environment variable rather than a flag, so that it also
// works for several packages at once. A seed fixes the choices of the test, but
// not the order of goroutines, or the jitter in the code under test.
package randtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Requested returns the seed in HARK_SEED. ok is false if the variable is
// empty. A value that is not a number fails the test.
func Requested(t testing.TB) (seed uint64, ok bool) {
	t.Helper()
	text := os.Getenv("HARK_SEED")
	if text == "" {
		return 0, false
	}

	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("HARK_SEED is no seed: %v", err)
	}
	return seed, true
}

// Seed returns the seed in HARK_SEED, or else a random one. It logs the command
// that repeats the test with that seed.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, ok := Requested(t)
	if !ok {
		seed = rand.Uint64()
	}

	// suites/virtual/mutants finds the seed by this text; see drawnSeed there.
	t.Logf("to repeat: %s", Command(t, seed))
	return seed
}

// New returns a generator that is seeded by Seed. It is not safe for concurrent
// use.
func New(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// Scaled reduces the size of a long test, such as its number of seeds. With
// -short it returns a tenth of full, and in a repetition a fiftieth, but at least 1.
// Otherwise it returns full.
func Scaled[N int | uint64](full N) N {
	switch {
	case isRepetition():
		return max(full/50, 1)
	case testing.Short():
		return max(full/10, 1)
	}
	return full
}

// isRepetition reports whether the short tests are being repeated in another build, as
// by "make race" and "make client-go".
func isRepetition() bool { return os.Getenv("HARK_TEST_REPETITION") != "" }

// Run runs a subtest for each of Scaled(count) random seeds, or only for the
// one in HARK_SEED.
func Run(t *testing.T, count int, test func(t *testing.T, seed uint64)) {
	t.Helper()
	if _, ok := Requested(t); ok {
		count = 1
	}
	for n := range Scaled(count) {
		t.Run(strconv.Itoa(n), func(t *testing.T) { test(t, Seed(t)) })
	}
}

// Command returns the shell command that runs t's top-level test with a seed,
// from the root of the repository. The command names no subtest, because Run
// numbers its subtests anew when HARK_SEED is set.
func Command(t testing.TB, seed uint64) string {
	name, _, _ := strings.Cut(t.Name(), "/")
	return fmt.Sprintf("HARK_SEED=%d go test -C %s -count=1 -run '^%s$'", seed, packageDir, name)
}

// packageDir is the folder of the package under test. It is found before a test
// can change the working directory.
var packageDir = findPackageDir()

// findPackageDir returns the working directory, relative to the root of the
// repository if it is below that.
func findPackageDir() string {
	dir, _ := os.Getwd() // after an error the command only lacks its folder

	// The root is the directory that contains this package.
	for root := dir; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "internal", "testing", "randtest")); err == nil {
			relative, _ := filepath.Rel(root, dir) // root is above dir
			return filepath.ToSlash(relative)
		}
	}
	return dir
}

// SkipIfShort skips a test under -short. Use it for tests that take seconds
// and cannot be Scaled. "make test-all" runs them.
func SkipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes seconds; make test-all runs it")
	}
}

// SkipInRepetition skips a test in "make race" and "make client-go". Use it for short tests
// that take a second or more, because the race detector makes that ten. "make race-rest"
// and "make client-go-all" run them.
func SkipInRepetition(t *testing.T) {
	t.Helper()
	if isRepetition() {
		t.Skip("is slow, and make test or make test-rest has run it")
	}
}
