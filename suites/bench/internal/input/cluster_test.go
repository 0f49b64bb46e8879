package input

import (
	"bytes"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// The published ratios rest on these properties.
func TestGenerate_makesMixedPods(t *testing.T) {
	set := Set{Kind: Pods, Count: 5000}
	again := slices.Collect(set.generate)

	owners, applications, keys := map[string]int{}, map[string]bool{}, map[string]bool{}
	for o := range set.generate {
		pod := o.(*corev1.Pod)
		isReproducible := bytes.Equal(Encode(pod), Encode(again[len(keys)]))
		isIncomplete := len(pod.ManagedFields) != 2 || len(pod.Status.ContainerStatuses) == 0
		if !isReproducible || isIncomplete {
			t.Fatalf("pod %d is repeated, incomplete, or differs between runs: %v", len(keys), pod)
		}
		owners[string(pod.OwnerReferences[0].UID)]++
		applications[pod.Labels["app"]], keys[pod.Namespace+"/"+pod.Name] = true, true
	}

	small := 0
	for _, pods := range owners {
		if pods <= 3 {
			small++
		}
	}
	lacksSmallOwners := len(owners) < set.Count*3/10 || small < len(owners)*85/100
	lacksApplications := len(applications) < set.Count/8
	if len(keys) != set.Count || lacksSmallOwners || lacksApplications {
		t.Errorf("%d pods of %d applications and %d owners, %d of them with at most 3",
			len(keys), len(applications), len(owners), small)
	}
}
