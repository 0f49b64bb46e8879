package wire

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// settings returns text that compresses, but has few long repetitions.
func settings(seed uint64, lines int) string {
	random := rand.New(rand.NewPCG(seed, 0))
	var b strings.Builder
	for range lines {
		fmt.Fprintf(&b, "%s: %d\n",
			[]string{"port", "size", "weight", "limit"}[random.IntN(4)], random.IntN(10_000))
	}
	return b.String()
}

func TestCompactor_compressesOnlyMarkedText(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		for _, lines := range []int{150, 20_000} {
			for _, isMarked := range []bool{false, true} {
				m := configMap("a")
				m.Data = map[string]string{"text": settings(1, lines)}
				o := objectOf(t, encoding, encoded(t, encoding, m))
				if isMarked {
					o.MarkText()
				}

				small := new(Compactor).keep(o)
				expectSame(t, small, o)
				if isSmaller := small.StoredSize() < o.Size()*2/3; isSmaller != isMarked {
					t.Errorf("marked %v: %d bytes became %d", isMarked, o.Size(), small.StoredSize())
				}
			}
		}
	})
}

// Compressed objects and compressed patches are bases like any other.
func TestCompactor_patchesCompressedText(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		c := new(Compactor)
		var old *Object
		m := configMap("a")
		m.Data = map[string]string{"text": settings(0, 3000)}
		compact := func(m *corev1.ConfigMap, old *Object) *Object {
			o := objectOf(t, encoding, encoded(t, encoding, m))
			o.MarkText()
			small := c.Compact(o, old)
			expectSame(t, small, o)
			return small
		}

		for version := range 10 {
			m.Data["text"] += settings(uint64(1+version), 500)
			old = compact(m, old)
		}

		first := compact(m, old)
		m.Name = "copy"
		if second := compact(m, nil); second.StoredSize() > first.Size()/3 {
			t.Errorf("a copy of %d bytes takes %d", first.Size(), second.StoredSize())
		}
		expectSame(t, old, first)
	})
}

func TestCompactor_patchesLongTextOnlyAgainstSimilarText(t *testing.T) {
	c := new(Compactor)
	compact := func(name, text string) *Object {
		m := configMap(name)
		m.Data = map[string]string{"text": text}
		o := objectOf(t, Protobuf, encoded(t, Protobuf, m))
		o.MarkText()
		small := c.Compact(o, nil)
		expectSame(t, small, o)
		return small
	}

	first := compact("first", settings(1, 5000))
	if unrelated := compact("unrelated", settings(2, 5000)); unrelated.patched {
		t.Error("unrelated text was stored as a patch")
	}
	if edited := compact("edited", "debug: true\n"+settings(1, 5000)); edited.currentBase() != first {
		t.Errorf("an edited copy takes %d bytes, and has the base %v", edited.StoredSize(), edited.currentBase())
	}
}

// The first try at a patch of a long text gives up early, and finds only long matches.
func TestCompactor_patchesLongTextWellHoweverItWasEdited(t *testing.T) {
	lines := strings.SplitAfter(settings(1, 5000), "\n")
	original := strings.Join(lines, "")
	withEdits := func(every int) string {
		edited := slices.Clone(lines)
		for at := 0; at < len(edited); at += every {
			edited[at] = "edited\n"
		}
		return strings.Join(edited, "")
	}

	for name, c := range map[string]struct {
		text    string
		maxSize int
	}{
		"a copy":        {original, 100},
		"a few edits":   {withEdits(1000), 400},
		"many edits":    {withEdits(20), 5500},
		"a gap":         {original[:20_000] + original[30_000:], 200},
		"an insertion":  {original[:20_000] + text(1, 5000) + original[20_000:], 5200},
		"a moved piece": {original[:20_000] + original[40_000:] + original[20_000:40_000], 250},
	} {
		var compactor Compactor
		base := compactor.keep(configMapWith(t, 0, original))
		o := configMapWith(t, 1, c.text)
		stored := compactor.keep(o)

		expectSame(t, stored, o)
		if stored.currentBase() != base || stored.StoredSize() > c.maxSize {
			t.Errorf("%s takes %d bytes with the base %v; want at most %d",
				name, stored.StoredSize(), stored.currentBase(), c.maxSize)
		}
	}
}

// The size of the encoder's hash table shows how much of the base it has indexed.
func TestBaseSearch_indexesAllOfALongBaseOnlyIfThatPays(t *testing.T) {
	original := text(1, 200_000)
	base := new(Compactor).keep(configMapWith(t, 0, original))
	tableFor := func(content string) int {
		o := configMapWith(t, 1, content)
		o.MarkCompact()
		search := baseSearch{scratch: new(scratch), object: o, raw: o.AppendBytes(nil)}
		search.encode(base)
		return len(search.encoder.positions)
	}

	forCopy, forExtended := tableFor(original), tableFor(original+text(2, maxQuickPatch))
	if forCopy > forExtended/8 {
		t.Errorf("%d entries for a copy, and %d for a text with more", forCopy, forExtended)
	}
}
