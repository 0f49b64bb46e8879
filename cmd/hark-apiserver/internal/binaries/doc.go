// Package binaries replaces the programs kube-apiserver and etcd in tests. Its
// kube-apiserver is a harktest server, and its etcd only answers health checks.
// Both accept the flags that controller-runtime's envtest, jenvtest and others
// use.
package binaries
