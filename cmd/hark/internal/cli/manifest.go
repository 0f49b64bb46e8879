package cli

import (
	"context"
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

	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// manifestFlags are the flags of "hark manifest" in addition to those of "hark
// run".
type manifestFlags struct {
	run         *runFlags
	name, image string
	replicas    int32
}

// notInPod are flags of "hark run" that make no sense in a Deployment, or that the
// manifest sets.
var notInPod = []string{
	"once", "for", "dry-run", "state", "retry-parked", "record", "redact", "wait", "no-wait",
	"health", "leader-elect", "leader-elect-resource-name", "leader-elect-resource-namespace",
}

// newManifest is "hark manifest".
func newManifest(s *session) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "manifest TYPE[,TYPE...] --image IMAGE [flags] -- CMD [ARGS...]",
		Short:   s.say(text.ManifestShort),
		Long:    s.say(text.ManifestLong),
		Example: s.say(text.ManifestExamples, "command", s.command),

		DisableFlagsInUseLine: true,
	}
	all := &cobra.Command{}
	f := &manifestFlags{run: newRunFlags(s, all)}
	all.Flags().VisitAll(func(flag *pflag.Flag) {
		if !slices.Contains(notInPod, flag.Name) {
			cmd.Flags().AddFlag(flag)
		}
	})
	cmd.Flags().StringVar(&f.name, "name", "", "")
	cmd.Flags().StringVar(&f.image, "image", "", "")
	cmd.Flags().Int32Var(&f.replicas, "replicas", 2, "")
	cmd.ValidArgsFunction = all.ValidArgsFunction
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return s.manifest(cmd, f, args) }
	return cmd
}

// manifest prints the objects that run a program in the cluster.
func (s *session) manifest(cmd *cobra.Command, f *manifestFlags, args []string) error {
	dash := cmd.ArgsLenAtDash()
	if dash < 0 || dash == len(args) {
		return s.noProgram(cmd)
	}
	program := args[dash:]
	f.run.replicas.elect = true
	targets, err := f.run.watching.targets(args[:dash])
	if err == nil {
		_, err = f.run.options(cmd, false)
	}
	if err != nil {
		return usageError(err.Error(), s.tryHelp(cmd))
	}
	if err := f.run.replicas.check(s, cmd); err != nil {
		return err
	}
	if err := s.checkPlaceholders(cmd, f.run, hook.Command{Path: program[0], Args: program[1:]}); err != nil {
		return err
	}
	if f.image == "" {
		return usageError(s.say(text.NoImage), s.tryHelp(cmd))
	}
	if f.replicas < 1 {
		return usageError(fmt.Sprintf("--replicas must be at least 1, not %d", f.replicas), s.tryHelp(cmd))
	}
	if f.name == "" {
		base, _ := hook.Command{Path: program[0], Args: program[1:]}.Job()
		f.name = slug(strings.TrimSuffix(base, filepath.Ext(base)))
	}
	if wrong := validation.IsDNS1123Label(f.name); len(wrong) > 0 {
		return usageError(fmt.Sprintf("--name %q: %s", f.name, strings.Join(wrong, ", ")), s.tryHelp(cmd))
	}
	p := &watchPlan{session: s, flags: f.run.watching, targets: targets}
	p.flags.noWait = true
	found, err := p.kinds(cmd.Context())
	if err != nil {
		return err
	}
	m := deployment{manifestFlags: f, namespace: p.home, labels: map[string]string{"app.kubernetes.io/name": f.name}}
	documents, err := m.documents(s, found, f.arguments(cmd, args[:dash], program))
	if err != nil {
		return err
	}
	_, err = s.out.Write(documents)
	return err
}

// kinds asks the server for the kinds of the targets.
func (p *watchPlan) kinds(ctx context.Context) ([]foundTarget, error) {
	if err := p.connect(); err != nil {
		return nil, err
	}
	defer p.client.CloseIdle()
	return p.find(ctx)
}

// healthPort returns the port for the probes. It differs from the dashboard's
// port.
func (f *manifestFlags) healthPort() int32 {
	if strings.HasSuffix(f.run.watching.dash.addr, ":8080") {
		return 8081
	}
	return 8080
}

