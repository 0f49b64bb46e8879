// Package replicas provides leader election and sharding for a controller that runs in several processes. Either one
// process is the leader and the others stand by, or the objects are divided into shards and each shard has its own
// leader. The processes coordinate through Leases, in the format of client-go's leader election
// (https://kubernetes.io/docs/concepts/architecture/leases/).
//
//	elector, err := replicas.New(client, replicas.Options{Name: "my-operator"})
//	manager := hark.NewManager(client, hark.ManagerOptions{Replicas: elector})
//
// Other work can use the same Leases: see [Elector.Lead]. docs/guide/replicas.md has the guarantees and the RBAC permissions.
package replicas
