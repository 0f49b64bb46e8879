package main

import (
	"context"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
)

// podLabel is the key of the label that the controller writes. The JSON tag in
// podView must be the same, but a tag cannot refer to a constant.
const podLabel = "example.com/instance-type"

// podView is a kube.View: the cache keeps this struct instead of the whole pod,
// and only a change of these fields triggers a reconcile. They include podLabel,
// so that the label is restored if somebody changes it.
type podView struct {
	kube.View[corev1.Pod]
	Metadata struct {
		UID    types.UID `json:"uid"`
		Labels struct {
			InstanceType string `json:"example.com/instance-type"`
		} `json:"labels"`
	} `json:"metadata"`
	Spec struct {
		NodeName string `json:"nodeName"`
	} `json:"spec"`
}

// nodeView has one label of a node. Because it has only metadata, the API
// server does not even send the spec and status of nodes.
type nodeView struct {
	kube.View[corev1.Node]
	Metadata struct {
		Labels struct {
			InstanceType string `json:"node.kubernetes.io/instance-type"`
		} `json:"labels"`
	} `json:"metadata"`
}

// labeler reads views from Hark's cache, and writes with client-go. It need not
// know how the pods are divided among the replicas (see main.go), because Hark
// calls it only for the pods of this replica.
type labeler struct{ api corev1client.PodsGetter }

func newLabeler(client *kube.Client) labeler {
	return labeler{api: corev1client.NewForConfigOrDie(client.Config())}
}

// reconcile copies the instance type of the pod's node to the pod. If the node
// has none, a label that the pod already has is set to "".
func (l labeler) reconcile(
	ctx context.Context, c *hark.Cache, k hark.Key, pod *podView,
) (hark.Result, error) {
	if pod == nil || pod.Spec.NodeName == "" { // deleted, or not scheduled yet
		return hark.Result{}, nil
	}

	node, err := hark.GetReadOnly[nodeView](ctx, c, hark.Key{Name: pod.Spec.NodeName})
	if apierrors.IsNotFound(err) {
		// No retry is needed, because Hark requeues the pod if the node appears.
		return hark.Result{}, nil
	}
	if err != nil {
		return hark.Result{}, err
	}

	want := node.Metadata.Labels.InstanceType
	if pod.Metadata.Labels.InstanceType == want {
		return hark.Result{}, nil
	}
	return hark.Result{}, l.setLabel(ctx, k, pod.Metadata.UID, want)
}

// setLabel sets podLabel with a patch, because an update needs the whole pod.
func (l labeler) setLabel(ctx context.Context, k hark.Key, uid types.UID, value string) error {
	// The UID makes the patch fail if the pod has been replaced by one of the
	// same name, which may run on another node.
	metadata := metav1.ObjectMeta{UID: uid, Labels: map[string]string{podLabel: value}}
	patch, err := json.Marshal(map[string]any{"metadata": metadata})
	if err != nil {
		return err
	}

	pods := l.api.Pods(k.Namespace)
	_, err = pods.Patch(ctx, k.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	if apierrors.IsNotFound(err) {
		return nil // the pod has been deleted meanwhile
	}
	return err
}
