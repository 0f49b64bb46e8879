package service

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

func defaultService(s *corev1.Service) {
	setDefault(&s.Spec.SessionAffinity, corev1.ServiceAffinityNone)
	if s.Spec.SessionAffinity == corev1.ServiceAffinityNone {
		s.Spec.SessionAffinityConfig = nil
	} else {
		setDefaultPointer(&s.Spec.SessionAffinityConfig, corev1.SessionAffinityConfig{})
		setDefaultPointer(&s.Spec.SessionAffinityConfig.ClientIP, corev1.ClientIPConfig{})
		setDefaultPointer(&s.Spec.SessionAffinityConfig.ClientIP.TimeoutSeconds, corev1.DefaultClientIPServiceAffinitySeconds)
	}
	setDefault(&s.Spec.Type, corev1.ServiceTypeClusterIP)
	for i := range s.Spec.Ports {
		port := &s.Spec.Ports[i]
		setDefault(&port.Protocol, corev1.ProtocolTCP)
		if port.TargetPort == (intstr.IntOrString{}) {
			port.TargetPort = intstr.FromInt32(port.Port)
		}
	}
	if s.Spec.Type != corev1.ServiceTypeExternalName {
		setDefaultPointer(&s.Spec.InternalTrafficPolicy, corev1.ServiceInternalTrafficPolicyCluster)
	}
	if isExternal(s) {
		setDefault(&s.Spec.ExternalTrafficPolicy, corev1.ServiceExternalTrafficPolicyCluster)
	}
	if s.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return
	}
	setDefaultPointer(&s.Spec.AllocateLoadBalancerNodePorts, true)
	for i := range s.Status.LoadBalancer.Ingress {
		if ingress := &s.Status.LoadBalancer.Ingress[i]; ingress.IP != "" {
			setDefaultPointer(&ingress.IPMode, corev1.LoadBalancerIPModeVIP)
		}
	}
}

// isExternal reports whether a service can be reached from outside the cluster.
func isExternal(s *corev1.Service) bool {
	return hasNodePorts(s) || s.Spec.Type == corev1.ServiceTypeClusterIP && len(s.Spec.ExternalIPs) > 0
}

func hasNodePorts(s *corev1.Service) bool {
	return s.Spec.Type == corev1.ServiceTypeNodePort || s.Spec.Type == corev1.ServiceTypeLoadBalancer
}

// updateServiceAllocations keeps the addresses and ports of a service that the client does
// not send, and assigns those that a new type needs.
func (s *Service) updateServiceAllocations(next, old *corev1.Service) error {
	if old.Spec.Type == corev1.ServiceTypeExternalName || next.Spec.Type == corev1.ServiceTypeExternalName {
		if next.Spec.Type == old.Spec.Type {
			return nil
		}
		if next.Spec.Type == corev1.ServiceTypeExternalName {
			next.Spec.ClusterIP, next.Spec.ClusterIPs, next.Spec.IPFamilies, next.Spec.IPFamilyPolicy = "", nil, nil, nil
			next.Spec.InternalTrafficPolicy = nil
		}
	} else {
		setDefault(&next.Spec.ClusterIP, old.Spec.ClusterIP)
		if len(next.Spec.ClusterIPs) == 0 {
			next.Spec.ClusterIPs = old.Spec.ClusterIPs
		}
		if next.Spec.ClusterIP != old.Spec.ClusterIP && slices.Equal(next.Spec.ClusterIPs, old.Spec.ClusterIPs) {
			next.Spec.ClusterIPs = []string{next.Spec.ClusterIP}
		}
		if len(next.Spec.IPFamilies) == 0 {
			next.Spec.IPFamilies = old.Spec.IPFamilies
		}
		if next.Spec.IPFamilyPolicy == nil {
			next.Spec.IPFamilyPolicy = old.Spec.IPFamilyPolicy
		}
	}
	if old.Spec.Type == corev1.ServiceTypeExternalName {
		if err := s.assignClusterIP(next); err != nil {
			return err
		}
	}
	dropOldServiceTypeFields(next, old)
	keepNodePorts(next, old)
	return s.assignNodePorts(next, old)
}

