package dash

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/telemetry"
)

func TestInformerDocument_countsAStaleCacheFromTheFirstFailure(t *testing.T) {
	now := time.Now()
	failing := now.Add(-time.Hour)
	var status telemetry.Informer
	status.Reflector = reflector.Status{
		Phase:   reflector.PhaseListing,
		Since:   now,
		Synced:  true,
		Stale:   true,
		Reason:  &watcherr.Error{Type: watcherr.Expired},
		Failing: failing,
	}

	if i := informerDocument(status); i.State != "stale" || !i.Since.Equal(failing) {
		t.Errorf("%s since %v; want stale since %v", i.State, i.Since, failing)
	}
}

func TestLeaseFindings_countFromTheLeaseThatWasLostFirst(t *testing.T) {
	now := time.Now()
	first := now.Add(-time.Hour)
	c := dashapi.Controller{Leases: []dashapi.Lease{
		{Lease: "x", Vacant: true, Reason: "RequestFailed", Changed: now},
		{Lease: "x-1", Vacant: true, Reason: "RequestFailed", Changed: first},
	}}

	if found := leaseFindings([]dashapi.Controller{c}, nil, now); len(found) != 1 ||
		!found[0].Since.Equal(first) {
		t.Errorf("%+v; want one problem since %v", found, first)
	}
}

func TestTrimMoves_keepsAFailoverBehindManyBalancingMoves(t *testing.T) {
	// The moves are listed newest first, and want has the indexes of those that
	// stay.
	for reasons, want := range map[string]string{
		"Balanced Released": "0 1",
		"Balanced Balanced Balanced Created Created Created Created":    "0 1 2 3 4",
		"Balanced Balanced Balanced Balanced Expired Created Created":   "0 1 2 3 4",
		"Balanced Balanced Balanced Balanced Balanced Balanced Expired": "0 1 2 3 6",
		"Balanced Expired Expired Released Released Released Released":  "1 2 3 4 5",
	} {
		var moves []dashapi.Move
		for i, reason := range strings.Fields(reasons) {
			moves = append(moves, dashapi.Move{Lease: strconv.Itoa(i), Reason: reason})
		}

		var kept []string
		for _, m := range trimMoves(moves) {
			kept = append(kept, m.Lease)
		}
		if got := strings.Join(kept, " "); got != want {
			t.Errorf("of %s it keeps %s; want %s", reasons, got, want)
		}
	}
}

func TestTrimMoves_keepsTheMoveOfALeaseThatWasDeleted(t *testing.T) {
	recreated := dashapi.Move{From: "a", To: "b", Reason: "Created"}
	moves := append([]dashapi.Move{recreated},
		slices.Repeat([]dashapi.Move{{Reason: "Expired"}}, maxMoves)...)
	if newest := trimMoves(moves)[0]; newest != recreated {
		t.Errorf("the newest move is %+v; want %+v", newest, recreated)
	}
}
