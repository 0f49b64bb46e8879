package adapter

import (
	"reflect"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/dropin"
)

// Wrapper is implemented by the accessors of harkinformers.Wrap, and by their factory.
type Wrapper interface {
	// StockValue returns client-go's accessor or factory, which the Wrapper embeds.
	StockValue() any
}

func unwrap(value any) any {
	if wrapper, ok := value.(Wrapper); ok {
		return wrapper.StockValue()
	}
	return value
}

// accessor has the fields of what factory.Example().V1().Sites() returns. They are all
// that its method Informer goes by.
type accessor struct {
	factory      any // has the method InformerFor, whose type differs between factories
	tweak        func(*metav1.ListOptions)
	namespace    string
	isNamespaced bool
}

// Register does the work of clientgo.Use for objects of a pointer type. If there is any
// doubt about what the accessor itself would request, it only logs that.
func Register(kind, clientOf any, object reflect.Type) {
	a, ok := readAccessor(unwrap(kind), object.Elem().Name())
	if !ok || !object.Implements(reflect.TypeFor[runtime.Object]()) || !CanCopyClients() {
		LogInactive(kind, "it cannot read the options of this kind or its client; "+
			"pass clientgo.Use the result of a generated factory's accessor, or upgrade Hark")
		return
	}

	client := a.bind(clientOf, object)
	if client == nil {
		LogInactive(kind, "the second argument of clientgo.Use does not fit the first; "+
			"pass the same kind's method of the clientset without calling it, as in client.ExampleV1().Sites")
		return
	}

	if _, isHarks := a.informerFor(object, client).(*dropin.SharedIndexInformer); !isHarks {
		LogInactive(kind, "the factory already has client-go's informer for this kind; "+
			"call clientgo.Use before the kind's Informer or Lister")
	}
}

// readAccessor fails for a type with another name or with further fields, which may be
// handwritten, or come from a generator that knows more options.
func readAccessor(from any, kind string) (a accessor, ok bool) {
	if !ReadField(&a.tweak, from, "tweakListOptions") {
		return a, false
	}

	knownFields := 2
	a.isNamespaced = ReadField(&a.namespace, from, "namespace")
	if a.isNamespaced {
		knownFields++
	}

	value := reflect.ValueOf(from).Elem()
	isKnown := value.NumField() == knownFields && strings.EqualFold(value.Type().Name(), kind+"Informer")
	factory := value.FieldByName("factory")
	if !isKnown || factory.Kind() != reflect.Interface || factory.IsNil() {
		return a, false
	}
	a.factory = unwrap(exposed(factory).Interface())
	return a, reflect.ValueOf(a.factory).MethodByName("InformerFor").IsValid()
}

// bind returns a function that calls a method such as clientset.ExampleV1().Sites with the
// accessor's namespace. It returns nil unless that yields a client for the given objects.
//
// The caller has to name this method, because a search for it by reflection would make the
// linker keep all methods of the program.
func (a accessor) bind(clientOf any, object reflect.Type) ClientFunc {
	var parameters []reflect.Type
	var arguments []reflect.Value
	if a.isNamespaced {
		parameters = append(parameters, reflect.TypeFor[string]())
		arguments = append(arguments, reflect.ValueOf(a.namespace))
	}

	method := reflect.ValueOf(clientOf)
	if method.Kind() != reflect.Func || method.IsNil() || method.Type().NumOut() != 1 {
		return nil
	}
	client := method.Type().Out(0)
	wanted := reflect.FuncOf(parameters, []reflect.Type{client}, false)
	if !method.Type().ConvertibleTo(wanted) || !isClientFor(client, object) {
		return nil
	}
	return func() any { return method.Call(arguments)[0].Interface() }
}

// isClientFor reports whether a type of client lists and watches the given objects.
func isClientFor(client, object reflect.Type) bool {
	list, canList := client.MethodByName("List")
	if !canList || list.Type.NumOut() != 2 || !client.Implements(reflect.TypeFor[watcher]()) {
		return false
	}
	return ItemTypeOf(list.Type.Out(0)) == object.Elem()
}

// informerFor returns the factory's informer, and adds Hark's if there is none yet.
func (a accessor) informerFor(object reflect.Type, clientOf ClientFunc) any {
	example := reflect.New(object.Elem()).Interface().(runtime.Object)

	// This is the factory's NewInformerFunc, which takes its clientset and resync period.
	create := func(arguments []reflect.Value) []reflect.Value {
		var resource schema.GroupVersionResource
		if informerNameOf(a.factory) != nil {
			resource = typedResourceOf(clientOf(), example)
		}
		lw := Source(arguments[0].Interface(), resource, clientOf, a.tweak)
		informer := NewInformer(a.factory, lw, example, time.Duration(arguments[1].Int()))
		return []reflect.Value{reflect.ValueOf(informer)}
	}

	method := reflect.ValueOf(a.factory).MethodByName("InformerFor")
	arguments := []reflect.Value{reflect.ValueOf(example), reflect.MakeFunc(method.Type().In(1), create)}
	return method.Call(arguments)[0].Interface()
}
