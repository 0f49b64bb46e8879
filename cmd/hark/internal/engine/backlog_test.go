package engine

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/watch"
)

// largeSpec makes an object of an eighth of the bound of a backlog.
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

		for _, name := range []string{"a", "b"} { // the backlog has ended
			w.set(pods, name)
			w.remove(pods, name)
		}
		time.Sleep(time.Minute)
		w.expectRuns(11)
	})
}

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
