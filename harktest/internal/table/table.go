package table

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/kind"
)

// column is one column of a kind's table. Wide ones are shown by -o wide only.
type column struct {
	name, kind string
	wide       bool
}

// printer prints objects of one Go type.
type printer struct {
	columns []column
	cells   func(obj runtime.Object, m metav1.Object) []any
}

// newPrinter returns a printer for one Go type. A column's name may have
// prefixes: "+" for a wide column, then "#" for numbers, "@" for dates or "?"
// for booleans.
func newPrinter[T runtime.Object](
	cells func(obj T, m metav1.Object) []any, names ...string,
) (reflect.Type, printer) {
	p := printer{cells: func(obj runtime.Object, m metav1.Object) []any { return cells(obj.(T), m) }}
	for _, name := range names {
		c := column{name: name, kind: "string"}
		if c.name[0] == '+' {
			c.name = c.name[1:]
			c.wide = true
		}
		if c.name[0] == '#' {
			c.name = c.name[1:]
			c.kind = "integer"
		}
		if c.name[0] == '@' {
			c.name = c.name[1:]
			c.kind = "date"
		}
		if c.name[0] == '?' {
			c.name = c.name[1:]
			c.kind = "boolean"
		}
		p.columns = append(p.columns, c)
	}
	return reflect.TypeFor[T](), p
}

// printers holds the printers of the built-in kinds by their pointer types.
var printers = func() map[reflect.Type]printer {
	all := map[reflect.Type]printer{}
	add := func(t reflect.Type, p printer) { all[t] = p }
	addCorePrinters(add)
	addWorkloadPrinters(add)
	addOtherPrinters(add)
	addPolicyPrinters(add)
	return all
}()

// nameAndAge has the columns of kinds without a printer.
var nameAndAge = []column{{name: "Name", kind: "string"}, {name: "Age", kind: "string"}}

// descriptions describes the columns that show fields of metadata.
var descriptions = metav1.ObjectMeta{}.SwaggerDoc()

// Columns returns the columns of a kind.
func Columns(k *kind.Kind) []metav1.TableColumnDefinition {
	if len(k.Columns) > 0 {
		return customColumns(k)
	}

	columns := nameAndAge
	if p, found := printers[reflect.TypeOf(k.New())]; found {
		columns = p.columns
	}

	definitions := make([]metav1.TableColumnDefinition, len(columns))
	for i, c := range columns {
		definitions[i] = metav1.TableColumnDefinition{Name: c.name, Type: c.kind}
		if c.name == "Name" {
			definitions[i].Format = "name"
			definitions[i].Description = descriptions["name"]
		}
		if c.name == "Age" || c.kind == "date" {
			definitions[i].Description = descriptions["creationTimestamp"]
		}
		if c.wide {
			definitions[i].Priority = 1
		}
	}
	return definitions
}

// Cells returns the cells of an object of a kind, one for each of its columns.
func Cells(k *kind.Kind, obj runtime.Object, m metav1.Object) []any {
	if len(k.Columns) > 0 {
		return customCells(k, obj, m)
	}
	if p, found := printers[reflect.TypeOf(obj)]; found {
		return p.cells(obj, m)
	}
	return []any{m.GetName(), age(m)}
}
