package main

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/typed/core/v1/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/gocampus/hark"
)

// This test needs no server: hark.NewCache answers the reads, and client-go's fake records the writes.
func TestReconcile_createsOrDeletesTheDifference(t *testing.T) {
	owner := &corev1.ConfigMap{
		Namespace: "shop", Name: "web", UID: "1",
		Data: map[string]string{"image": "nginx", "replicas": "2"},
	}
	pod := func(name string) *corev1.Pod {
		p := newPod(owner)
		p.Namespace = owner.Namespace
		p.Name = name
		return p
	}
	terminating := pod("terminating")
	terminating.DeletionTimestamp = new(metav1.Now())
	foreign := pod("foreign")
	foreign.OwnerReferences = nil

	for _, test := range []struct {
		name string
		pods []runtime.Object
		want []string
	}{
		{"no pods", nil, []string{"create", "create"}},
		{"enough pods", []runtime.Object{pod("a"), pod("b")}, nil},
		{"too many pods", []runtime.Object{pod("c"), pod("a"), pod("b")}, []string{"delete c"}}, // List sorts by name
		{"a terminating pod", []runtime.Object{pod("a"), terminating}, []string{"create"}},
		{"a pod of another owner", []runtime.Object{pod("a"), foreign}, []string{"create"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			cache, err := hark.NewCache(test.pods)
			must(t, err)
			var writes []string
			api := &fake.FakeCoreV1{Fake: new(clienttesting.Fake)}
			api.PrependReactor("*", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
				write := action.GetVerb()
				if deletion, ok := action.(clienttesting.DeleteAction); ok {
					write += " " + deletion.GetName()
				}
				writes = append(writes, write)
				return true, nil, nil
			})

			_, err = reconciler{api}.reconcile(t.Context(), cache, hark.Key{Namespace: "shop", Name: "web"}, owner)
			must(t, err)
			if !slices.Equal(writes, test.want) {
				t.Errorf("the writes are %q; want %q", writes, test.want)
			}
		})
	}
}
