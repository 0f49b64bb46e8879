// Package cluster builds a real Kubernetes control plane from Go modules, and
// starts it with controller-runtime's envtest. Hark's tests and benchmarks use
// it.
//
//	go run ./e2e/cluster/cmd/hark-cluster up --nodes 3
//
// The folder recipe pins the sources. The programs are kept in the user's cache
// directory. The first build takes longer than go test waits by default, so run
// "hark-cluster build" first.
//
// The ServiceAccount admission plugin is off, and the service "kubernetes" has
// no endpoints. kwok takes the place of kubelets, so pods have no processes,
// logs or exec. All users of the machine can reach etcd on loopback. The
// servers outlive a process that ends without Close.
package cluster
