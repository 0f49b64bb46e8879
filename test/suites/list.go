package main

// module has the suites. Its version is the one that go.mod requires.
const module = "sigs.k8s.io/controller-runtime"

// suite is a package whose tests start an API server with envtest.
type suite struct {
	name  string // the package's path below pkg
	floor int    // the least number of tests that pass on harktest
	quick bool
}

var list = []suite{
	{name: "client", floor: 352, quick: true},
	{name: "handler", floor: 96, quick: true},
	{name: "builder", floor: 72, quick: true},
	{name: "controller/controllerutil", floor: 60, quick: true},
	{name: "webhook", floor: 8},
	{name: "manager/internal/integration", floor: 2},
	{name: "metrics/filters", floor: 1},
	{name: "cache", floor: 300},
	{name: "manager", floor: 107},
	{name: "internal/controller", floor: 75},
	{name: "controller", floor: 32},
	{name: "source", floor: 19},
	{name: "cluster", floor: 15},
	{name: "reconcile", floor: 9},
	{name: "internal/recorder", floor: 5},
	{name: "envtest", floor: 36},
	{name: "internal/testing/controlplane", floor: 36},
}
