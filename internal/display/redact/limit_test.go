package redact_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// linesOf returns about size bytes of lines. Each has random words of the given
// lengths, with "=" between them.
func linesOf(size int, lengths ...int) string {
	random := rand.New(rand.NewPCG(1, 2))
	var text []byte
	for len(text) < size {
		for _, length := range lengths {
			for range length {
				text = append(text, byte('a'+random.IntN(26)))
			}
			text = append(text, '=')
		}
		text[len(text)-1] = '\n'
	}
	return string(text)
}

// chains returns lines such as abc=def=ghi, in which each value is a setting again.
func chains(size, words int) string { return linesOf(size, slices.Repeat([]int{3}, words)...) }

// helmRelease returns what Helm stores: a compressed archive in base64.
func helmRelease(size int) string {
	archive := make([]byte, size/4*3)
	_, _ = rand.NewChaCha8([32]byte{}).Read(archive)
	return base64.StdEncoding.EncodeToString(archive)
}

// escapes returns a text with two levels of each sort of escape.
func escapes(size int) string {
	const all = `a\\\\%2525++&amp;amp;''''`
	return strings.Repeat(all, size/len(all))
}

// withMetadata returns a Secret with a value, and with some labels or annotations.
func withMetadata(value, field string, texts map[string]any) map[string]any {
	secret := secretWith(value)
	secret["metadata"] = map[string]any{field: texts}
	return secret
}

func TestSecret_doesLittleMoreWorkForACraftedSecret(t *testing.T) {
	heaptest.SkipIfRace(t)
	cost := func(value string, annotations map[string]any) int {
		secret := withMetadata(value, "annotations", annotations)
		secret["metadata"].(map[string]any)["labels"] = map[string]any{"note": "some-text"}
		return heaptest.Allocated(func() { redact.Secret(secret) })
	}

	many := map[string]any{}
	for i := range 250 {
		many[fmt.Sprint(i)] = fmt.Sprint(escapes(1000), i)
	}

	const size = 1_000_000
	ordinary := cost(helmRelease(size), map[string]any{})
	for name, got := range map[string]int{
		"short chains":     cost(chains(size, 16), map[string]any{}),
		"long chains":      cost(chains(size, 1000), map[string]any{}),
		"long annotation":  cost("hunter22", map[string]any{"a": escapes(250_000)}),
		"many annotations": cost("hunter22", many),
	} {
		t.Logf("%s: %d KB, against %d KB", name, got/1000, ordinary/1000)
		if got > 2*ordinary {
			t.Errorf("%s: want at most twice the allocations for a Helm release", name)
		}
	}
}

// The password comes last, so that a limit is reached before it is found.
func TestLimits_letNoValueThrough(t *testing.T) {
	randtest.SkipInRepetition(t)
	sizes := []int{100, 3_000, 5_000, 100_000}
	if !testing.Short() {
		sizes = append(sizes, 380_000)
	}

	for _, size := range sizes {
		for name, test := range map[string]struct{ value, text string }{
			"short chains": {chains(size, 16) + "password=hunter22", "it is hunter22"},
			"long chains":  {chains(size, 1000) + "password=hunter22", "it is hunter22"},
			"settings":     {linesOf(size, 3, 6) + "password=hunter22", "it is hunter22"},
			"escapes":      {"hunter22", escapes(size/20) + " hunter%32%32"},
			"long text":    {"hunter22", strings.Repeat("a", size) + " hunter22"},
		} {
			newSecret := func() map[string]any {
				secret := withMetadata(test.value, "annotations", map[string]any{"copy": test.text})
				secret["metadata"].(map[string]any)["labels"] = map[string]any{"copy": "hunter22"}
				return secret
			}

			alone, marked, older, newer := newSecret(), newSecret(), newSecret(), newSecret()
			redact.Secret(alone)
			redact.NewMarker().Secret(marked)
			redact.Pair(older, newer)
			text := redact.Text(test.text, newSecret())

			shown, _ := json.Marshal([]any{alone, marked, older, newer, text})
			if strings.Contains(string(shown), "hunter") {
				t.Errorf("%s of %d bytes: the password is shown", name, size)
			}
		}
	}
}

func TestPair_keepsTheLabelsOfLargeOrdinarySecrets(t *testing.T) {
	randtest.SkipIfShort(t)
	for name, value := range map[string]string{
		"Helm release":           helmRelease(1_000_000),
		"bundle of certificates": linesOf(900_000, 64),
		"7,000 settings":         linesOf(280_000, 14, 24),
		"long settings":          linesOf(900_000, 14, 500),
	} {
		older := withMetadata(value, "labels", map[string]any{"status": "pending-install"})
		newer := withMetadata(value, "labels", map[string]any{"status": "deployed"})
		redact.Pair(older, newer)

		got, _ := json.Marshal(diff.Compare(older, newer))
		if want := `[{"path":"metadata.labels.status","old":"pending-install","new":"deployed"}]`; string(got) != want {
			t.Errorf("%s: the changes are %.200s; want %s", name, got, want)
		}
	}
}

func TestPair_showsThatAHiddenLabelHasChanged(t *testing.T) {
	settings := linesOf(400_000, 14, 24)
	older := withMetadata(settings, "labels", map[string]any{"env": "staging", "team": "payments"})
	newer := withMetadata(settings, "labels", map[string]any{"env": "canary", "team": "payments"})
	redact.Pair(older, newer)

	got, _ := json.Marshal(diff.Compare(older, newer))
	if want := `[{"path":"metadata.labels.env","old":"(REDACTED)","new":"(REDACTED/CHANGED)"}]`; string(got) != want {
		t.Errorf("the changes are %s; want %s", got, want)
	}

	// The object itself is printed after this call, with the plain mask.
	redact.Secret(newer)
	if got := fmt.Sprint(newer["metadata"]); got != "map[labels:map[env:(REDACTED) team:(REDACTED)]]" {
		t.Errorf("the metadata are %s", got)
	}
}
