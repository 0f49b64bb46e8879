package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

func TestRun_printsPhasesAndDeletions(t *testing.T) {
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	defer func(stdout *os.File) { os.Stdout = stdout }(os.Stdout)
	os.Stdout = out
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		client, err := kube.New(server.Config(), kube.Options{})
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "nginx"}}}}
		pod.Namespace, pod.Name = "default", "web"
		if err := errors.Join(err, server.Create(t.Context(), pod)); err != nil {
			t.Fatal(err)
		}
		go run(t.Context(), client)
		synctest.Wait()
		if err := server.Drop(pod); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
	})
	if got, _ := os.ReadFile(out.Name()); string(got) != "default/web is Pending\ndefault/web is gone\n" {
		t.Errorf("printed %q", got)
	}
}
