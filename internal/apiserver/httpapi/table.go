package httpapi

import (
	"encoding/json"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
	"github.com/gocampus/hark/internal/apiserver/table"
)

// This file encodes objects as a metav1.Table, which is what kubectl get asks
// for. Package table computes the columns and the cells, and this file
// assembles the response from them.

// writeTable writes a list as a table.
func writeTable(
	w http.ResponseWriter, r *http.Request, k *kind.Kind, list *service.List, format responseFormat,
) error {
	var objects []*object.Version
	for _, record := range list.Records {
		objects = append(objects, record.Value)
	}

	body, err := encodeTable(r, k, format, listMeta(list), objects...)
	if err != nil {
		return err
	}
	writeBody(w, http.StatusOK, format, body)
	return nil
}

// encodeTable returns a metav1.Table in JSON, with one row for each object. meta
// is empty unless the table shows a list.
func encodeTable(
	r *http.Request, k *kind.Kind, format responseFormat, meta metav1.ListMeta, objects ...*object.Version,
) ([]byte, error) {
	result := metav1.Table{
		APIVersion: "meta.k8s.io/v1", Kind: "Table",
		ListMeta: meta,
		Rows:     []metav1.TableRow{},
	}
	if !format.omitColumns {
		result.ColumnDefinitions = table.Columns(k)
	}

	// A table that does not show a list has no resourceVersion yet, and gets that
	// of its single object.
	if len(objects) == 1 && result.ResourceVersion == "" {
		result.ResourceVersion = objects[0].Meta().GetResourceVersion()
	}

	for _, v := range objects {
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
	var raw []byte
	var err error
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
		Cells:  table.Cells(k, v.ConvertTo(k).Object(), v.Meta()),
		Object: runtime.RawExtension{Raw: raw},
	}, nil
}
