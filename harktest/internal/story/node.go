package story

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
)

// This file simulates the nodes of the cluster. They are ready from the start,
// and their capacity and system information are only for display: the simulated
// scheduler ignores them.

// createNodes creates node-1, node-2 and so on, unless they exist, and records
// their names in s.nodes. Run calls it first.
func (s *Story) createNodes() error {
	for i := range cmp.Or(s.options.Nodes, 1) {
		node := s.newNode(fmt.Sprintf("node-%d", i+1), i)
		s.nodes = append(s.nodes, node.Name)
		err := s.cluster.Load(refTo(nodeResource, node), node)
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
	}
	return nil
}

// newNode returns a node that is ready. index is its position in s.nodes, which
// determines its address.
func (s *Story) newNode(name string, index int) *corev1.Node {
	capacity := corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("8"),
		corev1.ResourceMemory: resource.MustParse("32Gi"),
		corev1.ResourcePods:   resource.MustParse("110"),
	}

	return &corev1.Node{
		Name: name, Labels: map[string]string{
			corev1.LabelHostname:   name,
			corev1.LabelOSStable:   "linux",
			corev1.LabelArchStable: "amd64",
		},
		Status: corev1.NodeStatus{
			Capacity:    capacity,
			Allocatable: capacity,
			Conditions: []corev1.NodeCondition{{
				Type:               corev1.NodeReady,
				Status:             corev1.ConditionTrue,
				Reason:             "KubeletReady",
				Message:            "kubelet is posting ready status",
				LastTransitionTime: now(),
				LastHeartbeatTime:  now(),
			}},
			Addresses: []corev1.NodeAddress{
				{Type: corev1.NodeInternalIP, Address: s.hostIP(index)},
				{Type: corev1.NodeHostName, Address: name},
			},
			NodeInfo: corev1.NodeSystemInfo{
				KubeletVersion:          "v1.37.3", // does not follow the version of the server
				OperatingSystem:         "linux",
				Architecture:            "amd64",
				OSImage:                 "harktest",
				KernelVersion:           "6.12.0",
				ContainerRuntimeVersion: "harktest://1.0",
			},
		},
	}
}

// reconcileNode removes the not-ready taint from a node that is ready, as the
// node lifecycle controller of a real cluster does. It returns 0, because it
// never needs a requeue after a delay.
func (s *Story) reconcileNode(ref Ref) time.Duration {
	node := s.getObject[corev1.Node](ref)
	if node == nil || !isNodeReady(node) {
		return 0
	}

	if slices.ContainsFunc(node.Spec.Taints, isNotReadyTaint) {
		s.update(ref, "", func(node *corev1.Node) {
			node.Spec.Taints = slices.DeleteFunc(node.Spec.Taints, isNotReadyTaint)
		})
	}
	return 0
}

func isNodeReady(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

func isNotReadyTaint(taint corev1.Taint) bool {
	return taint.Key == corev1.TaintNodeNotReady && taint.Effect == corev1.TaintEffectNoSchedule
}

// hostIP returns the address of the node with the given index. The first node
// has 172.18.0.2, in a /16 network. With Options.IsUnroutable it has
// 203.0.113.2, in a /24 network that is reserved for documentation (RFC 5737).
// After the last address of the network, hostIP starts over.
func (s *Story) hostIP(index int) string {
	// No node gets the address of the network, of its gateway, or for broadcasts.
	const reserved = 3
	if s.options.IsUnroutable {
		return fmt.Sprintf("203.0.113.%d", index%(1<<8-reserved)+2)
	}
	host := index%(1<<16-reserved) + 2
	return fmt.Sprintf("172.18.%d.%d", host>>8, host&0xff)
}
