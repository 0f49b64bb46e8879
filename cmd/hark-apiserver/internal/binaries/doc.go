// Package binaries lets the program stand in for kube-apiserver and etcd, which controller-runtime's
// envtest, jenvtest and others start. Its etcd only answers health checks. Importing the package
// runs the programs that need no API server; package main runs the other.
package binaries
