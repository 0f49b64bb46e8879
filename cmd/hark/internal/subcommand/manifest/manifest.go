// Package manifest implements "hark manifest".
package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"path"
	"path/filepath"
	"slices"
	"strconv"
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

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/runner"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/subcommand/run"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/informer/listwatch"
)

// options are the flags of "hark manifest" in addition to those of "hark
// run".
type options struct {
	run                *run.Options
	name, image        string
	replicas           int32
	allow, scriptPaths []string
	container          containerFlags
}

// notInPod are flags of "hark run" that make no sense in a Deployment, or that the
// manifest sets.
var notInPod = []string{
	"once", "for", "dry-run", "state", "retry-parked", "wait", "no-wait",
	"health", "leader-elect", "leader-elect-resource-name", "leader-elect-resource-namespace",
}

// defaultDashAddr can be reached by "kubectl port-forward", and not from other pods.
const defaultDashAddr = "127.0.0.1:8088"

// NewCommand returns the command "hark manifest".
func NewCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "manifest TYPE[,TYPE...] --image IMAGE [flags] -- CMD [ARGS...]",
		Short:   env.Say(text.ManifestShort),
		Long:    env.Say(text.ManifestLong),
		Example: env.Say(text.ManifestExamples, "command", env.ProgramName),

		DisableFlagsInUseLine: true,
	}

	// A flag cannot be removed from a command, so those of "hark run" are
	// defined on a scratch command, and only the suitable ones are taken over.
	all := &cobra.Command{}
	f := &options{run: run.AddFlags(env, all)}
	all.Flags().VisitAll(func(flag *pflag.Flag) {
		if !slices.Contains(notInPod, flag.Name) {
			cmd.Flags().AddFlag(flag)
		}
	})

	cmd.Flags().StringVar(&f.name, "name", "", env.Pick(
		"`Name` of all objects; by default that of CMD and the first type",
		"所有对象的`名字`；默认由 CMD 和第一个资源类型组成"))
	cmd.Flags().StringVar(&f.image, "image", "", env.Pick(
		"`Image` that contains hark and CMD",
		"含有 hark 和 CMD 的`镜像`"))
	cmd.Flags().Int32Var(&f.replicas, "replicas", 2, env.Pick("`Number` of pods", "Pod 的`数量`"))
	cmd.Flags().StringArrayVar(&f.allow, "allow", nil, env.Pick(
		"Give CMD a permission, `VERBS=TYPE`, such as get,patch=deploy; can be repeated",
		"授予 CMD 权限：`VERBS=TYPE`，如 get,patch=deploy；可重复指定"))
	cmd.Flags().StringArrayVar(&f.scriptPaths, "script", nil, env.Pick(
		"Ship this `file` in a ConfigMap, into the working directory of CMD; can be repeated",
		"通过 ConfigMap 把此`文件`放入 CMD 的工作目录；可重复指定"))
	cmdutil.CompletePaths(cmd, "script")
	f.container.add(env, cmd)

	// Two of the inherited flags mean something else for a pod.
	f.run.Dash.Addr = defaultDashAddr
	cmd.Flags().Lookup("dash").DefValue = defaultDashAddr
	cmd.Flags().Lookup("dash").Usage = env.Pick(
		"Serve the dashboard at this `address` in each pod; off serves none",
		"每个 Pod 在此`地址`提供仪表盘；off 表示不提供")
	cmd.Flags().Lookup("namespace").Usage = env.Pick(
		"`Namespaces` to watch; the pods run in the alphabetically first. By default that of the context",
		"要监听的`命名空间`，Pod 部署在按字母排序的第一个里；默认用 context 中的")

	cmd.ValidArgsFunction = all.ValidArgsFunction
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return printManifest(env, cmd, f, args)
	}
	return cmd
}

