// Package manifest implements "hark manifest".
package manifest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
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
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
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
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/kube"
)

// options are the flags of "hark manifest" in addition to those of "hark
// run".
type options struct {
	run                *run.Options
	name, image        string
	replicas           int32
	allow, scriptPaths []string
}

// notInPod are flags of "hark run" that make no sense in a Deployment, or that the
// manifest sets.
var notInPod = []string{
	"once", "for", "dry-run", "state", "retry-parked", "wait", "no-wait",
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
	cmd.Flags().StringVar(&f.name, "name", "", env.Pick("`Name` of all objects; by default that of CMD and the first type",
		"所有对象的`名字`；默认由 CMD 和第一个资源类型组成"))
	cmd.Flags().StringVar(&f.image, "image", "", env.Pick("`Image` that contains hark and CMD", "含有 hark 和 CMD 的`镜像`"))
	cmd.Flags().Int32Var(&f.replicas, "replicas", 2, env.Pick("`Number` of pods", "Pod 的`数量`"))
	cmd.Flags().StringArrayVar(&f.allow, "allow", nil, env.Pick("Give CMD a permission, `VERBS=TYPE`, such as get,patch=deploy; can be repeated",
		"授予 CMD 权限：`VERBS=TYPE`，如 get,patch=deploy；可重复指定"))
	cmd.Flags().StringArrayVar(&f.scriptPaths, "script", nil, env.Pick("Ship this `file` in a ConfigMap, into the working directory of CMD; can be repeated",
		"通过 ConfigMap 把此`文件`放入 CMD 的工作目录；可重复指定"))
	cmdutil.CompletePaths(cmd, "script")
	cmd.Flags().Lookup("namespace").Usage = env.Pick("`Namespaces` to watch; the pods run in the alphabetically first. By default that of the context",
		"要监听的`命名空间`，Pod 部署在按字母排序的第一个里；默认用 context 中的")
	cmd.ValidArgsFunction = all.ValidArgsFunction
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return printManifest(env, cmd, f, args) }
	return cmd
}

// printManifest prints the objects that run a program in the cluster.
func printManifest(env *cmdutil.Env, cmd *cobra.Command, f *options, args []string) error {
	f.run.Replicas.Elect, f.run.Selection.NoWait = true, true
	f.run.Selection.NamespaceIsHome = true
	targets, program, err := f.run.ParseArgs(env, cmd, args)
	if err != nil {
		return err
	}
	if _, err := f.run.Program.EngineOptions(cmd); err != nil {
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
	base, named := hook.Command{Path: program[0], Args: program[1:]}.ProgramName()
	job := run.Slug(strings.TrimSuffix(base, filepath.Ext(base)))
	if f.name == "" && (!named || job == "") {
		return cmdutil.UsageError(env.Say(text.NoName, "program", base), env.TryHelp(cmd))
	}
	if wrong := validation.IsDNS1123Label(f.name); f.name != "" && len(wrong) > 0 {
		return cmdutil.UsageError(fmt.Sprintf("--name %q: %s", f.name, strings.Join(wrong, ", ")), env.TryHelp(cmd))
	}
	m := manifestBuilder{options: f, grants: make([]grant, len(f.allow))}
	for i, value := range f.allow {
		if m.grants[i], err = parseGrant(env, value); err != nil {
			return cmdutil.AsUsageError(env, cmd, err)
		}
	}
	if m.scripts, err = readScripts(env, f.scriptPaths, program); err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}
	cluster, err := selection.Connect(env, f.run.Selection, targets)
	if err != nil {
		return err
	}
	defer cluster.Client.CloseIdle()
	primary, err := cluster.ResolveTargets(cmd.Context())
	if err != nil {
		return err
	}
	if err := m.resolveGrants(cmd.Context(), env, cluster, primary); err != nil {
		return err
	}
	if f.name == "" {
		name := job + "-" + primary[0].Kind.GVR.Resource
		f.name = strings.TrimRight(name[:min(len(name), validation.DNS1123LabelMaxLength)], "-")
	}
	m.namespace, m.labels = cluster.DefaultNamespace, map[string]string{"app.kubernetes.io/name": f.name}
	documents, err := m.yamlDocuments(env, f.podArguments(cmd, args[:cmd.ArgsLenAtDash()], program))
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
		case "namespace", "name", "image", "replicas", "allow", "script":
			return
		}
		if flag.Annotations[connect.FlagAnnotation] != nil {
			return
		}
		values := []string{flag.Value.String()}
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			if values = list.GetSlice(); flag.Value.Type() != "stringArray" { // its values may have commas
				values = []string{strings.Join(values, ",")}
			}
		}
		for _, value := range values {
			args = append(args, "--"+flag.Name+"="+value)
		}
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
	grants    []grant
	scripts   map[string]string // contents by file name
}

// definitionKind is watched while an optional type is missing.
var definitionKind = kube.Kind{GVR: schema.GroupVersionResource{Group: "apiextensions.k8s.io", Resource: "customresourcedefinitions"}}

