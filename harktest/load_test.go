package harktest_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/harktest"
)

// busyPod returns a pod of about 4.5 kB in protobuf, a typical size in clusters.
func busyPod(i int) *corev1.Pod {
	p := pod("default", fmt.Sprintf("web-7d4b9c6f5d-%06d", i))
	p.Labels = map[string]string{"app": "web", "pod-template-hash": "7d4b9c6f5d", "tier": fmt.Sprint(i % 10)}
	p.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: "apps/v1",
		Kind:       "ReplicaSet",
		Name:       "web-7d4b9c6f5d",
		UID:        "0b7f2f6e-5d0a-4d58-9a43-5b8b0a2b4d11",
		Controller: new(true),
	}}
	p.ManagedFields = []metav1.ManagedFieldsEntry{{
		Manager:     "kubelet",
		Operation:   "Update",
		APIVersion:  "v1",
		FieldsType:  "FieldsV1",
		Subresource: "status",
		FieldsV1: metav1.NewFieldsV1(`{"f:status":{` + strings.TrimSuffix(strings.Repeat(
			`"f:conditions":{"k:{\"type\":\"Ready\"}":{".":{},"f:status":{}}},`, 40), ",") + `}}`),
	}}

	p.Spec.NodeName = fmt.Sprintf("node-%d", i%100)
	c := &p.Spec.Containers[0]
	c.Resources.Requests = corev1.ResourceList{
		"cpu":    resource.MustParse("100m"),
		"memory": resource.MustParse("128Mi"),
	}
	for e := range 30 {
		c.Env = append(c.Env, corev1.EnvVar{
			Name:  fmt.Sprintf("VARIABLE_%d", e),
			Value: "the value of the variable",
		})
	}

	p.Status = corev1.PodStatus{
		Phase:             corev1.PodRunning,
		PodIP:             "10.0.0.1",
		ContainerStatuses: []corev1.ContainerStatus{{Name: "main", Ready: true, Image: "nginx:1.27"}},
	}
	for _, kind := range []corev1.PodConditionType{
		corev1.PodReady, corev1.PodScheduled, corev1.ContainersReady, corev1.PodInitialized,
	} {
		p.Status.Conditions = append(p.Status.Conditions,
			corev1.PodCondition{Type: kind, Status: corev1.ConditionTrue})
	}
	return p
}

func BenchmarkPreload(b *testing.B) {
	s := harktest.StartWith(b, harktest.Options{History: 1000})
	for i := 0; b.Loop(); i++ {
		if err := s.Preload(busyPod(i)); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkUpdate(b *testing.B) {
	s := harktest.Start(b)
	p := busyPod(1)
	if err := s.Preload(p.DeepCopy()); err != nil {
		b.Fatal(err)
	}

	for i := 0; b.Loop(); i++ {
		if err := s.Change(ctx, p, func() { p.Labels["i"] = fmt.Sprint(i) }); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkList lists a few of many objects. Only a list by label should take longer
// with more objects, as on a real server.
func BenchmarkList(b *testing.B) {
	for _, count := range []int{10_000, 100_000} {
		s := harktest.StartWith(b, harktest.Options{InMemory: true, History: 1})
		for i := range count {
			name := fmt.Sprint("map-", i)
			meta := metav1.ObjectMeta{Namespace: "default", Name: name, Labels: map[string]string{"app": name}}
			if err := s.Preload(&corev1.ConfigMap{ObjectMeta: meta}); err != nil {
				b.Fatal(err)
			}
		}

		config := s.Config()
		config.QPS = -1
		api := kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps("default")
		for name, o := range map[string]metav1.ListOptions{
			"name":  {FieldSelector: "metadata.name=map-7"},
			"label": {LabelSelector: "app=map-7"},
			"page":  {Limit: 10},
		} {
			b.Run(fmt.Sprint(name, "/", count), func(b *testing.B) {
				for b.Loop() {
					if list, err := api.List(ctx, o); err != nil || len(list.Items) == 0 {
						b.Fatal("no objects: ", err)
					}
				}
			})
		}
	}
}