// printManifest prints the objects that run a program in the cluster.
func printManifest(env *cmdutil.Env, cmd *cobra.Command, f *options, args []string) error {
	// Check the command line as "hark run" does, so that a mistake shows now and
	// not when the pod starts.
	f.run.Replicas.Elect = true
	f.run.Selection.NoWait = true
	f.run.Selection.NamespaceIsHome = true
	targets, program, err := f.run.ParseArgs(env, cmd, args)
	if err != nil {
		return err
	}
	if _, err := f.run.Program.EngineOptions(cmd); err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}
	command := hook.Command{Path: program[0], Args: program[1:]}
	if err := runner.CheckPlaceholders(env, cmd, f.run.Program, command); err != nil {
		return err
	}

	if f.image == "" {
		return cmdutil.UsageError(env.Say(text.NoImage), env.TryHelp(cmd))
	}
	if f.replicas < 1 {
		return cmdutil.UsageError(
			fmt.Sprintf("--replicas must be at least 1, not %d", f.replicas), env.TryHelp(cmd))
	}

	// Without --name, the objects are named after the program.
	base, named := command.ProgramName()
	job := run.Slug(strings.TrimSuffix(base, filepath.Ext(base)))
	if f.name == "" && (!named || job == "") {
		return cmdutil.UsageError(env.Say(text.NoName, "program", base), env.TryHelp(cmd))
	}
	if wrong := validation.IsDNS1123Label(f.name); f.name != "" && len(wrong) > 0 {
		return cmdutil.UsageError(
			fmt.Sprintf("--name %q: %s", f.name, strings.Join(wrong, ", ")), env.TryHelp(cmd))
	}

	m := manifestBuilder{options: f, grants: make([]grant, len(f.allow))}
	for i, value := range f.allow {
		m.grants[i], err = parseGrant(env, value)
		if err != nil {
			return cmdutil.AsUsageError(env, cmd, err)
		}
	}
	m.scripts, err = readScripts(env, f.scriptPaths, program)
	if err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}
	m.settings, err = f.container.parse(env)
	if err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}
	m.dashPort, err = parseDashPort(env, f.run.Dash.Addr)
	if err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}

	// RBAC rules need the group and resource of each type, which the server
	// knows.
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
	m.namespace = cluster.DefaultNamespace
	m.labels = map[string]string{"app.kubernetes.io/name": f.name}

	documents, err := m.yamlDocuments(env, f.podArguments(cmd, args[:cmd.ArgsLenAtDash()], program))
	if err != nil {
		return err
	}
	if _, err := env.Stdout.Write(documents); err != nil {
		return err
	}

	// The YAML has the same advice, but nobody reads a comment that is piped to
	// kubectl.
	env.Log(m.accessAdvice(env))
	return nil
}

// parseDashPort returns the port of --dash, or 0 if the dashboard is off.
func parseDashPort(env *cmdutil.Env, addr string) (int, error) {
	if addr == "" || addr == "off" {
		return 0, nil
	}

	// After an error the port is empty, which Atoi rejects.
	_, digits, _ := net.SplitHostPort(addr)
	port, err := strconv.Atoi(digits)
	if err != nil || len(validation.IsValidPortNum(port)) > 0 {
		return 0, errors.New(env.Say(text.BadPodDashAddr, "addr", addr))
	}
	return port, nil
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
		// Leave out the flags that only shape the manifest, and those of the
		// connection, because the pod uses its ServiceAccount.
		switch flag.Name {
		case "namespace", "name", "image", "replicas", "allow", "script", "env", "from",
			"mount", "requests", "limits":
			return
		}
		if flag.Annotations[connect.FlagAnnotation] != nil {
			return
		}

		values := []string{flag.Value.String()}
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
			// The values of a stringArray may contain commas, so it is repeated
			// instead of joined.
			if flag.Value.Type() != "stringArray" {
				values = []string{strings.Join(values, ",")}
			}
		}
		for _, value := range values {
			args = append(args, "--"+flag.Name+"="+value)
		}
	})

	// A single namespace needs no flag, because it is the pod's own.
	if namespaces := f.run.Selection.Connection.Namespaces; len(namespaces) > 1 {
		args = append(args, "--namespace="+strings.Join(namespaces, ","))
	}
	if !cmd.Flags().Changed("dash") {
		args = append(args, "--dash="+defaultDashAddr)
	}

	args = append(
		args,
		"--leader-elect",
		"--leader-elect-resource-name="+f.name,
		fmt.Sprintf("--health=:%d", f.healthPort()),
		"--")
	args = append(args, program...)
	for i, arg := range args {
		args[i] = escapeReferences(arg)
	}
	return args
}

// escapeReferences keeps Kubernetes from replacing $(NAME) and $$ in an argument
// or a variable.
func escapeReferences(value string) string {
	if strings.Contains(value, "$(") || strings.Contains(value, "$$") {
		return strings.ReplaceAll(value, "$", "$$")
	}
	return value
}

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

// resolveGrants looks up the targets of --allow, and adds a grant for all that
// hark watches.
func (b *manifestBuilder) resolveGrants(
	ctx context.Context, env *cmdutil.Env, cluster *selection.Cluster,
	primary []selection.ResolvedTarget,
) (err error) {
	watched := slices.Clone(primary)
	for _, r := range b.run.Related() {
		related, err := b.run.RelatedCluster(cluster, r, primary).ResolveTargets(ctx)
		err = cmp.Or(err, run.CheckScopes(env, r.Relation, primary, related))
		if err != nil {
			return err
		}
		watched = append(watched, related...)
	}

	if err := cluster.CheckSelectorIsUsed(watched); err != nil {
		return err
	}
	if cluster.Scope.BySelector {
		watched = append(watched, selection.ResolvedTarget{Kind: listwatch.NamespaceKind})
	}

	// The program may use kinds that cannot be watched.
	b.run.Selection.ListOnly = true
	for i, g := range b.grants {
		b.grants[i].found, err = cluster.WithTargets(g.targets).ResolveTargets(ctx)
		if err != nil {
			return err
		}
	}

	b.grants = slices.Insert(b.grants, 0, grant{verbs: []string{"list", "watch"}, found: watched})
	if b.run.Finalizer != "" {
		b.grants = append(b.grants, grant{verbs: []string{"patch"}, found: primary})
	}
	return nil
}

