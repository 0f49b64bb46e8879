package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// startControllersAndNodes starts the controllers, creates count nodes and
// waits until they accept pods. That takes two steps: kwok, which simulates the
// kubelets, marks a node as ready, and the controller manager then removes the
// not-ready taint that a new node gets.
func (c *Cluster) startControllersAndNodes(ctx context.Context, bin string, count int) error {
	if err := c.startControllers(bin); err != nil {
		return err
	}

	nodes := c.client.CoreV1().Nodes()
	for i := range count {
		if _, err := nodes.Create(ctx, newNode(i), metav1.CreateOptions{}); err != nil {
			return fmt.Errorf("node: %w", err)
		}
	}
	return poll(ctx, c.checkNodes)
}

// startControllers starts the controller manager, the scheduler and kwok from
// the directory bin. They run until Close.
func (c *Cluster) startControllers(bin string) error {
	// Each program runs only once, so it needs no leader election.
	// --secure-port=0 turns off its HTTPS server, whose fixed port would keep
	// two clusters from running on one machine.
	argsByProgram := map[string][]string{
		managerBinary.name: {
			"--leader-elect=false", "--secure-port=0",
			"--kube-api-qps=500", "--kube-api-burst=500",
		},
		schedulerBinary.name: {"--leader-elect=false", "--secure-port=0"},
		kwokBinary.name: {
			"--manage-all-nodes=true", "--node-lease-duration-seconds=40",
			"--config=" + filepath.Join(bin, stagesFile),
		},
	}

	for name, args := range argsByProgram {
		args = append(args, "--kubeconfig="+c.KubeconfigPath())
		cmd := exec.Command(filepath.Join(bin, name), args...)
		// The programs get an environment of their own, so that neither the
		// user's variables nor the files in the user's home directory configure
		// them.
		cmd.Env = []string{"HOME=" + c.dir}
		cmd.Stderr = c.log
		if err := cmd.Start(); err != nil {
			return err
		}
		c.controllers = append(c.controllers, cmd)
	}
	return nil
}

// checkNodes returns an error unless all nodes accept pods.
func (c *Cluster) checkNodes(ctx context.Context) error {
	nodes, err := c.client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for i := range nodes.Items {
		if err := checkNodeSchedulable(&nodes.Items[i]); err != nil {
			return err
		}
	}
	return nil
}

// newNode returns the i-th node in the form that kwok expects.
func newNode(i int) *corev1.Node {
	name := fmt.Sprintf("node-%d", i)
	capacity := corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("32"),
		corev1.ResourceMemory: resource.MustParse("256Gi"),
		corev1.ResourcePods:   resource.MustParse("110"),
	}
	return &corev1.Node{
		Name:        name,
		Annotations: map[string]string{"kwok.x-k8s.io/node": "fake"},
		Labels: map[string]string{
			corev1.LabelHostname:   name,
			corev1.LabelOSStable:   "linux",
			corev1.LabelArchStable: "amd64",
		},
		Status: corev1.NodeStatus{Allocatable: capacity, Capacity: capacity},
	}
}

// checkNodeSchedulable returns an error unless the node is ready and has no
// taints.
func checkNodeSchedulable(node *corev1.Node) error {
	if len(node.Spec.Taints) > 0 {
		return fmt.Errorf("node %s has the taint %s", node.Name, node.Spec.Taints[0].Key)
	}
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady && condition.Status == corev1.ConditionTrue {
			return nil
		}
	}
	return fmt.Errorf("node %s is not ready", node.Name)
}
