package table

import (
	"reflect"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// printer turns the objects of one built-in kind into the rows that kubectl get
// shows. A kind without a printer has the columns of its CRD, or else only a
// name and an age.
type printer struct {
	objectType reflect.Type // such as *corev1.Pod
	columns    []column

	// cells returns one value for each column. m is the metadata of obj.
	cells func(obj runtime.Object, m metav1.Object) []any
}

// newPrinter returns a printer for objects of type T. cells must return one
// value for each of the columns, in their order. A new printer must be added to
// allPrinters, or it is not used.
func newPrinter[T runtime.Object](cells func(T, metav1.Object) []any, columns ...column) printer {
	return printer{
		objectType: reflect.TypeFor[T](),
		columns:    columns,
		cells:      func(obj runtime.Object, m metav1.Object) []any { return cells(obj.(T), m) },
	}
}

// column is one column of a kind's table.
type column struct {
	name     string
	dataType string // the type that the table declares for the cells
	isWide   bool   // only kubectl get -o wide shows the column
}

// These functions return a column whose cells have the respective type.

func text(name string) column    { return column{name: name, dataType: "string"} }
func integer(name string) column { return column{name: name, dataType: "integer"} }
func date(name string) column    { return column{name: name, dataType: "date"} }
func boolean(name string) column { return column{name: name, dataType: "boolean"} }

// wide returns a text column that only kubectl get -o wide shows.
func wide(name string) column { return column{name: name, dataType: "string", isWide: true} }

// metadataDocs holds the documentation of ObjectMeta's fields, by JSON name.
var metadataDocs = metav1.ObjectMeta{}.SwaggerDoc()

// definition returns the column in the form of the API. The columns "Name" and
// "Age", and those of the type date, are described by the documentation of the
// metadata that they show. Other columns have no description.
func (c column) definition() metav1.TableColumnDefinition {
	definition := metav1.TableColumnDefinition{Name: c.name, Type: c.dataType}
	if c.name == "Name" {
		definition.Format = "name"
		definition.Description = metadataDocs["name"]
	}
	if c.name == "Age" || c.dataType == "date" {
		definition.Description = metadataDocs["creationTimestamp"]
	}
	if c.isWide {
		definition.Priority = 1 // by default, kubectl shows only priority 0
	}
	return definition
}

// printers holds the printers of the built-in kinds by their pointer types. Neither it nor any
// printer has an initializer, because every program that imports Hark would then link them all.
var printers struct {
	once   sync.Once
	byType map[reflect.Type]printer
}

// printerOf returns the printer for an object of a built-in kind.
func printerOf(obj runtime.Object) (p printer, found bool) {
	printers.once.Do(func() { printers.byType = allPrinters() })
	p, found = printers.byType[reflect.TypeOf(obj)]
	return p, found
}

func allPrinters() map[reflect.Type]printer {
	return indexByType(
		// In core.go.
		claimPrinter(),
		configMapPrinter(),
		endpointsPrinter(),
		eventPrinter(),
		limitRangePrinter(),
		namespacePrinter(),
		nodePrinter(),
		podPrinter(),
		secretPrinter(),
		servicePrinter(),
		serviceAccountPrinter(),

		// In workload.go.
		cronJobPrinter(),
		daemonSetPrinter(),
		deploymentPrinter(),
		jobPrinter(),
		replicaSetPrinter(),
		replicationControllerPrinter(),
		statefulSetPrinter(),

		// In other.go.
		clusterRolePrinter(),
		clusterRoleBindingPrinter(),
		endpointSlicePrinter(),
		ingressPrinter(),
		leasePrinter(),
		networkPolicyPrinter(),
		podDisruptionBudgetPrinter(),
		rolePrinter(),
		roleBindingPrinter(),
		storageClassPrinter(),
	)
}

func indexByType(all ...printer) map[reflect.Type]printer {
	index := map[reflect.Type]printer{}
	for _, p := range all {
		index[p.objectType] = p
	}
	return index
}

// nameAndAge holds the columns of a kind that has neither a printer nor columns
// from a CRD.
var nameAndAge = []column{text("Name"), text("Age")}

// Columns returns the columns of a kind: those that its CRD declares, or else
// those of its printer, or else a name and an age.
func Columns(k *kind.Kind) []metav1.TableColumnDefinition {
	if len(k.Columns) > 0 {
		return customColumns(k)
	}

	columns := nameAndAge
	if p, found := printerOf(k.New()); found {
		columns = p.columns
	}

	definitions := make([]metav1.TableColumnDefinition, len(columns))
	for i, c := range columns {
		definitions[i] = c.definition()
	}
	return definitions
}

// Cells returns the cells of an object, one for each of Columns(k). m is the
// metadata of obj.
func Cells(k *kind.Kind, obj runtime.Object, m metav1.Object) []any {
	if len(k.Columns) > 0 {
		return customCells(k, obj, m)
	}
	if p, found := printerOf(obj); found {
		return p.cells(obj, m)
	}
	return []any{m.GetName(), age(m)}
}
