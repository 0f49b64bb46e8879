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

// This file builds the Deployment that "hark manifest" prints. Its pods execute
// "hark run", which runs the user's program for each object that changes, so
// the file also builds that command line.

// Fixed settings of the pods.
const (
	// releaseTime is added to --grace, the time for which hark lets running
	// programs finish when it is stopped. In this extra time, hark kills the
	// programs that still run and releases its Leases, before the kubelet kills
	// hark.
	releaseTime = 15 * time.Second

	// nonRootUser is the ID of the user that runs hark, whatever the image says.
	nonRootUser = 65532
)

// deploymentObject returns the Deployment whose pods run hark with args.
func (b *manifestBuilder) deploymentObject(args []string) *appsv1.Deployment {
	return &appsv1.Deployment{
		TypeMeta:   typeMeta("apps/v1", "Deployment"),
		ObjectMeta: b.objectMeta(),
		Spec: appsv1.DeploymentSpec{
			Replicas: &b.replicas,
			Selector: b.podSelector(),
			// A rollout stops an old pod only when a new one is ready.
			Strategy: appsv1.DeploymentStrategy{
				Type: appsv1.RollingUpdateDeploymentStrategyType,
				RollingUpdate: &appsv1.RollingUpdateDeployment{
					MaxUnavailable: new(intstr.FromInt32(0)),
				},
			},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: b.podLabels()},
				Spec:       b.podSpec(args),
			},
		},
	}
}

func (b *manifestBuilder) podSelector() *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchLabels: b.podLabels()}
}

// podSpec returns the spec of the pods. They prefer different nodes, but can
// also share one.
func (b *manifestBuilder) podSpec(args []string) corev1.PodSpec {
	grace := b.run.Program.Grace + releaseTime
	graceSeconds := int64((grace + time.Second - 1) / time.Second) // rounded up

	return corev1.PodSpec{
		ServiceAccountName:            b.name,
		TerminationGracePeriodSeconds: &graceSeconds,
		TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{
			MaxSkew:           1,
			TopologyKey:       corev1.LabelHostname,
			WhenUnsatisfiable: corev1.ScheduleAnyway,
			LabelSelector:     b.podSelector(),
		}},
		Containers: []corev1.Container{b.harkContainer(args)},
		Volumes:    b.settings.volumes,
	}
}

// harkContainer returns the only container of the pods.
func (b *manifestBuilder) harkContainer(args []string) corev1.Container {
	return corev1.Container{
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
			RunAsUser:                new(int64(nonRootUser)),
			AllowPrivilegeEscalation: new(false),
			ReadOnlyRootFilesystem:   new(true),
			Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			SeccompProfile: &corev1.SeccompProfile{
				Type: corev1.SeccompProfileTypeRuntimeDefault,
			},
		},
		Ports:          []corev1.ContainerPort{{Name: "health", ContainerPort: b.healthPort()}},
		LivenessProbe:  httpProbe("/healthz"),
		ReadinessProbe: httpProbe("/readyz"),
	}
}

// httpProbe returns a probe for a path that "hark run --health" serves.
func httpProbe(path string) *corev1.Probe {
	return &corev1.Probe{
		HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromString("health")},
	}
}

// disruptionBudget returns a budget that lets a drain evict one pod at a time. A pod
// that is not ready can always be evicted, or a broken job would block every drain.
func (b *manifestBuilder) disruptionBudget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{
		TypeMeta:   typeMeta("policy/v1", "PodDisruptionBudget"),
		ObjectMeta: b.objectMeta(),
		Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: new(intstr.FromInt32(1)),
			Selector:       b.podSelector(),

			UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow),
		},
	}
}

// healthPort returns the port for probes and metrics. It is 8080, unless the
// dashboard uses that port.
func (o *options) healthPort() int32 {
	if strings.HasSuffix(o.run.Dash.Addr, ":8080") {
		return 8081
	}
	return 8080
}

// podArguments returns the arguments of hark in the pod: "run", the types to
// watch, the flags that the user set on cmd and that isPassedOn accepts, the
// flags that every pod needs, and the user's program.
func (o *options) podArguments(cmd *cobra.Command, types, program []string) []string {
	args := append([]string{"run"}, types...)
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if !o.isPassedOn(flag) {
			return
		}
		for _, value := range flagValues(flag) {
			args = append(args, "--"+flag.Name+"="+value)
		}
	})

	// The pods run in a namespace of --namespace, and hark watches the namespace of
	// its pod by default. So the flag is needed only for several. Their order stays,
	// because it decides HARK_DEFAULT_NAMESPACE.
	if namespaces := o.run.Selection.Connection.Namespaces; len(namespaces) > 1 {
		args = append(args, "--namespace="+strings.Join(namespaces, ","))
	}

	// Visit has skipped the flags that the user did not set. That is wrong for
	// --dash, because "hark run" has another default than this command.
	if !cmd.Flags().Changed("dash") {
		args = append(args, "--dash="+defaultDashAddr)
	}

	args = append(args, "--leader-elect", "--leader-elect-resource-name="+o.name)
	args = append(args, fmt.Sprintf("--health=:%d", o.healthPort()))
	args = append(args, "--")
	args = append(args, program...)

	for i, arg := range args {
		args[i] = escapeReferences(arg)
	}
	return args
}

// isPassedOn reports whether the pod gets a flag as the user set it.
func (o *options) isPassedOn(flag *pflag.Flag) bool {
	switch {
	case flag.Name == "namespace":
		return false // podArguments adds it if necessary
	case flag.Annotations[connect.FlagAnnotation] != nil:
		// This is a flag such as --kubeconfig, but the pod connects with its
		// ServiceAccount.
		return false
	}
	return o.own.Lookup(flag.Name) == nil
}

// flagValues returns a value for each time that a flag must appear on a command
// line to reproduce its setting.
func flagValues(flag *pflag.Flag) []string {
	list, isList := flag.Value.(pflag.SliceValue)
	switch {
	case !isList:
		return []string{flag.Value.String()}
	case flag.Value.Type() == "stringArray":
		// Its values may contain commas, so they cannot be joined.
		return list.GetSlice()
	}
	return []string{strings.Join(list.GetSlice(), ",")}
}

// escapeReferences escapes an argument or the value of a variable, so that the
// container gets it unchanged. Kubernetes would replace $(NAME) by the value of
// a variable, and $$ by $. It leaves any other $ alone, so a value without
// these two is returned as it is, which keeps the manifest readable.
func escapeReferences(value string) string {
	if strings.Contains(value, "$(") || strings.Contains(value, "$$") {
		return strings.ReplaceAll(value, "$", "$$")
	}
	return value
}
