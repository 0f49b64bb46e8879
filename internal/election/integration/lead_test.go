package integration

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/testing/rig"
)

// leader is a process that calls Lead.
type leader struct {
	stop func()
	// began gets the context of each call of work.
	began chan context.Context
}

// stopTime is how long the work of startLeader takes to return.
const stopTime = 30 * time.Second

func startLeader(t *testing.T, server *harktest.Server, shards int) leader {
	return startLeaderWith(t, server, shards, func(ctx context.Context) {
		<-ctx.Done()
		time.Sleep(stopTime)
	})
}

func startLeaderWith(t *testing.T, server *harktest.Server, shards int, work func(context.Context)) leader {
	client := rig.Connect(t, server.Config())
	e, err := election.New(client, election.Options{
		Namespace: "default",
		Name:      "x",
		Shards:    shards,
		Logger:    rig.Quiet,
	})
	rig.Must(t, err)

	ctx, stop := context.WithCancel(t.Context())
	l := leader{stop: stop, began: make(chan context.Context, 10)}
	ended := make(chan error)
	go func() {
		ended <- e.Lead(ctx, func(ctx context.Context, _ int) {
			l.began <- ctx
			work(ctx)
		})
	}()

	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Errorf("Lead: %v", err)
		}
	})
	return l
}

func TestLead_keepsTheLeaseUntilWorkHasReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		first := startLeader(t, server, 1)
		<-first.began
		second := startLeader(t, server, 1)
		time.Sleep(time.Minute)

		first.stop()
		stopped := time.Now()
		<-second.began
		if took := time.Since(stopped); took < stopTime || took > stopTime+time.Second {
			t.Errorf("the second process began after %v; want %v", took, stopTime)
		}
	})
}

func TestLead_endsTheWorkOfAShardThatMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		first := startLeader(t, server, 2)
		a, b := <-first.began, <-first.began

		<-startLeader(t, server, 2).began
		if (a.Err() == nil) == (b.Err() == nil) {
			t.Errorf("the contexts of the first process have %v and %v; want one that has ended",
				a.Err(), b.Err())
		}
	})
}

// Such work has started goroutines, which use its context.
func TestLead_keepsTheContextOfWorkThatHasReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		first := startLeaderWith(t, server, 1, func(context.Context) {})
		ctx := <-first.began
		rig.Settle(time.Minute)
		rig.Must(t, ctx.Err())

		second := startLeader(t, server, 1)
		rig.Settle(time.Minute)
		rig.Must(t, ctx.Err())

		first.stop()
		stopped := time.Now()
		<-second.began
		if took := time.Since(stopped); ctx.Err() == nil || took > time.Second {
			t.Errorf("the second process began after %v, and the first has the error %v", took, ctx.Err())
		}
	})
}