// resolveGrants looks up the targets of --allow, and adds a grant for all that hark watches.
func (d *manifestBuilder) resolveGrants(ctx context.Context, env *cmdutil.Env, cluster *selection.Cluster, primary []selection.ResolvedTarget) (err error) {
	watched := slices.Clone(primary)
	for _, r := range d.run.Related() {
		related, err := d.run.RelatedCluster(cluster, r, primary).ResolveTargets(ctx)
		if err = cmp.Or(err, run.CheckScopes(env, r.Relation, primary, related)); err != nil {
			return err
		}
		watched = append(watched, related...)
	}
	if err := cluster.CheckSelectorIsUsed(watched); err != nil {
		return err
	}
	if cluster.Scope.BySelector {
		watched = append(watched, selection.ResolvedTarget{Kind: scope.NamespaceKind})
	}
	if slices.ContainsFunc(watched, func(t selection.ResolvedTarget) bool { return t.Optional }) {
		watched = append(watched, selection.ResolvedTarget{Kind: definitionKind})
	}
	d.run.Selection.ListOnly = true // the program may use kinds that cannot be watched
	for i, g := range d.grants {
		if d.grants[i].found, err = cluster.WithTargets(g.targets).ResolveTargets(ctx); err != nil {
			return err
		}
	}
	d.grants = slices.Insert(d.grants, 0, grant{verbs: []string{"list", "watch"}, found: watched})
	if d.run.Finalizer != "" {
		d.grants = append(d.grants, grant{verbs: []string{"patch"}, found: primary})
	}
	return nil
}

// objectMeta returns the metadata of an object with the deployment's name.
func (d *manifestBuilder) objectMeta() metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: d.namespace, Name: d.name, Labels: d.labels}
}

// yamlDocuments returns the objects as YAML.
func (d *manifestBuilder) yamlDocuments(env *cmdutil.Env, args []string) ([]byte, error) {
	rights := d.rbacRules()
	everywhere := rights[metav1.NamespaceAll]
	delete(rights, metav1.NamespaceAll)
	selected := rights[selectedNamespaces]
	delete(rights, selectedNamespaces)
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
	addClusterRole := func(name string, rules []rbacv1.PolicyRule) {
		meta := metav1.ObjectMeta{Name: name, Labels: d.labels}
		objects = append(objects,
			&rbacv1.ClusterRole{TypeMeta: typeMeta(rbac, "ClusterRole"), ObjectMeta: meta, Rules: rules},
			&rbacv1.ClusterRoleBinding{
				TypeMeta: typeMeta(rbac, "ClusterRoleBinding"), ObjectMeta: meta, Subjects: account,
				RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: meta.Name},
			})
	}
	if len(everywhere) > 0 {
		addClusterRole(fullName, everywhere)
	}
	comment := env.Say(text.ManifestRights)
	if len(selected) > 0 {
		role := fullName + ":selected"
		addClusterRole(role, selected)
		comment += "\n" + env.Say(text.ManifestSelected, "role", role, "account", d.namespace+":"+d.name)
	}
	deployment := d.deploymentObject(args)
	if len(d.scripts) > 0 {
		objects = append(objects, d.mountScripts(&deployment.Spec.Template))
	}
	objects = append(objects, d.disruptionBudget(), deployment)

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

// selectedNamespaces stands for the namespaces of --namespace-selector in the result of rbacRules. It is no valid name.
const selectedNamespaces = "*"

// rbacRules returns the smallest set of RBAC rules by namespace; "" is the cluster.
func (d *manifestBuilder) rbacRules() map[string][]rbacv1.PolicyRule {
	rules := map[string][]rbacv1.PolicyRule{}
	rules[d.namespace] = []rbacv1.PolicyRule{{
		APIGroups: []string{coordinationv1.GroupName}, Resources: []string{"leases"}, ResourceNames: d.leaseNames(),
		Verbs: []string{"get", "list", "watch", "update"},
	}}
	for _, g := range d.grants {
		for _, f := range g.found {
			rule := rbacv1.PolicyRule{
				APIGroups: []string{f.Kind.GVR.Group}, Resources: []string{path.Join(f.Kind.GVR.Resource, g.subresource)}, Verbs: g.verbs,
			}
			if f.Target.Name != "" {
				rule.ResourceNames = []string{f.Target.Name}
			}
			namespace := f.Namespace
			if f.Scope.BySelector {
				namespace = selectedNamespaces
			}
			rules[namespace] = append(rules[namespace], rule)
		}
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
		}}, {Name: "HOME", Value: "/tmp"}}, // for the cache of kubectl
		Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{
			corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("128Mi"),
		}},
		SecurityContext: &corev1.SecurityContext{ // the Pod Security Standard "restricted"
			RunAsNonRoot: new(true), RunAsUser: new(int64(65532)), AllowPrivilegeEscalation: new(false),
			Capabilities:   &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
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
