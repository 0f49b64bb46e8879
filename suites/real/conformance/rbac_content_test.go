package conformance

import (
	"crypto"
	"crypto/x509/pkix"
	"encoding/base64"
	"fmt"
	"strings"

	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"

	"github.com/gocampus/hark/internal/testing/must"
)

// This file has the cases of TestCheck_forbidsWhatTheRealServerForbids in which the content
// of a write needs a second permission.

// yamlText returns a quoted YAML string that does not contain the variable ID.
func yamlText(text []byte) string {
	return strings.ReplaceAll(fmt.Sprintf("%q", text), "D", `\x44`)
}

func signerCases() map[string]permissionCase {
	key := must.Get(keyutil.ParsePrivateKeyPEM(must.Get(keyutil.MakeEllipticPrivateKeyPEM())))
	request := must.Get(cert.MakeCSR(key, &pkix.Name{CommonName: "test"}, nil, nil))
	authority := must.Get(cert.NewSelfSignedCACert(cert.Config{CommonName: "test"}, key.(crypto.Signer)))

	const header = "{apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, metadata: {name: ID_A}, "
	pending := header + "spec: {signerName: example.com/a, usages: [client auth], request: " +
		yamlText(base64.StdEncoding.AppendEncode(nil, request)) + "}}"
	write := func(subresource, condition string) []string {
		return []string{subresource + " " + header + "status: {conditions: [" + condition + "]}}"}
	}
	approve := write("approval", "{type: Approved, status: 'True'}")
	fail := write("status", "{type: Failed, status: 'True'}")

	bundle := func(name, signer string) []string {
		return []string{"create {apiVersion: certificates.k8s.io/v1, kind: ClusterTrustBundle, " +
			"metadata: {name: '" + name + "'}, spec: {signerName: '" + signer + "', " +
			"trustBundle: " + yamlText(must.Get(cert.EncodeCertificates(authority))) + "}}"}
	}
	attest := bundle("example.com:a:ID", "example.com/a")

	may := func(verb, signer string) string {
		return "{apiGroups: [certificates.k8s.io], resources: [signers], verbs: [" + verb + "], " +
			"resourceNames: ['" + signer + "']}"
	}
	return map[string]permissionCase{
		"approval":                  {exists: pending, writes: approve, forbidden: "approve signers"},
		"approval for the signer":   {exists: pending, writes: approve, holds: may("approve", "example.com/a")},
		"approval for its domain":   {exists: pending, writes: approve, holds: may("approve", "example.com/*")},
		"approval for another":      {exists: pending, writes: approve, holds: may("approve", "example.com/b"), forbidden: "approve signers"},
		"approval without a change": {exists: pending, writes: write("approval", ""), forbidden: "approve signers"},

		"status":                  {exists: pending, writes: fail, forbidden: "sign signers"},
		"status for the signer":   {exists: pending, writes: fail, holds: may("sign", "example.com/a")},
		"status without a change": {exists: pending, writes: write("status", "")},

		"a bundle":                  {since: 37, writes: attest, forbidden: "attest signers"},
		"a bundle for the signer":   {since: 37, writes: attest, holds: may("attest", "example.com/a")},
		"a bundle without a signer": {since: 37, writes: bundle("ID", "")},
	}
}

func claimCases() map[string]permissionCase {
	const (
		header = "{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {namespace: ID, name: gpu}, "
		claim  = header + "spec: {devices: {requests: [{name: gpu, exactly: {deviceClassName: gpu}}]}}}"

		device   = "driver: gpu.example.com, pool: a, device: b"
		allocate = "status " + header + "status: {allocation: {devices: {results: [{request: gpu, " + device + "}]}}}}"
		report   = "status " + header + "status: {devices: [{" + device + "}]}}"
	)
	may := func(verb, subresource, names string) string {
		return "{apiGroups: [resource.k8s.io], resources: [resourceclaims/" + subresource + "], " +
			"verbs: ['" + verb + "'], resourceNames: [" + names + "]}"
	}
	mayBind := may("patch", "binding", "")
	const cannotBind = "patch resourceclaims.resource.k8s.io/binding"

	cases := map[string]permissionCase{
		"allocation":                   {writes: []string{allocate}, forbidden: cannotBind},
		"allocation with binding":      {writes: []string{allocate}, holds: mayBind},
		"allocation with another verb": {writes: []string{allocate}, holds: may("update", "binding", ""), forbidden: cannotBind},
		"allocation by name":           {writes: []string{allocate}, holds: may("patch", "binding", "gpu"), forbidden: cannotBind},

		"a device": {
			writes: []string{allocate, report}, holds: mayBind,
			forbidden: "arbitrary-node:patch resourceclaims.resource.k8s.io/driver",
		},
		"a device of the driver": {
			writes: []string{allocate, report},
			holds:  mayBind + ", " + may("arbitrary-node:patch", "driver", "gpu.example.com"),
		},
	}
	for name, c := range cases {
		c.exists = claim
		c.since = 36
		cases[name] = c
	}
	return cases
}

func policyCases() map[string]permissionCase {
	may := func(verb, names string) string {
		return `{apiGroups: [""], resources: [secrets], verbs: [` + verb + "], resourceNames: [" + names + "]}"
	}

	cases := map[string]permissionCase{}
	for _, flavor := range []struct {
		name, policySpec, bindingSpec string
		since                         uint
	}{
		{"Validating", "validations: [{expression: 'true'}]", "validationActions: [Audit], ", 30},
		{
			"Mutating", "reinvocationPolicy: Never, " +
				"mutations: [{patchType: JSONPatch, jsonPatch: {expression: '[JSONPatch{op: \"remove\", path: \"/a\"}]'}}]", "", 36,
		},
	} {
		header := "{apiVersion: admissionregistration.k8s.io/v1, metadata: {name: ID}, kind: " + flavor.name
		policy := header + "AdmissionPolicy, spec: {paramKind: {apiVersion: v1, kind: Secret}, " +
			"matchConstraints: {resourceRules: [{apiGroups: [ID.test], apiVersions: [v1], resources: [things], " +
			"operations: [CREATE]}]}, " + flavor.policySpec + "}}"
		bind := func(ref string) []string {
			return []string{"create " + header + "AdmissionPolicyBinding, spec: {policyName: ID, " + flavor.bindingSpec +
				"paramRef: {namespace: ID, parameterNotFoundAction: Allow, " + ref + "}}}"}
		}

		for name, c := range map[string]permissionCase{
			"policy":            {writes: []string{"create " + policy}, holds: may("get", "a"), forbidden: "get secrets"},
			"policy with get":   {writes: []string{"create " + policy}, holds: may("get", "")},
			"policy, unchanged": {writes: []string{"apply " + policy}, exists: policy},
			"binding":           {writes: bind("name: a"), exists: policy, holds: may("get", "b"), forbidden: "get secrets"},
			"binding with get":  {writes: bind("name: a"), exists: policy, holds: may("get", "a")},
			"binding by labels": {writes: bind("selector: {}"), exists: policy, holds: may("get", ""), forbidden: "list secrets"},
		} {
			c.since = flavor.since
			cases[flavor.name+" "+name] = c
		}
	}
	return cases
}
