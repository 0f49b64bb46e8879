// Package replicas lets several processes run one controller. One of them works and the others stand by,
// or they share the keys in shards. They agree by Leases, in the format of client-go's leader election
// (https://kubernetes.io/docs/concepts/architecture/leases/).
//
//	elector, err := replicas.New(client, replicas.Options{Name: "my-operator"})
//	manager := hark.NewManager(client, hark.ManagerOptions{Replicas: elector})
//
// Other work can use the same Leases: see [Elector.Lead]. docs/scale.md has the promises and the rights.
package replicas
