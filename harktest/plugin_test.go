package harktest_test

import (
	"net/http"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/gocampus/hark/harktest"
)

func TestNode_isTaintedUntilItIsReady(t *testing.T) {
	s := harktest.Start(t)
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n"}}
	create(t, s, node)
	diff(t, "taints", node.Spec.Taints, []corev1.Taint{{Key: corev1.TaintNodeNotReady, Effect: corev1.TaintEffectNoSchedule}})
}

func TestPod_hasThePriorityOfItsClass(t *testing.T) {
	s := harktest.Start(t)
	prioritized := func(name, class string) *corev1.Pod {
		p := pod("default", name)
		p.Spec.PriorityClassName = class
		return p
	}
	check := func(p *corev1.Pod, class string, priority int32) {
		t.Helper()
		create(t, s, p)
		if p.Spec.PriorityClassName != class || *p.Spec.Priority != priority || *p.Spec.PreemptionPolicy != corev1.PreemptLowerPriority {
			t.Errorf("pod %s: class %q, priority %d, %s; want %q, %d", p.Name, p.Spec.PriorityClassName, *p.Spec.Priority, *p.Spec.PreemptionPolicy, class, priority)
		}
	}
	check(prioritized("plain", ""), "", 0)
	check(prioritized("system", "system-node-critical"), "system-node-critical", 2_000_001_000)
	check(prioritized("unknown", "high"), "high", 0)
	create(t, s,
		&schedulingv1.PriorityClass{ObjectMeta: metav1.ObjectMeta{Name: "high"}, Value: 100},
		&schedulingv1.PriorityClass{ObjectMeta: metav1.ObjectMeta{Name: "low"}, Value: 5, GlobalDefault: true})
	check(prioritized("high", "high"), "high", 100)
	check(prioritized("default", ""), "low", 5)
}

func claim(namespace, name string, class *string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: corev1.PersistentVolumeClaimSpec{
		StorageClassName: class, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
	}}
}

func TestClaim_hasTheDefaultStorageClass(t *testing.T) {
	s := harktest.Start(t)
	claim := func(name string, class *string) *corev1.PersistentVolumeClaim {
		c := claim("default", name, class)
		create(t, s, c)
		return c
	}
	if got := claim("before", nil).Spec.StorageClassName; got != nil {
		t.Errorf("storage class without a default = %q; want none", *got)
	}
	class := &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "fast", Annotations: map[string]string{"storageclass.kubernetes.io/is-default-class": "true"}}, Provisioner: "p"}
	create(t, s, &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "another"}, Provisioner: "p"}, class)
	if *class.ReclaimPolicy != corev1.PersistentVolumeReclaimDelete || *class.VolumeBindingMode != storagev1.VolumeBindingImmediate {
		t.Errorf("storage class = %+v; want it defaulted", class)
	}
	if got := claim("without", nil).Spec.StorageClassName; got == nil || *got != "fast" {
		t.Errorf("storage class = %v; want fast", got)
	}
	if got := claim("none", new("")).Spec.StorageClassName; got == nil || *got != "" {
		t.Errorf("storage class of a claim that wants none = %v; want none", got)
	}
}

func TestUpdateStatus_ignoresADeletionOfThePod(t *testing.T) {
	s := harktest.Start(t)
	p := pod("default", "a")
	create(t, s, p)
	p.DeletionTimestamp, p.Status.Phase = new(metav1.Now()), corev1.PodRunning
	if err := s.UpdateStatus(ctx, p); err != nil || p.DeletionTimestamp != nil || p.Status.Phase != corev1.PodRunning {
		t.Errorf("UpdateStatus = %v, deleted at %v, %s; want a running pod that is not being deleted", err, p.DeletionTimestamp, p.Status.Phase)
	}
}

// budget returns a budget that allows one pod with the label a=b to be unavailable.
func budget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "b"},
		Spec:       policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"a": "b"}}, MaxUnavailable: new(intstr.FromInt32(1))},
	}
}

func TestEviction_respectsTheDisruptionBudget(t *testing.T) {
	s := harktest.Start(t)
	b := budget()
	create(t, s, b)
	for _, name := range []string{"first", "second", "pending"} {
		p := pod("default", name)
		p.Labels = map[string]string{"a": "b"}
		create(t, s, p)
		if name == "pending" {
			continue
		}
		err := s.ChangeStatus(ctx, p, func() {
			p.Status.Phase = corev1.PodRunning
			p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	evict := func(name, query string, code int, wants ...string) {
		t.Helper()
		body := mustCode(t, s, code, http.MethodPost, "/api/v1/namespaces/default/pods/"+name+"/eviction"+query, `{"metadata":{"name":"`+name+`"}}`)
		mustContain(t, "eviction of "+name, body, wants...)
	}
	evict("pending", "", 201)
	evict("first", "", 429, "Cannot evict pod as it would violate the pod's disruption budget.", "is still being processed by the server", `"retryAfterSeconds":10`)
	err := s.ChangeStatus(ctx, b, func() {
		b.Status = policyv1.PodDisruptionBudgetStatus{ObservedGeneration: b.Generation, DisruptionsAllowed: 1, CurrentHealthy: 2, DesiredHealthy: 1, ExpectedPods: 2}
	})
	if err != nil {
		t.Fatal(err)
	}
	evict("first", "?dryRun=All", 201)
	evict("first", "", 201)
	evict("second", "", 429, "The disruption budget b needs 1 healthy pods and has 2 currently", "DisruptionBudget")
	if err := s.Get(ctx, b); err != nil || b.Status.DisruptionsAllowed != 0 || len(b.Status.DisruptedPods) != 1 {
		t.Errorf("the budget's status = %+v, %v; want one disrupted pod and no more allowed", b.Status, err)
	}
	if err := s.Get(ctx, pod("default", "first")); !apierrors.IsNotFound(err) {
		t.Errorf("Get of an evicted pod = %v; want NotFound", err)
	}
}

func TestStory_keepsDisruptionBudgetsAndTaints(t *testing.T) {
	withStory(t, harktest.StoryOptions{}, func(t *testing.T, s *harktest.Server) {
		b, d := budget(), deployment("web", 3)
		b.Spec.Selector = d.Spec.Selector
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n"}}
		create(t, s, b, d, node)
		if err := s.ChangeStatus(ctx, node, func() {
			node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		}); err != nil {
			t.Fatal(err)
		}
		settle()
		if err := s.Get(ctx, node); err != nil || len(node.Spec.Taints) != 0 {
			t.Errorf("taints of a ready node = %v, %v; want none", node.Spec.Taints, err)
		}
		client := clientset(t, s, runtime.ContentTypeJSON)
		evicted := 0
		pods, err := harktest.List[*corev1.Pod](s, "default")
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range pods {
			err := client.PolicyV1().Evictions("default").Evict(ctx, &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name}})
			if err == nil {
				evicted++
			} else if !apierrors.IsTooManyRequests(err) {
				t.Errorf("Evict = %v; want it done or too many", err)
			}
		}
		if evicted != 1 {
			t.Errorf("%d pods were evicted at once; want 1", evicted)
		}
		settle()
		if err := s.Get(ctx, b); err != nil || b.Status.DisruptionsAllowed != 1 || b.Status.CurrentHealthy != 3 || len(b.Status.DisruptedPods) != 0 {
			t.Errorf("the budget's status afterwards = %+v, %v; want 3 healthy pods and one disruption allowed", b.Status, err)
		}
	})
}
