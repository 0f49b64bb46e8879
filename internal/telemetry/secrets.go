package telemetry

import (
	"errors"
	"fmt"
	"maps"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
)

const (
	// maxSecretBytes limits the total size of the Secrets that are remembered for
	// one reconcile.
	maxSecretBytes = 64 << 10

	// maxErrorBytes limits the text of an error that is searched for their values.
	// An error may quote any field of an object, and a tracer has the worker do
	// the search.
	maxErrorBytes = 16 << 10
)

// Secrets remembers the Secrets that a reconcile has read, so that their values
// can be removed from its error before that is shown. The zero value is ready
// to use. It is safe for concurrent use.
type Secrets struct {
	mu sync.Mutex

	// bytes is the total size of the Secrets that were added.
	bytes int

	// read holds these Secrets, each with the kind that is needed to decode it.
	// It is nil once bytes exceeds maxSecretBytes, because Hide then withholds
	// the whole text and needs no values.
	read map[*wire.Object]*kube.Kind
}

// Add remembers objects if they are Secrets, and skips nil objects. It does
// nothing if kind is nil, or if s is nil, as it is for a read outside of a
// reconcile.
func (s *Secrets) Add(kind *kube.Kind, objects ...*wire.Object) {
	if s == nil || kind == nil || !redact.Applies(kind.GVK.Group, kind.GVK.Kind) {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, object := range objects {
		if object == nil || s.read[object] != nil {
			continue
		}

		s.bytes += object.Size()
		if s.bytes > maxSecretBytes {
			s.read = nil
			return
		}

		if s.read == nil {
			s.read = map[*wire.Object]*kube.Kind{}
		}
		s.read[object] = kind
	}
}

// Hide wraps err in an error whose text lacks the values of the Secrets. It
// returns err itself if that is nil or no Secret was added.
//
// The Secrets are decoded only when the text is first read. If they exceed
// maxSecretBytes or cannot be decoded, the values are unknown, so the whole
// text is withheld. So is a text that exceeds maxErrorBytes.
func (s *Secrets) Hide(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err == nil || s.bytes == 0 {
		return err
	}

	// The message is made later and without the lock, so it needs its own map.
	read := maps.Clone(s.read)
	message := func() fmt.Stringer { return hideIn(err, read) }
	return &redact.Error{Cause: err, Message: sync.OnceValue(message)}
}

// lazyText is a text that is made when it is read.
type lazyText func() string

func (text lazyText) String() string { return text() }

// hideIn reads the text of err, but searches it only when the result is first read.
// read is nil if the Secrets are too large. The result does not refer to the error,
// which may be of any size, and drops the input of the search afterwards.
func hideIn(err error, read map[*wire.Object]*kube.Kind) lazyText {
	raw := err.Error()
	withheld := withheldText(err)
	if read == nil || len(raw) > maxErrorBytes {
		return func() string { return withheld }
	}

	return sync.OnceValue(func() string {
		var secrets []map[string]any
		for secret, kind := range read {
			var object unstructured.Unstructured
			if codec.Decode(kind.GVK, secret, &object) != nil {
				return withheld
			}
			secrets = append(secrets, object.Object)
		}
		return redact.Text(raw, secrets...)
	})
}

// withheldText returns the replacement for the text of err. It reveals only
// whether err is a panic.
func withheldText(err error) string {
	if _, isPanic := errors.AsType[*workqueue.PanicError](err); isPanic {
		return (&workqueue.PanicError{Value: redact.Withheld}).Error()
	}
	return redact.Withheld
}