// arguments returns the command line of "hark" in the pod.
func (f *manifestFlags) arguments(cmd *cobra.Command, types, program []string) []string {
	args := append([]string{"run"}, types...)
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		switch flag.Name {
		case "namespace", "name", "image", "replicas":
			return
		}
		if flag.Annotations[connectionFlag] != nil {
			return
		}
		value := flag.Value.String()
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		args = append(args, "--"+flag.Name+"="+value)
	})
	if namespaces := f.run.watching.connection.namespaces; len(namespaces) > 1 { // one is the pod's own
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

// deployment makes the objects of a manifest.
type deployment struct {
	*manifestFlags
	namespace string
	labels    map[string]string
}

// meta returns the metadata of an object with the deployment's name.
func (d *deployment) meta() metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: d.namespace, Name: d.name, Labels: d.labels}
}

// documents returns the objects as YAML.
func (d *deployment) documents(s *session, found []foundTarget, args []string) ([]byte, error) {
	rights := d.rights(found)
	everywhere := rights[metav1.NamespaceAll]
	delete(rights, metav1.NamespaceAll)
	objects := []runtime.Object{&corev1.ServiceAccount{TypeMeta: kindOf("v1", "ServiceAccount"), ObjectMeta: d.meta()}}
	for _, name := range d.leases() {
		lease := &coordinationv1.Lease{TypeMeta: kindOf("coordination.k8s.io/v1", "Lease"), ObjectMeta: d.meta()}
		lease.Name = name
		objects = append(objects, lease)
	}
	const rbac = "rbac.authorization.k8s.io/v1"
	account := []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: d.namespace, Name: d.name}}
	fullName := "hark:" + d.namespace + ":" + d.name // unique outside of its namespace
	for _, namespace := range slices.Sorted(maps.Keys(rights)) {
		meta := d.meta()
		if namespace != d.namespace {
			meta.Namespace, meta.Name = namespace, fullName
		}
		objects = append(objects,
			&rbacv1.Role{TypeMeta: kindOf(rbac, "Role"), ObjectMeta: meta, Rules: rights[namespace]},
			&rbacv1.RoleBinding{
				TypeMeta: kindOf(rbac, "RoleBinding"), ObjectMeta: meta, Subjects: account,
				RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: meta.Name},
			})
	}
	if len(everywhere) > 0 {
		meta := metav1.ObjectMeta{Name: fullName, Labels: d.labels}
		objects = append(objects,
			&rbacv1.ClusterRole{TypeMeta: kindOf(rbac, "ClusterRole"), ObjectMeta: meta, Rules: everywhere},
			&rbacv1.ClusterRoleBinding{
				TypeMeta: kindOf(rbac, "ClusterRoleBinding"), ObjectMeta: meta, Subjects: account,
				RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: meta.Name},
			})
	}
	objects = append(objects, d.budget(), d.pods(args))

	out := []byte("# " + s.say(text.ManifestRights) + "\n")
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

func kindOf(apiVersion, kind string) metav1.TypeMeta {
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

// leases returns the names of the Leases, as replicas.Options builds them.
func (d *deployment) leases() []string {
	names := []string{d.name}
	for i := 1; i < d.run.replicas.options.Shards; i++ {
		names = append(names, fmt.Sprintf("%s-%d", d.name, i))
	}
	return names
}

// rights returns the smallest set of RBAC rules for hark by namespace; "" is the cluster.
func (d *deployment) rights(found []foundTarget) map[string][]rbacv1.PolicyRule {
	rules := map[string][]rbacv1.PolicyRule{}
	rules[d.namespace] = []rbacv1.PolicyRule{{
		APIGroups: []string{coordinationv1.GroupName}, Resources: []string{"leases"}, ResourceNames: d.leases(),
		Verbs: []string{"get", "list", "watch", "update"},
	}}
	for _, f := range found {
		rule := rbacv1.PolicyRule{
			APIGroups: []string{f.kind.GVR.Group}, Resources: []string{f.kind.GVR.Resource}, Verbs: []string{"list", "watch"},
		}
		if f.target.name != "" {
			rule.ResourceNames = []string{f.target.name}
		}
		rules[f.Namespace] = append(rules[f.Namespace], rule)
	}
	return rules
}

// budget allows the nodes to be drained one pod at a time.
func (d *deployment) budget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{
		TypeMeta: kindOf("policy/v1", "PodDisruptionBudget"), ObjectMeta: d.meta(),
		Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: new(intstr.FromInt32(1)),
			Selector:       &metav1.LabelSelector{MatchLabels: d.labels},
		},
	}
}

// releaseTime is the time that a pod gets after --grace, to kill its runs and
// release its Leases.
const releaseTime = 15 * time.Second

func (d *deployment) pods(args []string) *appsv1.Deployment {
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
	grace := (d.run.grace + releaseTime + time.Second - 1) / time.Second
	return &appsv1.Deployment{
		TypeMeta: kindOf("apps/v1", "Deployment"), ObjectMeta: d.meta(),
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
