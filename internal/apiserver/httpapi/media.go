package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/munnerz/goautoneg"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file chooses the format of a response from the request's Accept header.
// A clause of that header names an encoding, and may ask for another
// representation of the objects. For example, this asks for a table, or else
// for whole objects:
//
//	application/json;as=Table;g=meta.k8s.io;v=v1, application/json

// objectRepresentation says how a response presents its objects.
type objectRepresentation uint8

const (
	asWhole        objectRepresentation = iota // as they are
	asTable                                    // as rows of a metav1.Table
	asMetadata                                 // as metav1.PartialObjectMetadata
	asMetadataList                             // as metav1.PartialObjectMetadataList
)

// responseFormat is the result of the negotiation: how a response presents its
// objects, and how it is encoded.
type responseFormat struct {
	encoding       string // object.MediaJSON, MediaYAML or MediaProtobuf
	representation objectRepresentation
	pretty         bool // indent JSON

	// omitColumns leaves out the column definitions of a table. It is not
	// negotiated: a watch sets it after its first event.
	omitColumns bool
}

func (f responseFormat) isProtobuf() bool { return f.encoding == object.MediaProtobuf }

// watchContentType returns the Content-Type of a watch in this format.
func (f responseFormat) watchContentType() string {
	if f.isProtobuf() {
		return f.encoding + ";stream=watch"
	}
	return f.encoding
}

// acceptClause is one media range of an Accept header.
type acceptClause struct {
	mediaType string
	params    map[string]string
}

// isWildcard reports whether the clause accepts all of the server's encodings.
func (c acceptClause) isWildcard() bool {
	return c.mediaType == "*/*" || c.mediaType == "application/*"
}

// parseAccept returns the valid clauses of an Accept header, the most preferred
// one first. It uses the parser of a real server, and so has its order.
func parseAccept(header string) []acceptClause {
	var clauses []acceptClause
	for _, c := range goautoneg.ParseAccept(header) {
		clauses = append(clauses, acceptClause{mediaType: c.Type + "/" + c.SubType, params: c.Params})
	}
	return clauses
}

// representation returns the representation that the clause asks for with its
// parameters as, g and v, and whether the server supports it. Tables are not
// available in protobuf.
func (c acceptClause) representation() (objectRepresentation, bool) {
	as, named := c.params["as"]
	if !named {
		return asWhole, true
	}

	isKnownVersion := c.params["v"] == "v1" || c.params["v"] == "v1beta1"
	if c.params["g"] != metav1.GroupName || !isKnownVersion {
		return asWhole, false
	}

	switch as {
	case "Table":
		return asTable, c.mediaType != object.MediaProtobuf
	case "PartialObjectMetadata":
		return asMetadata, true
	case "PartialObjectMetadataList":
		return asMetadataList, true
	}
	return asWhole, false
}

// encodingFor returns the encoding that the clause asks for, and whether the
// representation is available in that encoding. types are the media types that
// the objects' kind supports.
func (c acceptClause) encodingFor(
	representation objectRepresentation, types []string,
) (string, bool) {
	isMetadata := representation == asMetadata || representation == asMetadataList
	switch {
	case c.isWildcard():
		return object.MediaJSON, true
	case isMetadata && c.mediaType == object.MediaProtobuf:
		// Metadata has a protobuf encoding even if its kind has none.
		return c.mediaType, true
	}
	return c.mediaType, slices.Contains(types, c.mediaType)
}

// negotiate chooses the format of a response with objects of kind k. It returns
// the error 406 if the client accepts none that is available. k is nil for
// other responses, such as a Status.
func negotiate(r *http.Request, k *kind.Kind) (responseFormat, error) {
	format := responseFormat{encoding: object.MediaJSON, pretty: wantsPretty(r)}
	header := r.Header.Get("Accept")
	if header == "" {
		return format, nil
	}

	clauses := parseAccept(header)
	types := object.AcceptedMediaTypes(k)
	if k != nil && !k.IsUnstructured() {
		if err := checkMediaTypes(clauses, types); err != nil {
			return format, err
		}
	}

	// The first clause that can be served wins.
	for _, c := range clauses {
		representation, ok := c.representation()
		if !ok {
			continue
		}
		if k == nil && representation != asWhole {
			continue // tables and metadata exist only for the objects of a kind
		}

		if encoding, ok := c.encodingFor(representation, types); ok {
			format.representation = representation
			format.encoding = encoding
			return format, nil
		}
	}
	return format, notAcceptableError(object.AcceptedMediaTypes(nil /* any kind */))
}

