package rbac

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/httpapi"
)

// A Permission is what the server asks its authorizer about a request.
type Permission struct {
	Verb     string
	Group    string
	Resource string // with its subresource, as in "pods/status"
	// Namespace is empty for all namespaces, or for a cluster-scoped resource.
	Namespace string
	// Name is empty unless the request is limited to one object.
	Name string
	// URL is a path such as /metrics. It takes the place of Group, Resource and Name, and
	// occurs only in what a role grants.
	URL string
}

// NeededFor returns the permissions that a request needs. code is the status of its
// response. It returns none for what Kubernetes allows every user, such as discovery.
func NeededFor(request *http.Request, code int) []Permission {
	info := httpapi.InfoOf(request)
	isSelfReview := strings.HasPrefix(info.Resource, "selfsubject") && strings.HasSuffix(info.Group, ".k8s.io")
	if !info.IsResourceRequest() || isSelfReview {
		return nil
	}

	p := Permission{
		Verb:      info.Verb,
		Group:     info.Group,
		Resource:  strings.TrimSuffix(info.Resource+"/"+info.Subresource, "/"),
		Namespace: info.Namespace,
		Name:      info.Name,
	}

	// A RoleBinding can grant access to the Namespace that it is in.
	if info.Group == "" && info.Resource == "namespaces" {
		p.Namespace = info.Name
	}

	// resourceNames allow a list or a watch that selects one of these names.
	if p.Name == "" && request.Method == http.MethodGet {
		if selector, err := fields.ParseSelector(request.URL.Query().Get("fieldSelector")); err == nil {
			p.Name, _ = selector.RequiresExactMatch("metadata.name")
		}
	}

	// Informers send a list instead of a streaming list if that fails, or if the server
	// has the feature turned off. A test may see neither case.
	if p.Verb == "watch" && request.URL.Query().Get("sendInitialEvents") == "true" {
		list := p
		list.Verb = "list"
		return []Permission{p, list}
	}

	// An apply or an update that creates the object needs both verbs.
	if code == http.StatusCreated && p.Verb != "create" {
		create := p
		create.Verb = "create"
		return []Permission{p, create}
	}
	return []Permission{p}
}

func (p Permission) rule() rbacv1.PolicyRule {
	if p.URL != "" {
		return rbacv1.PolicyRule{Verbs: []string{p.Verb}, NonResourceURLs: []string{p.URL}}
	}

	rule := rbacv1.PolicyRule{
		Verbs:     []string{p.Verb},
		APIGroups: []string{p.Group},
		Resources: []string{p.Resource},
	}
	if p.Name != "" {
		rule.ResourceNames = []string{p.Name}
	}
	return rule
}

// Action returns the verb and the resource, as in "patch deployments.apps/scale".
func (p Permission) Action() string {
	if p.URL != "" {
		return p.Verb + " " + p.URL
	}

	resource, subresource, _ := strings.Cut(p.Resource, "/")
	qualified := schema.GroupResource{Group: p.Group, Resource: resource}.String()
	return p.Verb + " " + strings.TrimSuffix(qualified+"/"+subresource, "/")
}

// FormatRules returns the rules that grant some permissions, in YAML, below headings
// that say which role they belong in. The permissions in requested are those of requests,
// and those in granted come from the rules of a role.
func FormatRules(requested []Permission, granted ...Permission) []string {
	// The names in requests are left out, because a test has only examples. But a rule
	// for all signers would let the controller make anybody an administrator, and one
	// for all drivers would let it speak for others.
	permissions := slices.Clone(granted)
	for _, p := range requested {
		keepsName := p.Resource == "signers" || p.Resource == "resourceclaims/driver"
		if !keepsName {
			p.Name = ""
		}
		permissions = append(permissions, p)
	}

	verbs := map[Permission][]string{}
	for _, p := range permissions {
		verb := quoteWildcard(p.Verb)
		p.Verb = ""
		verbs[p] = append(verbs[p], verb)
	}

	rules := map[string][]string{} // by namespace
	for p, list := range verbs {
		slices.Sort(list)
		target := fmt.Sprintf("apiGroups: [%q], resources: [%s]", p.Group, quoteWildcard(p.Resource))
		if p.URL != "" {
			target = fmt.Sprintf("nonResourceURLs: [%q]", p.URL)
		}
		rule := fmt.Sprintf("%s, verbs: [%s]", target, strings.Join(slices.Compact(list), ", "))
		if p.Name != "" {
			rule += fmt.Sprintf(", resourceNames: [%q]", p.Name)
		}
		rules[p.Namespace] = append(rules[p.Namespace], "- {"+rule+"}")
	}

	var lines []string
	for _, namespace := range slices.Sorted(maps.Keys(rules)) {
		heading := "# in a ClusterRole with a ClusterRoleBinding"
		if namespace != "" {
			heading = "# in a role that is bound in the namespace " + namespace + ", or in all"
		}
		lines = append(lines, heading)
		lines = append(lines, slices.Sorted(slices.Values(rules[namespace]))...)
	}
	return lines
}

// quoteWildcard quotes a name that YAML would take for an alias.
func quoteWildcard(name string) string {
	if strings.HasPrefix(name, "*") {
		return strconv.Quote(name)
	}
	return name
}
