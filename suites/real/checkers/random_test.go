//go:build unix

package checkers

import (
	"hash/crc32"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"
)

// random is a sequence of random numbers that is safe for concurrent use. Each
// activity has its own, so that its choices depend on the seed, and not on the
// speed of the others.
type random struct {
	mu     sync.Mutex
	source *rand.Rand
}

func newRandom(seed uint64, purpose string) *random {
	stream := uint64(crc32.ChecksumIEEE([]byte(purpose)))
	return &random{source: rand.New(rand.NewPCG(seed, stream))}
}

// intN returns a number from 0 to n-1.
func (r *random) intN(n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.source.IntN(n)
}

// chance returns true for a percentage of its calls.
func (r *random) chance(percent int) bool { return r.intN(100) < percent }

// duration returns whole milliseconds below limit.
func (r *random) duration(limit time.Duration) time.Duration {
	return time.Duration(r.intN(int(limit.Milliseconds()))) * time.Millisecond
}

// word returns letters and digits that are valid in a name or a label.
func (r *random) word() string { return strconv.FormatInt(int64(r.intN(1<<30)), 36) }

func pick[T any](r *random, choices ...T) T { return choices[r.intN(len(choices))] }
