package dropin

import (
	"reflect"
	"runtime"
	"strings"

	"k8s.io/client-go/tools/cache"
)

// transformEffect is what is known of a transform before it is called.
type transformEffect int

const (
	changesNothing      transformEffect = iota // there is no transform
	stripsManagedFields                        // it does nothing else
	mayChangeAnything
)

func effectOf(transform cache.TransformFunc) transformEffect {
	switch {
	case transform == nil:
		return changesNothing
	case OnlyStripsManagedFields(transform):
		return stripsManagedFields
	}
	return mayChangeAnything
}

// OnlyStripsManagedFields reports whether a transform, which must not be nil, comes from
// controller-runtime's TransformStripManagedFields. Functions cannot be compared, and
// this module does not depend on controller-runtime, so it goes by the place of the code.
// A transform that is not recognized only costs more CPU.
func OnlyStripsManagedFields(transform cache.TransformFunc) bool {
	// The transform is a closure. If the function that returns it was inlined, its name
	// begins with that of the caller, but its file is still the original one.
	entry := reflect.ValueOf(transform).Pointer()
	f := runtime.FuncForPC(entry)
	file, _ := f.FileLine(entry)
	isTheirs := strings.Contains(file, "sigs.k8s.io/controller-runtime") &&
		strings.HasSuffix(file, "/pkg/cache/cache.go")
	return isTheirs && strings.Contains(f.Name(), ".TransformStripManagedFields.")
}