// checkMediaTypes returns an error if no clause accepts one of types. For
// built-in kinds, the router of a real server makes this check before it looks
// at any parameters, and has an error message of its own.
func checkMediaTypes(clauses []acceptClause, types []string) error {
	for _, c := range clauses {
		if c.mediaType == "*/*" || slices.Contains(types, c.mediaType) {
			return nil
		}
	}
	message := "406: Not Acceptable\n\nAvailable representations: " + strings.Join(types, ", ")
	return service.GenericStatusError(http.StatusNotAcceptable, message)
}

// negotiateOne is like negotiate, for a response of one object. It fails if the
// client asks for a list of metadata.
func negotiateOne(r *http.Request, k *kind.Kind) (responseFormat, error) {
	format, err := negotiate(r, k)
	if err == nil && format.representation == asMetadataList {
		err = listMismatchError("PartialObjectMetadataList", "not a list", goTypeName(k))
	}
	return format, err
}

// negotiateList is like negotiate, for a list. It fails if the client asks for
// the metadata of a single object.
func negotiateList(r *http.Request, k *kind.Kind) (responseFormat, error) {
	format, err := negotiate(r, k)
	if err == nil && format.representation == asMetadata {
		err = listMismatchError("PartialObjectMetadata", "a list", goTypeName(k)+"List")
	}
	return format, err
}

// negotiateWatch is like negotiate, for a watch. It fails if the client asks
// for YAML, which watches do not support.
func negotiateWatch(r *http.Request, k *kind.Kind) (responseFormat, error) {
	format, err := negotiate(r, k)
	if format.representation == asMetadataList {
		format.representation = asMetadata // each event carries a single object
	}

	if err == nil && format.encoding == object.MediaYAML {
		types := slices.DeleteFunc(object.AcceptedMediaTypes(k), func(t string) bool {
			return t == object.MediaYAML
		})
		for i := range types {
			types[i] += ";stream=watch"
		}
		err = notAcceptableError(types)
	}
	return format, err
}

// listMismatchError returns the API's error for a client that asks for the
// representation of a list when the response is one object, or the reverse.
// wanted names that representation, and actual is "a list" or "not a list".
func listMismatchError(wanted, actual, goType string) error {
	const message = "you requested %s, but the requested object is %s (%s)"

	// Only the code and the reason of this error are kept.
	err := notAcceptableError(nil).(*apierrors.StatusError)
	err.ErrStatus.Message = fmt.Sprintf(message, wanted, actual, goType)
	return err
}

// goTypeName returns the name of a kind in the messages of a real server, such
// as "*core.Pod".
func goTypeName(k *kind.Kind) string {
	group, _, _ := strings.Cut(k.GVK.Group, ".")
	return "*" + cmp.Or(group, "core") + "." + k.GVK.Kind
}

// notAcceptableError returns the error 406, which lists the available types.
func notAcceptableError(types []string) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status:  metav1.StatusFailure,
		Code:    http.StatusNotAcceptable,
		Reason:  metav1.StatusReasonNotAcceptable,
		Message: "only the following media types are accepted: " + strings.Join(types, ", "),
	}}
}

// wantsPretty reports whether to indent JSON. If the request has the parameter
// pretty, that decides. Otherwise JSON is indented for curl, Wget and browsers,
// because people read their output.
func wantsPretty(r *http.Request) bool {
	if pretty := r.URL.Query().Get("pretty"); pretty != "" {
		return pretty == "true" || pretty == "1"
	}

	agent := r.UserAgent()
	return strings.HasPrefix(agent, "curl/") || strings.HasPrefix(agent, "Wget") ||
		strings.HasPrefix(agent, "Mozilla/")
}