// dropOldServiceTypeFields removes the fields that only the old type of a service needs.
func dropOldServiceTypeFields(next, old *corev1.Service) {
	if old.Spec.Type == corev1.ServiceTypeLoadBalancer && next.Spec.Type != old.Spec.Type {
		next.Spec.AllocateLoadBalancerNodePorts, next.Spec.HealthCheckNodePort, next.Spec.LoadBalancerClass = nil, 0, nil
		next.Status.LoadBalancer = corev1.LoadBalancerStatus{}
	}
	if isExternal(old) && !isExternal(next) {
		next.Spec.ExternalTrafficPolicy = ""
	}
	same := func(a, b corev1.ServicePort) bool { return a.NodePort == b.NodePort }
	if hasNodePorts(old) && !hasNodePorts(next) && slices.EqualFunc(next.Spec.Ports, old.Spec.Ports, same) {
		for i := range next.Spec.Ports {
			next.Spec.Ports[i].NodePort = 0
		}
	}
}

// keepNodePorts restores the node ports that the client does not send. Ports
// are the same if they have the same name.
func keepNodePorts(next, old *corev1.Service) {
	if !hasNodePorts(next) {
		return
	}
	for _, before := range old.Spec.Ports {
		if slices.ContainsFunc(next.Spec.Ports, func(p corev1.ServicePort) bool { return p.NodePort == before.NodePort }) {
			continue
		}
		for i := range next.Spec.Ports {
			if port := &next.Spec.Ports[i]; port.Name == before.Name {
				setDefault(&port.NodePort, before.NodePort)
			}
		}
	}
}

// Node ports that the server chooses begin above those that clients are advised to
// choose.
const (
	minNodePort, maxNodePort = 30_000, 32_767
	firstNodePort            = minNodePort + 86
)

// assignNodePorts gives a service its node ports, or checks those that it requests.
// old is nil for a new service.
func (s *Service) assignNodePorts(svc, old *corev1.Service) error {
	if !hasNodePorts(svc) {
		return nil
	}
	used := s.usedNodePorts(svc)
	choose := svc.Spec.Type == corev1.ServiceTypeNodePort || *svc.Spec.AllocateLoadBalancerNodePorts
	for i := range svc.Spec.Ports {
		port := &svc.Spec.Ports[i]
		path := field.NewPath("spec", "ports").Index(i).Child("nodePort")
		switch {
		case port.NodePort == 0 && choose:
			if port.NodePort = s.nextNodePort(used); port.NodePort == 0 {
				return apierrors.NewInternalError(errors.New("failed to allocate a nodePort: range is full"))
			}
		case port.NodePort == 0:
		case port.NodePort < minNodePort || port.NodePort > maxNodePort:
			return invalidNodePort(svc, path, port.NodePort, fmt.Sprintf("provided port is not in the valid range. The range of valid ports is %d-%d", minNodePort, maxNodePort))
		case used[port.NodePort]:
			return invalidNodePort(svc, path, port.NodePort, "provided port is already allocated")
		}
	}
	if svc.Spec.Type == corev1.ServiceTypeLoadBalancer && svc.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal {
		if old != nil {
			setDefault(&svc.Spec.HealthCheckNodePort, old.Spec.HealthCheckNodePort)
		}
		if svc.Spec.HealthCheckNodePort == 0 {
			svc.Spec.HealthCheckNodePort = s.nextNodePort(used)
		}
	}
	return nil
}

func invalidNodePort(svc *corev1.Service, path *field.Path, port int32, why string) error {
	return apierrors.NewInvalid(schema.GroupKind{Kind: "Service"}, svc.Name, field.ErrorList{field.Invalid(path, port, why)})
}

