package harktest_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/gocampus/hark/harktest"
)

func TestCreate_rejectsInvalidMetadataAndWhatCannotBeServed(t *testing.T) {
	s := harktest.Start(t)
	const core, apps = "/api/v1/namespaces/default", "/apis/apps/v1/namespaces/default"
	for _, c := range []struct{ path, body, want string }{
		{core + "/pods", `{"metadata":{"name":"X"}}`, `metadata.name: Invalid value: "X"`},
		{
			core + "/pods",
			`{"metadata":{"name":"x","labels":{"a b":""}}}`,
			`metadata.labels: Invalid value: "a b"`,
		},
		{core + "/pods", `{"metadata":{"name":"x","ownerReferences":[{}]}}`, "metadata.ownerReferences"},
		{
			apps + "/deployments",
			`{"metadata":{"name":"x"},"spec":{"replicas":-1}}`,
			"spec.replicas: Invalid value: -1",
		},
		{
			apps + "/replicasets",
			`{"metadata":{"name":"x"},"spec":{"replicas":-1}}`,
			"spec.replicas: Invalid value: -1",
		},
	} {
		if got := status(t, mustCode(t, s, 422, http.MethodPost,
			c.path, c.body)).Message; !strings.Contains(got, c.want) {
			t.Errorf("POST %s %s: %s; want %q", c.path, c.body, got, c.want)
		}
	}
}

func TestBinding_mustNameThePodInItsPath(t *testing.T) {
	s := harktest.Start(t)
	create(t, s, pod("default", "a"))
	const path = "/api/v1/namespaces/default/pods/a/binding"

	mustCode(t, s, 201, http.MethodPost, path, `{"metadata":{"name":"a"},"target":{"kind":"Node","name":"n"}}`)
	mustCode(t, s, 400, http.MethodPost, path, `{"metadata":{"name":"b"},"target":{"kind":"Node","name":"n"}}`)
	mustCode(t, s, 409, http.MethodPost, path, `{"metadata":{"name":"a"},"target":{"kind":"Node","name":"n"}}`)
}

func TestBinding_isAcceptedWithoutPodInItsPath(t *testing.T) {
	s := harktest.Start(t)
	create(t, s, pod("default", "a"))
	const path = "/api/v1/namespaces/default/bindings"
	const binding = `{"metadata":{"name":"a"},"target":{"kind":"Node","name":"n"}}`

	mustCode(t, s, 201, http.MethodPost, path+"?dryRun=All", binding)
	mustCode(t, s, 201, http.MethodPost, path, binding)
	mustCode(t, s, 409, http.MethodPost, path, binding)
	mustCode(t, s, 404, http.MethodPost, path, strings.Replace(binding, `"a"`, `"b"`, 1))
	mustCode(t, s, 400, http.MethodPost, path,
		`{"metadata":{"name":"a","namespace":"other"},"target":{"kind":"Node","name":"n"}}`)

	p := pod("default", "a")
	if err := s.Get(ctx, p); err != nil || p.Spec.NodeName != "n" {
		t.Errorf("the pod is on node %q, %v; want n", p.Spec.NodeName, err)
	}
}
