package manifest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// manifestBuilder makes the objects of a manifest.
type manifestBuilder struct {
	*options
	namespace string
	labels    map[string]string
	grants    []grant
	scripts   map[string]string // contents by file name
	settings  containerSettings
	dashPort  int // 0 without a dashboard
}

// yamlDocuments returns the objects as YAML.
func (b *manifestBuilder) yamlDocuments(env *cmdutil.Env, args []string) ([]byte, error) {
	// The rules for all namespaces and for selected ones become ClusterRoles.
	// The others become a Role in their namespace.
	rights := b.rbacRules()
	everywhere := rights[metav1.NamespaceAll]
	delete(rights, metav1.NamespaceAll)
	selected := rights[selectedNamespaces]
	delete(rights, selectedNamespaces)

	objects := []runtime.Object{
		&corev1.ServiceAccount{
			TypeMeta:   typeMeta("v1", "ServiceAccount"),
			ObjectMeta: b.objectMeta(),
		},
	}
	for _, name := range b.leaseNames() {
		lease := &coordinationv1.Lease{
			TypeMeta:   typeMeta("coordination.k8s.io/v1", "Lease"),
			ObjectMeta: b.objectMeta(),
		}
		lease.Name = name
		objects = append(objects, lease)
	}

	const rbac = "rbac.authorization.k8s.io/v1"
	account := []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: b.namespace, Name: b.name}}
	// Outside the pods' namespace, a name must include that namespace to be
	// unique.
	fullName := "hark:" + b.namespace + ":" + b.name
	for _, namespace := range slices.Sorted(maps.Keys(rights)) {
		meta := b.objectMeta()
		if namespace != b.namespace {
			meta.Namespace = namespace
			meta.Name = fullName
		}
		objects = append(objects,
			&rbacv1.Role{
				TypeMeta:   typeMeta(rbac, "Role"),
				ObjectMeta: meta,
				Rules:      rights[namespace],
			},
			&rbacv1.RoleBinding{
				TypeMeta:   typeMeta(rbac, "RoleBinding"),
				ObjectMeta: meta,
				Subjects:   account,
				RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: meta.Name},
			})
	}

	addClusterRole := func(name string, rules []rbacv1.PolicyRule) {
		meta := metav1.ObjectMeta{Name: name, Labels: b.labels}
		objects = append(objects,
			&rbacv1.ClusterRole{
				TypeMeta:   typeMeta(rbac, "ClusterRole"),
				ObjectMeta: meta,
				Rules:      rules,
			},
			&rbacv1.ClusterRoleBinding{
				TypeMeta:   typeMeta(rbac, "ClusterRoleBinding"),
				ObjectMeta: meta,
				Subjects:   account,
				RoleRef: rbacv1.RoleRef{
					APIGroup: rbacv1.GroupName,
					Kind:     "ClusterRole",
					Name:     meta.Name,
				},
			})
	}
	if len(everywhere) > 0 {
		addClusterRole(fullName, everywhere)
	}
	comment := env.Say(text.ManifestRights)
	if len(selected) > 0 {
		role := fullName + ":selected"
		addClusterRole(role, selected)
		comment += "\n" + env.Say(text.ManifestSelected,
			"role", role, "account", b.namespace+":"+b.name)
	}
	comment += "\n" + b.accessAdvice(env)

	deployment := b.deploymentObject(args)
	if len(b.scripts) > 0 {
		objects = append(objects, b.mountScripts(&deployment.Spec.Template))
	}
	objects = append(objects, b.disruptionBudget(), deployment)

	out := []byte("# " + strings.ReplaceAll(comment, "\n", "\n# ") + "\n")
	for _, object := range objects {
		content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
		if err != nil {
			return nil, err
		}
		delete(content, "status")
		document, err := yaml.Marshal(withoutEmpty(content))
		if err != nil {
			return nil, err
		}
		out = append(append(out, "---\n"...), document...)
	}
	return out, nil
}

// objectMeta returns the metadata of an object with the deployment's name.
func (b *manifestBuilder) objectMeta() metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: b.namespace, Name: b.name, Labels: b.labels}
}

func typeMeta(apiVersion, kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: apiVersion, Kind: kind}
}

// leaseNames returns the names of the Leases, as replicas.Options builds them.
func (b *manifestBuilder) leaseNames() []string {
	names := []string{b.name}
	for i := 1; i < b.run.Replicas.Options.Shards; i++ {
		names = append(names, fmt.Sprintf("%s-%d", b.name, i))
	}
	return names
}

// accessAdvice says how to reach the metrics and the dashboard of the pod that
// holds the Lease.
func (b *manifestBuilder) accessAdvice(env *cmdutil.Env) string {
	ports := strconv.Itoa(int(b.healthPort()))
	addresses := env.Say(text.ManifestMetrics, "url", "http://localhost:"+ports+"/metrics")
	if b.dashPort != 0 {
		port := strconv.Itoa(b.dashPort)
		ports += " " + port
		addresses += "\n" + env.Say(text.ManifestDashboard, "url", "http://localhost:"+port+"/")
	}

	// The identity of a Lease's holder is the name of its pod, up to an
	// underscore.
	kubectl := "kubectl -n " + b.namespace
	leader := kubectl + " get lease " + b.name +
		" -o jsonpath='{.spec.holderIdentity}' | cut -d_ -f1"
	return fmt.Sprintf(
		"%s\n  %s port-forward \"$(%s)\" %s\n%s",
		env.Say(text.ManifestForward),
		kubectl,
		leader,
		ports,
		addresses)
}

// withoutEmpty removes the empty fields that typed objects write.
func withoutEmpty(content map[string]any) map[string]any {
	for name, value := range content {
		if name == "emptyDir" {
			// Although it is empty, this field gives a volume its type.
			continue
		}

		fields, isObject := value.(map[string]any)
		if isObject {
			fields = withoutEmpty(fields)
		}
		if value == nil || isObject && len(fields) == 0 {
			delete(content, name)
		}

		if items, ok := value.([]any); ok {
			for _, item := range items {
				if fields, ok := item.(map[string]any); ok {
					withoutEmpty(fields)
				}
			}
		}
	}
	return content
}
