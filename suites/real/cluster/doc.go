// Package cluster builds a real Kubernetes control plane from Go modules, and
// starts it with controller-runtime's envtest. Hark's tests and benchmarks use
// it.
//
//	go run ./suites/real/cluster/cmd/hark-cluster up --nodes 3
//
// The folder recipe pins the sources. The programs are kept in the user's cache
// directory. The first build takes longer than go test waits by default, so run
// "hark-cluster build" first.
//
// The control plane differs from a production cluster in these ways:
//
//   - The ServiceAccount admission plugin is off by default.
//   - The Service "kubernetes" has no endpoints.
//   - There are no kubelets. kwok (https://kwok.sigs.k8s.io) simulates them, so
//     pods have no processes, logs or exec.
//   - All users of the machine can reach etcd on the loopback interface.
//
// If a process ends without calling [Cluster.Close], its servers keep running.
package cluster
