package integration

import (
	"testing"
	"time"

	"github.com/gocampus/hark/internal/election"
)

func TestOptions_acceptOnlyTimesThatLeaveTimeToStop(t *testing.T) {
	const refused = 0
	for _, c := range []struct{ lease, renew, retry, stop time.Duration }{ // in milliseconds
		{15000, 10000, 2000, 2000},
		{12000, 10000, 2000, 1000},
		{137000, 107000, 26000, 3000},
		{4000, 2000, 500, 500},
		{2000, 900, 100, 100},

		{15000, 10000, -1, refused},
		{15000, 5000, 2000, refused},
		{11000, 10000, 2000, refused},

		// client-go misses the renewals that follow another one in the same second.
		{1000, 800, 100, refused},
		{3000, 2000, 500, refused},
		{5000, 4000, 1000, refused},
	} {
		o := election.Options{
			Name:          "x",
			LeaseDuration: c.lease * time.Millisecond,
			RenewDeadline: c.renew * time.Millisecond,
			RetryPeriod:   c.retry * time.Millisecond,
		}
		switch err := o.Validate(); {
		case (err != nil) != (c.stop == refused):
			t.Errorf("%+v: Validate = %v", o, err)
		case err == nil && o.StopTime() != c.stop*time.Millisecond:
			t.Errorf("%+v: StopTime = %v", o, o.StopTime())
		}
	}
}
