// Package podgen makes realistic pods for tests, benchmarks and the demo, by
// varying the first pod in pods.ndjson.
//
// The pods of one ReplicaSet differ in name, UID, version, node, addresses,
// container IDs, times and the name of their token's volume. Those of different
// ReplicaSets differ in namespace, labels, environment, images and owner too.
package podgen

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

//go:embed pods.ndjson
var samples []byte

// sample returns the first of the samples, decoded once.
var sample = sync.OnceValue(func() *corev1.Pod {
	pod := new(corev1.Pod)
	if err := json.NewDecoder(bytes.NewReader(samples)).Decode(pod); err != nil {
		panic(err) // the samples are part of the program
	}
	return pod
})

// Options configures Pod. The zero value works.
type Options struct {
	// Siblings is the number of pods in a ReplicaSet; 0 means 50.
	Siblings int
	// Generation counts the updates of the pod, and is not its
	// metadata.generation. Another Generation has the same name and UID, and
	// another resourceVersion and status.
	Generation int
}

// Pod returns pod number i. It returns equal pods for equal arguments.
func Pod(i int, o Options) *corev1.Pod {
	if o.Siblings == 0 {
		o.Siblings = 50
	}
	replicaSet := i / o.Siblings

	pod := sample().DeepCopy()
	b := &podBuilder{
		replicaSetRand: seededRand(replicaSetSeed, replicaSet),
		podRand:        seededRand(podSeed, i),
	}

	// Later steps use what earlier ones have set. The steps also draw from the
	// same random sequences, so another order would yield other pods.
	b.setReplicaSetFields(pod, replicaSet)
	b.setIdentity(pod, i, nameSuffix(replicaSet, i%o.Siblings), o.Generation)
	b.setSpec(pod, i)
	b.setStatus(pod, seededRand(generationSeed, i*generationsPerPod+o.Generation))
	return pod
}

// Each ReplicaSet, pod and generation has its own sequence of random numbers,
// so a pod can be built without building the ones before it.
const (
	replicaSetSeed = iota + 1
	podSeed
	generationSeed

	// Generations beyond this number reuse the seeds of the following pods.
	generationsPerPod = 1009
)

func seededRand(seed, n int) *rand.Rand { return rand.New(rand.NewPCG(uint64(seed), uint64(n))) }

// nameSuffix returns 20 bits that look random. They differ among the pods of a
// ReplicaSet, because multiplying by an odd number is a permutation modulo
// 2^20.
func nameSuffix(replicaSet, sibling int) int {
	return (replicaSet*0x2545f + sibling*0x9e375) & 0xfffff
}

// podBuilder turns a copy of the sample into one particular pod. It relies on
// the sample's layout: the main container is followed by a sidecar, the first
// volume is a ConfigMap, and the last one holds the token.
type podBuilder struct {
	replicaSetRand *rand.Rand // yields the same numbers for all pods of the ReplicaSet
	podRand        *rand.Rand // yields the same numbers for all generations of the pod

	// Values that earlier steps leave for later ones.
	service string    // from setReplicaSetFields
	created time.Time // from setIdentity
}

func randomHex(r *rand.Rand, n int) string {
	var b strings.Builder
	for b.Len() < n {
		fmt.Fprintf(&b, "%016x", r.Uint64())
	}
	return b.String()[:n]
}

