package run

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/kube"
)

func envFor(stderr io.Writer) *cmdutil.Env {
	return cmdutil.NewEnv(cmdutil.Process{Err: stderr, Getenv: func(string) string { return "" }})
}

func TestMoveLog_joinsMovesThatDifferOnlyInTheirLease(t *testing.T) {
	var said strings.Builder
	log := moveLog{env: envFor(&said)}
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.Local)
	var moves []membership.Move
	move := func(after time.Duration, from, to string, reason membership.MoveReason) {
		moves = append(moves, membership.Move{
			Time:   noon.Add(after),
			Lease:  fmt.Sprint("n/x-", len(moves)),
			From:   from,
			To:     to,
			Reason: reason,
		})
		log.add(moves)
	}

	move(0, "a", "b", membership.MoveReleased)
	move(0, "a", "c", membership.MoveReleased)
	move(time.Millisecond, "a", "b", membership.MoveReleased)
	move(0, "a", "b", membership.MoveExpired)
	move(0, "c", "b", membership.MoveReleased)
	move(0, "a", "b", membership.MoveBalanced)
	move(0, "", "b", membership.MoveCreated)
	move(999*time.Millisecond, "a", "b", membership.MoveReleased)
	move(time.Second, "a", "b", membership.MoveReleased)
	log.flush()

	// Moves that were already printed are not printed again.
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

// lead runs an election for 8 shards until stop is called. ended is closed when
// the Leases are released.
func lead(
	t *testing.T, server *harktest.Server, identity string,
) (elector *election.Elector, ended <-chan struct{}, stop func()) {
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		t.Fatal(err)
	}

	elector, err = election.New(client, election.Options{
		Namespace: "default",
		Name:      "x",
		Identity:  identity,
		Shards:    8,
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := elector.Lead(ctx, func(context.Context, int) {}); err != nil {
			t.Error(err)
		}
	}()
	return elector, done, func() {
		cancel()
		<-done
	}
}

func TestLogLeases_printsOneLineForTheShardsOfAProcessThatStops(t *testing.T) {
	for name, lives := range map[string]time.Duration{
		"later":          time.Minute,
		"at its own end": 500 * time.Millisecond,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := harktest.StartWith(t, harktest.Options{InMemory: true})
				elector, ended, stop := lead(t, server, "b")
				_, _, stopOther := lead(t, server, "a")

				var said strings.Builder
				source := &clusterSource{env: envFor(&said), flags: &Options{}, elector: elector}
				source.flags.Replicas.Options.Name = "x"
				logged := make(chan struct{})
				go func() {
					defer close(logged)
					source.logLeases(t.Context(), elector.StatusChanged(), ended)
				}()

				// Once each process has four shards, a stops, and b takes over its
				// share.
				time.Sleep(time.Minute)
				stopOther()
				time.Sleep(lives)
				stop()
				<-logged

				if strings.Count(said.String(), "went from") != 1 ||
					!strings.Contains(said.String(), " and 3 more: went from a to b ") {
					t.Errorf("want one line for four shards:\n%s", &said)
				}
			})
		})
	}
}
