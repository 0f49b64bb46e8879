package controller_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// countedSite is a custom resource that counts how often its JSON is decoded.
type countedSite struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Hosts             countedHosts `json:"hosts"`
}

type countedHosts []string

var hostDecodings atomic.Int64

func (h *countedHosts) UnmarshalJSON(raw []byte) error {
	hostDecodings.Add(1)
	return json.Unmarshal(raw, (*[]string)(h))
}

func TestGet_decodesTheJSONOfACustomResourceAtMostTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, gvk, k := rig.New(t), schema.FromAPIVersionAndKind("example.com/v1", "Site"),
			hark.Key{Namespace: "default", Name: "a"}
		rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: gvk}))
		_, err := w.Load(strings.NewReader(
			`{"apiVersion": "example.com/v1", "kind": "Site", "metadata": {"namespace": "default", "name": "a"}, "hosts": ["one"]}`))
		rig.Must(t, err)

		factory := informer.NewFactory(w.Client, informer.Options{Logger: rig.Quiet})
		sites, err := informer.Select[countedSite](t.Context(), factory, gvk, informer.SelectOptions{})
		rig.Must(t, err)
		c := hark.New(rig.ManagerSharing(w, factory), hark.Options[countedSite]{
			GVK: gvk,
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *countedSite) (hark.Result, error) {
				return hark.Result{}, nil
			},
		})
		rig.Start(t, factory)
		rig.Start(t, c)
		synctest.Wait()

		for name, get := range map[string]func() (*countedSite, error){
			"controller": func() (*countedSite, error) {
				return hark.Get[countedSite](t.Context(), c.Cache(), k)
			},
			"informer": func() (*countedSite, error) { return sites.Get(t.Context(), k) },
		} {
			hostDecodings.Store(0)
			for range 5 {
				site, err := get()
				rig.Must(t, err)
				if site.Hosts[0] != "one" || site.Kind != "Site" {
					t.Errorf("the %s returns %v", name, site)
				}
				// The next Get must not see this change.
				site.Hosts[0] = "changed"
			}

			if n := hostDecodings.Load(); n > 2 {
				t.Errorf("the %s has decoded the JSON %d times", name, n)
			}
		}
	})
}
