package when

import (
	"reflect"
	"unsafe"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

// sizeCache computes nestedSize for one evaluation, and remembers the sizes of large values.
//
// CEL's lists and maps remember their own sizes, but it makes new ones whenever an expression
// reads a part of an object. A loop around [object, old] would so walk both in each turn.
type sizeCache struct {
	known map[any]uint32 // by inputID, or by the pointer of a value that CEL has built
	steps int
}

// minCachedSteps is the cost of a walk from which its result is kept.
const minCachedSteps = 64

// nestedSize is like the function of that name.
func (c *sizeCache) nestedSize(value ref.Val) int64 {
	return int64(c.AggregateSize(value)) * elementBytes
}

// AggregateSize implements types.AggregateSizer.
func (c *sizeCache) AggregateSize(value any) uint32 {
	c.steps++
	container, isContainer := value.(types.AggregateSizeVisitor)
	if !isContainer {
		return nestedSizes.AggregateSize(value)
	}

	id, isInput := inputIDOf(value)
	var key any = container
	if isInput {
		key = id
	}
	if size, isKnown := c.known[key]; isKnown {
		return size
	}

	began := c.steps
	var size uint32
	if isInput {
		size = nestedSizes.AggregateSize(value)
		c.steps += int(size)
	} else {
		size = container.AggregateSize(c)
	}

	if c.steps-began >= minCachedSteps {
		c.known[key] = size
	}
	return size
}

// inputID identifies a list or map of an object.
type inputID struct {
	address unsafe.Pointer
	length  int
}

// These are the types in which CEL wraps the lists and maps of an object.
var (
	inputListType = reflect.TypeOf(types.DefaultTypeAdapter.NativeToValue([]any{nil}))
	inputMapType  = reflect.TypeOf(types.DefaultTypeAdapter.NativeToValue(map[string]any{"": nil}))
)

// inputIDOf returns the ID of the list or map that a value wraps, if it is part of an object.
func inputIDOf(value any) (_ inputID, isInput bool) {
	// Other types may have to build the result of Value.
	wrapper, isWrapper := value.(ref.Val)
	if t := reflect.TypeOf(value); !isWrapper || t != inputListType && t != inputMapType {
		return inputID{}, false
	}
	wrapped := reflect.ValueOf(wrapper.Value())
	return inputID{wrapped.UnsafePointer(), wrapped.Len()}, true
}
