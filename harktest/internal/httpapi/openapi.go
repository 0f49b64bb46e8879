package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gocampus/hark/harktest/internal/openapi"
)

// serveOpenAPI serves the OpenAPI documents that kubectl reads before it writes:
// the kinds, and whether the server validates fields.
func (h *Handler) serveOpenAPI(w http.ResponseWriter, r *http.Request, parts []string) error {
	switch {
	case slices.Equal(parts, []string{"v2"}):
		if r.Header.Get("Accept") == openAPIProtobuf {
			w.Header().Set("Content-Type", "application/octet-stream")
			_, _ = w.Write(h.openAPIV2Protobuf())
			return nil
		}
		if !acceptsJSON(r) {
			return notAcceptableError([]string{"application/json"})
		}
		return h.writePlainJSON(w, r, map[string]any{
			"swagger":     "2.0",
			"info":        h.openAPIInfo(),
			"paths":       map[string]any{},
			"definitions": map[string]any{},
		})

	case slices.Equal(parts, []string{"v3"}):
		paths := map[string]any{}
		for _, g := range h.service.Kinds().Groups() {
			for _, v := range g.Versions {
				path := versionPath(g.Name, v.Name)
				paths[path] = map[string]any{"serverRelativeURL": "/openapi/v3/" + path}
			}
		}
		return h.writePlainJSON(w, r, map[string]any{"paths": paths})

	case len(parts) > 1 && parts[0] == "v3":
		return h.serveOpenAPIGroupVersion(w, r, strings.Join(parts[1:], "/"))
	}

	http.NotFound(w, r)
	return nil
}

// openAPIProtobuf is the media type that kubectl asks for if version 3 of the
// document is missing.
const openAPIProtobuf = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"

// openAPIV2Protobuf returns version 2 of the document in protobuf. Field 1 is
// swagger, field 2 is info with a title and a version, and field 8 is paths. The
// document describes no kind.
func (h *Handler) openAPIV2Protobuf() []byte {
	text := func(dst []byte, number protowire.Number, value string) []byte {
		return protowire.AppendString(protowire.AppendTag(dst, number, protowire.BytesType), value)
	}

	info := text(text(nil, 1, "Kubernetes"), 2, h.options.Version.GitVersion)
	return text(text(text(nil, 1, "2.0"), 2, string(info)), 8, "")
}

func acceptsJSON(r *http.Request) bool {
	header := r.Header.Get("Accept")
	return header == "" || slices.ContainsFunc(parseAccept(header), func(c acceptClause) bool {
		return c.mediaType == "application/json" || c.mediaType == "*/*" ||
			c.mediaType == "application/*"
	})
}

func (h *Handler) openAPIInfo() map[string]any {
	return map[string]any{"title": "Kubernetes", "version": h.options.Version.GitVersion}
}

// serveOpenAPIGroupVersion serves the OpenAPI v3 document for a path such as
// "apis/apps/v1".
func (h *Handler) serveOpenAPIGroupVersion(
	w http.ResponseWriter, r *http.Request, path string,
) error {
	for _, g := range h.service.Kinds().Groups() {
		for _, v := range g.Versions {
			if versionPath(g.Name, v.Name) == path {
				return h.writePlainJSON(w, r, openapi.Document(h.openAPIInfo(), "/"+path, v.Kinds))
			}
		}
	}
	http.NotFound(w, r)
	return nil
}
