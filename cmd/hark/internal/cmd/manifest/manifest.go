// Package manifest implements "hark manifest".
package manifest

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/cli/connect"
	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/cmd/hark/internal/cli/runner"
	"github.com/gocampus/hark/cmd/hark/internal/cli/selection"
	"github.com/gocampus/hark/cmd/hark/internal/cmd/run"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// options are the flags of "hark manifest" in addition to those of "hark
// run".
type options struct {
	run         *run.Options
	name, image string
	replicas    int32
}

// notInPod are flags of "hark run" that make no sense in a Deployment, or that the
// manifest sets.
var notInPod = []string{
	"once", "for", "dry-run", "state", "retry-parked", "record", "redact", "wait", "no-wait",
	"health", "leader-elect", "leader-elect-resource-name", "leader-elect-resource-namespace",
}

// NewCommand is "hark manifest".
func NewCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "manifest TYPE[,TYPE...] --image IMAGE [flags] -- CMD [ARGS...]",
		Short:   env.Say(text.ManifestShort),
		Long:    env.Say(text.ManifestLong),
		Example: env.Say(text.ManifestExamples, "command", env.ProgramName),

		DisableFlagsInUseLine: true,
	}
	all := &cobra.Command{}
	f := &options{run: run.AddFlags(env, all)}
	all.Flags().VisitAll(func(flag *pflag.Flag) {
		if !slices.Contains(notInPod, flag.Name) {
			cmd.Flags().AddFlag(flag)
		}
	})
	cmd.Flags().StringVar(&f.name, "name", "", env.Pick("`Name` of all objects; by default that of CMD",
		"所有对象的`名字`；默认取自 CMD"))
	cmd.Flags().StringVar(&f.image, "image", "", env.Pick("`Image` that contains hark and CMD", "含有 hark 和 CMD 的`镜像`"))
	cmd.Flags().Int32Var(&f.replicas, "replicas", 2, env.Pick("`Number` of pods", "Pod 的`数量`"))
	cmd.Flags().Lookup("namespace").Usage = env.Pick("`Namespaces` to watch; the pods run in the alphabetically first. By default that of the context",
		"要监听的`命名空间`，Pod 部署在按字母排序的第一个里；默认用 context 中的")
	cmd.ValidArgsFunction = all.ValidArgsFunction
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return printManifest(env, cmd, f, args) }
	return cmd
}

// printManifest prints the objects that run a program in the cluster.
func printManifest(env *cmdutil.Env, cmd *cobra.Command, f *options, args []string) error {
	f.run.Replicas.Elect, f.run.Selection.NoWait = true, true
	targets, program, err := f.run.ParseArgs(env, cmd, args)
	if err != nil {
		return err
	}
	if _, err := f.run.Program.EngineOptions(cmd, false); err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}
	if err := runner.CheckPlaceholders(env, cmd, f.run.Program, hook.Command{Path: program[0], Args: program[1:]}); err != nil {
		return err
	}
	if f.image == "" {
		return cmdutil.UsageError(env.Say(text.NoImage), env.TryHelp(cmd))
	}
	if f.replicas < 1 {
		return cmdutil.UsageError(fmt.Sprintf("--replicas must be at least 1, not %d", f.replicas), env.TryHelp(cmd))
	}
	if f.name == "" {
		base, _ := hook.Command{Path: program[0], Args: program[1:]}.ProgramName()
		f.name = run.Slug(strings.TrimSuffix(base, filepath.Ext(base)))
	}
	if wrong := validation.IsDNS1123Label(f.name); len(wrong) > 0 {
		return cmdutil.UsageError(fmt.Sprintf("--name %q: %s", f.name, strings.Join(wrong, ", ")), env.TryHelp(cmd))
	}
	cluster, err := selection.Connect(env, f.run.Selection, targets)
	if err != nil {
		return err
	}
	defer cluster.Client.CloseIdle()
	found, err := cluster.ResolveTargets(cmd.Context())
	if err != nil {
		return err
	}
	m := manifestBuilder{options: f, namespace: cluster.DefaultNamespace, labels: map[string]string{"app.kubernetes.io/name": f.name}}
	documents, err := m.yamlDocuments(env, found, f.podArguments(cmd, args[:cmd.ArgsLenAtDash()], program))
	if err != nil {
		return err
	}
	_, err = env.Stdout.Write(documents)
	return err
}

