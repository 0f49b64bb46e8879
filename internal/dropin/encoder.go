package dropin

import (
	"errors"
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/gocampus/hark/internal/informer/encoding/flat"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// encoder writes the objects that arrive as compact bytes. Only the holder of
// SharedIndexInformer.transforming uses it.
type encoder struct {
	pointer   reflect.Type // of the example; values of other types stay decoded
	codec     *flat.Codec  // nil if all values stay decoded from now on
	kind      schema.GroupKind
	compactor wire.Compactor
	arrivals  int
	hasLogged bool // that a value stays decoded
}

var (
	secrets    = schema.GroupKind{Kind: "Secret"}
	configMaps = schema.GroupKind{Kind: "ConfigMap"}
)

func newEncoder(example runtime.Object, kind schema.GroupKind) encoder {
	e := encoder{pointer: reflect.TypeOf(example), kind: kind}
	if _, hasMetadata := example.(metav1.Object); hasMetadata && e.pointer.Kind() == reflect.Pointer {
		e.codec = flat.NewCodec(e.pointer)
	}
	return e
}

var (
	errPanicked  = errors.New("the transform has panicked")
	errTransform = errors.New("transform")
)

// accept returns what the store keeps of a value that has arrived: the result of the transform, with the UID and the
// version of the server.
func (i *SharedIndexInformer) accept(value any) (object *watch.Object, err error) {
	i.transforming.lock()
	defer i.transforming.unlock()
	defer utilruntime.HandleCrash()
	err = errPanicked // unless the next call returns
	object, err = i.transformAndEncode(value)
	return object, err
}

func (i *SharedIndexInformer) transformAndEncode(value any) (*watch.Object, error) {
	if i.shardErr != nil {
		return nil, i.shardErr
	}
	sent, err := meta.Accessor(value)
	if err != nil {
		return nil, err
	}
	isRestricted := i.namespace != "" && sent.GetNamespace() != ""
	if isRestricted && sent.GetNamespace() != i.namespace {
		return nil, fmt.Errorf("the factory is for the namespace %q: pass clientgo.Use a client for that namespace", i.namespace)
	}
	uid := sent.GetUID()
	version := sent.GetResourceVersion()
	sample := i.encoder.beginSample(value)
	if i.transform != nil {
		value, err = call(i.transforming, i.transform, value)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errTransform, err)
		}
	}
	result, err := meta.Accessor(value)
	if err != nil {
		return nil, fmt.Errorf("the transform has returned a %T: %w", value, err)
	}
	if reason := i.encoder.endSample(sample, value); reason != "" {
		i.encoder.codec = nil
		i.logDecoded(reason)
	}
	i.mutations.AddObject(value)
	header := flat.HeaderOf(result)
	header.UID = uid
	header.ResourceVersion = version
	return i.encode(header, value), nil
}

// encode returns the stored form of a value. Its indexes and handlers get the value itself, if they come soon.
func (i *SharedIndexInformer) encode(header metav1.ObjectMeta, value any) *watch.Object {
	e := &i.encoder
	var encoded *wire.Object
	if e.canEncode(value) {
		encoded = e.codec.EncodeWith(header, value.(metav1.Object))
	}
	if encoded == nil {
		i.logDecoded("it has another type than the informer, or a part that cannot be copied, such as a private pointer")
		return (*watch.Object)(flat.Wrap(header, value))
	}
	stored := i.core.Store().GetStored(encoded.Key())
	if stored != nil && stored.Equal(encoded) {
		return (*watch.Object)(stored)
	}
	switch e.kind {
	case secrets:
		encoded.MarkSecret()
	case configMaps:
		encoded.MarkText()
	}
	object := (*watch.Object)(e.compactor.Compact(encoded, stored))
	_, _, _ = i.values.Borrow(object, func(*watch.Object) (any, error) { return value, nil })
	return object
}

func (e *encoder) canEncode(value any) bool {
	return e.codec != nil && reflect.TypeOf(value) == e.pointer
}

func (i *SharedIndexInformer) logDecoded(reason string) {
	if !i.encoder.hasLogged {
		i.encoder.hasLogged = true
		i.logger().Info("An object stays decoded as in client-go, so it saves no memory; further ones are not logged", "reason", reason)
	}
}

// Bytes would be worse than decoded values if a transform lets objects share memory, and would read differently if
// DeepCopyObject is not exact. Finding that out costs several encodings, so the encoder takes samples.
const (
	firstSamples   = 16
	sampleInterval = 61 // a prime, because lists have patterns
	// maxAddedText is the number of bytes in strings and byte slices that a transform may add to an object. Encoding
	// saves about as much for a Secret, and more for other kinds.
	maxAddedText = 512
)

// sample has the address of each text that came with an object, and how often it occurs.
type sample map[*byte]int

// beginSample returns nil for most values.
func (e *encoder) beginSample(value any) sample {
	e.arrivals++
	isDue := e.arrivals <= firstSamples || e.arrivals%sampleInterval == 0
	if !isDue || !e.canEncode(value) {
		return nil
	}
	texts := sample{}
	e.codec.EachText(value.(metav1.Object), func(first *byte, _ int) { texts[first]++ })
	return texts
}

// endSample returns why all further values must stay decoded, or "".
func (e *encoder) endSample(texts sample, result any) (reason string) {
	if texts == nil || !e.canEncode(result) {
		return ""
	}
	added := 0
	e.codec.EachText(result.(metav1.Object), func(first *byte, length int) {
		if texts[first] > 0 {
			texts[first]--
		} else {
			added += length
		}
	})
	switch {
	case added > maxAddedText:
		return "the transform adds text that objects might share, as interning does"
	case !reflect.DeepEqual(result, result.(runtime.Object).DeepCopyObject()):
		return "its DeepCopyObject makes no exact copy"
	}
	return ""
}
