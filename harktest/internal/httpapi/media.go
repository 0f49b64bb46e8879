package httpapi

import (
	"cmp"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
)

// objectRepresentation is the form in which a response presents its objects.
type objectRepresentation uint8

const (
	asWhole    objectRepresentation = iota // as they are
	asTable                                // as rows of a metav1.Table
	asPartial                              // as metav1.PartialObjectMetadata
	asPartials                             // as metav1.PartialObjectMetadataList
)

// responseFormat is the negotiated form of a response.
type responseFormat struct {
	encoding string // object.MediaJSON, MediaYAML or MediaProtobuf
	form     objectRepresentation
	pretty   bool
}

func (m responseFormat) isProtobuf() bool { return m.encoding == object.MediaProtobuf }

// watchContentType returns the header of a watch.
func (m responseFormat) watchContentType() string {
	if m.isProtobuf() {
		return m.encoding + ";stream=watch"
	}
	return m.encoding
}

// supportedMediaTypes lists the media types that answers about a kind can have.
func supportedMediaTypes(k *kind.Kind) []string {
	types := []string{object.MediaJSON, object.MediaYAML}
	if k != nil && !k.HasProtobuf() {
		return types
	}
	return append(types, object.MediaProtobuf)
}

// acceptClause is one media range of an Accept header.
type acceptClause struct {
	mediaType string
	params    map[string]string
	quality   float64
}

// parseAccept returns the valid clauses of an Accept header, the most preferred
// one first.
func parseAccept(header string) []acceptClause {
	var clauses []acceptClause
	for text := range strings.SplitSeq(header, ",") {
		mediaType, params, err := mime.ParseMediaType(text)
		if err != nil {
			continue
		}
		quality := 1.0
		if q, err := strconv.ParseFloat(params["q"], 64); err == nil {
			quality = q
		}
		clauses = append(clauses, acceptClause{mediaType, params, quality})
	}

	slices.SortStableFunc(clauses, func(a, b acceptClause) int {
		switch {
		case a.quality > b.quality:
			return -1
		case a.quality < b.quality:
			return 1
		}
		return 0
	})
	return clauses
}

// representation reads the parameters as, g and v of an Accept clause.
func (c acceptClause) representation() (objectRepresentation, bool) {
	as, named := c.params["as"]
	if !named {
		return asWhole, true
	}
	if c.params["g"] != metav1.GroupName || c.params["v"] != "v1" && c.params["v"] != "v1beta1" {
		return asWhole, false
	}

	switch as {
	case "Table":
		return asTable, c.mediaType != object.MediaProtobuf
	case "PartialObjectMetadata":
		return asPartial, true
	case "PartialObjectMetadataList":
		return asPartials, true
	}
	return asWhole, false
}

// negotiate chooses the form of a response. objects is true if the response
// contains objects, which are also available as a table or as metadata only.
func negotiate(r *http.Request, k *kind.Kind, objects bool) (responseFormat, error) {
	types := supportedMediaTypes(k)
	m := responseFormat{encoding: object.MediaJSON, pretty: wantsPretty(r)}
	header := r.Header.Get("Accept")
	if header == "" {
		return m, nil
	}

	clauses := parseAccept(header)

	// The router of a real server checks the media types before it looks at their
	// parameters, and has an error message of its own.
	isSupported := func(c acceptClause) bool {
		return c.mediaType == "*/*" || slices.Contains(types, c.mediaType)
	}
	if k != nil && !k.IsUnstructured() && !slices.ContainsFunc(clauses, isSupported) {
		return m, service.GenericStatusError(
			http.StatusNotAcceptable,
			"406: Not Acceptable\n\nAvailable representations: "+strings.Join(types, ", "))
	}

	// The first clause that can be served wins.
	for _, c := range clauses {
		form, ok := c.representation()
		if !ok || form != asWhole && !objects {
			continue
		}

		m.form = form
		switch {
		case c.mediaType == "*/*" || c.mediaType == "application/*":
			return m, nil
		case form != asWhole && c.mediaType == object.MediaProtobuf && form != asTable:
			// Metadata has a protobuf encoding even if its kind has none.
			m.encoding = c.mediaType
			return m, nil
		case slices.Contains(types, c.mediaType):
			m.encoding = c.mediaType
			return m, nil
		}
	}
	return m, notAcceptableError(supportedMediaTypes(nil))
}

// negotiateOne is negotiate for a response of one object.
func negotiateOne(r *http.Request, k *kind.Kind) (responseFormat, error) {
	m, err := negotiate(r, k, true /* objects */)
	if err == nil && m.form == asPartials {
		err = listFormMismatchError("PartialObjectMetadataList", "not a list", k, "")
	}
	return m, err
}

// negotiateList is negotiate for a list.
func negotiateList(r *http.Request, k *kind.Kind) (responseFormat, error) {
	m, err := negotiate(r, k, true /* objects */)
	if err == nil && m.form == asPartial {
		err = listFormMismatchError("PartialObjectMetadata", "a list", k, "List")
	}
	return m, err
}

// negotiateStream is negotiate for a watch, which does not support YAML.
func negotiateStream(r *http.Request, k *kind.Kind) (responseFormat, error) {
	m, err := negotiate(r, k, true /* objects */)
	if m.form == asPartials {
		m.form = asPartial
	}

	if err == nil && m.encoding == object.MediaYAML {
		types := slices.DeleteFunc(supportedMediaTypes(k), func(t string) bool {
			return t == object.MediaYAML
		})
		for i := range types {
			types[i] += ";stream=watch"
		}
		err = notAcceptableError(types)
	}
	return m, err
}

// listFormMismatchError returns the API's error if the client wants the form of
// a list for one object, or the reverse.
func listFormMismatchError(wanted, is string, k *kind.Kind, suffix string) error {
	group, _, _ := strings.Cut(k.GVK.Group, ".")
	err := notAcceptableError(nil).(*apierrors.StatusError)
	err.ErrStatus.Message = fmt.Sprintf(
		"you requested %s, but the requested object is %s (*%s.%s%s)",
		wanted, is, cmp.Or(group, "core"), k.GVK.Kind, suffix)
	return err
}

func notAcceptableError(types []string) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status:  metav1.StatusFailure,
		Code:    http.StatusNotAcceptable,
		Reason:  metav1.StatusReasonNotAcceptable,
		Message: "only the following media types are accepted: " + strings.Join(types, ", "),
	}}
}

// wantsPretty reports whether the client wants indented JSON, as kubectl, curl and
// browsers do.
func wantsPretty(r *http.Request) bool {
	if pretty := r.URL.Query().Get("pretty"); pretty != "" {
		return pretty == "true" || pretty == "1"
	}

	agent := r.UserAgent()
	return strings.HasPrefix(agent, "curl/") || strings.HasPrefix(agent, "Wget") ||
		strings.HasPrefix(agent, "Mozilla/")
}
