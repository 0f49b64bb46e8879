package run

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/replicas"
)

func TestMoveLog_printsTheShardsOfOneHandOverInOneLine(t *testing.T) {
	var said strings.Builder
	log := moveLog{env: cmdutil.NewEnv(cmdutil.Process{Err: &said, Getenv: func(string) string { return "" }})}
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.Local)
	var moves []replicas.Move
	move := func(after time.Duration, from, to string, reason replicas.MoveReason) {
		moves = append(moves, replicas.Move{Time: noon.Add(after), Lease: fmt.Sprint("n/x-", len(moves)), From: from, To: to, Reason: reason})
		log.add(moves)
	}
	move(0, "a", "b", replicas.MoveReleased)
	move(0, "a", "c", replicas.MoveReleased)
	move(time.Millisecond, "a", "b", replicas.MoveReleased)
	move(0, "a", "b", replicas.MoveExpired)
	move(0, "c", "b", replicas.MoveReleased)
	move(0, "a", "b", replicas.MoveBalanced)
	move(0, "", "b", replicas.MoveCreated)
	move(999*time.Millisecond, "a", "b", replicas.MoveReleased)
	move(time.Second, "a", "b", replicas.MoveReleased)
	log.flush()
	log.add(moves)
	log.flush()

	want := `Lease n/x-0 and 2 more: went from a to b at 12:00:00, because its holder stopped and released it
Lease n/x-1: went from a to c at 12:00:00, because its holder stopped and released it
Lease n/x-3: went from a to b at 12:00:00, because its holder did not renew it in time
Lease n/x-4: went from c to b at 12:00:00, because its holder stopped and released it
Lease n/x-8: went from a to b at 12:00:01, because its holder stopped and released it
`
	if said.String() != want {
		t.Errorf("got\n%swant\n%s", &said, want)
	}
}
