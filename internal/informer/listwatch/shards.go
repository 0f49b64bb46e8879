package listwatch

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/gocampus/hark/internal/informer/protocol"
	"github.com/gocampus/hark/watch"
)

// shardSelectorParameter selects objects by ranges of a hash: see KEP-5866. A server without the feature
// ShardedListAndWatch ignores it.
const shardSelectorParameter = "shardSelector"

// CanOmit implements informer.DivisibleSource. It lists one object and omits its namespace. A server names the selector
// that it has applied only for built-in kinds, so only the absence of the object shows it.
func (s *Source) CanOmit(ctx context.Context, example watch.Key) (bool, error) {
	one := s.withOptions(Narrow(s.options, example, ""))
	isListed, err := one.hasListed(ctx, example, []string{example.Namespace})
	if isListed || err != nil {
		return false, err
	}
	exists, err := one.hasListed(ctx, example, nil)
	if !exists && err == nil {
		err = errExampleGone
	}
	return exists, err
}

var errExampleGone = errors.New("the object for the test of sharded watches is gone")

// hasListed reports whether a list from the server's cache has an object.
func (s *Source) hasListed(ctx context.Context, k watch.Key, omit []string) (bool, error) {
	list, err := s.List(ctx, protocol.ListOptions{ResourceVersion: "0", Omit: omit})
	if err != nil {
		return false, err
	}
	defer list.Close()
	found := false
	for {
		object, err := list.Next()
		if err == io.EOF {
			return found, nil
		}
		if err != nil {
			return false, err
		}
		found = found || object.Key() == k
	}
}

// shardSelectorWithout returns a shard selector for all namespaces but some. Its ranges are the gaps between their
// hashes, so it also selects the namespaces that do not exist yet.
func shardSelectorWithout(namespaces []string) string {
	hashes := make([]uint64, len(namespaces))
	for i, namespace := range namespaces {
		hash := fnv.New64a()
		_, _ = hash.Write([]byte(namespace))
		hashes[i] = hash.Sum64()
	}
	slices.Sort(hashes)
	const format = "shardRange(object.metadata.namespace,'%#016x','%s')"
	var ranges []string
	var start uint64
	for _, hash := range hashes {
		if hash == math.MaxUint64 { // no range can follow it, so it stays selected
			break
		}
		if start < hash {
			ranges = append(ranges, fmt.Sprintf(format, start, fmt.Sprintf("%#016x", hash)))
		}
		start = hash + 1
	}
	ranges = append(ranges, fmt.Sprintf(format, start, "0x10000000000000000"))
	return strings.Join(ranges, "||")
}
