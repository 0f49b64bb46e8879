package mvcc

import (
	"strings"

	"k8s.io/utils/third_party/forked/golang/btree"

	"github.com/gocampus/hark/internal/key"
)

// tree has the records of a resource in the order of their keys. A tree that
// others can see never changes.
type tree[V any] = btree.BTree[*Record[V]]

// degree keeps the nodes small, because each write copies those on its path.
const degree = 8

func newTree[V any]() *tree[V] {
	return btree.New(degree, func(a, b *Record[V]) bool { return compareKeys(a.Key, b.Key) < 0 })
}

// compareKeys orders keys as an API server's storage does: by the text
// "namespace/name", in which the namespace "a-b" comes before "a".
func compareKeys(a, b key.Key) int {
	if a.Namespace == b.Namespace {
		return strings.Compare(a.Name, b.Name)
	}
	return strings.Compare(a.Namespace+"/", b.Namespace+"/")
}
