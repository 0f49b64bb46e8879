package controller_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// Another controller of the Manager shares one of the two informers, and its reconcile keeps
// the namespace there after the other informer has dropped it.
func TestList_showsNoHalfOfANamespaceThatIsLeaving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, "a")
		createTenant(t, w, "other", false)
		for _, team := range []string{"red", "blue"} {
			rig.Must(t, w.Create(t.Context(), rig.Secret("other", team, team)))
		}
		namespaces := informer.NewNamespaceSet()
		namespaces.Set("default", "other")
		manager := rig.ManagerIn(w, namespaces.Namespaces())

		red := hark.Reads[corev1.Secret]().WithLabelSelector("team=red")
		blue := hark.Reads[corev1.Secret]().WithLabelSelector("team=blue")
		hark.New(manager, hark.Options[corev1.Secret]{
			Name:          "slow",
			LabelSelector: "team=red",
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Secret) (hark.Result, error) {
				time.Sleep(time.Minute)
				return hark.Result{}, nil
			},
		})

		var counts rig.Lines
		lister := hark.New(manager, rig.Calling(new(rig.Lines), func(ctx context.Context, c *hark.Cache, k hark.Key) error {
			secrets, err := hark.List[corev1.Secret](ctx, c)
			if err == nil && k == rig.KeyA {
				secrets = slices.DeleteFunc(secrets, func(s *corev1.Secret) bool { return s.Namespace != "other" })
				counts.Add(fmt.Sprint(len(secrets)))
			}
			return err
		}, red, blue))
		rig.Start(t, manager)
		rig.Settle(time.Second)
		counts.WantLast(t, "2")

		counts.Clear()
		namespaces.Set("default")
		rig.Settle(time.Second)
		rig.Must(t, lister.Enqueue(rig.KeyA, 0))
		rig.Settle(time.Second)
		counts.DropRepeats()
		counts.Want(t, "0")
		rig.Settle(time.Minute)
	})
}
