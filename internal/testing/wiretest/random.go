package wiretest

import (
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/randfill"
)

// BuiltInKinds returns the struct types of all built-in objects, in a fixed order.
func BuiltInKinds() []reflect.Type {
	kinds := []reflect.Type{reflect.TypeFor[metav1.PartialObjectMetadata]()}
	for _, goType := range scheme.Scheme.AllKnownTypes() {
		_, isObject := goType.FieldByName("ObjectMeta")
		if isObject && !slices.Contains(kinds, goType) {
			kinds = append(kinds, goType)
		}
	}

	name := func(t reflect.Type) string { return t.PkgPath() + "." + t.Name() }
	slices.SortFunc(kinds, func(a, b reflect.Type) int { return strings.Compare(name(a), name(b)) })
	return kinds
}

// RandomObject returns a pointer to a random value of a built-in type, which can be
// marshaled. nilChance is the probability that a pointer, slice or map is nil.
func RandomObject(r *rand.Rand, goType reflect.Type, nilChance float64) any {
	// Some types contain lists of themselves, and grow exponentially with the depth.
	// This one is enough for the pod template of a CronJob.
	const maxDepth = 24

	quantities := []string{"0", "1", "250m", "64Mi", "1.5Gi", "1e3", "123456789012345678901234"}
	filler := randfill.NewWithSeed(r.Int64()).NilChance(nilChance).NumElements(1, 2).MaxDepth(maxDepth)
	filler.Funcs(
		func(raw *runtime.RawExtension, _ randfill.Continue) { raw.Raw = []byte(`{"a":[1,2.5]}`) },
		func(f *metav1.FieldsV1, _ randfill.Continue) { f.SetRawBytes([]byte(`{"f:a":{}}`)) },
		func(q *resource.Quantity, c randfill.Continue) {
			*q = resource.MustParse(quantities[c.Intn(len(quantities))])
		})

	value := reflect.New(goType).Interface()
	filler.Fill(value)
	return value
}

// MayHaveSlowQuantity reports whether damaged data may contain a quantity such as
// 1e-99999999. ParseQuantity needs minutes for that, whichever decoder calls it.
func MayHaveSlowQuantity(data []byte) bool { return hugeExponent.Match(data) }

var hugeExponent = regexp.MustCompile(`[eE][-+]?[0-9]{7}`)
