package engine

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/watch"
)

// largeSpec gives an object an eighth of the size of maxBacklogBytes.
var largeSpec = map[string]any{"spec": strings.Repeat("x", 8<<20)}

// onlyDeletions are settings in which no run begins before the test lets time pass.
var onlyDeletions = settings{On: map[watch.EventType]bool{watch.EventDeleted: true}, Debounce: time.Second}

func TestBacklog_givesUpObjectsThatComeAndGoFasterThanTheProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, onlyDeletions, nil)
		w.synced()

		for n := range 12 {
			w.set(pods, fmt.Sprint(n), largeSpec)
			w.remove(pods, fmt.Sprint(n))
		}

		time.Sleep(time.Minute)
		w.expectRuns(9) // the first one, and 8 that reach the bound
		if len(w.left) != 3 {
			t.Errorf("%v are named as not run; want 3", w.left)
		}

		// Now that the backlog has ended, deletions get their runs again.
		for _, name := range []string{"a", "b"} {
			w.set(pods, name)
			w.remove(pods, name)
		}
		time.Sleep(time.Minute)
		w.expectRuns(11)
	})
}

// These objects exceed maxBacklogBytes too, but they do not count against it,
// because they are older than the backlog.
func TestBacklog_runsForTheDeletionOfAWholeCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, onlyDeletions, nil)
		w.synced()

		for n := range 12 {
			w.set(pods, fmt.Sprint(n), largeSpec)
		}
		for n := range 12 {
			w.remove(pods, fmt.Sprint(n))
		}

		time.Sleep(time.Minute)
		w.expectRuns(12)
	})
}
