package controller_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

// An object outside of ManagerOptions.Namespaces exists, but the controller
// does not receive it. So its key must not run: Reconcile would take the object
// for a deleted one.
func TestController_runsOnlyKeysOfItsNamespace(t *testing.T) {
	for _, elects := range []bool{false, true} {
		t.Run(fmt.Sprintf("with a Lease %t", elects), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				var elector *replicas.Elector
				if elects {
					var err error
					elector, err = replicas.New(w.Client, replicas.Options{
						Namespace: "default", Name: "x", Logger: rig.Quiet,
					})
					rig.Must(t, err)
				}

				for _, namespace := range []string{"shop", "web"} {
					rig.Must(t, w.Create(t.Context(), &corev1.Namespace{
						Name: namespace,
					}))
					m := rig.ConfigMap("m")
					m.Namespace = namespace
					rig.Must(t, w.Create(t.Context(), m))
				}

				var seen rig.Lines
				manager := w.ManagerWith(hark.ManagerOptions{
					Namespaces: informer.NamedNamespaces("shop"),
					Replicas:   elector,
				})
				c := hark.New(manager, hark.Options[corev1.ConfigMap]{
					Watches: []hark.Watch{rig.Watches(func(_ *hark.Cache, n *corev1.Namespace) []hark.Key {
						return []hark.Key{{Namespace: n.Name, Name: "m"}}
					})},
					Reconcile: func(
						_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
					) (hark.Result, error) {
						seen.Add(fmt.Sprintf("%s %t", k, m != nil))
						return hark.Result{}, nil
					},
				})
				rig.Start(t, c)
				rig.Settle(time.Minute)
				seen.Want(t, "shop/m true")

				c.Enqueue(hark.Key{Namespace: "web", Name: "m"}, 0)
				c.Enqueue(hark.Key{Namespace: "shop", Name: "m"}, 0)
				rig.Settle(time.Second)
				seen.Want(t, "shop/m true")
			})
		})
	}
}

// The owner exists, but the selector leaves it out. Reconcile would take it for deleted.
func TestOwns_runsOnlySelectedOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var secrets []*corev1.Secret
		for _, team := range []string{"red", "blue"} {
			m := rig.ConfigMap(team)
			m.Labels = map[string]string{"team": team}
			rig.Must(t, w.Create(t.Context(), m))
			s := rig.Secret("default", team, "new")
			s.OwnerReferences = []metav1.OwnerReference{
				*metav1.NewControllerRef(m, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
			}
			rig.Must(t, w.Create(t.Context(), s))
			secrets = append(secrets, s)
		}

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager("default"), hark.Options[corev1.ConfigMap]{
			LabelSelector: "team=red",
			Watches:       []hark.Watch{hark.Owns[corev1.Secret]()},
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add(fmt.Sprintf("%s %t", k.Name, m != nil))
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Second)
		seen.Want(t, "red true")

		for _, s := range secrets {
			rig.Must(t, w.Change(t.Context(), s, func() { s.Data = map[string][]byte{"new": nil} }))
		}
		rig.Settle(time.Second)
		seen.Want(t, "red true")

		rig.Must(t, w.Delete(t.Context(), rig.ConfigMap("red")))
		rig.Settle(time.Second)
		seen.Want(t, "red false")
	})
}
