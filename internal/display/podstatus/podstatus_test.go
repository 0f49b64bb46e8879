package podstatus

import (
	"fmt"
	"os"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

func TestOf_equalsTheStatusOfKubectl(t *testing.T) {
	text, err := os.ReadFile("testdata/pods.yaml")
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
	if len(cases) == 0 {
		t.Fatal("no cases")
	}

	for _, c := range cases {
		pod := &corev1.Pod{Spec: c.Spec, Status: c.Status}
		if c.Deleted {
			pod.DeletionTimestamp = &metav1.Time{}
		}
		s := Of(pod)
		if got := fmt.Sprintf("%d/%d %s %d", s.Ready, s.Containers, s.Status, s.Restarts); got != c.Want {
			t.Errorf("%s: %s; want %s", c.Name, got, c.Want)
		}
	}
}
