package forms_test

import (
	"net/http"
	"testing"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestForbiddenNamespace_stopsNoOtherAndEntersWhenPermitted(t *testing.T) {
	forEach(t, func(w *world) {
		w.setForbidden(blog)
		w.start()
		rig.Settle(untilForbidden)
		w.wantSynced(true)
		w.wantSeen("shop/web=1")
		w.wantUnknown(blog, hark.ErrNotSynced)

		w.update(shop, "2")
		w.update(blog, "2")
		w.wantSeen("shop/web=2")
		w.wantList(query{namespace: shop}, "shop/web=2")

		// Forbidding admin keeps a watch of all namespaces forbidden, so the user
		// must recover with Roles alone.
		w.setForbidden(admin)
		rig.Settle(untilRetry)
		w.wantSeenWithRepeats("blog/web=2")
		w.wantList(query{}, "blog/web=2", "shop/web=2")
	}, hasSeveralRoles)
}

func TestForbiddenOnlyWatch_isNotSyncedAndKeepsTrying(t *testing.T) {
	forEach(t, func(w *world) {
		w.setForbidden(shop)
		w.start()
		rig.Settle(untilStale)
		// The reader syncs anyway, because only its reads of Secrets wait.
		w.wantSynced(w.user == reader)
		w.wantSeen()
		w.wantUnknown(shop, hark.ErrNotSynced)

		w.setForbidden()
		rig.Settle(untilRetry)
		w.settleScope()
		w.wantSynced(true)
		w.wantSeenWithRepeats(w.inScope("/web=1")...)
	}, hasOneWatch)
}

func TestRevokedNamespace_keepsItsObjectsButIsStale(t *testing.T) {
	forEach(t, func(w *world) {
		// This forbids a shared watch, so each namespace gets its own.
		w.setForbidden(admin)
		w.start()
		rig.Settle(untilForbidden)
		w.wantSeen(w.inScope("/web=1")...)

		w.setForbidden(admin, blog)
		// An open watch would outlive the permission.
		w.server.CloseWatches()
		w.delete(blog)
		rig.Settle(untilStale)
		w.wantSeen()
		w.wantObjects(2)
		w.wantStale(true)
		w.wantUnknown(blog, hark.ErrNotSynced)

		w.update(shop, "2")
		w.wantSeen("shop/web=2")
		w.wantValue(webIn(shop), "2")

		w.setForbidden(admin)
		rig.Settle(untilRetry)
		w.wantSeenWithRepeats("blog/web gone")
		w.wantValue(webIn(blog), "")
		w.wantStale(false)
	}, hasSeveralRoles)
}

func (w *world) wantStale(want bool) {
	w.t.Helper()
	if status := w.status().Reflector; status.Stale != want {
		w.t.Errorf("the status is %+v; want Stale %t", status, want)
	}
}

// failWatches makes all requests for Secrets fail until lift is called. It
// returns when the cache is stale.
func (w *world) failWatches() (lift func()) {
	lift = w.server.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusInternalServerError})
	w.server.CloseWatches()
	rig.Settle(untilStale)
	w.wantStale(true)
	return lift
}

func TestStaleCache_givesNoAnswerUntilTheWatchIsBack(t *testing.T) {
	forEach(t, func(w *world) {
		w.startSynced()

		lift := w.failWatches()
		w.update(shop, "2")
		w.wantUnknown(shop, hark.ErrNotSynced)
		w.wantSeen()

		lift()
		rig.Settle(untilRetry)
		w.wantSeen("shop/web=2")
		w.wantValue(webIn(shop), "2")
		w.wantStale(false)
	})
}

func TestAllowStale_answersFromTheOldCache(t *testing.T) {
	forEach(t, func(w *world) {
		w.allowStale = true
		w.startSynced()

		w.failWatches()
		w.delete(shop)
		w.wantSeen()
		w.wantValue(webIn(shop), "1")
		w.wantList(query{}, w.inScope("/web=1")...)
	})
}