func randomUID(r *rand.Rand) string {
	h := randomHex(r, 32)
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// setReplicaSetFields sets the fields that the pods of a ReplicaSet have in
// common.
func (b *podBuilder) setReplicaSetFields(pod *corev1.Pod, replicaSet int) {
	// The moduli are arbitrary. They make ReplicaSets share namespaces and
	// versions, as they do in a real cluster.
	b.service = fmt.Sprintf("service-%d", replicaSet)
	team := fmt.Sprintf("team-%d", replicaSet%97)
	hash := randomHex(b.replicaSetRand, 10)
	version := fmt.Sprintf("v1.%d.%d", replicaSet%7, replicaSet%11)

	pod.Namespace = team
	pod.GenerateName = b.service + "-" + hash + "-"
	maps.Copy(pod.Labels, map[string]string{
		"app":                        b.service,
		"app.kubernetes.io/instance": b.service + "-prod",
		"app.kubernetes.io/name":     b.service,
		"app.kubernetes.io/version":  version,
		"pod-template-hash":          hash,
		"team":                       team,
	})
	pod.Annotations["checksum/config"] = randomHex(b.replicaSetRand, 32)
	pod.Annotations["kubectl.kubernetes.io/default-container"] = b.service

	owner := &pod.OwnerReferences[0]
	owner.Name = b.service + "-" + hash
	owner.UID = types.UID(randomUID(b.replicaSetRand))

	b.setContainer(pod, "registry.example.com/"+team+"/"+b.service+":"+version)
}

// setContainer sets the main container and its status, and the other parts of
// the spec that name the service.
func (b *podBuilder) setContainer(pod *corev1.Pod, image string) {
	c := &pod.Spec.Containers[0]
	c.Name = b.service
	c.Image = image
	for i := range c.Env {
		e := &c.Env[i]
		switch {
		case strings.HasPrefix(e.Name, "SETTING_"):
			e.Name = fmt.Sprintf("SETTING_%d_%s", i, randomHex(b.replicaSetRand, 2))
			e.Value = "value-" + randomHex(b.replicaSetRand, 16) + "-of-" + b.service
		case e.ValueFrom != nil && e.ValueFrom.SecretKeyRef != nil:
			e.ValueFrom.SecretKeyRef.Name = b.service + "-db"
		}
	}

	for i := range pod.Spec.Containers[1].Env {
		if e := &pod.Spec.Containers[1].Env[i]; e.Name == "ISTIO_META_WORKLOAD_NAME" {
			e.Value = b.service
		}
	}
	pod.Spec.ServiceAccountName = b.service
	pod.Spec.DeprecatedServiceAccount = b.service
	pod.Spec.Volumes[0].ConfigMap.Name = b.service + "-config"

	status := &pod.Status.ContainerStatuses[0]
	status.Name = b.service
	status.Image = image
	repository := image[:strings.LastIndexByte(image, ':')]
	status.ImageID = repository + "@sha256:" + randomHex(b.replicaSetRand, 64)
}

// setIdentity sets the name, UID, resourceVersion and time of creation.
func (b *podBuilder) setIdentity(pod *corev1.Pod, i, suffix, generation int) {
	pod.Name = fmt.Sprintf("%s%05x", pod.GenerateName, suffix)
	pod.UID = types.UID(randomUID(b.podRand))

	// The versions of one generation lie above those of the one before, for up to
	// ten million pods.
	pod.ResourceVersion = fmt.Sprint(100_000 + i + generation*10_000_000)

	b.created = time.Date(2026, 5, 28, 20, 26, 47, 0, time.UTC).Add(time.Duration(i) * time.Second)
	pod.CreationTimestamp = metav1.NewTime(b.created)
}

// setSpec renames the token's volume, and assigns the pod to a node.
func (b *podBuilder) setSpec(pod *corev1.Pod, i int) {
	token := "kube-api-access-" + randomHex(b.podRand, 5)
	old := pod.Spec.Volumes[len(pod.Spec.Volumes)-1].Name
	pod.Spec.Volumes[len(pod.Spec.Volumes)-1].Name = token
	for c := range pod.Spec.Containers {
		for v := range pod.Spec.Containers[c].VolumeMounts {
			if mount := &pod.Spec.Containers[c].VolumeMounts[v]; mount.Name == old {
				mount.Name = token
			}
		}
	}

	const nodes, nodesPerSubnet = 5003, 250
	node := i % nodes
	subnet := node / nodesPerSubnet
	host := node % nodesPerSubnet
	pod.Spec.NodeName = fmt.Sprintf("ip-10-0-%d-%d.ec2.internal", subnet, host)
	pod.Status.HostIP = fmt.Sprintf("10.0.%d.%d", subnet, host)
}

// setStatus sets the times, addresses and container IDs.
func (b *podBuilder) setStatus(pod *corev1.Pod, generationRand *rand.Rand) {
	at := func(seconds int) metav1.Time {
		return metav1.NewTime(b.created.Add(time.Duration(seconds) * time.Second))
	}

	// The numbers are seconds after the creation, in the order of the sample's
	// conditions. The statuses of two generations differ only in when the third
	// and fourth conditions, Ready and ContainersReady, last changed.
	changed := 10 + generationRand.IntN(1_000_000)
	for c, seconds := range []int{2, 1, changed, changed, 0} {
		pod.Status.Conditions[c].LastTransitionTime = at(seconds)
	}
	start := at(0)
	pod.Status.StartTime = &start

	pod.Status.HostIPs = []corev1.HostIP{{IP: pod.Status.HostIP}}
	pod.Status.PodIP = fmt.Sprintf("10.%d.%d.%d",
		32+b.podRand.IntN(96), b.podRand.IntN(256), 1+b.podRand.IntN(254))
	pod.Status.PodIPs = []corev1.PodIP{{IP: pod.Status.PodIP}}

	for c := range pod.Status.ContainerStatuses {
		status := &pod.Status.ContainerStatuses[c]
		status.ContainerID = "containerd://" + randomHex(b.podRand, 64)
		status.State.Running.StartedAt = at(3)
	}
}

// List returns the body of a list of pods, in protobuf or JSON.
func List(protobuf bool, pods ...*corev1.Pod) ([]byte, error) {
	list := corev1.PodList{APIVersion: "v1", Kind: "PodList"}
	list.ResourceVersion = "1"
	for _, pod := range pods {
		list.Items = append(list.Items, *pod)
	}
	if !protobuf {
		return json.Marshal(list)
	}

	// In protobuf, a magic number and an envelope with the kind surround the list.
	raw, err := list.Marshal()
	if err != nil {
		return nil, err
	}
	unknown := runtime.Unknown{
		APIVersion: list.APIVersion, Kind: list.Kind,
		Raw: raw,
	}
	body, err := unknown.Marshal()
	return append([]byte("k8s\x00"), body...), err
}
