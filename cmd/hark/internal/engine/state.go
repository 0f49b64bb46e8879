package engine

import (
	"context"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/display/shorten"
	"github.com/gocampus/hark/internal/support/sleep"
)

// State is what "hark run --state" keeps from one process to the next: the keys
// whose last run did not succeed. With it, retries go on counting, and a parked
// key, which is not retried until its object changes, stays parked.
type State struct {
	Scope *Scope // nil when it is not known
	Keys  []SavedKey
}

// Scope describes the objects that a state covers: the address of the API
// server, and the selection as the user gave it on the command line. A state
// must not be used with another scope, because the saved keys outside of that
// scope would look deleted.
type Scope struct {
	Cluster           string `json:"cluster"`
	Types             string `json:"types"`
	Namespace         string `json:"namespace"`
	Selector          string `json:"selector"`
	FieldSelector     string `json:"fieldSelector"`
	NamespaceSelector string `json:"namespaceSelector,omitempty"`
}

// Words returns the values that tell one use of "hark run" from another in the
// same cluster. They are hashed into the default name of the field manager. Any
// change to the result, even a further empty word, would rename that for existing
// deployments.
func (s Scope) Words() []string {
	words := []string{s.Types, s.Namespace, s.Selector, s.FieldSelector}
	if s.NamespaceSelector != "" {
		words = append(words, s.NamespaceSelector)
	}
	return words
}

// Difference returns the name of the first field that differs, with both values,
// or "" if the scopes are equal. Selectors are equal if they have the same terms.
func (s Scope) Difference(other Scope) (what, value, otherValue string) {
	asWritten := func(text string) string { return text }
	for _, c := range [...]struct {
		what, a, b string
		normalize  func(string) string
	}{
		{"cluster", s.Cluster, other.Cluster, asWritten},
		{"types", s.Types, other.Types, asWritten},
		{"namespaceSelector", s.NamespaceSelector, other.NamespaceSelector, normalizeLabelSelector},
		{"namespace", s.Namespace, other.Namespace, asWritten},
		{"selector", s.Selector, other.Selector, normalizeLabelSelector},
		{"fieldSelector", s.FieldSelector, other.FieldSelector, normalizeFieldSelector},
	} {
		if c.normalize(c.a) != c.normalize(c.b) {
			return c.what, c.a, c.b
		}
	}
	return "", "", ""
}

// normalizeLabelSelector sorts the terms of a selector, and writes each in one way.
// It returns an invalid selector unchanged.
func normalizeLabelSelector(text string) string {
	selector, err := labels.Parse(text)
	if err != nil {
		return text
	}
	return strings.ReplaceAll(selector.String(), "==", "=")
}

// normalizeFieldSelector is like normalizeLabelSelector.
func normalizeFieldSelector(text string) string {
	selector, err := fields.ParseSelector(text)
	if err != nil {
		return text
	}
	return selector.String()
}

// RetryParked makes the parked keys run again although their objects have not
// changed. It turns each into a key that is being retried and has had no tries
// yet.
func (s *State) RetryParked() {
	for i := range s.Keys {
		if k := &s.Keys[i]; !k.Parked.IsZero() {
			k.Parked = time.Time{}
			k.Tries = 0
			k.Failures = 0
		}
	}
}

// SavedKey is the JSON form of a Failure.
type SavedKey struct {
	Resource  string `json:"resource"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	UID       string `json:"uid,omitempty"`

	// ResourceVersion is that of the newest state at the time of saving.
	ResourceVersion string `json:"resourceVersion,omitempty"`

	// Tries is the number of runs since the last success or parking. 0 means that
	// the key only needs a fresh run, as after RetryParked.
	Tries int `json:"tries"`

	// Failures is how many of the tries count for --max-tries.
	Failures int `json:"failures,omitempty"`

	// Error is the text of the last error, cut to maxError bytes.
	Error string `json:"error,omitempty"`

	// Parked is the time at which the key was parked, or zero if it is retried.
	Parked time.Time `json:"parked,omitzero"`
}

// failures returns the state by key. The state may be nil.
func (s *State) failures() map[controller.Key]Failure {
	if s == nil {
		return nil
	}

	all := map[controller.Key]Failure{}
	for _, kept := range s.Keys {
		k := controller.Key{
			Resource:  kept.Resource,
			Namespace: kept.Namespace, Name: kept.Name,
		}
		all[k] = Failure{
			Key:             k,
			UID:             kept.UID,
			ResourceVersion: kept.ResourceVersion,
			Tries:           kept.Tries,
			Failures:        kept.Failures,
			Error:           kept.Error,
			Parked:          kept.Parked,
		}
	}
	return all
}

// stateOf converts failures to the form in which they are saved.
func stateOf(failures []Failure) *State {
	s := &State{Keys: []SavedKey{}}
	for _, f := range failures {
		s.Keys = append(s.Keys, SavedKey{
			Resource:        f.Key.Resource,
			Namespace:       f.Key.Namespace,
			Name:            f.Key.Name,
			UID:             f.UID,
			ResourceVersion: f.ResourceVersion,
			Tries:           f.Tries,
			Failures:        f.Failures,
			Error:           truncate(f.Error),
			Parked:          f.Parked,
		})
	}
	return s
}

// saveStatePeriodically checks the failures once a second, and saves them if
// they have changed, until ctx ends. saved holds the failures that are in the
// state file at the start.
func (e *Engine) saveStatePeriodically(ctx context.Context, saved []Failure) {
	for sleep.For(ctx, time.Second) == nil {
		current := e.Failures()
		if slices.Equal(current, saved) {
			continue
		}

		// After an error saved stays as it is, so the next round tries again.
		if err := e.options.Save(stateOf(current)); err != nil {
			e.options.OnSaveError(err)
			continue
		}
		saved = current
	}
}

// maxError is the number of bytes that are kept of an error.
const maxError = 512

func truncate(text string) string { return shorten.Middle(text, maxError) }
