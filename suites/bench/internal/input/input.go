// Package input provides the objects that the benchmark caches. They are either
// generated, or read from a file that a user exported from a cluster.
package input

import (
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"slices"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
)

// The generated kinds. Apps are custom resources.
var (
	Pods        = kindOf(corev1.SchemeGroupVersion.WithKind("Pod"))
	Secrets     = kindOf(corev1.SchemeGroupVersion.WithKind("Secret"))
	ConfigMaps  = kindOf(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	Leases      = kindOf(coordinationv1.SchemeGroupVersion.WithKind("Lease"))
	Events      = kindOf(corev1.SchemeGroupVersion.WithKind("Event"))
	Nodes       = kindOf(corev1.SchemeGroupVersion.WithKind("Node"))
	Services    = kindOf(corev1.SchemeGroupVersion.WithKind("Service"))
	Deployments = kindOf(appsv1.SchemeGroupVersion.WithKind("Deployment"))
	Apps        = kindOf(schema.FromAPIVersionAndKind("bench.example.com/v1", "App"))
)

// kindOf describes a kind without asking a server. It guesses the name of the
// resource, and treats every kind as namespaced.
func kindOf(gvk schema.GroupVersionKind) kube.Kind {
	plural, singular := meta.UnsafeGuessKindToResource(gvk)
	return kube.Kind{
		GVK:        gvk,
		GVR:        plural,
		Singular:   singular.Resource,
		Namespaced: true,
		Watchable:  true,
		Protobuf:   scheme.Scheme.Recognizes(gvk), // only built-in kinds
	}
}

// Set describes a collection of objects of one kind. It holds no objects, so it
// can be passed to another process, which gets the same objects from it.
type Set struct {
	Kind  kube.Kind
	Count int    // the number of objects
	File  string // the JSON list that holds them; "" means that they are generated

	// The remaining fields apply only to generated objects.

	// Nodes is the number of nodes to which the pods are assigned in turn. If
	// it is 0, each pod runs on a random one of 500 nodes. It must be 0 for
	// other kinds.
	Nodes int
	// Namespaces is the number of namespaces to which the objects are assigned
	// in turn. If it is 0, the objects are in the namespaces of the teams that
	// cluster.go generates.
	Namespaces int
	// ExtraBytes is the size of an additional value in each Secret, or of the
	// only value in each ConfigMap. Other kinds ignore it.
	ExtraBytes int
	// Texts is the number of different values, which are assigned to the ConfigMaps
	// in turn. If it is 0, each has its own. It must be 0 for other kinds.
	Texts int
}

// Objects returns the objects of the set. Each iteration yields equal objects
// in the same order. It fails only if s.File cannot be read or parsed.
func (s Set) Objects() (iter.Seq[client.Object], error) {
	if s.File == "" {
		return s.generate, nil
	}

	objects, err := readFile(s.File)
	if err != nil {
		return nil, err
	}
	isOtherKind := func(o client.Object) bool {
		return o.GetObjectKind().GroupVersionKind() != s.Kind.GVK
	}
	return slices.Values(slices.DeleteFunc(objects, isOtherKind)), nil
}

// ReadSets returns a Set for each kind in the output of "kubectl get -o json",
// and whether any object has managedFields.
func ReadSets(file string) (sets []Set, hasManagedFields bool, err error) {
	objects, err := readFile(file)
	if err != nil {
		return nil, false, err
	}

	for _, o := range objects {
		kind := kindOf(o.GetObjectKind().GroupVersionKind())
		at := slices.IndexFunc(sets, func(s Set) bool { return s.Kind == kind })
		if at < 0 {
			at = len(sets)
			sets = append(sets, Set{Kind: kind, File: file})
		}
		sets[at].Count++
		hasManagedFields = hasManagedFields || len(o.GetManagedFields()) > 0
	}
	return sets, hasManagedFields, nil
}

// readFile returns the items of a JSON list, each in the type that New chooses.
func readFile(file string) (objects []client.Object, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	// Windows PowerShell saves the output of kubectl as UTF-16 with a byte order mark.
	text, _, err = transform.Bytes(unicode.BOMOverride(unicode.UTF8.NewDecoder()), text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}

	// The decoder's error is dropped, because it would repeat the whole file.
	var list unstructured.UnstructuredList
	if list.UnmarshalJSON(text) != nil || len(list.Items) == 0 {
		return nil, fmt.Errorf("%s is no JSON list with objects; "+
			"make one with: kubectl get pods -A -o json --show-managed-fields", file)
	}

	seen := map[string]bool{}
	for i, item := range list.Items {
		id := fmt.Sprint(item.GroupVersionKind(), " ", client.ObjectKeyFromObject(&item))
		isIncomplete := item.GetName() == "" || item.GetKind() == ""
		if isIncomplete || seen[id] {
			return nil, fmt.Errorf("%s: item %d (%s) is repeated, or lacks a name or kind", file, i, id)
		}
		seen[id] = true

		o := New(kindOf(item.GroupVersionKind()))
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(item.Object, o); err != nil {
			return nil, fmt.Errorf("%s: %s: %w", file, id, err)
		}
		objects = append(objects, o)
	}
	return objects, nil
}

// New returns an empty object: of client-go's type for a built-in kind, and
// otherwise unstructured.
func New(kind kube.Kind) client.Object {
	var o client.Object = &unstructured.Unstructured{}
	if kind.Protobuf {
		o = must.Get(scheme.Scheme.New(kind.GVK)).(client.Object)
	}
	o.GetObjectKind().SetGroupVersionKind(kind.GVK)
	return o
}

// Encode returns an object in protobuf, or in JSON if it is unstructured.
func Encode(o client.Object) []byte {
	if message, ok := o.(interface{ Marshal() ([]byte, error) }); ok {
		return must.Get(message.Marshal())
	}
	return must.Get(json.Marshal(o))
}

// Decode undoes Encode, and panics for any other input.
func Decode(kind kube.Kind, encoded []byte) client.Object {
	o := New(kind)
	if message, ok := o.(interface{ Unmarshal([]byte) error }); ok {
		utilruntime.Must(message.Unmarshal(encoded))
	} else {
		utilruntime.Must(json.Unmarshal(encoded, o))
	}
	return o
}

// Scatter returns the positions of count different objects among total, in a
// random order that seed determines. It ends with the last object, so that a
// program that has seen the change of that one has seen them all.
func Scatter(count, total, seed int) []int {
	last := total - 1
	return append(newRandom("scatter", seed).Perm(last)[:count-1], last)
}

// Change changes a generated object in place, as a kubelet or an operator would. It
// does not support Secrets, ConfigMaps, Services and Deployments. seed determines the new values.
func Change(o client.Object, seed int) {
	r := newRandom("change", seed)
	switch o := o.(type) {
	case *unstructured.Unstructured:
		o.Object["status"] = r.appStatus(o.GetGeneration())
	case *coordinationv1.Lease:
		o.Spec.RenewTime = new(metav1.MicroTime(r.time()))
	case *corev1.Event:
		o.Count++
		o.LastTimestamp = r.time()
	case *corev1.Node:
		now := r.time()
		for i := range o.Status.Conditions {
			o.Status.Conditions[i].LastHeartbeatTime = now
		}
	default:
		r.changePod(o.(*corev1.Pod))
	}
}

// changePod makes the first container of a pod fail if it is ready, and restart
// if it is not. It updates the pod's conditions and managedFields to match.
func (r random) changePod(pod *corev1.Pod) {
	now := r.time()

	ready := corev1.ConditionFalse
	container := &pod.Status.ContainerStatuses[0]
	container.Ready = !container.Ready
	if container.Ready {
		ready = corev1.ConditionTrue
		r.recordRestart(container, now)
	}

	for i := range pod.Status.Conditions {
		c := &pod.Status.Conditions[i]
		if c.Type == corev1.PodReady || c.Type == corev1.ContainersReady {
			c.Status = ready
			c.LastTransitionTime = now
		}
	}

	isOfStatus := func(e metav1.ManagedFieldsEntry) bool { return e.Subresource == "status" }
	if at := slices.IndexFunc(pod.ManagedFields, isOfStatus); at >= 0 {
		pod.ManagedFields[at].Time = &now
	}
}

// recordRestart updates the status of a container that failed and runs again.
func (r random) recordRestart(c *corev1.ContainerStatus, now metav1.Time) {
	c.RestartCount++
	c.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
		ExitCode:    1,
		Reason:      "Error",
		ContainerID: c.ContainerID,
		StartedAt:   r.time(),
		FinishedAt:  now,
	}
	c.ContainerID = "containerd://" + r.hex(64)
	c.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: now}}
}
