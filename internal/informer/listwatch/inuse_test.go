package listwatch

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/testing/must"
)

func wantConnectionsInUse(t *testing.T, s *Source, want int) {
	t.Helper()
	synctest.Wait()
	if got := len(s.connection.InUse.Except(nil)); got != want {
		t.Errorf("%d requests have a recorded connection; want %d", got, want)
	}
}

// The caller's context outlives the list here, as that of an informer does.
func TestList_leavesNoRecordOfItsConnection(t *testing.T) {
	for name, fault := range map[string]harktest.Fault{
		"complete":   {Resource: "nodes", Refuse: true},
		"forbidden":  {Code: http.StatusForbidden},
		"refused":    {Refuse: true},
		"unanswered": {Silent: true},
		"cut":        {CutAfterBytes: 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, client := apiOf(t, harktest.Options{InMemory: true})
				server.Inject(fault)
				source := New(client, podKind, Options{})

				_ = listError(t.Context(), source)
				wantConnectionsInUse(t, source, 0)
			})
		})
	}
}

func TestWatch_hasItsConnectionRecordedUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := apiOf(t, harktest.Options{InMemory: true})
		source := New(client, podKind, Options{})
		ctx, cancel := context.WithCancel(t.Context())

		closed := must.Get(source.Watch(ctx, protocol.WatchOptions{}))
		canceled := must.Get(source.Watch(ctx, protocol.WatchOptions{}))
		defer canceled.Close()
		endedByServer := must.Get(source.Watch(t.Context(), protocol.WatchOptions{}))
		wantConnectionsInUse(t, source, 3)

		_ = closed.Close()
		wantConnectionsInUse(t, source, 2)

		cancel()
		wantConnectionsInUse(t, source, 1)

		server.CloseWatches()
		for {
			if _, err := endedByServer.Next(); err != nil {
				break
			}
		}
		wantConnectionsInUse(t, source, 0)
	})
}
