package service

import (
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// defaultPod sets the defaults of a pod, including those that a pod template
// does not get.
func defaultPod(p *corev1.Pod) {
	for _, containers := range [][]corev1.Container{p.Spec.InitContainers, p.Spec.Containers} {
		for i := range containers {
			resources := &containers[i].Resources
			resources.Requests = addMissingResources(resources.Requests, resources.Limits)
			for j := range containers[i].Ports {
				if port := &containers[i].Ports[j]; p.Spec.HostNetwork {
					setDefault(&port.HostPort, port.ContainerPort)
				}
			}
		}
	}

	setDefaultPointer(&p.Spec.EnableServiceLinks, true)
	if grace := p.Spec.TerminationGracePeriodSeconds; grace != nil && *grace < 0 {
		p.Spec.TerminationGracePeriodSeconds = ptr.To[int64](1)
	}

	// podIP must be the first of podIPs. If they disagree, podIP wins.
	switch s := &p.Status; {
	case s.PodIP != "" && (len(s.PodIPs) == 0 || s.PodIPs[0].IP != s.PodIP):
		s.PodIPs = []corev1.PodIP{{IP: s.PodIP}}
	case len(s.PodIPs) > 0:
		s.PodIP = s.PodIPs[0].IP
	}

	defaultPodSpec(&p.Spec)
}

// defaultPodSpec sets the defaults that pods and pod templates share.
func defaultPodSpec(p *corev1.PodSpec) {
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
		setDownwardAPIDefaults(v.DownwardAPI.Items)
	case v.Projected != nil:
		setDefaultPointer(&v.Projected.DefaultMode, corev1.ProjectedVolumeSourceDefaultMode)
		for _, source := range v.Projected.Sources {
			if source.DownwardAPI != nil {
				setDownwardAPIDefaults(source.DownwardAPI.Items)
			}
			if source.ServiceAccountToken != nil {
				setDefaultPointer(&source.ServiceAccountToken.ExpirationSeconds, 3600)
			}
		}
	case v.HostPath != nil:
		setDefaultPointer(&v.HostPath.Type, corev1.HostPathUnset)
	case v.ISCSI != nil:
		setDefault(&v.ISCSI.ISCSIInterface, "default")
	case v.Image != nil:
		setDefault(&v.Image.PullPolicy, defaultPullPolicy(v.Image.Reference))
	case v.Ephemeral != nil && v.Ephemeral.VolumeClaimTemplate != nil:
		setDefaultPointer(
			&v.Ephemeral.VolumeClaimTemplate.Spec.VolumeMode, corev1.PersistentVolumeFilesystem)
	}
}

func setDownwardAPIDefaults(files []corev1.DownwardAPIVolumeFile) {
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

// untagged matches valid image names that have no digest, and either no tag or
// the tag "latest".
var untagged = regexp.MustCompile(`^([\w.:\[\]-]+/)?[a-z0-9]+(([._]|__|-+|/)[a-z0-9]+)*(:latest)?$`)

// defaultPullPolicy returns Always for a valid image without a tag or with the
// tag latest.
func defaultPullPolicy(image string) corev1.PullPolicy {
	// Look for the tag only after the last slash, because a colon may also
	// precede the port of a registry.
	name := image[strings.LastIndexByte(image, '/')+1:]
	name, _, digest := strings.Cut(name, "@")
	_, tag, tagged := strings.Cut(name, ":")
	isLatest := !digest && (!tagged || tag == "latest")
	if isLatest && untagged.MatchString(image) {
		return corev1.PullAlways
	}
	return corev1.PullIfNotPresent
}

// addMissingResources returns list with the resources of more that it lacks.
func addMissingResources(list, more corev1.ResourceList) corev1.ResourceList {
	if list == nil && len(more) > 0 {
		list = corev1.ResourceList{}
	}
	for name, quantity := range more {
		if _, found := list[name]; !found {
			list[name] = quantity.DeepCopy()
		}
	}
	return list
}
