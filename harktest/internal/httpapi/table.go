package httpapi

import (
	"encoding/json"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/harktest/internal/table"
)

// This file encodes objects as a metav1.Table, which is what kubectl get asks
// for. Package table computes the columns and the cells, and this file
// assembles the response from them.

// tableInput is what encodeTable turns into a table: a list, a single object,
// or the object of one watch event.
type tableInput struct {
	objects []*object.Version // one for each row
	meta    metav1.ListMeta   // empty unless the table shows a list

	// omitColumns leaves out the column definitions, which a watch sends only with
	// its first event.
	omitColumns bool
}

// writeTable writes a list as a table.
func writeTable(
	w http.ResponseWriter, r *http.Request, k *kind.Kind, list *service.List, format responseFormat,
) error {
	input := &tableInput{meta: listMeta(list)}
	for _, record := range list.Records {
		input.objects = append(input.objects, record.Value)
	}

	body, err := encodeTable(r, k, input)
	if err != nil {
		return err
	}
	writeBody(w, http.StatusOK, format, body)
	return nil
}

// encodeTable returns a metav1.Table in JSON.
func encodeTable(r *http.Request, k *kind.Kind, input *tableInput) ([]byte, error) {
	result := metav1.Table{
		TypeMeta: metav1.TypeMeta{APIVersion: "meta.k8s.io/v1", Kind: "Table"},
		ListMeta: input.meta,
		Rows:     []metav1.TableRow{},
	}
	if !input.omitColumns {
		result.ColumnDefinitions = table.Columns(k)
	}

	// A table that does not show a list has no resourceVersion yet, and gets that
	// of its single object.
	if len(input.objects) == 1 && result.ResourceVersion == "" {
		result.ResourceVersion = input.objects[0].Meta().GetResourceVersion()
	}

	for _, v := range input.objects {
		row, err := tableRow(k, v, r.URL.Query().Get("includeObject"))
		if err != nil {
			return nil, err
		}
		result.Rows = append(result.Rows, row)
	}
	return json.Marshal(&result)
}

// tableRow returns the row of an object. include is the request's includeObject
// parameter, which says how much of the object the row carries besides its
// cells. An unknown value is an error.
func tableRow(k *kind.Kind, v *object.Version, include string) (metav1.TableRow, error) {
	obj, err := v.ObjectAs(k)
	if err != nil {
		return metav1.TableRow{}, err
	}

	var raw []byte
	switch metav1.IncludeObjectPolicy(include) {
	case metav1.IncludeNone:
		// The row consists of its cells alone.
	case metav1.IncludeMetadata, "":
		raw, err = json.Marshal(object.PartialMetadata(v.Meta()))
	case metav1.IncludeObject:
		raw, err = encodeStoredObject(k, v, object.MediaJSON)
	default:
		const message = "Unable to convert to Table as requested: includeObject: " +
			"Invalid value: %q: must be 'Metadata', 'Object', 'None', or empty"
		err = service.BadRequest(message, include)
	}
	if err != nil {
		return metav1.TableRow{}, err
	}

	return metav1.TableRow{
		Cells:  table.Cells(k, obj, v.Meta()),
		Object: runtime.RawExtension{Raw: raw},
	}, nil
}
