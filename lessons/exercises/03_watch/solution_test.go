//go:build exercise

package main

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/lessons/internal/exercise"
)

func TestClassifyEvent(t *testing.T) {
	for raw, want := range map[string]EventType{"ADDED": EventAdded, "modified": EventModified, "Deleted": EventDeleted, "BOOKMARK": "BOOKMARK"} {
		if got := ClassifyEvent(raw); got != want {
			t.Errorf("ClassifyEvent(%q) = %q，应为 %q。提示：先用 strings.ToUpper，再用 switch；未知的事件名原样返回", raw, got, want)
		}
	}
	pass(t, "事件分类验证通过")
}

func TestDescribeEvent(t *testing.T) {
	seen := map[string]EventType{}
	for _, e := range []EventType{EventAdded, EventModified, EventDeleted, "BOOKMARK"} {
		text := DescribeEvent(e)
		if text == "" {
			t.Errorf("DescribeEvent(%q) 是空的。提示：每种事件一句中文，未知的事件也要有说明", e)
		} else if other, ok := seen[text]; ok {
			t.Errorf("%q 和 %q 的说明都是 %q。提示：每种事件的说明应当不同", e, other, text)
		}
		seen[text] = e
	}
	pass(t, "事件说明验证通过")
}

func TestSummarize(t *testing.T) {
	got := Summarize([]string{"ADDED pod-1", "modified pod-1", "DELETED"})
	want := []PodEvent{{EventAdded, "pod-1", ""}, {EventModified, "pod-1", ""}, {EventDeleted, "", ""}}
	if len(got) != len(want) {
		t.Fatalf("Summarize 返回了 %d 个事件，应为 %d 个。提示：每个原始事件对应一个 PodEvent", len(got), len(want))
	}
	for i := range want {
		want[i].Reason = DescribeEvent(want[i].Type)
		if got[i] != want[i] {
			t.Errorf("第 %d 个事件是 %+v，应为 %+v。提示：用 strings.SplitN(raw, \" \", 2) 分开类型和 Pod 名；可能没有 Pod 名", i+1, got[i], want[i])
		}
	}
	pass(t, "事件汇总验证通过")
}

func TestBuildInformer(t *testing.T) {
	server := harktest.Start(t)
	for _, namespace := range []string{"default", "kube-system"} {
		pod := &corev1.Pod{
			Namespace: namespace, Name: "tmp",
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "nginx", Image: "nginx:1.27"}}},
		}
		if err := server.Create(t.Context(), pod); err != nil {
			t.Fatal(err)
		}
	}
	informer, err := BuildInformer(kubernetes.NewForConfigOrDie(server.Config()), "default")
	if err != nil || informer == nil {
		t.Fatalf("BuildInformer 返回 %v, %v。提示：informers.NewSharedInformerFactoryWithOptions(…).Core().V1().Pods().Informer()", informer, err)
	}
	go informer.RunWithContext(t.Context())
	for deadline := time.Now().Add(10 * time.Second); !informer.HasSynced(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("informer 一直没有完成第一次 List")
		}
	}
	if keys := informer.GetStore().ListKeys(); len(keys) != 1 || keys[0] != "default/tmp" {
		t.Errorf("缓存里有 %v，应当只有 default/tmp。提示：informers.WithNamespace(namespace)", keys)
	}
	pass(t, "informer 验证通过")
}

// 练习 4：informer 的回调把 key 加入队列。
func TestHandler_addsTheKey(t *testing.T) {
	q := exercise.NewQueue()
	handler(q).OnAdd(&corev1.Pod{Namespace: "default", Name: "tmp"}, false)
	if q.Len() == 0 {
		t.Skip("练习 4 还没有完成。提示：在 main.go 的 AddFunc 里调用 q.Add(pod.Namespace + \"/\" + pod.Name)")
	}
	if key, _ := q.Get(); key != "default/tmp" {
		t.Errorf("key 是 %q，应为 default/tmp", key)
	}
	pass(t, "入队验证通过")
}

// 换成 Hark 的 informer 并选用 ReadYourWrites 之后，即使 watch 有延迟，缓存里也立刻有自己创建的 Pod。
func TestBuildInformer_onHark(t *testing.T) {
	server := harktest.Start(t)
	server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Hour})
	client := kubernetes.NewForConfigOrDie(clientgo.ReadYourWrites(server.Config()))
	informer, err := BuildInformer(client, "default")
	if err != nil || informer == nil {
		t.Skip("请先让 TestBuildInformer 通过")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	go informer.RunWithContext(ctx)
	if !cache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
		t.Fatal("informer 一直没有完成第一次 List")
	}
	pod := &corev1.Pod{Name: "tmp"}
	if _, err := client.CoreV1().Pods("default").Create(ctx, pod, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if len(informer.GetStore().ListKeys()) == 0 {
		t.Skip("缓存里还没有刚创建的 Pod：这是 client-go 的 informer。提示：在 Informer() 之前加上 factory = harkinformers.Wrap(factory)")
	}
	pass(t, "Hark 的 informer 验证通过")
}

func pass(t *testing.T, text string) {
	t.Helper()
	if !t.Failed() {
		t.Log(text)
	}
}
