package mvcc

import (
	"strings"

	"k8s.io/utils/third_party/forked/golang/btree"

	"github.com/gocampus/hark/watch"
)

// tree holds the records of a resource in the order of their keys. A tree that
// readers can see never changes. A write changes a clone instead, which shares
// all untouched nodes with the original, so keeping old states is cheap.
type tree[V any] = btree.BTree[*Record[V]]

// degree is the degree of the B-tree. It keeps the nodes small, because each
// write copies those on its path.
const degree = 8

// newTree returns an empty tree.
func newTree[V any]() *tree[V] {
	return btree.New(degree, func(a, b *Record[V]) bool { return compareKeys(a.Key, b.Key) < 0 })
}

// compareKeys orders keys as an API server's storage does: by the text
// "namespace/name". The slash matters. Because "-" sorts before "/", the
// namespace "a-b" comes before the namespace "a".
func compareKeys(a, b watch.Key) int {
	if a.Namespace == b.Namespace {
		return strings.Compare(a.Name, b.Name)
	}
	return strings.Compare(a.Namespace+"/", b.Namespace+"/")
}
