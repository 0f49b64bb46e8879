package dash

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSnapshot_hasTheObjectsOnlyWhileTheListOfKeysIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		controller := newMany(30)
		d := New(Options{})
		d.addController("many", controller)
		expectListed := func(when string, want int) {
			t.Helper()
			if controller.listed != want {
				t.Errorf("%s, the objects were listed %d times; want %d", when, controller.listed, want)
			}
		}

		d.stateDocument()
		expectListed("after the overview", 0)

		// The overview's snapshot has not expired, but it lacks the idle keys.
		if total := listKeys(t, d, "").Total; total != 30 {
			t.Errorf("got %d keys; want 30", total)
		}

		time.Sleep(minCacheTime)
		d.stateDocument()
		expectListed("after the next overview", 2)
		listKeys(t, d, "")
		expectListed("after the next list of keys", 2)

		for range 5 {
			time.Sleep(minCacheTime)
			d.stateDocument()
		}
		expectListed("after more overviews", 3)
	})
}
