package service

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestDefaultPullPolicy_isAlwaysForTheLatestTag(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("0a", 32)
	for image, want := range map[string]corev1.PullPolicy{
		"img":                  corev1.PullAlways,
		"img:latest":           corev1.PullAlways,
		"img:latest" + digest:  corev1.PullAlways,
		"localhost:5000/img":   corev1.PullAlways,
		"img:1":                corev1.PullIfNotPresent,
		"img" + digest:         corev1.PullIfNotPresent,
		"img:1" + digest:       corev1.PullIfNotPresent,
		"img:latest@sha256:0a": corev1.PullIfNotPresent,
		"Invalid:latest":       corev1.PullIfNotPresent,
	} {
		if got := defaultPullPolicy(image); got != want {
			t.Errorf("defaultPullPolicy(%q) = %s; want %s", image, got, want)
		}
	}
}
