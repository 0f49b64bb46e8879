// Package cluster builds and starts a real Kubernetes control plane on this
// machine, for tests and demonstrations: kube-apiserver, etcd,
// kube-controller-manager, kube-scheduler, and kwok in the place of kubelets.
//
//	func TestOnTheRealThing(t *testing.T) {
//		c := cluster.Start(t)
//		client := kubernetes.NewForConfigOrDie(c.Config())
//		…
//	}
//
// # Binaries
//
// Build compiles the programs with the go command when they are first needed. The
// sources are modules, fetched as the go command's settings (GOPROXY and so on)
// say. This package embeds a go.mod and go.sum for each group of programs, which
// pin versions and contents. The module of this package requires none of them, nor
// do modules that import it.
//
// The binaries are kept in the user's cache directory, in a folder whose name
// contains their versions and a hash of the recipe. The first build takes about
// ten minutes on two cores. After that a cluster starts in about three seconds.
//
// # What it promises
//
//   - When New or RestartAPIServer has returned, the API server answers, applies RBAC
//     and has the system namespaces. After New the nodes are ready and accept pods.
//   - Only loopback is used: one port for the API server, reserved until Close, even
//     while the server is down. etcd listens on sockets in a directory with mode 0700.
//     No route or resolver is needed.
//   - The servers end when the process that started them ends, for any reason. Close
//     removes their directory. After a crash the next New removes it.
//   - Clusters share only the binaries. Several can run at once; each needs about 600 MB.
//   - The user's environment and configuration files do not affect the servers.
//
// # How it differs from a real cluster
//
// Kubernetes' defaults apply with these exceptions. The ServiceAccount admission
// plugin is off, so pods have no token volume. The service "kubernetes" has no
// endpoints. etcd does not sync its files. Watches end within two seconds when the
// API server is stopped. Pods on kwok nodes run as soon as they are scheduled and
// disappear as soon as they are deleted. They have no processes, logs or exec.
//
// The package supports Linux. Other Unix systems work but are not tested
// regularly. Elsewhere New returns errors.ErrUnsupported.
package cluster
