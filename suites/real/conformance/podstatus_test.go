package conformance

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"
)

// The test creates the pods of package podstatus on a real server, and compares
// the status in the server's table.
func TestPodStatus_isWhatTheRealServerPrints(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../../internal/display/podstatus/testdata/pods.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Name, Want string
		Deleted    bool
		Spec       corev1.PodSpec
		Status     corev1.PodStatus
	}
	if err := yaml.UnmarshalStrict(text, &cases); err != nil {
		t.Fatal(err)
	}

	config, err := clientcmd.BuildConfigFromFlags("", realServer(t).kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	config.QPS = -1
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}

	ctx := t.Context()
	namespace, err := api.CoreV1().Namespaces().Create(ctx,
		&corev1.Namespace{GenerateName: "podstatus-"},
		metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	pods := api.CoreV1().Pods(namespace.Name)

	for _, c := range cases {
		pod := &corev1.Pod{Name: c.Name, Spec: c.Spec}
		pod.Spec.AutomountServiceAccountToken = new(bool)
		for _, containers := range [][]corev1.Container{
			pod.Spec.Containers, pod.Spec.InitContainers,
		} {
			for i := range containers {
				containers[i].Image = "none"
			}
		}
		if c.Deleted {
			// The finalizer keeps the deleted pod visible in the table.
			pod.Finalizers = []string{"example.com/stay"}
		}

		pod, err := pods.Create(ctx, pod, metav1.CreateOptions{})
		if err != nil {
			t.Errorf("%s: %v", c.Name, err)
			continue
		}
		pod.Status = c.Status
		if _, err := pods.UpdateStatus(ctx, pod, metav1.UpdateOptions{}); err != nil {
			t.Errorf("%s: %v", c.Name, err)
			continue
		}
		if c.Deleted {
			if err := pods.Delete(ctx, c.Name, metav1.DeleteOptions{}); err != nil {
				t.Errorf("%s: %v", c.Name, err)
			}
		}

		answer, err := api.CoreV1().RESTClient().Get().
			Namespace(namespace.Name).Resource("pods").Name(c.Name).
			SetHeader("Accept", "application/json;as=Table;g=meta.k8s.io;v=v1").DoRaw(ctx)
		if err != nil {
			t.Errorf("%s: %v", c.Name, err)
			continue
		}
		var table metav1.Table
		if err := json.Unmarshal(answer, &table); err != nil || len(table.Rows) != 1 {
			t.Errorf("%s: %v in %s", c.Name, err, answer)
			continue
		}
		cells := table.Rows[0].Cells
		if got := fmt.Sprintf("%v %v %v", cells[1], cells[2], cells[3]); got != c.Want {
			t.Errorf("%s: the server prints %s; pods.yaml has %s", c.Name, got, c.Want)
		}

		if c.Deleted {
			patch := []byte(`{"metadata":{"finalizers":null}}`)
			_, err := pods.Patch(ctx, c.Name, types.MergePatchType, patch, metav1.PatchOptions{})
			if err != nil {
				t.Errorf("%s: %v", c.Name, err)
			}
		}
	}
}
