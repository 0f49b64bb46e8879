package dropin

import (
	"context"
	"math/rand/v2"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/store/selectors"
	"github.com/gocampus/hark/watch"
)

// A read has three steps: AwaitWrites waits for the process's own writes, Get
// or Select finds the stored objects, and Read or Copy decodes them. The steps
// are separate so that the indexer and harkctrl's cache decode only the objects
// that they return.
//
// An object that cannot be encoded, that does not shrink, or that the user has added
// to the indexer, is stored as a Go value instead of bytes. flat.Unwrap returns such
// a value, and nil for all other objects.

// NoLimit is the limit that makes Select return all matching objects.
const NoLimit = 0

// AwaitWrites returns when Get and Select show the writes of the process to a key.
// A key without a name stands for all objects of its namespace, and the zero key
// for all objects. It never waits for the server. The error is that of ctx.
//
// Some writes are not waited for, and appear only with their watch event: see
// ownWrites. That applies to all of them once a transform or an index function
// has blocked readers for maxStall.
func (i *SharedIndexInformer) AwaitWrites(ctx context.Context, k watch.Key) error {
	return i.ownWrites.await(ctx, k)
}

// Get returns the object of a key, or nil. A reader calls AwaitWrites first.
func (i *SharedIndexInformer) Get(k watch.Key) *wire.Object {
	object, _ := i.core.Store().Get(k)
	return object
}

// Selector is the label selector of one list. It keeps what Select finds out about
// the selector, because a list may ask hundreds of informers, one for each namespace.
// The nil Selector matches all objects. It is not safe for concurrent use.
type Selector struct {
	selector labels.Selector
	query    selectors.Query
}

// NewSelector prepares a selector, which may be nil, for one list.
func NewSelector(selector labels.Selector) *Selector {
	if selector == nil || (selectors.IsStandard(selector) && selector.Empty()) {
		return nil
	}
	return &Selector{selector: selector, query: selectors.Query{Selectors: []labels.Selector{selector}}}
}

// Select returns up to limit objects that match all terms and a selector, in no
// particular order. A term names an index and the values to look up in it. The
// selector may be nil. Select returns an error if the index of a term does not
// exist. A reader calls AwaitWrites first.
func (i *SharedIndexInformer) Select(
	terms []informer.Term, s *Selector, limit int,
) ([]*wire.Object, error) {
	for _, t := range terms {
		if _, err := i.indexFunc(t.Index); err != nil {
			return nil, err
		}
	}

	if s == nil {
		return i.selectInAnyOrder(terms, limit), nil
	}

	if labels.MatchesNothing(s.selector) {
		return nil, nil
	}

	// Narrow appends terms for the label indexes. Clip keeps it from writing to
	// the caller's slice.
	const anyNamespace = ""
	if i.usersValues.Load() == 0 {
		terms = i.labelIndexes.Narrow(i.core, anyNamespace, slices.Clip(terms), &s.query)
	}

	// The label indexes only narrow the search. Each candidate must still be
	// checked, so the limit cannot be left to the store.
	candidates := i.selectInAnyOrder(terms, NoLimit)
	found := candidates[:0]
	for _, object := range candidates {
		if limit > 0 && len(found) == limit {
			break
		}
		if s.matches(object) {
			found = append(found, object)
		}
	}
	return found, nil
}

// matches tests the labels of an object. As in client-go, those of a value that is stored
// decoded are the ones that it has now.
func (s *Selector) matches(object *wire.Object) bool {
	if value, isDecoded := flat.Unwrap(object).(metav1.Object); isDecoded {
		return s.selector.Matches(labels.Set(value.GetLabels()))
	}
	return selectors.Matches(s.selector, object.Labels())
}

// selectInAnyOrder is the store's Select, with an order that varies between calls,
// as that of client-go's maps does. A program that takes only the first objects of
// each list would otherwise never get to the others.
func (i *SharedIndexInformer) selectInAnyOrder(terms []informer.Term, limit int) []*wire.Object {
	// With a limit, the store returns neighbors, which tend to belong to one application.
	const minCandidates = 64
	candidates := NoLimit
	if limit != NoLimit {
		candidates = max(limit, minCandidates)
	}
	found := i.core.Store().Select(terms, candidates)
	rand.Shuffle(len(found), func(a, b int) { found[a], found[b] = found[b], found[a] })

	if limit != NoLimit {
		return found[:min(limit, len(found))]
	}
	return found
}

// Read returns the decoded value of an object, which the caller must not
// modify. An object that is read often stays decoded. listLength is the length
// of the list that the object is read for, or decoded.NoList.
func (i *SharedIndexInformer) Read(object *wire.Object, listLength int) any {
	if value := flat.Unwrap(object); value != nil {
		return value
	}

	i.logIfMostAreHot()
	value, _ := i.values.Read(object, listLength, i.decodeShared) // decodeShared never fails
	return value
}

// Share is like Read for a handler or an index function. These see every object,
// so their calls do not count towards keeping one decoded.
func (i *SharedIndexInformer) Share(object *wire.Object) any {
	if value := flat.Unwrap(object); value != nil {
		return value
	}

	value, _ := i.values.Share(object, i.decodeShared) // decodeShared never fails
	return value
}

// decodeShared is the decoded.DecodeFunc of SharedIndexInformer.values. Readers
// share the result, so it is registered with client-go's mutation detector.
func (i *SharedIndexInformer) decodeShared(object *wire.Object) (any, error) {
	value := i.encoder.valueOf(object)
	i.mutations.AddObject(value)
	return value, nil
}

// Copy is like Read, but the caller may modify the value, unless a transform has
// made it something other than a runtime.Object.
//
// Unless original is nil, the copy shares long strings with it. So do further copies for as
// long as somebody holds original, to which the copy itself does not point.
func (i *SharedIndexInformer) Copy(object *wire.Object, listLength int) (copied, original any) {
	// A text payload is hardly more than its strings. If each copy had its own, eight workers
	// that list could need eight times the memory.
	shared := flat.Unwrap(object)
	if shared == nil && object.IsTextPayload() {
		original = i.Read(object, listLength)
		shared = original
	}

	// If a decoded value is at hand, copy that.
	if shared == nil {
		shared = i.values.Peek(object)
	}
	if copyable, ok := shared.(runtime.Object); ok {
		return copyable.DeepCopyObject(), original
	}

	// Other text shares its long strings between copies too. While the object is hot,
	// i.texts keeps these in place of its stored form.
	copied = i.encoder.valueOf(object)
	if text := object.TextToPin(); text != nil {
		_, _ = i.texts.Read(object, listLength, func(*wire.Object) (any, error) { return text, nil })
	}
	return copied, nil
}
