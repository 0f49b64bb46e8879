package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/openapi"
)

// serveOpenAPI serves the OpenAPI documents that kubectl reads before it
// writes, to learn the schemas of the kinds and whether the server validates
// fields. Only version 3 describes the kinds; version 2 is valid but empty.
// parts holds the segments of the path after /openapi.
func (h *Handler) serveOpenAPI(w http.ResponseWriter, r *http.Request, parts []string) error {
	switch {
	case slices.Equal(parts, []string{"v2"}):
		return h.serveOpenAPIV2(w, r)
	case slices.Equal(parts, []string{"v3"}):
		return h.serveOpenAPIIndex(w, r)
	case len(parts) > 1 && parts[0] == "v3":
		return h.serveOpenAPIGroupVersion(w, r, strings.Join(parts[1:], "/"))
	}

	http.NotFound(w, r)
	return nil
}

// serveOpenAPIIndex answers /openapi/v3 with the URL of each v3 document.
func (h *Handler) serveOpenAPIIndex(w http.ResponseWriter, r *http.Request) error {
	paths := map[string]any{}
	for _, g := range h.service.Kinds().Groups() {
		for _, v := range g.Versions {
			path := versionPath(g.Name, v.Name)
			paths[path] = map[string]any{"serverRelativeURL": "/openapi/v3/" + path}
		}
	}
	return h.writePlainJSON(w, r, map[string]any{"paths": paths})
}

// serveOpenAPIGroupVersion serves the OpenAPI v3 document for a path such as
// "apis/apps/v1".
func (h *Handler) serveOpenAPIGroupVersion(
	w http.ResponseWriter, r *http.Request, path string,
) error {
	kinds, found := h.kindsAt(path)
	if !found {
		http.NotFound(w, r)
		return nil
	}
	return h.writePlainJSON(w, r, openapi.Document(h.openAPIInfo(), "/"+path, kinds))
}

// serveOpenAPIV2 answers /openapi/v2, in protobuf or in JSON.
func (h *Handler) serveOpenAPIV2(w http.ResponseWriter, r *http.Request) error {
	if r.Header.Get("Accept") == openAPIProtobuf {
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(h.openAPIV2Protobuf()) // fails only if the client has disconnected
		return nil
	}

	if !acceptsJSON(r) {
		return notAcceptableError([]string{object.MediaJSON})
	}
	return h.writePlainJSON(w, r, map[string]any{
		"swagger":     "2.0",
		"info":        h.openAPIInfo(),
		"paths":       map[string]any{},
		"definitions": map[string]any{},
	})
}

// openAPIProtobuf is the media type in which kubectl asks for the v2 document.
// It does so if it finds no v3 document.
const openAPIProtobuf = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"

// openAPIV2Protobuf returns the empty v2 document in protobuf. The document has
// so few fields that they are encoded by hand.
func (h *Handler) openAPIV2Protobuf() []byte {
	// The field numbers of the messages Info and Document in OpenAPIv2.proto, from
	// github.com/google/gnostic-models.
	const (
		infoTitle   = 1
		infoVersion = 2

		documentSwagger = 1
		documentInfo    = 2
		documentPaths   = 8
	)
	appendField := func(dst []byte, number protowire.Number, value string) []byte {
		dst = protowire.AppendTag(dst, number, protowire.BytesType)
		return protowire.AppendString(dst, value)
	}

	info := appendField(nil, infoTitle, "Kubernetes")
	info = appendField(info, infoVersion, h.options.Version.GitVersion)

	document := appendField(nil, documentSwagger, "2.0")
	document = appendField(document, documentInfo, string(info))
	return appendField(document, documentPaths, "")
}

// acceptsJSON reports whether the client accepts JSON. One that sends no Accept
// header accepts anything.
func acceptsJSON(r *http.Request) bool {
	header := r.Header.Get("Accept")
	return header == "" || slices.ContainsFunc(parseAccept(header), func(c acceptClause) bool {
		return c.mediaType == object.MediaJSON || c.isWildcard()
	})
}

// openAPIInfo returns the "info" section that all documents share.
func (h *Handler) openAPIInfo() map[string]any {
	return map[string]any{"title": "Kubernetes", "version": h.options.Version.GitVersion}
}
