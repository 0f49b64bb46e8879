package service

import (
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// This file sets the defaults of pods and pod templates, for applyDefaults. The
// values are those of k8s.io/kubernetes/pkg/apis/core/v1/defaults.go.

// defaultPod sets the defaults of a pod, including those that a pod template
// does not get.
func defaultPod(p *corev1.Pod) {
	for _, containers := range [][]corev1.Container{p.Spec.InitContainers, p.Spec.Containers} {
		for i := range containers {
			defaultRequests(&containers[i].Resources)
			if p.Spec.HostNetwork {
				defaultHostPorts(containers[i].Ports)
			}
		}
	}

	setDefaultPointer(&p.Spec.EnableServiceLinks, true)
	if grace := p.Spec.TerminationGracePeriodSeconds; grace != nil && *grace < 0 {
		p.Spec.TerminationGracePeriodSeconds = ptr.To[int64](negativeGraceSeconds)
	}

	syncPodIPs(&p.Status)
	defaultPodSpec(&p.Spec)
}

// defaultRequests sets the request of each resource that has only a limit to
// that limit.
func defaultRequests(r *corev1.ResourceRequirements) {
	if r.Requests == nil && len(r.Limits) > 0 {
		r.Requests = corev1.ResourceList{}
	}
	for name, limit := range r.Limits {
		if _, found := r.Requests[name]; !found {
			r.Requests[name] = limit.DeepCopy()
		}
	}
}

// defaultHostPorts sets each missing hostPort to the containerPort. It is for
// pods in the host's network, where the two are the same port.
func defaultHostPorts(ports []corev1.ContainerPort) {
	for i := range ports {
		setDefault(&ports[i].HostPort, ports[i].ContainerPort)
	}
}

// syncPodIPs makes podIP equal to the first element of podIPs, by filling in
// whichever is missing. If both are set and disagree, podIPs is replaced by a
// list with only podIP.
func syncPodIPs(s *corev1.PodStatus) {
	first := ""
	if len(s.PodIPs) > 0 {
		first = s.PodIPs[0].IP
	}

	setDefault(&s.PodIP, first)
	if s.PodIP != first {
		s.PodIPs = []corev1.PodIP{{IP: s.PodIP}}
	}
}

// defaultPodSpec sets the defaults that pods and pod templates share.
func defaultPodSpec(p *corev1.PodSpec) {
	// The deprecated field is an alias. If both are set, the newer one wins.
	setDefault(&p.ServiceAccountName, p.DeprecatedServiceAccount)
	p.DeprecatedServiceAccount = p.ServiceAccountName

	setDefault(&p.RestartPolicy, corev1.RestartPolicyAlways)
	setDefault(&p.DNSPolicy, corev1.DNSClusterFirst)
	setDefault(&p.SchedulerName, corev1.DefaultSchedulerName)
	setDefaultPointer(&p.SecurityContext, corev1.PodSecurityContext{})
	setDefaultPointer(&p.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)

	for i := range p.Volumes {
		defaultVolume(&p.Volumes[i].VolumeSource)
	}
	for i := range p.InitContainers {
		defaultContainer(&p.InitContainers[i])
	}
	for i := range p.Containers {
		defaultContainer(&p.Containers[i])
	}
	for i := range p.EphemeralContainers {
		defaultContainer((*corev1.Container)(&p.EphemeralContainers[i].EphemeralContainerCommon))
	}
}

// defaultVolume sets the defaults of a volume. One without a source becomes an
// emptyDir.
func defaultVolume(v *corev1.VolumeSource) {
	switch {
	case *v == (corev1.VolumeSource{}):
		v.EmptyDir = &corev1.EmptyDirVolumeSource{}
	case v.ConfigMap != nil:
		setDefaultPointer(&v.ConfigMap.DefaultMode, corev1.ConfigMapVolumeSourceDefaultMode)
	case v.Secret != nil:
		setDefaultPointer(&v.Secret.DefaultMode, corev1.SecretVolumeSourceDefaultMode)
	case v.DownwardAPI != nil:
		setDefaultPointer(&v.DownwardAPI.DefaultMode, corev1.DownwardAPIVolumeSourceDefaultMode)
		defaultDownwardAPIFiles(v.DownwardAPI.Items)
	case v.Projected != nil:
		defaultProjectedVolume(v.Projected)
	case v.HostPath != nil:
		setDefaultPointer(&v.HostPath.Type, corev1.HostPathUnset)
	case v.ISCSI != nil:
		setDefault(&v.ISCSI.ISCSIInterface, "default")
	case v.Image != nil:
		setDefault(&v.Image.PullPolicy, defaultPullPolicy(v.Image.Reference))
	case v.Ephemeral != nil && v.Ephemeral.VolumeClaimTemplate != nil:
		claim := &v.Ephemeral.VolumeClaimTemplate.Spec
		setDefaultPointer(&claim.VolumeMode, corev1.PersistentVolumeFilesystem)
	}
}

func defaultProjectedVolume(v *corev1.ProjectedVolumeSource) {
	setDefaultPointer(&v.DefaultMode, corev1.ProjectedVolumeSourceDefaultMode)
	for _, source := range v.Sources {
		if source.DownwardAPI != nil {
			defaultDownwardAPIFiles(source.DownwardAPI.Items)
		}
		if source.ServiceAccountToken != nil {
			setDefaultPointer(&source.ServiceAccountToken.ExpirationSeconds, 3600)
		}
	}
}

func defaultDownwardAPIFiles(files []corev1.DownwardAPIVolumeFile) {
	for _, file := range files {
		if file.FieldRef != nil {
			setDefault(&file.FieldRef.APIVersion, "v1")
		}
	}
}

func defaultContainer(c *corev1.Container) {
	setDefault(&c.TerminationMessagePath, corev1.TerminationMessagePathDefault)
	setDefault(&c.TerminationMessagePolicy, corev1.TerminationMessageReadFile)
	setDefault(&c.ImagePullPolicy, defaultPullPolicy(c.Image))

	for i := range c.Ports {
		setDefault(&c.Ports[i].Protocol, corev1.ProtocolTCP)
	}
	for _, v := range c.Env {
		if v.ValueFrom != nil && v.ValueFrom.FieldRef != nil {
			setDefault(&v.ValueFrom.FieldRef.APIVersion, "v1")
		}
	}

	if c.Lifecycle != nil {
		handlers := []*corev1.LifecycleHandler{c.Lifecycle.PostStart, c.Lifecycle.PreStop}
		for _, handler := range handlers {
			if handler != nil {
				defaultHTTPGet(handler.HTTPGet)
			}
		}
	}
	for _, probe := range []*corev1.Probe{c.LivenessProbe, c.ReadinessProbe, c.StartupProbe} {
		if probe != nil {
			defaultProbe(probe)
		}
	}
}

func defaultProbe(p *corev1.Probe) {
	setDefault(&p.TimeoutSeconds, 1)
	setDefault(&p.PeriodSeconds, 10)
	setDefault(&p.SuccessThreshold, 1)
	setDefault(&p.FailureThreshold, 3)
	defaultHTTPGet(p.HTTPGet)
	if p.GRPC != nil {
		setDefaultPointer(&p.GRPC.Service, "")
	}
}

func defaultHTTPGet(a *corev1.HTTPGetAction) {
	if a != nil {
		setDefault(&a.Path, "/")
		setDefault(&a.Scheme, corev1.URISchemeHTTP)
	}
}

// latestImage matches valid image names that have the tag "latest", or neither
// a tag nor a digest.
var latestImage = regexp.MustCompile(
	`^([\w.:\[\]-]+/)?` + // the registry, such as "localhost:5000/"
		`[a-z0-9]+(([._]|__|-+|/)[a-z0-9]+)*` + // the repository, such as "team/my-app"
		`(:latest(@(sha256:[a-f0-9]{64}|sha384:[a-f0-9]{96}|sha512:[a-f0-9]{128}))?)?$`)

// defaultPullPolicy returns Always for a valid image name with the tag latest,
// and IfNotPresent for any other. A name with neither a tag nor a digest counts
// as having the tag latest.
func defaultPullPolicy(image string) corev1.PullPolicy {
	// Look for the tag only after the last slash, because a colon may also
	// precede the port of a registry.
	name := image[strings.LastIndexByte(image, '/')+1:]
	name, _, hasDigest := strings.Cut(name, "@")
	_, tag, hasTag := strings.Cut(name, ":")

	// latestImage is needed as well, because an invalid name gets IfNotPresent
	// whatever its tag.
	isLatest := tag == "latest" || (!hasTag && !hasDigest)
	if isLatest && latestImage.MatchString(image) {
		return corev1.PullAlways
	}
	return corev1.PullIfNotPresent
}
