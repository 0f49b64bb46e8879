package service

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	utilvalidation "k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// validateOtherKinds checks the kinds that have neither pods nor data.
func validateOtherKinds(obj runtime.Object) field.ErrorList {
	spec := field.NewPath("spec")
	switch o := obj.(type) {
	case *corev1.PersistentVolumeClaim:
		return validateClaim(&o.Spec, spec)
	case *corev1.PersistentVolume:
		return validatePersistentVolume(&o.Spec, spec)
	case *corev1.PodTemplate:
		return validatePodSpec(&o.Template.Spec, field.NewPath("template", "spec"))
	case *corev1.ReplicationController:
		return validateReplicationController(&o.Spec, spec)
	case *discoveryv1.EndpointSlice:
		return validateEnum(field.NewPath("addressType"), o.AddressType, discoveryv1.AddressTypeFQDN, discoveryv1.AddressTypeIPv4, discoveryv1.AddressTypeIPv6)
	case *storagev1.StorageClass:
		if o.Provisioner == "" {
			return field.ErrorList{field.Required(field.NewPath("provisioner"), "")}
		}
	case *networkingv1.Ingress:
		return validateIngress(&o.Spec, spec)
	case *networkingv1.NetworkPolicy:
		return validateNetworkPolicy(&o.Spec, spec)
	case *policyv1.PodDisruptionBudget:
		return validateDisruptionBudget(&o.Spec, spec)
	case *coordinationv1.Lease:
		return validateLease(&o.Spec, spec)
	case *schedulingv1.PriorityClass:
		if o.Value > maxUserPriority && !strings.HasPrefix(o.Name, "system-") {
			return field.ErrorList{field.Forbidden(field.NewPath("value"), fmt.Sprintf("maximum allowed value of a user defined priority is %d", maxUserPriority))}
		}
	case *rbacv1.Role:
		return validateRules(o.Rules, true)
	case *rbacv1.ClusterRole:
		return validateRules(o.Rules, false)
	case *rbacv1.RoleBinding:
		return validateRoleBinding(o.RoleRef, o.Subjects, "Role", "ClusterRole")
	case *rbacv1.ClusterRoleBinding:
		return validateRoleBinding(o.RoleRef, o.Subjects, "ClusterRole")
	}
	return nil
}

// maxUserPriority is the highest priority of a class that the system does not have
// itself.
const maxUserPriority = 1_000_000_000

func validateClaim(s *corev1.PersistentVolumeClaimSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	modes := path.Child("accessModes")
	if len(s.AccessModes) == 0 {
		errs = append(errs, field.Required(modes, "at least 1 access mode is required"))
	}
	for _, mode := range s.AccessModes {
		errs = append(errs, validateEnum(modes, mode, corev1.ReadOnlyMany, corev1.ReadWriteMany, corev1.ReadWriteOnce, corev1.ReadWriteOncePod)...)
	}
	storage := path.Child("resources").Key(string(corev1.ResourceStorage))
	switch size, found := s.Resources.Requests[corev1.ResourceStorage]; {
	case !found:
		errs = append(errs, field.Required(storage, ""))
	case size.Sign() <= 0:
		errs = append(errs, field.Invalid(storage, size.String(), "must be greater than zero"))
	}
	return errs
}

func validatePersistentVolume(s *corev1.PersistentVolumeSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(s.AccessModes) == 0 {
		errs = append(errs, field.Required(path.Child("accessModes"), ""))
	}
	if capacity := path.Child("capacity"); len(s.Capacity) == 0 {
		errs = append(errs, field.Required(capacity, ""), field.NotSupported(capacity, s.Capacity, []corev1.ResourceName{corev1.ResourceStorage}))
	}
	return errs
}

func validateReplicationController(s *corev1.ReplicationControllerSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(s.Selector) == 0 {
		errs = append(errs, field.Required(path.Child("selector"), ""))
	}
	if s.Template == nil {
		errs = append(errs, field.Required(path.Child("template"), ""))
	}
	if len(errs) > 0 {
		return errs
	}
	return validateWorkload(s.Replicas, &metav1.LabelSelector{MatchLabels: s.Selector}, s.Template, path)
}

