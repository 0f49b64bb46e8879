package election_test

import (
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The first Lease keeps its holder here, so only the Lease of the second shard
// shows that another process has worked.
func TestTerm_isNotResumedAfterAnotherHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.shards = 2
		a := f.add("a", nil)
		f.wantShare(a, 2)

		heal := a.network.Cut()
		time.Sleep(20 * time.Second)
		l := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "x-1"}}
		err := f.server.Change(t.Context(), l, func() {
			l.Spec.HolderIdentity = new("b")
			l.Spec.AcquireTime = new(metav1.NowMicro())
			l.Spec.RenewTime = l.Spec.AcquireTime
			*l.Spec.LeaseTransitions++
		})
		if err != nil {
			t.Fatal(err)
		}

		heal()
		time.Sleep(time.Minute)
		f.wantShare(a, 2)

		// The first two terms are those from before the outage.
		later := f.termsOf("a")[2:]
		if len(later) < 2 {
			t.Errorf("%d terms after the outage; want one for each shard", len(later))
		}
		for _, term := range later {
			if want := term.Shard == 0; term.Resumed != want {
				t.Errorf("Resumed is %t for shard %d", term.Resumed, term.Shard)
			}
		}
	})
}
