package rbac

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

const operator = "system:serviceaccount:ops:operator"

// manifests has one object in each paragraph, without its apiVersion.
const manifests = `kind: Role
metadata: {namespace: ops, name: own}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get, list, create], resourceNames: [tls]}
  - {apiGroups: [""], resources: [namespaces, pods], verbs: [get, patch]}
  - {apiGroups: [""], resources: [events, services], verbs: [watch]}
  - {apiGroups: [""], resources: [events], verbs: [list]}

kind: RoleBinding
metadata: {namespace: ops, name: own}
roleRef: {kind: Role, name: own}
subjects: [{kind: ServiceAccount, name: operator}]

kind: RoleBinding
metadata: {namespace: shop, name: typo}
roleRef: {kind: Role, name: own}
subjects: [{kind: ServiceAccount, namespace: ops, name: operator}]

kind: ClusterRole
metadata: {name: outer, labels: {into: inner}}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {into: outer}}]}

kind: ClusterRole
metadata: {name: inner, labels: {into: outer}}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {into: inner}}]}

kind: ClusterRole
metadata: {name: scale, labels: {into: inner}}
rules: [{apiGroups: ["*"], resources: ["*/scale"], verbs: ["*"]}]

kind: ClusterRoleBinding
metadata: {name: group}
roleRef: {kind: ClusterRole, name: outer}
subjects: [{kind: Group, name: "system:serviceaccounts:ops"}]

kind: RoleBinding
metadata: {namespace: blog, name: edit}
roleRef: {kind: ClusterRole, name: edit}
subjects: [{kind: User, name: "system:serviceaccount:ops:operator"}]

kind: ClusterRoleBinding
metadata: {name: other}
roleRef: {kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, namespace: shop, name: operator}]`

func decode(t *testing.T, manifest string) runtime.Object {
	t.Helper()
	text := "apiVersion: rbac.authorization.k8s.io/v1\n" + manifest
	object, _, err := scheme.Codecs.UniversalDeserializer().Decode([]byte(text), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return object
}

func newPolicy(t *testing.T) *Policy {
	p := &Policy{}
	for manifest := range strings.SplitSeq(manifests, "\n\n") {
		p.Add(decode(t, manifest))
	}
	return p
}

func TestPolicy_allowsWhatTheServerWould(t *testing.T) {
	p := newPolicy(t)
	p.AddDefaults()
	const ops = "/api/v1/namespaces/ops"
	for request, want := range map[string]bool{
		"GET " + ops + "/secrets/tls":                                 true,
		"GET " + ops + "/secrets/other":                               false,
		"GET " + ops + "/secrets":                                     false,
		"GET " + ops + "/secrets?fieldSelector=metadata.name%3Dtls":   true,
		"POST " + ops + "/secrets":                                    false,
		"GET " + ops:                                                  true,
		"GET /api/v1/namespaces/shop":                                 false,
		"PATCH " + ops + "/pods/a":                                    true,
		"PATCH " + ops + "/pods/a creates":                            false,
		"PATCH " + ops + "/pods/a/status":                             false,
		"PATCH /api/v1/namespaces/shop/pods/a":                        false,
		"PUT /apis/apps/v1/namespaces/shop/deployments/a/scale":       true,
		"PUT /apis/apps/v1/namespaces/shop/deployments/a":             false,
		"GET /api/v1/namespaces/blog/pods?watch=1":                    true,
		"POST /api/v1/namespaces/blog/resourcequotas":                 false,
		"POST /apis/example.com/v1/namespaces/blog/sites":             true,
		"POST /apis/example.com/v1/namespaces/shop/sites":             false,
		"GET /api/v1/pods?watch=1":                                    false,
		"GET " + ops + "/services?watch=1":                            true,
		"GET " + ops + "/services?watch=1&sendInitialEvents=true":     false,
		"GET " + ops + "/events?watch=1&sendInitialEvents=true":       true,
		"GET /apis/apps/v1":                                           true,
		"POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews": true,
		"POST /apis/authorization.k8s.io/v1/subjectaccessreviews":     false,
	} {
		words := strings.Fields(request)
		code := http.StatusOK
		if strings.HasSuffix(request, " creates") {
			code = http.StatusCreated
		}

		needed := NeededFor(httptest.NewRequest(words[0], words[1], nil), code)
		isForbidden := slices.ContainsFunc(needed, func(n Permission) bool { return !p.Allows(operator, n) })
		if isForbidden == want {
			t.Errorf("%s needs %+v: allowed = %t, want %t", request, needed, !isForbidden, want)
		}
	}
}

func TestPolicy_namesMissingRoles(t *testing.T) {
	want := []string{"ClusterRole edit", "Role shop/own"}
	if got := newPolicy(t).MissingRoles(operator); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPolicy_letsAUserGrantOnlyWhatItHolds(t *testing.T) {
	p := newPolicy(t)
	p.AddDefaults()
	const getPods = `rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]`
	for manifest, want := range map[string]string{
		"kind: Role\nmetadata: {namespace: ops}\n" + getPods:                                       "",
		"kind: Role\nmetadata: {namespace: shop}\n" + getPods:                                      "escalate roles",
		"kind: ClusterRole\n" + getPods:                                                            "escalate clusterroles",
		"kind: RoleBinding\nmetadata: {namespace: ops}\nroleRef: {kind: Role, name: own}":          "",
		"kind: RoleBinding\nmetadata: {namespace: ops}\nroleRef: {kind: ClusterRole, name: admin}": "bind clusterroles",
		"kind: ClusterRoleBinding\nroleRef: {kind: ClusterRole, name: scale}":                      "",
	} {
		got := ""
		if lacking, needed := p.NeededToGrant(operator, nil, decode(t, manifest)); len(lacking) > 0 {
			got = needed.Verb + " " + needed.Resource
		}
		if got != want {
			t.Errorf("%s\nneeds %q, want %q", manifest, got, want)
		}
	}
}