// objectMeta returns the metadata of an object with the deployment's name.
func (b *manifestBuilder) objectMeta() metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: b.namespace, Name: b.name, Labels: b.labels}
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

func typeMeta(apiVersion, kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: apiVersion, Kind: kind}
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

// leaseNames returns the names of the Leases, as replicas.Options builds them.
func (b *manifestBuilder) leaseNames() []string {
	names := []string{b.name}
	for i := 1; i < b.run.Replicas.Options.Shards; i++ {
		names = append(names, fmt.Sprintf("%s-%d", b.name, i))
	}
	return names
}

// selectedNamespaces stands for the namespaces of --namespace-selector in the
// result of rbacRules. It is no valid name.
const selectedNamespaces = "*"

// rbacRules returns the smallest set of RBAC rules by namespace; "" is the cluster.
func (b *manifestBuilder) rbacRules() map[string][]rbacv1.PolicyRule {
	rules := map[string][]rbacv1.PolicyRule{}
	rules[b.namespace] = []rbacv1.PolicyRule{{
		APIGroups:     []string{coordinationv1.GroupName},
		Resources:     []string{"leases"},
		ResourceNames: b.leaseNames(),
		Verbs:         []string{"get", "list", "watch", "update"},
	}, {
		// A deleted Lease must be created again. RBAC cannot limit that request
		// to a name.
		APIGroups: []string{coordinationv1.GroupName},
		Resources: []string{"leases"},
		Verbs:     []string{"create"},
	}}

	for _, g := range b.grants {
		for _, f := range g.found {
			rule := rbacv1.PolicyRule{
				APIGroups: []string{f.Kind.GVR.Group},
				Resources: []string{path.Join(f.Kind.GVR.Resource, g.subresource)},
				Verbs:     g.verbs,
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
func (b *manifestBuilder) disruptionBudget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{
		TypeMeta:   typeMeta("policy/v1", "PodDisruptionBudget"),
		ObjectMeta: b.objectMeta(),
		Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: new(intstr.FromInt32(1)),
			Selector:       &metav1.LabelSelector{MatchLabels: b.labels},
		},
	}
}

// releaseTime is the time that a pod gets after --grace, to kill its runs and
// release its Leases.
const releaseTime = 15 * time.Second

// deploymentObject returns the Deployment whose pods run hark with args.
func (b *manifestBuilder) deploymentObject(args []string) *appsv1.Deployment {
	selector := &metav1.LabelSelector{MatchLabels: b.labels}
	probe := func(path string) *corev1.Probe {
		return &corev1.Probe{
			ProbeHandler: corev1.ProbeHandler{
				HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromString("health")},
			},
		}
	}
	container := corev1.Container{
		Name:         "hark",
		Image:        b.image,
		Command:      []string{"hark"},
		Args:         args,
		Env:          b.settings.variables,
		EnvFrom:      b.settings.sources,
		VolumeMounts: b.settings.mounts,
		Resources:    b.settings.resources,
		// These settings satisfy the Pod Security Standard "restricted".
		SecurityContext: &corev1.SecurityContext{
			RunAsNonRoot:             new(true),
			RunAsUser:                new(int64(65532)),
			AllowPrivilegeEscalation: new(false),
			ReadOnlyRootFilesystem:   new(true),
			Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			SeccompProfile: &corev1.SeccompProfile{
				Type: corev1.SeccompProfileTypeRuntimeDefault,
			},
		},
		Ports:          []corev1.ContainerPort{{Name: "health", ContainerPort: b.healthPort()}},
		LivenessProbe:  probe("/healthz"),
		ReadinessProbe: probe("/readyz"),
	}

	// The grace period is rounded up to whole seconds.
	grace := (b.run.Program.Grace + releaseTime + time.Second - 1) / time.Second
	return &appsv1.Deployment{
		TypeMeta:   typeMeta("apps/v1", "Deployment"),
		ObjectMeta: b.objectMeta(),
		Spec: appsv1.DeploymentSpec{
			Replicas: &b.replicas,
			Selector: selector,
			Strategy: appsv1.DeploymentStrategy{
				Type: appsv1.RollingUpdateDeploymentStrategyType,
				RollingUpdate: &appsv1.RollingUpdateDeployment{
					MaxUnavailable: new(intstr.FromInt32(0)),
				},
			},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: b.labels},
				Spec: corev1.PodSpec{
					ServiceAccountName:            b.name,
					TerminationGracePeriodSeconds: new(int64(grace)),
					TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{
						MaxSkew:           1,
						TopologyKey:       corev1.LabelHostname,
						WhenUnsatisfiable: corev1.ScheduleAnyway,
						LabelSelector:     selector,
					}},
					Containers: []corev1.Container{container},
					Volumes:    b.settings.volumes,
				},
			},
		},
	}
}
