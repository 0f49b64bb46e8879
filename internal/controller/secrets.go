package controller

import (
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// Secrets remembers the Secrets that a function of the user has read. A nil *Secrets remembers none.
type Secrets struct {
	mu   sync.Mutex
	read []secret
}

type secret struct {
	kind   *kube.Kind
	object *watch.Object
}

// Add remembers objects if they are Secrets. It ignores nil.
func (s *Secrets) Add(kind *kube.Kind, objects ...*watch.Object) {
	if s == nil || kind == nil || !redact.Applies(kind.GVK.Group, kind.GVK.Kind) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, object := range objects {
		if object != nil {
			s.read = append(s.read, secret{kind, object})
		}
	}
}

// Hide returns err with a text that has no values of the Secrets.
func (s *Secrets) Hide(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil || len(s.read) == 0 {
		return err
	}
	var values []map[string]any
	for _, read := range s.read {
		var object unstructured.Unstructured
		if read.kind.Decode(read.object, &object) == nil {
			values = append(values, object.Object)
		}
	}
	if text := redact.Text(err.Error(), values...); text != err.Error() {
		return &redactedError{err, text}
	}
	return err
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

// redactedError is an error with another text.
type redactedError struct {
	error
	text string
}

func (r *redactedError) Error() string { return r.text }

func (r *redactedError) Unwrap() error { return r.error }
