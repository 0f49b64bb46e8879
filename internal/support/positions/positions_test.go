package positions

import (
	"math/rand/v2"
	"testing"

	"github.com/gocampus/hark/internal/testing/randtest"
)

// Each position is its own key. Most hashes collide, and their slots wrap around the end.
func TestTable_agreesWithASet(t *testing.T) {
	randtest.Run(t, 20, func(t *testing.T, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 0))
		hashes := make([]Hash, 1+random.IntN(200))
		for at := range hashes {
			hashes[at] = Hash(random.IntN(40) - 20)
		}

		var table Table
		isAdded := make([]bool, len(hashes))
		for range 1000 {
			at := random.IntN(len(hashes))
			if isAdded[at] {
				table.Remove(hashes[at], uint32(at))
			} else {
				table.Add(hashes[at], uint32(at))
			}
			isAdded[at] = !isAdded[at]

			for key, want := range isAdded {
				found, ok := table.Find(hashes[key], func(position uint32) bool { return int(position) == key })
				if ok != want || (ok && int(found) != key) {
					t.Fatalf("Find(%d) = %d, %t; want %t", key, found, ok, want)
				}
			}
		}
	})
}
