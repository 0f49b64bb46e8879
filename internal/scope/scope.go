// Package scope describes which namespaces an informer caches. They may change
// while it runs, because a namespace gets a label, or because a shard moves to
// another process. A shard is a group of namespaces that one replica of a
// controller handles at a time.
//
// This package only holds the namespaces and announces their changes. The files
// scope_*.go of package informer act on them.
package scope

// Scope says which namespaces an informer caches. The zero value includes all
// that its source selects. Scopes are comparable.
//
// A scope consists of parts, which are the units that enter and leave it. With
// Namespaces, each namespace is a part. With Shards alone, each shard is one.
// Otherwise, and for a kind without namespaces, there is just one part. Package
// placement decides which watch stores each part.
//
// A part that enters is listed, and handlers get its objects as Added events.
// Once the informer is synced, these events have watch.CauseScope. A part that
// leaves stays readable for the reads and reconciles that are using it. After
// that, handlers get Deleted events with watch.CauseScope, although the objects
// still exist on the server.
type Scope struct {
	// Namespaces limits the scope to a set. It may be nil.
	Namespaces *NamespaceSet

	// Shards limits the scope to the namespaces in the shards of this process. It
	// may be nil.
	Shards Shards
}

// Shards divides the namespaces into numbered groups, each of which is held by
// one process at a time. An implementation must be comparable, because Scopes
// are compared.
type Shards interface {
	// ShardOf returns the shard of a namespace. It must not block.
	ShardOf(namespace string) int

	// Held returns the shards of this process, and a channel that is closed when
	// they may have changed.
	Held() (shards []int, changed <-chan struct{})
}

// IsAll reports whether the scope leaves nothing out.
func (s Scope) IsAll() bool { return s == Scope{} }

// String returns a text such as "namespaces with team=web in own shards", or ""
// if the scope leaves nothing out.
func (s Scope) String() string {
	switch {
	case s.IsAll():
		return ""
	case s.Namespaces == nil:
		return "namespaces in own shards"
	case s.Shards == nil:
		return s.Namespaces.description
	}
	return s.Namespaces.description + " in own shards"
}
