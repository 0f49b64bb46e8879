package controller_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
)

// nodeFor creates a Node whose mapping in keysOfNode names a key in a namespace.
func (w world) nodeFor(t *testing.T, name, namespace string) {
	t.Helper()
	must(t, w.Create(t.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"for": namespace}}}))
}

func keysOfNode(node *corev1.Node) []hark.Key {
	return []hark.Key{{Namespace: node.Labels["for"], Name: "absent"}}
}

func TestScope_mapsOnlyTheObjectsThatHaveNamedANamespaceWhichEnters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tenant(t, "comes", false)
		w.tenant(t, "unnamed", false)
		w.nodeFor(t, "early", "comes")
		w.nodeFor(t, "deleted", "comes")
		for n := range 30 {
			w.nodeFor(t, fmt.Sprint("node-", n), "elsewhere")
		}
		var mappings atomic.Int32
		var seen lines
		o := inTenants(&seen)
		o.Watches = []hark.Watch{hark.Watches(func(_ *hark.Cache, node *corev1.Node) ([]hark.Key, error) {
			mappings.Add(1)
			return keysOfNode(node), nil
		})}
		start(t, hark.New(w.client, o))
		settle(time.Minute)
		w.nodeFor(t, "late", "comes")
		must(t, w.Delete(t.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "deleted"}}))
		settle(time.Minute)

		mappings.Store(0)
		w.label(t, "unnamed", true)
		settle(time.Minute)
		seen.want(t, "unnamed")
		w.label(t, "comes", true)
		settle(time.Minute)
		if got := strings.Join(seen.all, ", "); !strings.Contains(got, "comes gone") || mappings.Load() != 2 {
			t.Errorf("reconciled %q after %d mappings; want the key without an object, after those of its 2 Nodes", got, mappings.Load())
		}
	})
}

func TestScope_forgetsTheFailingKeysOfANamespaceThatLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for _, name := range []string{"stays", "leaves"} {
			w.tenant(t, name, true)
			w.nodeFor(t, name, name)
		}
		c := hark.New(w.client, hark.Options[corev1.ConfigMap]{Logger: quiet, NamespaceSelector: teamWeb, MaxTries: 2,
			Watches: []hark.Watch{hark.Watches(func(_ *hark.Cache, node *corev1.Node) ([]hark.Key, error) { return keysOfNode(node), nil })},
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, errors.New("it fails")
			}})
		start(t, c)
		settle(time.Minute)
		before := c.Status().Queue.Parked
		w.label(t, "leaves", false)
		settle(time.Second)
		if after := c.Status().Queue.Parked; before != 4 || after != 2 {
			t.Errorf("%d keys are parked before, and %d after; want 2 in each namespace that is watched", before, after)
		}
	})
}

func TestFinalizer_isSharedWithinOneRunByControllersOfOtherNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		in := func(namespace string) hark.Runnable {
			return hark.New(w.client, hark.Options[corev1.ConfigMap]{
				Name: namespace, Namespaces: []string{namespace}, Logger: quiet, Finalizer: "example.com/test", Reconcile: nothing, Cleanup: nothing})
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		must(t, hark.Run(ctx, in("default"), in("kube-system")))
	})
}

func TestFinalizer_isSharedOnlyUnderSelectorsThatExcludeEachOther(t *testing.T) {
	for selector, isRefused := range map[string]bool{"team=db": false, "!team": false, "tier=gold": true, "team in (db, web)": true, "": true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			o := hark.Options[corev1.ConfigMap]{Logger: quiet, NamespaceSelector: teamWeb, Finalizer: "example.com/test", Reconcile: nothing, Cleanup: nothing}
			start(t, hark.New(w.client, o))
			settle(time.Second)
			o.NamespaceSelector = selector
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := hark.New(w.client, o).Run(ctx); (err != nil) != isRefused {
				t.Errorf("beside %s, Run with the selector %q returns %v; want an error: %t", teamWeb, selector, err, isRefused)
			}
		})
	}
}
