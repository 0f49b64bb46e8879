package manifest

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v2"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// manifestBuilder builds the objects that "hark manifest" prints. It is filled
// in two steps: first from the command line, and then with what only the
// cluster knows. After that, yamlDocuments returns the result.
type manifestBuilder struct {
	*options

	// grants holds the permissions of the pods. At first these are the values of
	// --allow. resolveGrants then looks up their types, and adds the permissions
	// that hark itself needs.
	grants []grant
	// scripts holds the contents of the files of --script, by their base names.
	scripts map[string]string
	// settings holds the variables, volumes and resources of the container.
	settings containerSettings
	// dashPort is the port of the dashboard in the pods, or 0 if it is off.
	dashPort int

	// inspectCluster sets the remaining fields.

	// namespace is where the pods run. It is a valid name.
	namespace string
	// selectedNamespaces holds those that match --namespace-selector, if
	// bindsByNamespace is true.
	selectedNamespaces []string
	// hasDisruptionBudget is false for a server on which a budget could block drains.
	hasDisruptionBudget bool
}

// newManifestBuilder parses the options and reads the scripts. program is the
// user's command with its arguments.
func newManifestBuilder(env *cmdutil.Env, o *options, program []string) (*manifestBuilder, error) {
	b := &manifestBuilder{options: o, grants: make([]grant, len(o.allow))}

	var err error
	for i, value := range o.allow {
		b.grants[i], err = parseGrant(env, value)
		if err != nil {
			return nil, err
		}
	}
	b.scripts, err = readScripts(env, o.scriptPaths, program)
	if err != nil {
		return nil, err
	}
	b.settings, err = o.container.parse(env)
	if err != nil {
		return nil, err
	}
	b.dashPort, err = parseDashPort(env, o.run.Dash.Addr)
	if err != nil {
		return nil, err
	}
	return b, nil
}

// yamlDocuments returns the manifest: a comment with advice, followed by the
// objects. args is the command line of hark in the pods.
func (b *manifestBuilder) yamlDocuments(env *cmdutil.Env, args []string) ([]byte, error) {
	rules := b.rbacRules()

	comment := env.Say(text.ManifestPermissions)
	comment += "\n" + b.bindingAdvice(env) + env.Say(text.ManifestUndo)
	comment += "\n" + b.uninstallAdvice(env)
	comment += "\n" + b.accessAdvice(env)
	out := []byte("# " + strings.ReplaceAll(comment, "\n", "\n# ") + "\n")

	for _, object := range b.objects(rules, args) {
		document, err := marshalObject(env, object)
		if err != nil {
			return nil, err
		}
		out = append(out, "---\n"...)
		out = append(out, document...)
	}
	return out, nil
}

// objects returns the objects of the manifest. The Deployment comes last, after
// everything that its pods use.
func (b *manifestBuilder) objects(rules ruleSet, args []string) []runtime.Object {
	objects := []runtime.Object{&corev1.ServiceAccount{
		TypeMeta:   typeMeta("v1", "ServiceAccount"),
		ObjectMeta: b.objectMeta(),
	}}
	objects = append(objects, b.rbacObjects(rules)...)

	// "kubectl delete -f" follows this order. It must remove the permissions
	// before the Leases, or the pods would create the Leases again.
	for _, name := range b.leaseNames() {
		lease := &coordinationv1.Lease{
			TypeMeta:   typeMeta("coordination.k8s.io/v1", "Lease"),
			ObjectMeta: b.objectMeta(),
		}
		lease.Name = name
		objects = append(objects, lease)
	}

	deployment := b.deploymentObject(args)
	if len(b.scripts) > 0 {
		scripts := b.scriptsConfigMap()
		mountScripts(&deployment.Spec.Template, scripts)
		objects = append(objects, scripts)
	}
	if b.hasDisruptionBudget {
		objects = append(objects, b.disruptionBudget())
	}
	return append(objects, deployment)
}

// These labels let the user find what earlier manifests of a job have left. The
// pods' label is not enough, because the user's own objects may have that too.
const (
	jobLabel          = "hark.gocampus.github.io/job"
	jobNamespaceLabel = "hark.gocampus.github.io/job-namespace"
)

// labels returns the labels of all objects in the manifest.
func (b *manifestBuilder) labels() map[string]string {
	labels := b.podLabels()
	labels[jobLabel] = b.name
	labels[jobNamespaceLabel] = b.namespace
	return labels
}

func (b *manifestBuilder) podLabels() map[string]string {
	return map[string]string{"app.kubernetes.io/name": b.name}
}

// objectMeta returns the metadata of an object in the pods' namespace that is
// named as --name says.
func (b *manifestBuilder) objectMeta() metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: b.namespace, Name: b.name, Labels: b.labels()}
}

func typeMeta(apiVersion, kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: apiVersion, Kind: kind}
}

