// Command sharded labels each pod with the instance type of its node, so that
// cost reports can group pods by it. In this directory:
//
//	kubectl apply -f rbac.yaml
//	go run .  # in two terminals
//	kubectl get leases -n pod-labeler
//	kubectl get pods -A -L example.com/instance-type
//
// It is written for a cluster that has too many pods for one process. Views
// save CPU, because the frequent status updates of pods and nodes trigger no
// reconciles. Shards divide the remaining work and the cached pods among the
// replicas. When a replica stops, the others take over its shards.
package main

import (
	"context"
	"log"
	"os/signal"
	"syscall"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

func main() {
	client, err := kube.Connect(kube.Options{})
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, client, newLabeler(client).reconcile); err != nil {
		log.Fatal(err)
	}
}

// run runs one replica until ctx ends. It calls reconcile for the pods of the
// shards that this replica holds.
func run(ctx context.Context, client *kube.Client, reconcile hark.Reconcile[podView]) error {
	elector, err := replicas.New(client, replicas.Options{
		Namespace: "pod-labeler",
		Name:      "pod-labeler",
		Shards:    16, // eight for each replica

		// Each replica caches only the pods in the namespaces of its shards.
		// Nodes have no namespace, so every replica caches all of them.
		ByNamespace: true,
		DivideCache: true,
	})
	if err != nil {
		return err
	}

	manager := hark.NewManager(client, hark.ManagerOptions{Replicas: elector})
	hark.New(manager, hark.Options[podView]{
		Reconcile: reconcile,
		// When a node's view changes, the pods that have read it are requeued.
		Watches: []hark.Watch{hark.Reads[nodeView]()},
	})
	return manager.Run(ctx)
}
