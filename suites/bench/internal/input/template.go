package input

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// podTemplate returns the pod template of a generated application, whose name
// is in the label "app". Templates differ in shape as well as in values: each
// has its own number of labels, containers, volumes and so on.
func (r random) podTemplate() (t corev1.PodTemplateSpec) {
	name := r.words(2, "-") + "-" + r.hex(3)
	t.Labels = labels.Set{"app": name, "pod-template-hash": r.hex(10)}
	t.Annotations = labels.Set{}
	recommended := []string{"name", "component", "part-of", "instance", "version"}
	for _, label := range r.prefixOf(recommended...) {
		t.Labels["app.kubernetes.io/"+label] = r.pick(name, r.words(1, ""))
	}
	for range r.count(1.2) {
		t.Annotations[r.words(2, ".io/")] = r.words(1+r.count(2), ",")
	}

	t.Spec = corev1.PodSpec{
		RestartPolicy:                 "Always",
		DNSPolicy:                     "ClusterFirst",
		SchedulerName:                 "default-scheduler",
		ServiceAccountName:            name,
		DeprecatedServiceAccount:      name,
		TerminationGracePeriodSeconds: new(int64(30)),
		EnableServiceLinks:            new(true),
	}
	t.Spec.SecurityContext = r.pick(&corev1.PodSecurityContext{}, samplePod().Spec.SecurityContext)
	for range r.pick(1, 1, 1, 1, 1, 2, 3) {
		t.Spec.Containers = append(t.Spec.Containers, r.container())
	}
	for i := range r.count(1.8) {
		r.addVolume(&t.Spec, i)
	}
	return t
}

// addVolume adds the i-th volume to a pod, and mounts it in the first container.
func (r random) addVolume(spec *corev1.PodSpec, i int) {
	name := fmt.Sprint(r.words(2, "-"), i)
	secret := &corev1.SecretVolumeSource{
		SecretName:  r.words(3, "-"),
		DefaultMode: new(int32(0o644)),
	}
	source := r.pick(
		corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}},
		corev1.VolumeSource{Secret: secret},
	)
	spec.Volumes = append(spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})

	mount := corev1.VolumeMount{Name: name, MountPath: "/" + r.words(3, "/")}
	spec.Containers[0].VolumeMounts = append(spec.Containers[0].VolumeMounts, mount)
}

// container returns a container with random variables, arguments, ports,
// resources and probes. addVolume adds its mounts later.
func (r random) container() corev1.Container {
	c := corev1.Container{
		Name:                     r.words(2, "-"),
		Image:                    r.image(),
		ImagePullPolicy:          "IfNotPresent",
		TerminationMessagePath:   "/dev/termination-log",
		TerminationMessagePolicy: "File",
		SecurityContext:          r.pick(nil, samplePod().Spec.Containers[0].SecurityContext),
	}
	for range r.count(6) {
		c.Env = append(c.Env, r.envVar(c.Name))
	}
	for range r.count(2.5) {
		c.Args = append(c.Args, "--"+r.words(2, "-")+"="+r.words(1, ""))
	}

	port := 1024 + r.Int32N(9000)
	for i, name := range r.prefixOf("http", "metrics") {
		c.Ports = append(c.Ports, corev1.ContainerPort{
			Name: name, ContainerPort: port + int32(i), Protocol: "TCP",
		})
	}
	c.Resources = r.resources()
	for _, probe := range r.prefixOf(&c.ReadinessProbe, &c.LivenessProbe) {
		*probe = r.probe(port)
	}
	return c
}

func (r random) image() string {
	return fmt.Sprintf("registry.example.com/%s:v1.%d.%d", r.words(2, "/"), r.IntN(30), r.IntN(10))
}

// envVar returns an environment variable. One in four takes its value from the
// named Secret.
func (r random) envVar(secretName string) corev1.EnvVar {
	name := strings.ToUpper(r.words(2+r.IntN(2), "_"))
	value := r.words(1+r.count(1.5), ".")
	if r.IntN(4) != 0 {
		return corev1.EnvVar{Name: name, Value: value}
	}

	selector := &corev1.SecretKeySelector{Key: value}
	selector.Name = secretName
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: selector}}
}

// resources returns nothing, only requests, or requests and limits.
func (r random) resources() (resources corev1.ResourceRequirements) {
	const mebibyte = 1 << 20

	// i is 0 for the requests and 1 for the limits. A request is the base
	// amount doubled 0 to 2 times, and a limit is that amount doubled 3 to 5
	// times, so a limit always exceeds its request.
	for i, list := range r.prefixOf(&resources.Requests, &resources.Limits) {
		milliCPU := int64(50) << (3*i + r.IntN(3))
		memory := int64(32*mebibyte) << (3*i + r.IntN(3))
		*list = corev1.ResourceList{
			"cpu":    *resource.NewMilliQuantity(milliCPU, resource.DecimalSI),
			"memory": *resource.NewQuantity(memory, resource.BinarySI),
		}
	}
	return resources
}

// probe returns an HTTP probe of the given port.
func (r random) probe(port int32) *corev1.Probe {
	probe := &corev1.Probe{
		PeriodSeconds:    5 + r.Int32N(25),
		TimeoutSeconds:   1,
		SuccessThreshold: 1,
		FailureThreshold: 3,
	}
	probe.HTTPGet = &corev1.HTTPGetAction{
		Path:   "/" + r.words(1, ""),
		Port:   intstr.FromInt32(port),
		Scheme: "HTTP",
	}
	return probe
}
