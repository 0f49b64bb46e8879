package controller_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/rig"
)

var secretGVK = corev1.SchemeGroupVersion.WithKind("Secret")

// ofKind sets the kind of an object or a list, and returns it.
func ofKind[T runtime.Object](object T, gvk schema.GroupVersionKind) T {
	object.GetObjectKind().SetGroupVersionKind(gvk)
	return object
}

// secretForms returns a new empty Secret and list for each form that a kind can have at run time.
func secretForms() map[string]struct{ object, list runtime.Object } {
	listGVK := corev1.SchemeGroupVersion.WithKind("SecretList")
	return map[string]struct{ object, list runtime.Object }{
		"typed": {&corev1.Secret{}, &corev1.SecretList{}},
		"unstructured": {
			ofKind(&unstructured.Unstructured{}, secretGVK),
			ofKind(&unstructured.UnstructuredList{}, listGVK),
		},
		"metadata": {
			ofKind(&metav1.PartialObjectMetadata{}, secretGVK),
			ofKind(&metav1.PartialObjectMetadataList{}, listGVK),
		},
	}
}

// teamsIn returns NAME=TEAM for each item of a list.
func teamsIn(t *testing.T, list runtime.Object) string {
	var teams []string
	rig.Must(t, meta.EachListItem(list, func(item runtime.Object) error {
		o := item.(metav1.Object)
		teams = append(teams, o.GetName()+"="+o.GetLabels()["team"])
		return nil
	}))
	return strings.Join(teams, " ")
}

func TestCache_replacesTheObjectOrListThatItGets(t *testing.T) {
	for name, form := range secretForms() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, ctx := rig.New(t), t.Context()
				rig.Must(t, w.Put(
					rig.Secret("default", "b", "blue"),
					rig.Secret("default", "a", "red"),
					rig.ConfigMap("a"),
				))

				controller := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
					Reconcile: rig.DoNothing,
					Watches: []hark.Watch{
						hark.ReadsObject(form.object),
						hark.ReadsObject(ofKind(&unstructured.Unstructured{}, configMapGVK)),
						hark.ReadsObject(ofKind(&metav1.PartialObjectMetadata{}, configMapGVK)),
					},
				})

				c := controller.Cache()
				if err := c.Get(ctx, rig.KeyA, form.object); !errors.Is(err, hark.ErrNotSynced) {
					t.Errorf("Get before Run: %v; want ErrNotSynced", err)
				}

				rig.Start(t, controller)
				<-controller.Synced()

				for range 3 {
					rig.Must(t, c.Get(ctx, rig.KeyA, form.object))
					o := form.object.(metav1.Object)
					rig.WantEqual(t, o.GetLabels(), map[string]string{"team": "red"})
					rig.WantEqual(t, form.object.GetObjectKind().GroupVersionKind(), secretGVK)

					// The next Get must neither see this label nor leave it in place.
					modified := o.GetLabels()
					modified["modified"] = "yes"
					o.SetLabels(modified)
				}

				if err := c.Get(
					ctx, hark.Key{Namespace: "default", Name: "missing"}, form.object,
				); !apierrors.IsNotFound(err) {
					t.Errorf("Get: %v; want not found", err)
				}

				rig.Must(t, c.List(ctx, form.list))
				rig.WantEqual(t, teamsIn(t, form.list), "a=red b=blue")
				rig.Must(t, c.List(ctx, form.list, hark.MatchingLabels(map[string]string{"team": "blue"})))

				// A List that fails leaves the previous items in place.
				rig.WantError(t, c.List(ctx, form.list, hark.MatchingField("color", "red")), "no index")
				rig.WantEqual(t, teamsIn(t, form.list), "b=blue")
			})
		})
	}
}

func TestCache_refusesWhatItCannotFill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		controller := hark.New(rig.New(t).Manager(), rig.Idle)
		rig.Start(t, controller)
		<-controller.Synced()

		c, ctx := controller.Cache(), t.Context()
		for name, form := range secretForms() {
			if get, list := c.Get(ctx, rig.KeyA, form.object),
				c.List(ctx, form.list); !errors.Is(get, hark.ErrNotWatched) ||
				!errors.Is(list, hark.ErrNotWatched) {
				t.Errorf("%s: Get = %v, List = %v; want ErrNotWatched", name, get, list)
			}
		}

		rig.WantError(t, c.Get(ctx, rig.KeyA, nil), "a pointer to an object")
		rig.WantError(t, c.Get(ctx, rig.KeyA, (*corev1.ConfigMap)(nil)), "a pointer to an object")
		rig.WantError(t, c.List(ctx, &corev1.ConfigMap{}), "hark: list")
		rig.WantError(t, c.List(ctx, nil), "hark: list")
	})
}

