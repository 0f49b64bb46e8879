package selectors

import (
	"reflect"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// The types that package labels returns are private.
var (
	requirementsType = reflect.TypeOf(labels.Everything())
	nothingType      = reflect.TypeOf(labels.Nothing())
	setType          = reflect.TypeFor[labels.ValidatedSetSelector]()
)

// IsStandard reports whether a selector has one of the types of package labels. Only then
// do its other methods say what it matches. A type of the program's own may embed a selector
// and override only Matches.
func IsStandard(selector labels.Selector) bool {
	t := reflect.TypeOf(selector)
	return t == requirementsType || t == nothingType || t == setType
}

// Matches applies a selector to stored labels. One that is not standard gets a labels.Set, as
// it does from client-go and controller-runtime.
func Matches(selector labels.Selector, stored *wire.Labels) bool {
	if IsStandard(selector) {
		return selector.Matches(stored)
	}
	return selector.Matches(labels.Set(stored.Map()))
}
