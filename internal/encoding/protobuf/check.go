package protobuf

import (
	"reflect"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/chunk"
)

// Check reports whether Decode is certain to succeed, at a fraction of its cost. If so,
// longText is the total length of the long strings, as from chunk.Strings.LongText. A
// result of false proves nothing, because unusual input may still be valid.
func (p *Plan) Check(data []byte) (longText int, ok bool) {
	var c checker
	ok = p.isBuiltIn && c.checkMessage(p, data)
	return c.longText, ok
}

// checker goes through the same steps as Plan.decode, but keeps no value.
type checker struct{ longText int }

func (c *checker) checkMessage(p *Plan, data []byte) bool {
	for len(data) > 0 {
		t, n, size := readRecord(data)
		if t == 0 {
			return false
		}

		ok := true
		switch f := p.fieldOf(t); {
		case f == nil || f.sort == sortRare:
			_, size = measureRun(data, t)
			ok = isAccepted(p.goType, data[:size])
		case t.wireType() != f.sort.wireType():
			ok = false
		case f.sort >= sortString:
			ok = c.checkBytes(f, data[size-int(n):size])
		}
		if !ok {
			return false
		}
		data = data[size:]
	}
	return true
}

// checkBytes checks one element of a field whose wire type is BytesType.
func (c *checker) checkBytes(f *field, element []byte) bool {
	switch f.sort {
	case sortString:
		c.count(element)
		return true
	case sortMessage:
		return c.checkMessage(f.message, element)
	case sortTime:
		return new(metav1.Time).Unmarshal(element) == nil
	case sortStringMap:
		key, value, ok := splitEntry(element)
		c.count(key, value)
		return ok
	case sortResources:
		name, text, ok := splitResource(element)
		c.count(name, text)
		_, err := resource.ParseQuantity(string(text))
		return ok && err == nil
	default:
		return isAccepted(f.elem, element)
	}
}

func (c *checker) count(texts ...[]byte) {
	for _, text := range texts {
		if len(text) > chunk.MaxShort {
			c.longText += len(text)
		}
	}
}

// isAccepted reports whether the Unmarshal method of a type succeeds.
func isAccepted(t reflect.Type, data []byte) bool {
	return unmarshalAt(t, reflect.New(t).UnsafePointer(), data) == nil
}
