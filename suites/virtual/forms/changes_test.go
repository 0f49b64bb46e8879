package forms_test

import (
	"net/http"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestChanges_reachTheUserOnceAfterTheSync(t *testing.T) {
	forEach(t, func(w *world) {
		w.start()
		w.wantSynced(true)
		w.wantSeen(w.inScope("/web=1")...)
		w.wantObjects(len(w.scope.namespaces))

		for _, step := range []struct {
			write func(namespace string)
			want  string
		}{
			{func(namespace string) { w.update(namespace, "2") }, "/web=2"},
			{w.delete, "/web gone"},
			{func(namespace string) { w.create(namespace, "3") }, "/web=3"},
		} {
			for _, namespace := range []string{shop, blog, admin} {
				step.write(namespace)
			}
			w.wantSeen(w.inScope(step.want)...)
		}
	})
}

func TestRelist_findsAMissedDeletion(t *testing.T) {
	forEach(t, func(w *world) {
		w.startSynced()

		// The deletion happens while no watch is open. The compaction then keeps the
		// watch from resuming, so only a relist can find it.
		lift := w.server.Inject(harktest.Fault{
			Resource: "secrets",
			Code:     http.StatusServiceUnavailable,
		})
		w.server.CloseWatches()
		w.delete(shop)
		w.update(admin, "2")
		w.update(admin, "3")
		w.server.Compact()
		w.wantSeen()

		lift()
		rig.Settle(10 * time.Second)
		if hasOutside(w.combination) {
			w.wantSeen("shop/web gone")
		} else {
			w.wantSeen("shop/web gone", "admin/web=3")
		}
		w.wantValue(webIn(shop), "")
		if w.status().Reflector.Counts.Relists == 0 {
			w.t.Error("the status counts no relist")
		}

		w.create(shop, "2")
		w.wantSeen("shop/web=2")
	})
}

// This test covers only List, because the other tests cover a tracked Get.
func TestTrackedList_wakesOnlyItsReader(t *testing.T) {
	forEach(t, func(w *world) {
		red := map[string]string{"color": "red"}
		w.readerLists = func(m *corev1.ConfigMap) query {
			return query{namespace: m.Namespace, labels: red}
		}
		w.start()
		w.wantSeen(w.inScope("/web lists []")...)

		s := secret(shop, web, "")
		rig.Must(w.t, w.server.Change(w.t.Context(), s, func() { s.Labels = red }))
		w.wantSeen("shop/web lists [shop/web=1]")

		w.update(shop, "2")
		w.wantSeen("shop/web lists [shop/web=2]")

		rig.Must(w.t, w.server.Change(w.t.Context(), s, func() { s.Labels = nil }))
		w.wantSeen("shop/web lists []")

		// The Secret no longer matches the list, so its changes wake nobody.
		w.update(shop, "3")
		w.wantSeen()
	}, isReader)
}

func TestClusterScopedKind_isWholeInEachScope(t *testing.T) {
	forEach(t, func(w *world) {
		w.resource = "nodes"
		node := &corev1.Node{ObjectMeta: meta("", web, "1")} // in the shard of shop
		rig.Must(w.t, w.server.Create(w.t.Context(), node))
		w.start()
		w.wantSeenWithRepeats("web=1") // each ConfigMap reads it

		rig.Must(w.t, w.server.Change(w.t.Context(), node, func() { node.Annotations["value"] = "2" }))
		w.wantSeenWithRepeats("web=2")

		// This name belongs to the shard of admin, which the user does not hold.
		rig.Must(w.t, w.server.Create(w.t.Context(), &corev1.Node{ObjectMeta: meta("", "b", "1")}))
		w.takeSeen()
		w.wantValue(hark.Key{Name: web}, "2")
		w.wantValue(hark.Key{Name: "missing"}, "")
		w.wantList(query{}, "b=1", "web=2")

		rig.Must(w.t, w.server.Delete(w.t.Context(), node))
		w.wantSeenWithRepeats("web gone")
	})
}
