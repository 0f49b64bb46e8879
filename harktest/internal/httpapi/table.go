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

// tableInput holds the input of a Table response.
type tableInput struct {
	versions []*object.Version
	meta     metav1.ListMeta

	// columns includes the column definitions. A watch sends them only with its
	// first event.
	columns bool
}

func writeTable(
	w http.ResponseWriter, r *http.Request, k *kind.Kind, list *service.List, m responseFormat,
) error {
	t := &tableInput{columns: true, meta: listMeta(list)}
	for _, record := range list.Records {
		t.versions = append(t.versions, record.Value)
	}

	body, err := encodeTable(r, k, t)
	if err != nil {
		return err
	}
	writeBody(w, http.StatusOK, m, body)
	return nil
}

// encodeTable returns a metav1.Table in JSON.
func encodeTable(r *http.Request, k *kind.Kind, t *tableInput) ([]byte, error) {
	result := metav1.Table{
		TypeMeta: metav1.TypeMeta{APIVersion: "meta.k8s.io/v1", Kind: "Table"},
		ListMeta: t.meta, Rows: []metav1.TableRow{},
	}
	if t.columns {
		result.ColumnDefinitions = table.Columns(k)
	}

	// A table of a single object has the resourceVersion of that object.
	if len(t.versions) == 1 && result.ResourceVersion == "" {
		result.ResourceVersion = t.versions[0].Meta().GetResourceVersion()
	}

	for _, v := range t.versions {
		row, err := tableRow(k, v, r.URL.Query().Get("includeObject"))
		if err != nil {
			return nil, err
		}
		result.Rows = append(result.Rows, row)
	}
	return json.Marshal(&result)
}

// tableRow returns the row of an object. include is the request's includeObject
// parameter, which says how much of the object the row carries.
func tableRow(k *kind.Kind, v *object.Version, include string) (metav1.TableRow, error) {
	obj, err := v.ObjectAs(k)
	if err != nil {
		return metav1.TableRow{}, err
	}

	switch metav1.IncludeObjectPolicy(include) {
	case "", metav1.IncludeNone, metav1.IncludeMetadata, metav1.IncludeObject:
	default:
		return metav1.TableRow{}, service.BadRequest(
			"Unable to convert to Table as requested: includeObject: Invalid value: %q: "+
				"must be 'Metadata', 'Object', 'None', or empty",
			include)
	}

	row := metav1.TableRow{Cells: table.Cells(k, obj, v.Meta())}
	var raw []byte
	switch metav1.IncludeObjectPolicy(include) {
	case metav1.IncludeNone:
		return row, nil
	case metav1.IncludeObject:
		const protobuf = false
		raw, err = encodeStoredObject(k, v, protobuf)
	default:
		raw, err = json.Marshal(object.PartialMetadata(v.Meta()))
	}
	row.Object = runtime.RawExtension{Raw: raw}
	return row, err
}
