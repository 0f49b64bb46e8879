package informer_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

func TestNamespaceSet_addsAndDropsObjectsWithoutADeletion(t *testing.T) {
	withFactory(t, func(t *testing.T, server *harktest.Server, client *kube.Client, _ *informer.Factory) {
		set := informer.NewNamespaceSet()
		f := informer.NewFactory(client, informer.Options{
			Namespaces: set.Namespaces(),
			Logger:     slog.New(slog.DiscardHandler),
		})
		maps := must.Get(informer.For[corev1.ConfigMap](t.Context(), f))
		byColor := must.Get(maps.AddIndex("color", func(m *corev1.ConfigMap) []string {
			return []string{m.Labels["color"]}
		}))

		var got []string
		must.Get(maps.AddHandler(informer.Handler[corev1.ConfigMap]{
			OnEvent: func(e informer.Event) { got = append(got, string(e.Type)+" "+e.Key.Namespace) },
			OnLeave: func(m *corev1.ConfigMap) { got = append(got, "left "+m.Namespace) },
		}))
		start(t, f.Run)
		must.Get(0, set.Set())
		must.Get(0, f.WaitSync(t.Context()))

		setNamespaces := func(want string, namespaces ...string) {
			t.Helper()
			got = nil
			must.Get(0, set.Set(namespaces...))
			synctest.Sleep(time.Second)
			slices.Sort(got)
			if strings.Join(got, ", ") != want {
				t.Errorf("Set(%q) gave %q; want %s", namespaces, got, want)
			}
		}

		setNamespaces("ADDED default", "default")
		setNamespaces("ADDED kube-system, left default", "kube-system")
		if red := must.Get(byColor.List(t.Context(), "red")); len(red) != 1 || red[0].Namespace != "kube-system" {
			t.Errorf("the index has %v; want the object in kube-system", red)
		}

		_, getErr := maps.Get(t.Context(), watch.Key{Namespace: "default", Name: "a"})
		_, listErr := maps.List(t.Context(), "default", nil)
		for _, err := range []error{getErr, listErr} {
			if !errors.Is(err, informer.ErrOutsideSelection) || apierrors.IsNotFound(err) {
				t.Errorf("outside of the set: %v; want only ErrOutsideSelection", err)
			}
		}

		server.Inject(harktest.Fault{Namespace: "default", Code: http.StatusForbidden})
		setNamespaces("", "default", "kube-system")
		if all, err := maps.List(t.Context(), "", nil); len(all) != 1 ||
			!errors.Is(err, informer.ErrNotSynced) {
			t.Errorf("List of all = %d objects, %v; want the other one and ErrNotSynced", len(all), err)
		}
		if watches := opaque.Unwrap(maps).Informer.Status().Watches; len(watches) != 2 ||
			!watches[0].Unavailable || watches[1].Reason != nil {
			t.Errorf("the watches are %+v; want that only the first is unavailable", watches)
		}
	})
}

func TestNamespaceSet_refusesInvalidNames(t *testing.T) {
	set := informer.NewNamespaceSet()
	must.Get(0, set.Set("a"))
	for _, name := range []string{"", "Not valid"} {
		if err := set.Set("b", name); err == nil || !slices.Equal(set.Names(), []string{"a"}) {
			t.Errorf("Set(%q) = %v, and the set has %q; want an error and no change", name, err, set.Names())
		}
	}
}

func TestRegistration_waitsForANamespaceThatCannotBeListed(t *testing.T) {
	withFactory(t, func(t *testing.T, server *harktest.Server, client *kube.Client, _ *informer.Factory) {
		lift := server.Inject(harktest.Fault{Namespace: "default", Code: http.StatusForbidden})
		f := informer.NewFactory(client, informer.Options{
			Namespaces: informer.NamedNamespaces("default", "kube-system"),
			Logger:     slog.New(slog.DiscardHandler),
		})
		var namespaces []string
		registration := must.Get(must.Get(informer.For[corev1.ConfigMap](t.Context(), f)).AddHandler(
			informer.Handler[corev1.ConfigMap]{
				OnEvent: func(e informer.Event) { namespaces = append(namespaces, e.Key.Namespace) },
			}))
		start(t, f.Run)
		must.Get(0, f.WaitSync(t.Context()))

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := registration.WaitSync(ctx); err == nil || !strings.Contains(err.Error(), `"default"`) {
			t.Errorf("WaitSync = %v; want an error that names the namespace", err)
		}

		lift()
		must.Get(0, registration.WaitSync(t.Context()))
		if !slices.Contains(namespaces, "default") {
			t.Errorf("the handler has had objects of %q; want the namespace that was forbidden too", namespaces)
		}
	})
}