// leaseNames returns the names of the Leases for leader election. There is one
// Lease, unless --shards divides the objects among the pods, in which case each
// of these subsets has its own.
//
// The pods may update only these Leases, so the names must be those that
// replicas.Options.Name describes: NAME, NAME-1, NAME-2 and so on.
func (b *manifestBuilder) leaseNames() []string {
	names := []string{b.name}
	for i := 1; i < b.run.Replicas.Options.Shards; i++ {
		names = append(names, fmt.Sprintf("%s-%d", b.name, i))
	}
	return names
}

// bindingAdvice returns complete lines that say where the permissions for
// --namespace-selector apply, or "" without that flag.
func (b *manifestBuilder) bindingAdvice(env *cmdutil.Env) string {
	switch {
	case b.grantsEverywhere:
		return env.Say(text.ManifestClusterBinding, "role", b.selectedRoleName()) + "\n"
	case b.bindsByNamespace():
		return env.Say(text.ManifestRoleBindings, "number", strconv.Itoa(len(b.selectedNamespaces)),
			"role", b.selectedRoleName(), "account", b.namespace+":"+b.name,
			"flags", env.KubectlFlags) + "\n"
	}
	return ""
}

// uninstallAdvice returns the commands that delete the objects of earlier
// manifests. There are two, because only the second needs access to the whole
// cluster.
func (b *manifestBuilder) uninstallAdvice(env *cmdutil.Env) string {
	job := jobLabel + "=" + b.name
	return env.Say(text.ManifestUninstall) +
		"\n  kubectl -n " + b.namespace + " delete configmaps,leases -l " + job + env.KubectlFlags +
		"\n  kubectl delete roles,rolebindings,clusterroles,clusterrolebindings -A -l " +
		job + "," + jobNamespaceLabel + "=" + b.namespace + env.KubectlFlags
}

// accessAdvice returns lines that tell the user how to reach the metrics and
// the dashboard of the leader. If there are several Leases, that is the pod
// that holds the first.
func (b *manifestBuilder) accessAdvice(env *cmdutil.Env) string {
	metricsPort := strconv.Itoa(int(b.healthPort()))
	ports := metricsPort
	addresses := env.Say(text.ManifestMetrics, "url", "http://localhost:"+metricsPort+"/metrics")
	if b.dashPort != 0 {
		dashPort := strconv.Itoa(b.dashPort)
		ports += " " + dashPort
		addresses += "\n" + env.Say(text.ManifestDashboard, "url", "http://localhost:"+dashPort+"/")
	}

	// "hark run" writes the variable POD_NAME into the Lease, followed by an
	// underscore and a suffix. So cut leaves the name of the leader's pod.
	kubectl := "kubectl -n " + b.namespace + env.KubectlFlags
	leader := kubectl + " get lease " + b.name +
		" -o jsonpath='{.spec.holderIdentity}' | cut -d_ -f1"
	forward := fmt.Sprintf(`%s port-forward "$(%s)" %s`, kubectl, leader, ports)
	return env.Say(text.ManifestPortForward) + "\n  " + forward + "\n" + addresses
}

// marshalObject returns an object as YAML, without its status and empty fields.
func marshalObject(env *cmdutil.Env, object runtime.Object) ([]byte, error) {
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return nil, err
	}
	delete(content, "status")
	removeEmptyFields(content)
	if err := checkApplicable(env, object, content); err != nil {
		return nil, err
	}
	return yaml.Marshal(content)
}

// checkApplicable fails if "kubectl apply" would refuse an object for its size, after
// it has created the others. kubectl copies the object into an annotation, as JSON,
// in which a character such as < takes six bytes.
func checkApplicable(env *cmdutil.Env, object runtime.Object, content map[string]any) error {
	encoded, err := json.Marshal(content)
	if err != nil {
		return err
	}

	const addedByKubectl = `"annotations":{},` + "\n"
	annotations := map[string]string{corev1.LastAppliedConfigAnnotation: string(encoded) + addedByKubectl}
	if validation.ValidateAnnotationsSize(annotations) == nil {
		return nil
	}
	message := env.Say(text.TooLargeToApply, "kind", object.GetObjectKind().GroupVersionKind().Kind,
		"size", strconv.Itoa(len(encoded)>>10), "limit", strconv.Itoa(validation.TotalAnnotationSizeLimitB>>10))
	return cmdutil.UsageError(message, env.Say(text.TryFilesInImage))
}

// removeEmptyFields removes, at any depth, the nulls and empty objects that the
// Go types of the API produce for unset fields.
func removeEmptyFields(content map[string]any) {
	for name, value := range content {
		if name == "emptyDir" {
			// Although it is empty, this field determines the type of a volume.
			continue
		}

		switch value := value.(type) {
		case nil:
			delete(content, name)
		case map[string]any:
			removeEmptyFields(value)
			if len(value) == 0 {
				delete(content, name)
			}
		case []any:
			for _, item := range value {
				if fields, ok := item.(map[string]any); ok {
					removeEmptyFields(fields)
				}
			}
		}
	}
}