func validateIngress(s *networkingv1.IngressSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(s.Rules) == 0 && s.DefaultBackend == nil {
		errs = append(errs, field.Invalid(path, s.Rules, "either `defaultBackend` or `rules` must be specified"))
	}
	if s.DefaultBackend != nil {
		errs = append(errs, validateBackend(s.DefaultBackend, path.Child("defaultBackend"))...)
	}
	for i, rule := range s.Rules {
		at := path.Child("rules").Index(i)
		if rule.Host != "" {
			errs = append(errs, validateHost(rule.Host, at.Child("host"))...)
		}
		if rule.HTTP == nil {
			continue
		}
		paths := at.Child("http", "paths")
		if len(rule.HTTP.Paths) == 0 {
			errs = append(errs, field.Required(paths, ""))
		}
		for j := range rule.HTTP.Paths {
			errs = append(errs, validateIngressPath(&rule.HTTP.Paths[j], paths.Index(j))...)
		}
	}
	for i, tls := range s.TLS {
		for j, host := range tls.Hosts {
			errs = append(errs, validateHost(host, path.Child("tls").Index(i).Child("hosts").Index(j))...)
		}
	}
	return errs
}

func validateHost(host string, path *field.Path) field.ErrorList {
	if strings.Contains(host, "*") {
		return toFieldErrors(path, host, utilvalidation.IsWildcardDNS1123Subdomain(host))
	}
	var errs field.ErrorList
	if _, err := netip.ParseAddr(host); err == nil {
		errs = append(errs, field.Invalid(path, host, "must be a DNS name, not an IP address"))
	}
	return append(errs, toFieldErrors(path, host, utilvalidation.IsDNS1123Subdomain(host))...)
}

func validateIngressPath(p *networkingv1.HTTPIngressPath, path *field.Path) field.ErrorList {
	if p.PathType == nil {
		return field.ErrorList{field.Required(path.Child("pathType"), "pathType must be specified")}
	}
	errs := validateEnum(path.Child("pathType"), *p.PathType, networkingv1.PathTypeExact, networkingv1.PathTypeImplementationSpecific, networkingv1.PathTypePrefix)
	optional := *p.PathType == networkingv1.PathTypeImplementationSpecific && p.Path == ""
	if len(errs) == 0 && !optional && !strings.HasPrefix(p.Path, "/") {
		errs = append(errs, field.Invalid(path.Child("path"), p.Path, "must be an absolute path"))
	}
	return append(errs, validateBackend(&p.Backend, path.Child("backend"))...)
}

func validateBackend(b *networkingv1.IngressBackend, path *field.Path) field.ErrorList {
	switch {
	case b.Resource != nil && b.Service != nil:
		return field.ErrorList{field.Invalid(path, "", "cannot set both resource and service backends")}
	case b.Resource != nil:
		return nil
	case b.Service == nil:
		return field.ErrorList{field.Invalid(path, "", "resource or service backend is required")}
	}
	service := path.Child("service")
	errs := validateRequiredName(service.Child("name"), b.Service.Name, utilvalidation.IsDNS1123Label)
	switch port := b.Service.Port; {
	case port.Name != "" && port.Number != 0:
		errs = append(errs, field.Invalid(path, "", "cannot set both port name & port number"))
	case port.Name != "":
		errs = append(errs, toFieldErrors(service.Child("port", "name"), port.Name, utilvalidation.IsValidPortName(port.Name))...)
	case port.Number != 0:
		errs = append(errs, toFieldErrors(service.Child("port", "number"), port.Number, utilvalidation.IsValidPortNum(int(port.Number)))...)
	default:
		errs = append(errs, field.Required(path, "port name or number is required"))
	}
	return errs
}

func validateNetworkPolicy(s *networkingv1.NetworkPolicySpec, path *field.Path) field.ErrorList {
	errs := metavalidation.ValidateLabelSelector(&s.PodSelector, metavalidation.LabelSelectorValidationOptions{}, path.Child("podSelector"))
	for i, rule := range s.Ingress {
		at := path.Child("ingress").Index(i)
		errs = append(errs, validatePolicyPorts(rule.Ports, at.Child("ports"))...)
		errs = append(errs, validatePeers(rule.From, at.Child("from"))...)
	}
	for i, rule := range s.Egress {
		at := path.Child("egress").Index(i)
		errs = append(errs, validatePolicyPorts(rule.Ports, at.Child("ports"))...)
		errs = append(errs, validatePeers(rule.To, at.Child("to"))...)
	}
	for i, kind := range s.PolicyTypes {
		errs = append(errs, validateEnum(path.Child("policyTypes").Index(i), kind, networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress)...)
	}
	return errs
}

