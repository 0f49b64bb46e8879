package election

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/kube"
)

// After a pause of the process, a worker may run before the goroutines of the
// Elector do. To reproduce that moment, the test takes the Lease without Run,
// so no timer ends the term.
func TestTerm_isInvalidRightAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		client, err := kube.New(server.Config(), kube.Options{})
		if err != nil {
			t.Fatal(err)
		}
		e, err := New(client, Options{Namespace: "default", Name: "x", Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		terms, causes := make(chan membership.Term, 1), make(chan error, 1)
		e.Join(func(ctx context.Context, term membership.Term) {
			terms <- term
			select {
			case <-ctx.Done():
			case <-t.Context().Done():
			}
			causes <- context.Cause(ctx)
		}).SetReady(nil)

		s := e.shards[0]
		for range 2 { // a read, and the creation
			request, _ := s.machine.NextRequest(time.Now())
			s.sendRequest(t.Context(), request, s.object)
		}
		term := <-terms

		time.Sleep(12*time.Second - time.Millisecond)
		if !term.Valid() {
			t.Fatal("the term is invalid before its deadline")
		}

		time.Sleep(2 * time.Millisecond)
		if term.Valid() {
			t.Fatal("the term is valid after its deadline")
		}
		if cause := <-causes; !errors.Is(cause, ErrLeaseLost) {
			t.Errorf("the context ended with %v", cause)
		}
	})
}
