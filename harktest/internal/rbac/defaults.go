package rbac

import (
	"bytes"
	_ "embed"
	"slices"
	"sync"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

// defaultsText has one line for each role that kube-apiserver creates at its start, and
// for each of its bindings that applies to all ServiceAccounts. To renew it, run
//
//	go test ./suites/real/conformance -run TestDefaultRoles -rewrite
//
//go:embed defaults.jsonl
var defaultsText []byte

var defaults = sync.OnceValue(func() (objects []runtime.Object) {
	for line := range bytes.Lines(defaultsText) {
		object, err := runtime.Decode(scheme.Codecs.UniversalDeserializer(), line)
		if err != nil {
			panic("rbac: defaults.jsonl: " + err.Error())
		}
		objects = append(objects, object)
	}
	return objects
})

// AddDefaults adds the roles and bindings that every cluster has. It leaves out a role
// whose name is taken.
func (p *Policy) AddDefaults() {
	for _, object := range defaults() {
		r, _, isRole := roleOf(object)
		if isRole && p.has(r) {
			continue
		}
		if hasAggregationRule(object) {
			p.extensible = append(p.extensible, r)
		}
		p.Add(object)
	}
}

// concernsOnlyExtensions reports whether a rule is limited to API groups that Kubernetes
// itself does not serve.
func concernsOnlyExtensions(rule rbacv1.PolicyRule) bool {
	isBuiltIn := func(group string) bool {
		isOfServer := group == "apiextensions.k8s.io" || group == "apiregistration.k8s.io"
		return group == rbacv1.APIGroupAll || isOfServer || scheme.Scheme.IsGroupRegistered(group)
	}
	return len(rule.APIGroups) > 0 && !slices.ContainsFunc(rule.APIGroups, isBuiltIn)
}