// usedNodePorts returns the node ports of all services but one.
func (s *Service) usedNodePorts(except *corev1.Service) map[int32]bool {
	used := map[int32]bool{}
	for svc := range storedObjects[*corev1.Service](s, "services") {
		if svc.Name == except.Name && svc.Namespace == except.Namespace {
			continue
		}
		used[svc.Spec.HealthCheckNodePort] = true
		for _, port := range svc.Spec.Ports {
			used[port.NodePort] = true
		}
	}
	return used
}

// nextNodePort returns a free node port, or 0. Services that are created at the same
// time get different ones.
func (s *Service) nextNodePort(used map[int32]bool) int32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range maxNodePort - firstNodePort + 1 {
		if s.nodePort++; s.nodePort < firstNodePort || s.nodePort > maxNodePort {
			s.nodePort = firstNodePort
		}
		if !used[s.nodePort] {
			return s.nodePort
		}
	}
	return 0
}

// addresses is the range of cluster IPs.
var addresses = netip.MustParsePrefix("10.0.0.0/16")

// assignClusterIP gives a service a cluster IP, or checks the one that it requests.
func (s *Service) assignClusterIP(svc *corev1.Service) error {
	if svc.Spec.Type == corev1.ServiceTypeExternalName {
		return nil
	}
	switch wanted, err := netip.ParseAddr(svc.Spec.ClusterIP); {
	case svc.Spec.ClusterIP == "":
		svc.Spec.ClusterIP = s.nextClusterIP()
	case err != nil || !wanted.Is4(): // "None", IPv6 or invalid: it is stored as it is
	case !addresses.Contains(wanted):
		return clusterIPError(svc, fmt.Sprintf("the provided IP (%s) is not in the valid range. The range of valid IPs is %s", wanted, addresses))
	case s.clusterIPInUse(svc.Spec.ClusterIP):
		return clusterIPError(svc, "provided IP is already allocated")
	}
	if len(svc.Spec.ClusterIPs) == 0 {
		svc.Spec.ClusterIPs = []string{svc.Spec.ClusterIP}
	}
	if len(svc.Spec.IPFamilies) == 0 {
		svc.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol}
		if svc.Spec.ClusterIP == corev1.ClusterIPNone && len(svc.Spec.Selector) == 0 && svc.Spec.IPFamilyPolicy == nil {
			// A headless service without a selector can have endpoints of any IP family.
			svc.Spec.IPFamilies = append(svc.Spec.IPFamilies, corev1.IPv6Protocol)
			svc.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyRequireDualStack)
		}
	}
	setDefaultPointer(&svc.Spec.IPFamilyPolicy, corev1.IPFamilyPolicySingleStack)
	return nil
}

// reserveClusterIP reserves a cluster IP until releaseClusterIP is called. It returns false if
// another service that is being created has reserved it.
func (s *Service) reserveClusterIP(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	free := !s.reserved[address]
	s.reserved[address] = true
	return free
}

func (s *Service) releaseClusterIP(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.reserved, address)
}

func clusterIPError(svc *corev1.Service, why string) error {
	path, address := field.NewPath("spec", "clusterIPs"), svc.Spec.ClusterIP
	errs := field.ErrorList{field.Invalid(path, []string{address}, "failed to allocate IP "+address+": "+why)}
	return apierrors.NewInvalid(schema.GroupKind{Kind: "Service"}, svc.Name, errs)
}

// nextClusterIP returns a free address.
func (s *Service) nextClusterIP() string {
	for {
		s.mu.Lock()
		s.address = max(s.address+1, 1)
		address := fmt.Sprintf("10.0.%d.%d", s.address>>8, s.address&0xff)
		reserved := s.reserved[address]
		s.mu.Unlock()
		if !reserved && !s.clusterIPInUse(address) {
			return address
		}
	}
}

// clusterIPInUse reports whether a service uses an address.
func (s *Service) clusterIPInUse(address string) bool {
	for svc := range storedObjects[*corev1.Service](s, "services") {
		if svc.Spec.ClusterIP == address {
			return true
		}
	}
	return false
}
