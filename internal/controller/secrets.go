package controller

import (
	"errors"
	"maps"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// maxSecretBytes bounds the Secrets of one reconcile that are kept, and searched for in its error.
const maxSecretBytes = 64 << 10

// Secrets remembers the Secrets that a function of the user has read. A nil *Secrets remembers none.
type Secrets struct {
	mu sync.Mutex
	// bytes is the size of the Secrets. Once it exceeds maxSecretBytes, read stays nil.
	bytes int
	read  map[*watch.Object]*kube.Kind
}

// Add remembers objects if they are Secrets. It ignores nil.
func (s *Secrets) Add(kind *kube.Kind, objects ...*watch.Object) {
	if s == nil || kind == nil || !redact.Applies(kind.GVK.Group, kind.GVK.Kind) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, object := range objects {
		if object == nil || s.read[object] != nil {
			continue
		}
		s.bytes += (*wire.Object)(object).Size()
		if s.bytes > maxSecretBytes {
			s.read = nil
			return
		}
		if s.read == nil {
			s.read = map[*watch.Object]*kube.Kind{}
		}
		s.read[object] = kind
	}
}

// Hide returns err with a text that has no values of the Secrets. The result keeps the Secrets, and searches for them
// when its text is first read. If they exceed maxSecretBytes, the text is withheld.
func (s *Secrets) Hide(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil || s.bytes == 0 {
		return err
	}
	if s.bytes > maxSecretBytes {
		return &redact.Error{Cause: err, Text: func() string { return withheldText(err) }}
	}
	read := maps.Clone(s.read)
	return &redact.Error{Cause: err, Text: sync.OnceValue(func() string {
		var values []map[string]any
		for raw, kind := range read {
			var object unstructured.Unstructured
			if kind.Decode(raw, &object) == nil {
				values = append(values, object.Object)
			}
		}
		return redact.Text(err.Error(), values...)
	})}
}

// withheldText says only whether an error is a panic.
func withheldText(err error) string {
	if _, isPanic := errors.AsType[*workqueue.PanicError](err); isPanic {
		return (&workqueue.PanicError{Value: redact.Withheld}).Error()
	}
	return redact.Withheld
}

// hiddenError returns the error of a reconcile without the values of the Secrets that it has got or read.
func (r *Reconcile) hiddenError() error {
	if r.Err == nil || r.Outcome == observe.OutcomeSkipped {
		return r.Err
	}
	r.Secrets.Add(r.Kind, r.Object, r.Last)
	for _, cause := range r.Causes {
		r.Secrets.Add(cause.Kind, cause.Old, cause.New)
	}
	return r.Secrets.Hide(r.Err)
}
