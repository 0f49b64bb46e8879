package harktest_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
)

const (
	applyPatch = "application/apply-patch+yaml"
	thingsV2   = "/apis/x.example/v2/namespaces/default/things"
)

func mustPatch(t *testing.T, s *harktest.Server, code int, mediaType, path, body string) string {
	t.Helper()
	return mustCode(t, s, code, http.MethodPatch, path, body, "Content-Type", mediaType)
}

func TestApply_doesNotOwnFieldsThatTheEndpointIgnores(t *testing.T) {
	s := harktest.Start(t)
	mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thing", ""))
	setVersions(t, s, "v1")

	for path, head := range map[string]string{
		things + "/a": `"apiVersion":"x.example/v1","kind":"Thing"`,
		"/apis/apps/v1/namespaces/default/deployments/a": `"apiVersion":"apps/v1","kind":"Deployment"`,
	} {
		object := func(spec, status string) string {
			return `{` + head + `,"metadata":{"name":"a"},"spec":{"replicas":` + spec +
				`},"status":{"replicas":` + status + `}}`
		}

		// Both managers send the spec and the status. If either owned the part that
		// its endpoint ignores, the other one would get a conflict.
		mustPatch(t, s, 201, applyPatch, path+"?fieldManager=user", object("1", "1"))
		mustPatch(t, s, 200, applyPatch, path+"/status?fieldManager=controller", object("1", "2"))
		mustContain(t, path,
			mustPatch(t, s, 200, applyPatch, path+"?fieldManager=user", object("3", "3")),
			`"replicas":3`, `"status":{"replicas":2}`)
	}
}

// setVersions replaces the versions of things. The first one is stored.
func setVersions(t *testing.T, s *harktest.Server, names ...string) {
	t.Helper()
	var versions []string
	for _, name := range names {
		versions = append(versions,
			`{"name":"`+name+`","served":true,"storage":false,"subresources":{"status":{}},`+anyType+`}`)
	}

	list := strings.Replace(strings.Join(versions, ","), "false", "true", 1)
	mustPatch(t, s, 200, mergePatch, crdPath+"/things.x.example", `{"spec":{"versions":[`+list+`]}}`)
}

// startWithTwoVersions returns a server that has Things in v1 and v2.
func startWithTwoVersions(t *testing.T) *harktest.Server {
	t.Helper()
	const versions = `[{"name":"v1","served":true,"storage":true,` + anyType +
		`},{"name":"v2","served":true,"storage":false,` + anyType + `}]`
	s := harktest.Start(t)
	mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thing", versions))
	return s
}

func TestCreate_rejectsABodyInAnotherVersion(t *testing.T) {
	s := startWithTwoVersions(t)
	mustContain(t, "the error",
		mustCode(t, s, 400, http.MethodPost, thingsV2, thing("v1", "a", "")),
		"does not match the expected API version")
}

func TestApply_worksInEachVersion(t *testing.T) {
	s := startWithTwoVersions(t)
	mustPatch(t, s, 201, applyPatch, thingsV2+"/a?fieldManager=new",
		thing("v2", "a", `,"labels":{"colour":"blue"}`))
	mustContain(t, "a conflict",
		mustPatch(t, s, 409, applyPatch, things+"/a?fieldManager=old",
			thing("v1", "a", `,"labels":{"colour":"pink"}`)),
		".metadata.labels.colour")
}

func TestManagedFields_haveTheVersionOfTheRequest(t *testing.T) {
	s := startWithTwoVersions(t)
	mustPatch(t, s, 201, applyPatch, things+"/a?fieldManager=old", thing("v1", "a", `,"labels":{"a":"1"}`))
	mustContain(t, "a patch in v2",
		mustPatch(t, s, 200, mergePatch, thingsV2+"/a?fieldManager=new",
			`{"metadata":{"labels":{"b":"1"}}}`),
		`{"apiVersion":"x.example/v2","fieldsType"`)
}

func TestManagedFields_haveTheTimeOfTheLastChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := harktest.StartWith(t, harktest.Options{InMemory: true, TrackManagedFields: true})
		m := configMap("default", "a", map[string]string{"a": "1"})
		create(t, s, m)

		time.Sleep(time.Minute)
		if err := s.Change(ctx, m, func() { m.Data["a"] = "2" }); err != nil ||
			!m.ManagedFields[0].Time.Time.Equal(time.Now()) {
			t.Errorf("Change = %v, %v; want the time %v", m.ManagedFields, err, time.Now())
		}
	})
}

func TestUpdate_keepsATerminatingNamespace(t *testing.T) {
	s := harktest.Start(t)
	namespace := &corev1.Namespace{Name: "a"}
	create(t, s, namespace)

	mustCode(t, s, 200, http.MethodDelete, "/api/v1/namespaces/a", "")
	mustPatch(t, s, 200, mergePatch, "/api/v1/namespaces/a", `{"metadata":{"labels":{"a":"b"}}}`)
	if err := s.Get(ctx, namespace); err != nil || namespace.Labels["a"] != "b" {
		t.Errorf("Get = %v, %v; want the namespace with its label", namespace.Labels, err)
	}
}

func TestOwnerReferences_areDeduplicated(t *testing.T) {
	s := harktest.Start(t)
	const maps, owner = "/api/v1/namespaces/default/configmaps",
		`{"apiVersion":"v1","kind":"Secret","name":"s","uid":"1","controller":true}`
	const twice = `{"metadata":{"name":"a","ownerReferences":[` + owner + `,` + owner + `]}}`

	for _, body := range []string{
		mustCode(t, s, 201, http.MethodPost, maps, twice),
		mustCode(t, s, 200, http.MethodPut, maps+"/a", twice),
		mustPatch(t, s, 200, mergePatch, maps+"/a", twice),
	} {
		mustContain(t, "the response", body, `"ownerReferences":[`+owner+`]`)
	}
}

func TestApply_toScaleConflictsWithTheOwnerOfReplicas(t *testing.T) {
	s := harktest.Start(t)
	const path = "/apis/apps/v1/namespaces/default/deployments/a"
	const whole = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"a"},"spec":{"replicas":1}}`
	const scale = `{"apiVersion":"autoscaling/v1","kind":"Scale","metadata":{"name":"a"},"spec":{"replicas":2}}`

	mustPatch(t, s, 201, applyPatch, path+"?fieldManager=user", whole)
	mustPatch(t, s, 409, applyPatch, path+"/scale?fieldManager=autoscaler", scale)
	mustPatch(t, s, 200, applyPatch, path+"/scale?fieldManager=autoscaler&force=true", scale)
	mustPatch(t, s, 409, applyPatch, path+"?fieldManager=user", whole)
}

func TestDelete_leavesAPodInItsGracePeriodUnchanged(t *testing.T) {
	s := harktest.Start(t)
	p := pod("default", "a")
	p.Spec.NodeName = "n"
	create(t, s, p)

	const path = "/api/v1/namespaces/default/pods/a"
	first := mustCode(t, s, 200, http.MethodDelete, path, "")
	diff(t, "the pod", mustCode(t, s, 200, http.MethodDelete, path+"?propagationPolicy=Foreground", ""), first)
}
