package integration

import (
	"context"
	"encoding/json"
	"os"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// Replicas of several versions share their Leases during a rollout. So the names,
// fields and annotations in this file must never change. testdata/leases.json has
// the Leases of four shards, as two earlier versions have left them on a server.

// putStoredLeases puts the Leases of the test data on the server, and returns them.
func putStoredLeases(t *testing.T, w rig.Rig) (stored []*coordinationv1.Lease) {
	rig.Must(t, json.Unmarshal(must.Get(os.ReadFile("testdata/leases.json")), &stored))
	rig.Must(t, w.Create(t.Context(), &corev1.Namespace{Name: stored[0].Namespace}))
	for _, l := range stored {
		l.ResourceVersion = ""
		rig.Must(t, w.Create(t.Context(), l.DeepCopy()))
	}
	return stored
}

// joinStored starts a ready process with the options of those that wrote the Leases.
func joinStored(t *testing.T, w rig.Rig, stored []*coordinationv1.Lease) (*election.Elector, *election.Member) {
	e := must.Get(election.New(w.Client, election.Options{
		Namespace: stored[0].Namespace,
		Name:      stored[0].Name,
		Shards:    len(stored),
		Identity:  "new",
		Logger:    rig.Quiet,
	}))
	m := e.Join(func(_ context.Context, term membership.Term) { <-term.Ending() })
	m.SetReady(nil)
	rig.Start(t, e)
	rig.Settle(time.Second)
	return e, m
}

func TestStoredLeases_areRespectedAndThenTakenOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		stored := putStoredLeases(t, w)
		e, _ := joinStored(t, w, stored)

		rig.Settle(13 * time.Second)
		for i, l := range e.Status().Leases {
			spec := stored[i].Spec
			isHeld := l.Holder == *spec.HolderIdentity && l.Since.Equal(spec.AcquireTime.Time) && !l.Vacant
			if l.Lease != stored[i].Namespace+"/"+stored[i].Name || !isHeld || l.Working || l.Reason != "" {
				t.Errorf("shard %d is %+v; want that of %v", i, l, stored[i])
			}
		}

		rig.Settle(5 * time.Second)
		leases := must.Get(harktest.List[*coordinationv1.Lease](w.Server, ""))
		rig.WantEqual(t, len(leases), len(stored))
		for i, l := range leases {
			rig.WantEqual(t, e.Status().Leases[i].Working, true)
			rig.WantEqual(t, l.Annotations, stored[i].Annotations)
			rig.WantEqual(t, *l.Spec.HolderIdentity, "new")
			rig.WantEqual(t, *l.Spec.LeaseDurationSeconds, *stored[i].Spec.LeaseDurationSeconds)
			rig.WantEqual(t, *l.Spec.LeaseTransitions, *stored[i].Spec.LeaseTransitions+1)
		}
	})
}

// These annotations exist only while a Lease is about to move.
func TestStoredLeases_keepTheAnnotationsOfAHandOver(t *testing.T) {
	const state, wantedBy = "hark.gocampus.github.io/holder-state", "hark.gocampus.github.io/wanted-by"
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		stored := putStoredLeases(t, w)
		l := stored[1].DeepCopy()
		rig.Must(t, w.Change(t.Context(), l, func() {
			metav1.SetMetaDataAnnotation(&l.ObjectMeta, state, "not-ready at 2027-01-05T03:01:25.662725Z")
		}))

		e, m := joinStored(t, w, stored)
		rig.WantEqual(t, e.Status().Leases[1].Reason, membership.ReasonNotSynced)
		rig.Must(t, w.Get(t.Context(), l))
		rig.WantEqual(t, l.Annotations[wantedBy], "new")

		rig.Settle(time.Minute)
		m.SetReady(errNoCache)
		rig.Settle(time.Second)
		rig.Must(t, w.Get(t.Context(), l))
		renewed := l.Spec.RenewTime.UTC().Format("2006-01-02T15:04:05.000000Z")
		rig.WantEqual(t, l.Annotations[state], "not-ready at "+renewed)
	})
}
