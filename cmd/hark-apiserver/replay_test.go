package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"
)

func TestAServerReplaysARecordingToAnInformerOfClientGo(t *testing.T) {
	want := []string{"ADDED first Pending", "ADDED tmp Pending", "MODIFIED tmp Pending", "MODIFIED tmp Running", "DELETED tmp Running", "MODIFIED first Failed"}
	file := `{"schema":"hark.record/v1","record":"header","time":"2026-03-01T10:00:00Z","streams":[{"version":"v1","kind":"Pod","resource":"pods","namespaced":true}]}` + "\n"
	cause := "initial"
	for i, event := range want {
		words := strings.Fields(event)
		file += fmt.Sprintf(`{"schema":"hark.record/v1","record":"event","time":"2026-03-01T10:00:00.0%[1]dZ","stream":0,"type":%[2]q,"cause":%[5]q,"namespace":"default","name":%[3]q,"resourceVersion":"%[1]d",`+
			`"object":{"metadata":{"namespace":"default","name":%[3]q,"uid":%[3]q,"resourceVersion":"%[1]d","labels":{"n":"%[1]d"}},"status":{"phase":%[4]q}}}`+"\n", i+1, words[0], words[1], words[2], cause)
		cause = "watch"
	}
	path := filepath.Join(t.TempDir(), "pods.hark")
	write(t, path, file)
	if got := run(t.Context(), "--load", path); got.code != exitUsage || !strings.Contains(got.err, "is a recording\ntry: hark-apiserver --load "+path+" --replay") {
		t.Errorf("without --replay: %s", got)
	}
	_, ready := serves(t, "--load", path, "--replay")
	if ready.Loaded != 1 {
		t.Errorf("%d objects loaded; want 1", ready.Loaded)
	}
	api := clientOf(t, ready.Kubeconfig)
	// An informer reaches the final state, whenever it starts.
	factory := informers.NewSharedInformerFactory(api, 0)
	ended := make(chan struct{})
	once := sync.OnceFunc(func() { close(ended) })
	handle := func(object any) {
		if p, ok := object.(*corev1.Pod); ok && p.Name == "first" && p.Status.Phase == corev1.PodFailed {
			once()
		}
	}
	pods := factory.Core().V1().Pods().Informer()
	if _, err := pods.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: handle, UpdateFunc: func(_, o any) { handle(o) }}); err != nil {
		t.Fatal(err)
	}
	factory.StartWithContext(t.Context())
	select {
	case <-ended:
	case <-time.After(patience):
		t.Fatalf("the informer has %v", pods.GetStore().ListKeys())
	}
	// The server's history has all changes in order.
	watching, err := api.CoreV1().Pods("default").Watch(t.Context(), metav1.ListOptions{ResourceVersion: "1"})
	if err != nil {
		t.Fatal(err)
	}
	defer watching.Stop()
	var seen []string
	for len(seen) < 6 {
		event, ok := <-watching.ResultChan()
		if !ok {
			break
		}
		p, _ := event.Object.(*corev1.Pod)
		seen = append(seen, fmt.Sprintf("%s %s %s", event.Type, p.Name, p.Status.Phase))
	}
	if d := cmp.Diff(want, seen); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}