func validatePolicyPorts(ports []networkingv1.NetworkPolicyPort, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	for i, port := range ports {
		errs = append(errs, validateEnum(path.Index(i).Child("protocol"), *port.Protocol, corev1.ProtocolTCP, corev1.ProtocolUDP, corev1.ProtocolSCTP)...)
		if port.Port != nil {
			errs = append(errs, validatePort(*port.Port, path.Index(i).Child("port"))...)
		}
	}
	return errs
}

func validatePeers(peers []networkingv1.NetworkPolicyPeer, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	for i, peer := range peers {
		at := path.Index(i)
		selects := peer.PodSelector != nil || peer.NamespaceSelector != nil
		switch {
		case peer.IPBlock != nil && selects:
			errs = append(errs, field.Forbidden(at, "may not specify both ipBlock and another peer"))
		case peer.IPBlock != nil:
			if _, err := netip.ParsePrefix(peer.IPBlock.CIDR); err != nil {
				errs = append(errs, field.Invalid(at.Child("ipBlock", "cidr"), peer.IPBlock.CIDR, "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"))
			}
		case !selects:
			errs = append(errs, field.Required(at, "must specify a peer"))
		}
	}
	return errs
}

func validateDisruptionBudget(s *policyv1.PodDisruptionBudgetSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if s.MinAvailable != nil && s.MaxUnavailable != nil {
		errs = append(errs, field.Invalid(path, *s, "minAvailable and maxUnavailable cannot be both set"))
	}
	for _, limit := range []struct {
		name  string
		value *intstr.IntOrString
	}{{"minAvailable", s.MinAvailable}, {"maxUnavailable", s.MaxUnavailable}} {
		if limit.value == nil {
			continue
		}
		errs = append(errs, validateIntOrPercent(limit.value, path.Child(limit.name))...)
		if limit.value.Type == intstr.String && intOrPercentValue(limit.value) > 100 {
			errs = append(errs, field.Invalid(path.Child(limit.name), *limit.value, "must not be greater than 100%"))
		}
	}
	return append(errs, metavalidation.ValidateLabelSelector(s.Selector, metavalidation.LabelSelectorValidationOptions{}, path.Child("selector"))...)
}

func validateLease(s *coordinationv1.LeaseSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if seconds := s.LeaseDurationSeconds; seconds != nil && *seconds <= 0 {
		errs = append(errs, field.Invalid(path.Child("leaseDurationSeconds"), *seconds, "must be greater than 0"))
	}
	return append(errs, validateNonNegative(path.Child("leaseTransitions"), s.LeaseTransitions)...)
}

func validateRules(rules []rbacv1.PolicyRule, namespaced bool) field.ErrorList {
	var errs field.ErrorList
	for i, rule := range rules {
		at := field.NewPath("rules").Index(i)
		if len(rule.Verbs) == 0 {
			errs = append(errs, field.Required(at.Child("verbs"), "verbs must contain at least one value"))
		}
		if len(rule.NonResourceURLs) > 0 {
			if namespaced {
				errs = append(errs, field.Invalid(at.Child("nonResourceURLs"), rule.NonResourceURLs, "namespaced rules cannot apply to non-resource URLs"))
			}
			if len(rule.APIGroups)+len(rule.Resources)+len(rule.ResourceNames) > 0 {
				errs = append(errs, field.Invalid(at.Child("nonResourceURLs"), rule.NonResourceURLs, "rules cannot apply to both regular resources and non-resource URLs"))
			}
			continue
		}
		if len(rule.APIGroups) == 0 {
			errs = append(errs, field.Required(at.Child("apiGroups"), "resource rules must supply at least one api group"))
		}
		if len(rule.Resources) == 0 {
			errs = append(errs, field.Required(at.Child("resources"), "resource rules must supply at least one resource"))
		}
	}
	return errs
}

