// Package pods tests what only a cluster with a kubelet can show. It needs
// kubectl, and an image with hark and a shell, such as examples/Dockerfile:
//
//	go test ./suites/real/pods -args -kubeconfig /path/to/kubeconfig -image IMAGE
//
// It ignores $KUBECONFIG, so that it never runs on a cluster by accident. Each
// test works in a new namespace, and deletes it afterwards.
package pods

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestLesson_showsTheLifeOfAPod(t *testing.T) {
	n := newNamespace(t)
	output := n.start(n.build("lessons/03_watch"), "-n", n.name)
	n.await("Ctrl", output)

	n.kubectl("run", "tmp", "--image", *image, "--command", "--", "sleep", "600")
	n.await("phase=Running", output)
	n.kubectl("delete", "pod", "tmp", "--grace-period", "1")

	n.await(`(?s)Added +\S+/tmp.*Modified \S+/tmp phase=Running.*Deleted +\S+/tmp`, output)
}

func TestManifest_runsTheScriptsOfEachRevision(t *testing.T) {
	j := job{namespace: newNamespace(t)}
	j.hark = j.build("cmd/hark")
	j.kubectl("label", "namespace", j.name, "pod-security.kubernetes.io/enforce=restricted")

	j.apply("#!/bin/sh\necho good")
	j.awaitRollout()
	j.awaitRun("good")

	t.Log("a failover")
	standby := j.kubectl("get", "pods", "--field-selector", "metadata.name!="+j.leader(),
		"-o", "jsonpath={.items[0].metadata.name}")
	j.kubectl("delete", "pod", j.leader())
	j.await(standby, j.leader)
	j.awaitRun("good")

	t.Log("a harmful script, and its undo")
	j.apply("#!/bin/sh\necho harmful")
	j.awaitRollout()
	j.awaitRun("harmful")
	j.undo()
	j.awaitRun("good")

	t.Log("a rollout that gets stuck, while the old pods are replaced")
	j.apply("#!/no/such/interpreter\n", "--shards", "2")
	j.await("Error|CrashLoopBackOff", func() string { return j.kubectl("get", "pods") })
	j.kubectl("delete", "pods", "--all")
	j.awaitRun("good")
	j.undo()
	j.awaitRun("good")

	t.Log("the uninstall, as the manifest's comment describes it")
	manifest := j.apply("#!/bin/sh\necho good") // it lacks the second Lease
	j.kubectl("delete", "-f", "job.yaml")
	for _, command := range regexp.MustCompile(`delete \S+,.*`).FindAllString(manifest, -1) {
		j.kubectl(strings.Fields(command)...)
	}

	j.await(`^configmap/kube-root-ca.crt\s+serviceaccount/default\s*$`, func() string {
		return j.kubectl("get", "all,configmaps,serviceaccounts,leases,roles,rolebindings,pdb", "-o", "name")
	})
}

// job is a deployment of "hark run" with two replicas.
type job struct {
	*namespace
	hark string // the path of the tool
}

// apply deploys a script that runs every second, and returns the manifest.
func (j job) apply(script string, flags ...string) string {
	j.t.Helper()
	j.check(os.WriteFile(filepath.Join(j.dir, "job.sh"), []byte(script), 0o755))
	args := []string{
		"manifest", "configmaps", "kube-root-ca.crt", "-n", j.name,
		"--name", "job", "--image", *image, "--resync", "1s", "--script", "job.sh",
	}
	manifest := j.run(j.hark, slices.Concat(args, flags, []string{"--", "./job.sh"})...)

	j.check(os.WriteFile(filepath.Join(j.dir, "job.yaml"), []byte(manifest), 0o644))
	j.kubectl("apply", "-f", "job.yaml")
	return manifest
}

func (j job) awaitRollout() {
	j.t.Helper()
	j.kubectl("rollout", "status", "deployment/job", "--timeout", patience.String())
}

func (j job) undo() {
	j.t.Helper()
	j.kubectl("rollout", "undo", "deployment/job")
	j.awaitRollout()
}

// leader returns the name of the pod that holds the Lease, or "".
func (j job) leader() string {
	j.t.Helper()
	pod, _, _ := strings.Cut(j.kubectl("get", "lease", "job", "-o", "jsonpath={.spec.holderIdentity}"), "_")
	return pod
}

// awaitRun waits until the leader's script prints a word.
func (j job) awaitRun(word string) {
	j.t.Helper()
	j.await(word, func() string {
		// This fails during a failover. Its message then takes the place of the log.
		log, _ := j.command("kubectl", "-n", j.name, "logs", "--since", "3s", j.leader()).CombinedOutput()
		return string(log)
	})
}
