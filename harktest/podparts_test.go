package harktest_test

import (
	"encoding/json"
	"net/http"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/gocampus/hark/harktest"
)

const mergePatch = "application/merge-patch+json"

func podOf(t *testing.T, body string) *corev1.Pod {
	t.Helper()
	var p corev1.Pod
	if err := json.Unmarshal([]byte(body), &p); err != nil || p.Kind != "Pod" {
		t.Fatalf("body is no pod (%v): %s", err, body)
	}
	return &p
}

func TestEphemeralContainersSubresourceChangesNothingElse(t *testing.T) {
	s := harktest.Start(t)
	create(t, s, pod("default", "a"))
	const path = "/api/v1/namespaces/default/pods/a"
	_, before := request(t, s, http.MethodGet, path, "")
	code, body := request(t, s, http.MethodPut, path+"/"+"ephemeralcontainers", `{"metadata":{"name":"a"}}`)
	if code != http.StatusOK || body != before {
		t.Errorf("PUT of an empty pod = %d %s; want the pod as it was", code, body)
	}
	code, body = request(t, s, http.MethodPatch, path+"/ephemeralcontainers",
		`{"metadata":{"labels":{"a":"b"}},"spec":{"nodeName":"n","ephemeralContainers":[{"name":"debug","image":"busybox"}]}}`, "Content-Type", mergePatch)
	got := podOf(t, body)
	if code != http.StatusOK || len(got.Labels) != 0 || got.Spec.NodeName != "" || got.Generation != 2 || len(got.Spec.EphemeralContainers) != 1 {
		t.Errorf("PATCH = %d %s; want one ephemeral container more, generation 2, and nothing else changed", code, body)
	}
}

func TestResizeChangesOnlyResources(t *testing.T) {
	s := harktest.Start(t)
	p := pod("default", "a")
	p.Spec.Containers[0].Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1")}
	create(t, s, p)
	const path = "/api/v1/namespaces/default/pods/a/resize"
	patch := func(container string) (int, string) {
		return request(t, s, http.MethodPatch, path, `{"metadata":{"labels":{"a":"b"}},"spec":{"containers":[{"name":"main",`+container+`}]}}`, "Content-Type", "application/strategic-merge-patch+json")
	}
	code, body := request(t, s, http.MethodPut, path, `{"metadata":{"name":"a"}}`)
	if code != http.StatusOK || len(podOf(t, body).Spec.Containers) != 1 {
		t.Errorf("PUT of an empty pod = %d %s; want the pod as it was", code, body)
	}
	code, body = patch(`"image":"other","resources":{"requests":{"cpu":"2"}}`)
	got := podOf(t, body)
	c := got.Spec.Containers[0]
	if cpu := c.Resources.Requests.Cpu(); code != http.StatusOK || cpu.String() != "2" || c.Image != "nginx:1.27" || len(got.Labels) != 0 || got.Generation != 2 {
		t.Errorf("resize = %d %s; want 2 cpus, generation 2, and nothing else changed", code, body)
	}
}