func validateRoleBinding(role rbacv1.RoleRef, subjects []rbacv1.Subject, kinds ...string) field.ErrorList {
	path := field.NewPath("roleRef")
	errs := validateOptionalEnum(path.Child("apiGroup"), role.APIGroup, rbacv1.GroupName)
	errs = append(errs, validateOptionalEnum(path.Child("kind"), role.Kind, kinds...)...)
	if role.Name == "" {
		errs = append(errs, field.Required(path.Child("name"), ""))
	}
	for i, subject := range subjects {
		at := field.NewPath("subjects").Index(i)
		if subject.Name == "" {
			errs = append(errs, field.Required(at.Child("name"), ""))
		}
		switch subject.Kind {
		case rbacv1.ServiceAccountKind:
			errs = append(errs, validateOptionalEnum(at.Child("apiGroup"), subject.APIGroup, "")...)
			if subject.Namespace == "" && len(kinds) == 1 { // a binding in no namespace
				errs = append(errs, field.Required(at.Child("namespace"), ""))
			}
		case rbacv1.UserKind, rbacv1.GroupKind:
			errs = append(errs, validateOptionalEnum(at.Child("apiGroup"), subject.APIGroup, rbacv1.GroupName)...)
		default:
			errs = append(errs, field.NotSupported(at.Child("kind"), subject.Kind, []string{rbacv1.ServiceAccountKind, rbacv1.UserKind, rbacv1.GroupKind}))
		}
	}
	return errs
}

// validateOptionalEnum is validateEnum for a value that may be empty.
func validateOptionalEnum(path *field.Path, value string, values ...string) field.ErrorList {
	if slices.Contains(values, value) {
		return nil
	}
	return field.ErrorList{field.NotSupported(path, value, values)}
}

// immutableField is a field that an update must not change.
type immutableField struct {
	name      string
	next, old any
}

func validateImmutableFields(path *field.Path, constants ...immutableField) field.ErrorList {
	var errs field.ErrorList
	for _, c := range constants {
		errs = append(errs, validation.ValidateImmutableField(c.next, c.old, path.Child(c.name))...)
	}
	return errs
}

func validateStatefulSetChange(next, old *appsv1.StatefulSetSpec) field.ErrorList {
	return validateImmutableFields(field.NewPath("spec"),
		immutableField{"selector", next.Selector, old.Selector},
		immutableField{"volumeClaimTemplates", next.VolumeClaimTemplates, old.VolumeClaimTemplates},
		immutableField{"serviceName", next.ServiceName, old.ServiceName},
		immutableField{"podManagementPolicy", next.PodManagementPolicy, old.PodManagementPolicy},
	)
}

// withClaimVolumes returns the template of a StatefulSet with a volume for each of its
// claims, which containers can mount.
func withClaimVolumes(s *appsv1.StatefulSetSpec) *corev1.PodTemplateSpec {
	if len(s.VolumeClaimTemplates) == 0 {
		return &s.Template
	}
	template := s.Template.DeepCopy()
	for _, claim := range s.VolumeClaimTemplates {
		replaced := func(v corev1.Volume) bool { return v.Name == claim.Name }
		template.Spec.Volumes = append(slices.DeleteFunc(template.Spec.Volumes, replaced), corev1.Volume{Name: claim.Name})
	}
	return template
}

// validateGeneratedJobSelector rejects a new job with a selector of the client's, unless it
// asks for that.
func validateGeneratedJobSelector(j *batchv1.Job) field.ErrorList {
	generated := map[string]string{batchv1.ControllerUidLabel: string(j.UID)}
	if *j.Spec.ManualSelector || maps.Equal(j.Spec.Selector.MatchLabels, generated) && len(j.Spec.Selector.MatchExpressions) == 0 {
		return nil
	}
	errs := field.ErrorList{field.Invalid(field.NewPath("spec", "selector"), j.Spec.Selector, "`selector` not auto-generated")}
	if selector, err := metav1.LabelSelectorAsSelector(j.Spec.Selector); err != nil || !selector.Matches(labels.Set(j.Spec.Template.Labels)) {
		errs = append(errs, field.Invalid(field.NewPath("spec", "template", "metadata", "labels"), j.Spec.Template.Labels, "`selector` does not match template `labels`"))
	}
	return errs
}

