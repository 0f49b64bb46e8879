package tour

import (
	"context"
	"math/rand/v2"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/support/podgen"
)

// This file generates the pods with which playMemory compares the caches of
// client-go and Hark. A workload is a group of pods from one template, like
// those of a Deployment. Hark stores similar pods as differences, so the
// comparison is fair only if there are many small workloads that have little in
// common.

// maxReplicas is the size of the largest workloads.
const maxReplicas = 6

// replicaCounts holds the sizes of the workloads, which are used in turn.
var replicaCounts = []int{1, 2, 1, 3, 1, 2, 1, 1, 2, maxReplicas}

// preloadWorkloads stores the given number of running pods in server, and
// returns how many workloads they belong to. The pods are the same in every
// run. If ctx ends, it stops early and returns the cause.
func preloadWorkloads(ctx context.Context, server *harktest.Server, pods int) (int, error) {
	workloads := 0
	for pods > 0 && ctx.Err() == nil {
		replicas := min(pods, replicaCounts[workloads%len(replicaCounts)])
		for replica := range replicas {
			if err := server.Preload(newWorkloadPod(workloads, replica)); err != nil {
				return 0, err
			}
		}
		pods -= replicas
		workloads++
	}
	return workloads, context.Cause(ctx)
}

// newWorkloadPod returns one pod of a workload. The pods of package podgen all
// stem from one template, so each workload gets its own containers, volumes and
// annotations here.
func newWorkloadPod(workload, replica int) *corev1.Pod {
	// podgen makes siblings of maxReplicas consecutive numbers. The seed depends
	// only on the workload, so that its pods all get the same random values.
	pod := podgen.Pod(workload*maxReplicas+replica, podgen.Options{Siblings: maxReplicas})
	random := rand.New(rand.NewPCG(0, uint64(workload)))

	// One workload in four keeps the sidecar container that podgen gives it.
	if hasSidecar := random.IntN(4) == 0; !hasSidecar {
		pod.Spec.Containers = pod.Spec.Containers[:1]
		pod.Status.ContainerStatuses = pod.Status.ContainerStatuses[:1]
	}
	for i := range pod.Spec.Containers {
		varyContainer(random, &pod.Spec.Containers[i])
	}

	first := &pod.Spec.Containers[0]
	for range random.IntN(4) {
		volume := corev1.Volume{
			Name:   randomText(random, 20),
			Secret: &corev1.SecretVolumeSource{SecretName: randomText(random, 40)},
		}
		mount := corev1.VolumeMount{Name: volume.Name, MountPath: "/" + randomText(random, 40)}
		pod.Spec.Volumes = append(pod.Spec.Volumes, volume)
		first.VolumeMounts = append(first.VolumeMounts, mount)
	}

	clear(pod.Annotations)
	for range random.IntN(8) {
		pod.Annotations[randomText(random, 40)] = randomText(random, 400)
	}
	return pod
}

// varyContainer replaces the environment and the arguments of a container.
func varyContainer(random *rand.Rand, c *corev1.Container) {
	c.Env = make([]corev1.EnvVar, random.IntN(30))
	for i := range c.Env {
		c.Env[i] = corev1.EnvVar{Name: randomText(random, 30), Value: randomText(random, 80)}
	}

	c.Args = make([]string, random.IntN(10))
	for i := range c.Args {
		c.Args[i] = "--" + randomText(random, 60)
	}
}

// randomText returns between 5 and maxLength random letters. Such texts have
// less in common than real names and values do, so they do not favour Hark.
func randomText(random *rand.Rand, maxLength int) string {
	const minLength = 5
	letters := make([]byte, minLength+random.IntN(maxLength-minLength+1))
	for i := range letters {
		letters[i] = byte('a' + random.IntN(26))
	}
	return string(letters)
}