func TestOwnsObjectAndReadsObject_runTheOwnerAndTheReader(t *testing.T) {
	for name, form := range secretForms() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, owner := rig.New(t), rig.ConfigMap("owner")
				rig.Must(t, errors.Join(
					w.Create(t.Context(), owner),
					w.Create(t.Context(), rig.ConfigMap("reader")),
				))

				var seen rig.Lines
				rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
					Watches: []hark.Watch{hark.OwnsObject(form.object), hark.ReadsObject(form.object)},
					Reconcile: func(
						ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
					) (hark.Result, error) {
						if k.Name == "reader" {
							k.Name += fmt.Sprint(" found ",
								c.Get(ctx, rig.KeyA, form.object.DeepCopyObject()) == nil)
						}
						seen.Add(k.Name)
						return hark.Result{}, nil
					},
				}))
				rig.Settle(time.Second)
				seen.Want(t, "owner, reader found false")

				rig.Must(t, w.Create(t.Context(), rig.ChildOf(owner, "child")))
				rig.Settle(time.Second)
				seen.Want(t, "owner")

				rig.Must(t, w.Create(t.Context(), rig.Secret("default", "a", "red")))
				rig.Settle(time.Second)
				seen.Want(t, "reader found true")
			})
		})
	}
}

func TestAnyOwner_runsEveryOwnerOfTheKind(t *testing.T) {
	for name, form := range secretForms() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				var all, controlling rig.Starts
				manager := w.Manager()
				owns := hark.OwnsObject(form.object)
				hark.New(manager, hark.Options[corev1.ConfigMap]{
					Name:      "all",
					Watches:   []hark.Watch{owns.AnyOwner()},
					Reconcile: all.Taking(0, nil),
				})
				hark.New(manager, hark.Options[corev1.ConfigMap]{
					Watches:   []hark.Watch{owns},
					Reconcile: controlling.Taking(0, nil),
				})
				rig.Start(t, manager)

				// after checks the error of a write, and the keys that each controller
				// then reconciles.
				after := func(err error, wantAll, wantControlling string) {
					t.Helper()
					rig.Must(t, err)
					rig.Settle(time.Second)
					for s, want := range map[*rig.Starts]string{&all: wantAll, &controlling: wantControlling} {
						names, _ := s.Take()
						slices.Sort(names)
						rig.WantEqual(t, strings.Join(names, " "), want)
					}
				}
				after(nil, "", "")

				s := rig.Secret("default", "s", "red")
				s.OwnerReferences = []metav1.OwnerReference{
					{APIVersion: "v1", Kind: "ConfigMap", Name: "a", UID: "1", Controller: new(true)},
					{APIVersion: "v1", Kind: "Pod", Name: "other-kind", UID: "2"},
					{APIVersion: "example.com/v1", Kind: "ConfigMap", Name: "other-group", UID: "3"},
					{APIVersion: "v1", Kind: "ConfigMap", Name: "b", UID: "4"},
				}
				after(w.Create(t.Context(), s), "a b", "a")

				after(w.Change(t.Context(), s, func() {
					s.OwnerReferences = []metav1.OwnerReference{
						{APIVersion: "v1", Kind: "ConfigMap", Name: "c", UID: "5"},
					}
				}), "a b c", "a")

				after(w.Delete(t.Context(), s), "c", "")
			})
		})
	}
}

func TestAnyOwner_panicsWhereItCannotWork(t *testing.T) {
	manager, owns := rig.New(t).Manager(), hark.Owns[corev1.Secret]()
	for name, test := range map[string]struct {
		watches []hark.Watch
		want    string
	}{
		"Reads":     {[]hark.Watch{hark.Reads[corev1.Secret]().AnyOwner()}, "not made by Owns"},
		"Watches":   {[]hark.Watch{rig.Watches(toTeam).AnyOwner()}, "not made by Owns"},
		"a view":    {[]hark.Watch{hark.Owns[address]().AnyOwner()}, "needs all owners"},
		"on demand": {[]hark.Watch{owns.AnyOwner().OnDemand()}, "needs all owners"},
		"beside a Watch on demand": {
			[]hark.Watch{owns.AnyOwner(), hark.Reads[corev1.Secret]().OnDemand()},
			"needs all owners",
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, test.want) {
					t.Errorf("New panics with %s; want %s", got, test.want)
				}
			}()
			hark.New(manager, hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing, Watches: test.watches})
		})
	}
}