// healthPort returns the port for the probes. It differs from the dashboard's
// port.
func (f *options) healthPort() int32 {
	if strings.HasSuffix(f.run.Dash.Addr, ":8080") {
		return 8081
	}
	return 8080
}

// podArguments returns the command line of "hark" in the pod.
func (f *options) podArguments(cmd *cobra.Command, types, program []string) []string {
	args := append([]string{"run"}, types...)
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		switch flag.Name {
		case "namespace", "name", "image", "replicas":
			return
		}
		if flag.Annotations[connect.FlagAnnotation] != nil {
			return
		}
		value := flag.Value.String()
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		args = append(args, "--"+flag.Name+"="+value)
	})
	if namespaces := f.run.Selection.Connection.Namespaces; len(namespaces) > 1 { // one is the pod's own
		args = append(args, "--namespace="+strings.Join(namespaces, ","))
	}
	args = append(args, "--leader-elect", "--leader-elect-resource-name="+f.name, fmt.Sprintf("--health=:%d", f.healthPort()), "--")
	args = append(args, program...)
	for i, arg := range args {
		if strings.Contains(arg, "$(") || strings.Contains(arg, "$$") { // Kubernetes would replace them
			args[i] = strings.ReplaceAll(arg, "$", "$$")
		}
	}
	return args
}

// manifestBuilder makes the objects of a manifest.
type manifestBuilder struct {
	*options
	namespace string
	labels    map[string]string
}

// objectMeta returns the metadata of an object with the deployment's name.
func (d *manifestBuilder) objectMeta() metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: d.namespace, Name: d.name, Labels: d.labels}
}

// yamlDocuments returns the objects as YAML.
func (d *manifestBuilder) yamlDocuments(env *cmdutil.Env, found []selection.ResolvedTarget, args []string) ([]byte, error) {
	rights := d.rbacRules(found)
	everywhere := rights[metav1.NamespaceAll]
	delete(rights, metav1.NamespaceAll)
	objects := []runtime.Object{&corev1.ServiceAccount{TypeMeta: typeMeta("v1", "ServiceAccount"), ObjectMeta: d.objectMeta()}}
	for _, name := range d.leaseNames() {
		lease := &coordinationv1.Lease{TypeMeta: typeMeta("coordination.k8s.io/v1", "Lease"), ObjectMeta: d.objectMeta()}
		lease.Name = name
		objects = append(objects, lease)
	}
	const rbac = "rbac.authorization.k8s.io/v1"
	account := []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: d.namespace, Name: d.name}}
	fullName := "hark:" + d.namespace + ":" + d.name // unique outside of its namespace
	for _, namespace := range slices.Sorted(maps.Keys(rights)) {
		meta := d.objectMeta()
		if namespace != d.namespace {
			meta.Namespace, meta.Name = namespace, fullName
		}
		objects = append(objects,
			&rbacv1.Role{TypeMeta: typeMeta(rbac, "Role"), ObjectMeta: meta, Rules: rights[namespace]},
			&rbacv1.RoleBinding{
				TypeMeta: typeMeta(rbac, "RoleBinding"), ObjectMeta: meta, Subjects: account,
				RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: meta.Name},
			})
	}
	if len(everywhere) > 0 {
		meta := metav1.ObjectMeta{Name: fullName, Labels: d.labels}
		objects = append(objects,
			&rbacv1.ClusterRole{TypeMeta: typeMeta(rbac, "ClusterRole"), ObjectMeta: meta, Rules: everywhere},
			&rbacv1.ClusterRoleBinding{
				TypeMeta: typeMeta(rbac, "ClusterRoleBinding"), ObjectMeta: meta, Subjects: account,
				RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: meta.Name},
			})
	}
	objects = append(objects, d.disruptionBudget(), d.deploymentObject(args))

	out := []byte("# " + env.Say(text.ManifestRights) + "\n")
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

