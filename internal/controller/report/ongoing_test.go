package report

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOngoing_datesAReturningProblemFromItsReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fights ongoing[string, struct{}]
		fights.note("a", struct{}{})

		// Nobody asks for the status while the problem is away.
		time.Sleep(time.Hour)
		returned := time.Now()
		fights.note("a", struct{}{})
		time.Sleep(time.Second)
		fights.note("a", struct{}{})

		if got := fights.pruneAndList(); len(got) != 1 || !got[0].firstSeen.Equal(returned) {
			t.Errorf("got %v; want one problem since %v", got, returned)
		}
	})
}
