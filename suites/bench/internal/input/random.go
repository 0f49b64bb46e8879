package input

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// random draws the values of generated objects. Its seeds are fixed, so that
// every run of the benchmark measures the same objects. Adding or reordering
// draws changes those objects, and so the results.
type random struct{ *rand.Rand }

// newRandom returns a generator whose sequence depends only on the arguments.
// purpose and n name what is generated, such as "team" and its number, so that
// its values do not depend on what was generated before it.
func newRandom(purpose string, n int) random {
	return random{rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(purpose))), uint64(n)))}
}

// pick returns one of the choices. Repeat a choice to make it more likely.
func (r random) pick[T any](choices ...T) T { return choices[r.IntN(len(choices))] }

// prefixOf returns the first n choices, for a random n from 0 to all of them.
// So a choice is never returned without those before it.
func (r random) prefixOf[T any](choices ...T) []T { return choices[:r.IntN(len(choices)+1)] }

// count returns a number that is mostly small, and sometimes several times the
// mean. It is exponentially distributed, and rounded down.
func (r random) count(mean float64) int { return int(r.ExpFloat64() * mean) }

// time returns a moment in a fixed period, so that the objects do not depend on
// when the benchmark runs.
func (r random) time() metav1.Time {
	const (
		earliest = 1_790_000_000 // 21 September 2026, in Unix time
		period   = 5_000_000     // seconds, or about two months
	)
	return metav1.Unix(earliest+r.Int64N(period), 0)
}

// soonAfter returns a moment about ten seconds after t, on average.
func (r random) soonAfter(t metav1.Time) metav1.Time {
	return metav1.Unix(t.Unix()+int64(r.count(10)), 0)
}

// text returns n characters from an ASCII alphabet.
func (r random) text(alphabet string, n int) string {
	text := make([]byte, n)
	for i := range text {
		text[i] = alphabet[r.IntN(len(alphabet))]
	}
	return string(text)
}

// bytes returns n bytes that cannot be compressed, like the keys in a Secret.
func (r random) bytes(n int) []byte {
	data := make([]byte, n)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	return data
}

// settings returns size bytes of a configuration file.
func (r random) settings(size int) string {
	var b strings.Builder
	for b.Len() < size {
		fmt.Fprintf(&b, "- name: %s\n  value: %d\n", r.words(2, "_"), r.IntN(1000))
	}
	return b.String()[:size]
}

func (r random) hex(n int) string { return r.text("0123456789abcdef", n) }

func (r random) uid() types.UID {
	return types.UID(strings.Join([]string{r.hex(8), r.hex(4), r.hex(4), r.hex(4), r.hex(12)}, "-"))
}

// words joins n words of three to eight random letters. They compress worse
// than real names, which repeat. That makes the benchmark understate Hark's
// savings rather than exaggerate them.
func (r random) words(n int, separator string) string {
	words := make([]string, n)
	for i := range words {
		words[i] = r.text("abcdefghijklmnopqrstuvwxyz", 3+r.IntN(6))
	}
	return strings.Join(words, separator)
}
