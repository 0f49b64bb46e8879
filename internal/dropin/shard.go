package dropin

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// An informer with a shard selector asks the server for its shard. An older server
// ignores that parameter, so the informer also tests each object itself, as
// client-go does.

// selectShard adds the informer's shard selector to a request.
func (s *source) selectShard(o *metav1.ListOptions) {
	if shard := s.informer.shard; shard != nil {
		o.ShardSelector = shard.String()
	}
}

// isInOtherShard reports whether an object belongs to another replica. An object
// that could not be decoded does not, so that its error is handled as usual.
func (s *source) isInOtherShard(received receivedObject) (bool, error) {
	object, isObject := received.value.(runtime.Object)
	if s.informer.shard == nil || received.err != nil || !isObject {
		return false, nil
	}

	matches, err := s.informer.shard.Matches(object)
	if err != nil {
		return false, fmt.Errorf("shard selector: %w", err)
	}
	return !matches, nil
}
