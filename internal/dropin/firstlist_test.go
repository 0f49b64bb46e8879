package dropin_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// oldServers have no streaming lists, so an informer begins with an ordinary one.
var oldServers = []contract.Backend{
	{Title: "by default", IsOld: true},
	{Title: "wrapper type", IsOld: true, HasWrapperType: true},
	{Title: "own writes", IsOld: true, ReadsOwnWrites: true},
}

// listedVersions returns the resourceVersion that each list has asked for, or "current".
func listedVersions(w *contract.World) (versions []string) {
	for _, r := range w.Server.Requests() {
		if r.Verb == "list" {
			versions = append(versions, cmp.Or(r.Query.Get("resourceVersion"), "current"))
		}
	}
	return versions
}

// An old server answers a list of the current state from etcd, which costs it much more.
// But only that state is sure to have the program's earlier writes.
func TestFirstList_asksTheServersCacheUnlessItMustShowOwnWrites(t *testing.T) {
	contract.OnBoth(t, oldServers, func(w *contract.World) {
		w.Put("a=1")
		w.Start()
		contract.Expect(w, w.ByChoice("[0] [a=1]", "[current] [a=1]"), listedVersions(w), w.Cached())
	})
}

func TestFirstList_asksTheServersCacheAfterAServerError(t *testing.T) {
	contract.OnBoth(t, oldServers, func(w *contract.World) {
		w.Put("a=1")
		w.Server.Inject(harktest.Fault{Verb: "list", Code: 500, Times: 1})
		w.Start()
		rig.Settle(time.Minute)
		contract.Expect(w, w.ByChoice("[0 0] [a=1]", "[current 0] [a=1]"), listedVersions(w), w.Cached())
	})
}
