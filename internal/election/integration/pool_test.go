package integration

import (
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// client-go has no pool before 0.38, so this test then expects no warning at all.
// "make client-go" runs it with a pool.
func TestElector_warnsOnceOfAConnectionPool(t *testing.T) {
	for _, size := range []int64{0, 1, 2, 16} {
		synctest.Test(t, func(t *testing.T) {
			config := harktest.StartWith(t, harktest.Options{InMemory: true}).Config()
			want := 0
			if field := reflect.ValueOf(config).Elem().FieldByName("MinConnectionPoolSize"); field.IsValid() {
				field.SetInt(size)
				if size > 1 {
					want = 1
				}
			}

			var logged logtest.Buffer
			elector, err := election.New(rig.Connect(t, config), election.Options{
				Namespace: "default", Name: "x", Shards: 3, Logger: logged.Logger(),
			})
			rig.Must(t, err)

			// Both calls of Run share one election.
			rig.Start(t, elector)
			rig.Start(t, elector)
			time.Sleep(time.Minute)

			if got := strings.Count(logged.String(), "MinConnectionPoolSize"); got != want {
				t.Errorf("a pool of %d causes %d warnings; want %d:\n%s", size, got, want, &logged)
			}
		})
	}
}