func validateJobChange(next, old *batchv1.Job) field.ErrorList {
	a, b := &next.Spec, &old.Spec
	path := field.NewPath("spec")
	var errs field.ErrorList
	if *a.CompletionMode != batchv1.IndexedCompletion {
		errs = validateImmutableFields(path, immutableField{"completions", a.Completions, b.Completions})
	} else if a.Completions != nil && !equality.Semantic.DeepEqual(a.Completions, b.Completions) && *a.Completions != *a.Parallelism {
		errs = append(errs, field.Invalid(path.Child("completions"), *a.Completions, "can only be modified in tandem with spec.parallelism"))
	}
	return append(errs, validateImmutableFields(path,
		immutableField{"selector", a.Selector, b.Selector},
		immutableField{"template", a.Template, withAllowedJobChanges(next, old)},
		immutableField{"completionMode", a.CompletionMode, b.CompletionMode},
		immutableField{"podFailurePolicy", a.PodFailurePolicy, b.PodFailurePolicy},
		immutableField{"backoffLimitPerIndex", a.BackoffLimitPerIndex, b.BackoffLimitPerIndex},
		immutableField{"managedBy", a.ManagedBy, b.ManagedBy},
		immutableField{"successPolicy", a.SuccessPolicy, b.SuccessPolicy},
	)...)
}

// withAllowedJobChanges returns the template of the old job with the changes that the API
// allows: a suspended job may get other nodes and resources.
func withAllowedJobChanges(next, old *batchv1.Job) corev1.PodTemplateSpec {
	template, wanted := *old.Spec.Template.DeepCopy(), &next.Spec.Template
	if !*old.Spec.Suspend {
		return template
	}
	template.Labels, template.Annotations = wanted.Labels, wanted.Annotations
	template.Spec.Affinity, template.Spec.NodeSelector = wanted.Spec.Affinity, wanted.Spec.NodeSelector
	template.Spec.Tolerations, template.Spec.SchedulingGates = wanted.Spec.Tolerations, wanted.Spec.SchedulingGates
	for i := range min(len(template.Spec.Containers), len(wanted.Spec.Containers)) {
		template.Spec.Containers[i].Resources = wanted.Spec.Containers[i].Resources
	}
	for i := range min(len(template.Spec.InitContainers), len(wanted.Spec.InitContainers)) {
		template.Spec.InitContainers[i].Resources = wanted.Spec.InitContainers[i].Resources
	}
	return template
}

func validateClaimChange(next, old *corev1.PersistentVolumeClaim) field.ErrorList {
	allowed := old.Spec.DeepCopy()
	setDefault(&allowed.VolumeName, next.Spec.VolumeName)
	if allowed.StorageClassName == nil {
		allowed.StorageClassName = next.Spec.StorageClassName
	}
	size, before, capacity := next.Spec.Resources.Requests.Storage(), old.Spec.Resources.Requests.Storage(), old.Status.Capacity.Storage()
	if old.Status.Phase == corev1.ClaimBound {
		allowed.VolumeAttributesClassName = next.Spec.VolumeAttributesClassName
		allowed.Resources.Requests = addMissingResources(corev1.ResourceList{corev1.ResourceStorage: *size}, allowed.Resources.Requests)
	}
	var errs field.ErrorList
	if !equality.Semantic.DeepEqual(next.Spec, *allowed) {
		errs = append(errs, field.Forbidden(field.NewPath("spec"), "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims"))
	}
	if size.Cmp(*before) < 0 && size.Cmp(*capacity) <= 0 {
		errs = append(errs, field.Forbidden(field.NewPath("spec", "resources", "requests", "storage"), "field can not be less than status.capacity"))
	}
	return errs
}

func validateVolumeChange(next, old *corev1.PersistentVolumeSpec) field.ErrorList {
	if equality.Semantic.DeepEqual(next.PersistentVolumeSource, old.PersistentVolumeSource) {
		return nil
	}
	return field.ErrorList{field.Forbidden(field.NewPath("spec", "persistentvolumesource"), "spec.persistentvolumesource is immutable after creation")}
}

func validateServiceChange(next, old *corev1.ServiceSpec) field.ErrorList {
	if next.Type == corev1.ServiceTypeExternalName || old.Type == corev1.ServiceTypeExternalName {
		return nil
	}
	var errs field.ErrorList
	for i, address := range old.ClusterIPs {
		if i < len(next.ClusterIPs) && next.ClusterIPs[i] != address {
			errs = append(errs, field.Invalid(field.NewPath("spec", "clusterIPs").Index(i), next.ClusterIPs, "may not change once set"))
		}
	}
	return errs
}
