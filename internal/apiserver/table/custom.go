package table

import (
	"cmp"
	"reflect"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/util/jsonpath"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// This file builds the tables of custom resources from the
// additionalPrinterColumns of their CRD. Each of those selects its value with a
// JSONPath, such as ".spec.replicas".

// customColumns returns the column "Name", followed by those of the kind's CRD.
func customColumns(k *kind.Kind) []metav1.TableColumnDefinition {
	const defaultDescription = "Custom resource definition column (in JSONPath format): "

	definitions := []metav1.TableColumnDefinition{text("Name").definition()}
	for _, c := range k.Columns {
		definitions = append(definitions, metav1.TableColumnDefinition{
			Name:        c.Name,
			Type:        cmp.Or(c.Type, "string"),
			Format:      c.Format,
			Priority:    c.Priority,
			Description: cmp.Or(c.Description, defaultDescription+c.JSONPath),
		})
	}
	return definitions
}

// customCells returns the name of an object, and a cell for each column of its
// CRD. A JSONPath is evaluated on the map of an unstructured object, so those
// cells stay empty if the object has a Go type of its own.
func customCells(k *kind.Kind, obj runtime.Object, m metav1.Object) []any {
	cells := []any{m.GetName()}
	custom, isUnstructured := obj.(*unstructured.Unstructured)
	for _, c := range k.Columns {
		if !isUnstructured {
			cells = append(cells, nil)
			continue
		}
		cells = append(cells, customCell(c, custom.Object))
	}
	return cells
}

// customCell returns the value that a column selects, or nil for an empty cell.
// Several values are joined by commas.
func customCell(c kind.Column, object map[string]any) any {
	values := findValues(c, object)
	switch len(values) {
	case 0:
		return nil
	case 1:
		return formatCell(c, values[0].Interface())
	}

	var texts []string
	for _, value := range values {
		texts = append(texts, kind.FormatValue(value.Interface()))
	}
	return strings.Join(texts, ",")
}

// findValues evaluates the JSONPath of a column. An invalid path finds nothing.
func findValues(c kind.Column, object map[string]any) []reflect.Value {
	path := jsonpath.New(c.Name).AllowMissingKeys(true)
	if err := path.Parse("{" + c.JSONPath + "}"); err != nil {
		return nil
	}

	// FindResults returns one list of values for each expression in braces, and
	// the path above is a single expression.
	results, err := path.FindResults(object)
	if err != nil || len(results) == 0 {
		return nil
	}
	return results[0]
}

// formatCell formats a value for the type of its column. A date is shown as an
// age, or as "<invalid>" if it is not an RFC 3339 timestamp. Numbers and
// booleans are left for the client to format.
func formatCell(c kind.Column, value any) any {
	switch c.Type {
	case "date":
		timestamp, _ := value.(string) // any other type fails to parse as ""
		at, err := time.Parse(time.RFC3339, timestamp)
		if err != nil {
			return "<invalid>"
		}
		return formatTimeSince(metav1.NewTime(at))
	case "integer", "number", "boolean":
		return value
	}
	return kind.FormatValue(value)
}
