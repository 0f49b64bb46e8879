package manifest

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/gocampus/hark/cmd/hark/internal/connect"
)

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