func typeMeta(apiVersion, kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: apiVersion, Kind: kind}
}

// withoutEmpty removes the empty fields that typed objects write.
func withoutEmpty(content map[string]any) map[string]any {
	for name, value := range content {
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

// leaseNames returns the names of the Leases, as replicas.Options builds them.
func (d *manifestBuilder) leaseNames() []string {
	names := []string{d.name}
	for i := 1; i < d.run.Replicas.Options.Shards; i++ {
		names = append(names, fmt.Sprintf("%s-%d", d.name, i))
	}
	return names
}

// rbacRules returns the smallest set of RBAC rules for hark by namespace; "" is the cluster.
func (d *manifestBuilder) rbacRules(found []selection.ResolvedTarget) map[string][]rbacv1.PolicyRule {
	rules := map[string][]rbacv1.PolicyRule{}
	rules[d.namespace] = []rbacv1.PolicyRule{{
		APIGroups: []string{coordinationv1.GroupName}, Resources: []string{"leases"}, ResourceNames: d.leaseNames(),
		Verbs: []string{"get", "list", "watch", "update"},
	}}
	for _, f := range found {
		rule := rbacv1.PolicyRule{
			APIGroups: []string{f.Kind.GVR.Group}, Resources: []string{f.Kind.GVR.Resource}, Verbs: []string{"list", "watch"},
		}
		if f.Target.Name != "" {
			rule.ResourceNames = []string{f.Target.Name}
		}
		rules[f.Namespace] = append(rules[f.Namespace], rule)
	}
	return rules
}

// disruptionBudget allows the nodes to be drained one pod at a time.
func (d *manifestBuilder) disruptionBudget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{
		TypeMeta: typeMeta("policy/v1", "PodDisruptionBudget"), ObjectMeta: d.objectMeta(),
		Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: new(intstr.FromInt32(1)),
			Selector:       &metav1.LabelSelector{MatchLabels: d.labels},
		},
	}
}

// releaseTime is the time that a pod gets after --grace, to kill its runs and
// release its Leases.
const releaseTime = 15 * time.Second

func (d *manifestBuilder) deploymentObject(args []string) *appsv1.Deployment {
	selector := &metav1.LabelSelector{MatchLabels: d.labels}
	probe := func(path string) *corev1.Probe {
		return &corev1.Probe{ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromString("health")}}}
	}
	container := corev1.Container{
		Name: "hark", Image: d.image, Command: []string{"hark"}, Args: args,
		Env: []corev1.EnvVar{{Name: "POD_NAME", ValueFrom: &corev1.EnvVarSource{
			FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"},
		}}},
		Ports:         []corev1.ContainerPort{{Name: "health", ContainerPort: d.healthPort()}},
		LivenessProbe: probe("/healthz"), ReadinessProbe: probe("/readyz"),
	}
	grace := (d.run.Program.Grace + releaseTime + time.Second - 1) / time.Second
	return &appsv1.Deployment{
		TypeMeta: typeMeta("apps/v1", "Deployment"), ObjectMeta: d.objectMeta(),
		Spec: appsv1.DeploymentSpec{
			Replicas: &d.replicas, Selector: selector,
			Strategy: appsv1.DeploymentStrategy{
				Type:          appsv1.RollingUpdateDeploymentStrategyType,
				RollingUpdate: &appsv1.RollingUpdateDeployment{MaxUnavailable: new(intstr.FromInt32(0))},
			},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: d.labels},
				Spec: corev1.PodSpec{
					ServiceAccountName:            d.name,
					TerminationGracePeriodSeconds: new(int64(grace)),
					TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{
						MaxSkew: 1, TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.ScheduleAnyway, LabelSelector: selector,
					}},
					Containers: []corev1.Container{container},
				},
			},
		},
	}
}
