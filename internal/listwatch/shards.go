package listwatch

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/protocol"
)

// shardSelectorParameter selects objects by ranges of a hash: see KEP-5866. A server without the feature
// ShardedListAndWatch ignores it.
const shardSelectorParameter = "shardSelector"

// CanOmit implements untyped.DivisibleSource. It asks for one name in one namespace, with a shard selector for all.
// A server that has applied the selector says so in its answer.
func (s *Source) CanOmit(ctx context.Context) (bool, error) {
	probe := s.empty().inNamespace(metav1.NamespaceDefault)
	probe.jsonOnly.Store(true)
	parameters := probe.listParameters(protocol.ListOptions{ResourceVersion: "0"})
	parameters.Set(shardSelectorParameter, shardSelectorWithout(nil))
	body, err := probe.openWithVersionFallback(ctx, "list", parameters)
	if err != nil {
		return false, err
	}
	defer body.Close()
	if err := body.beginRead(); err != nil {
		return false, err
	}
	defer body.endRead()
	var list metav1.List
	err = json.NewDecoder(io.LimitReader(body.stream, maxProbeAnswer)).Decode(&list)
	return list.ShardInfo != nil, err
}

// maxProbeAnswer limits the bytes that CanOmit reads from a server that ignores field selectors.
const maxProbeAnswer = 1 << 20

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
