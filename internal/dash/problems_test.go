package dash

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/internal/display/dashapi"
)

func TestOverrunHandlers_namesAControllerOnceForEachInformer(t *testing.T) {
	status := &dashapi.Status{Informers: []dashapi.Informer{
		{ID: "pods", Handlers: []dashapi.Handler{
			{Controller: "a", Synced: true, Pending: 2000},
			{Controller: "b", Synced: true, Pending: 1000},
			{Controller: "a", Synced: true, Pending: 3000},
		}},
		{ID: "nodes", Handlers: []dashapi.Handler{{Controller: "a", Synced: true, Pending: 1000}}},
	}}

	want := []dashapi.Attention{
		{Code: "overrun", Informer: "pods", Controllers: []string{"a"}, Keys: 3000},
		{Code: "overrun", Informer: "pods", Controllers: []string{"b"}, Keys: 1000},
		{Code: "overrun", Informer: "nodes", Controllers: []string{"a"}, Keys: 1000},
	}
	if diff := cmp.Diff(want, overrunHandlers(status)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestOldSnapshot_saysSinceWhenACostlySnapshotIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Options{}).addController("many", &many{})
		taken := time.Now()
		r.snapshot().took = time.Second

		for _, want := range [][]dashapi.Attention{
			nil, {{Code: "old-keys", Controllers: []string{"many"}, Since: taken}}, nil,
		} {
			if diff := cmp.Diff(want, r.oldSnapshot(time.Now())); diff != "" {
				t.Errorf("after %v (-want +got):\n%s", time.Since(taken), diff)
			}
			time.Sleep(maxCacheTime / 2)
		}
	})
}
