package httpapi

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file serves lists. The store caches the encodings of each object, so a
// list of whole objects in compact JSON or protobuf is not marshaled in one
// piece. Instead, the cached bytes of its items are streamed to the client,
// with the rest of the list written around them. Lists in other formats are
// assembled in memory, and are not compressed.

func (h *Handler) serveList(w http.ResponseWriter, r *http.Request, t service.Target) error {
	o, err := parseListOptions(r)
	if err != nil {
		return err
	}
	list, err := h.service.List(t, o)
	if err != nil {
		return err
	}
	return h.writeList(w, r, t.Kind, list)
}

// writeList writes a list in the format that the client accepts.
func (h *Handler) writeList(
	w http.ResponseWriter, r *http.Request, k *kind.Kind, list *service.List,
) error {
	format, err := negotiateList(r, k)
	if err != nil {
		return err
	}

	switch {
	case format.representation == asTable:
		return writeTable(w, r, k, list, format)
	case format.representation == asMetadataList:
		return writeMetadataList(w, list, format)
	case format.isProtobuf():
		return h.streamProtobuf(w, r, k, list, format)
	case format.encoding == object.MediaYAML || format.pretty:
		// writeBody needs the whole document to convert or indent it.
		var body bytes.Buffer
		if err := writeJSONList(&body, k, list); err != nil {
			return err
		}
		writeBody(w, http.StatusOK, format, body.Bytes())
		return nil
	}
	return h.streamJSON(w, r, k, list, format)
}

func listMeta(list *service.List) metav1.ListMeta {
	return metav1.ListMeta{
		ResourceVersion:    list.ResourceVersion,
		Continue:           list.Continue,
		RemainingItemCount: list.Remaining,
	}
}

func listKind(k *kind.Kind) schema.GroupVersionKind {
	return k.GVK.GroupVersion().WithKind(k.GVK.Kind + "List")
}

// streamJSON writes a list item by item, without assembling it in memory.
func (h *Handler) streamJSON(
	w http.ResponseWriter, r *http.Request, k *kind.Kind, list *service.List, format responseFormat,
) error {
	// Encode all items before the header is sent, while an error can still be
	// reported. Their total size decides whether the response is compressed. The
	// work is not repeated below, because the encodings are cached.
	size := 0
	for _, record := range list.Records {
		raw, err := record.Value.JSON(k)
		if err != nil {
			return err
		}
		size += len(raw)
	}

	out, finish := h.beginCompressibleResponse(w, r, format, size)
	// All items were encoded above, so an error means that the client has
	// disconnected.
	_ = writeJSONList(out, k, list)
	_, _ = io.WriteString(out, "\n")
	finish()
	return nil
}

// writeJSONList writes a list as compact JSON.
func writeJSONList(out io.Writer, k *kind.Kind, list *service.List) error {
	opening, err := jsonListOpening(k, list)
	if err != nil {
		return err
	}
	if _, err := io.WriteString(out, opening); err != nil {
		return err
	}

	for i, record := range list.Records {
		raw, err := record.Value.JSON(k)
		if err != nil {
			return err
		}
		if i > 0 {
			// If this fails, so does the write of the item.
			_, _ = out.Write([]byte{','})
		}
		if _, err := out.Write(raw); err != nil {
			return err
		}
	}

	_, err = io.WriteString(out, `]}`)
	return err
}

// jsonListOpening returns the JSON that precedes the first item of a list.
func jsonListOpening(k *kind.Kind, list *service.List) (string, error) {
	meta, err := json.Marshal(listMeta(list))
	if err != nil {
		return "", err
	}

	// In a list of custom resources, a real server includes the continue token
	// even if it is empty, whereas ListMeta omits it.
	if k.Custom && list.Continue == "" {
		meta = append([]byte(`{"continue":"",`), meta[len("{"):]...)
	}

	gvk := listKind(k)
	return `{"kind":"` + gvk.Kind + `","apiVersion":"` + gvk.GroupVersion().String() +
		`","metadata":` + string(meta) + `,"items":[`, nil
}

// The protobuf field numbers that the lists of all kinds share.
const (
	listMetadataField = 1
	listItemsField    = 2
)

// streamProtobuf is like streamJSON, for protobuf. As with a single object, the
// list is wrapped in an envelope that names its kind; see wrapInEnvelope.
func (h *Handler) streamProtobuf(
	w http.ResponseWriter, r *http.Request, k *kind.Kind, list *service.List, format responseFormat,
) error {
	meta := listMeta(list)
	rawMeta, err := meta.Marshal()
	if err != nil {
		return err
	}

	// The envelope states the size of the list, so all items are encoded first.
	size := protowire.SizeTag(listMetadataField) + protowire.SizeBytes(len(rawMeta))
	for _, record := range list.Records {
		raw, err := record.Value.Protobuf(k)
		if err != nil {
			return err
		}
		size += protowire.SizeTag(listItemsField) + protowire.SizeBytes(len(raw))
	}

	out, finish := h.beginCompressibleResponse(w, r, format, size)

	// The header is sent, so errors can no longer be reported. out keeps failing
	// after its first error, so one check for each item is enough to stop early.
	prefix := object.AppendEnvelopeHeader(nil, listKind(k), size)
	prefix = protowire.AppendTag(prefix, listMetadataField, protowire.BytesType)
	prefix = protowire.AppendBytes(prefix, rawMeta)
	_, _ = out.Write(prefix)

	for _, record := range list.Records {
		raw, _ := record.Value.Protobuf(k) // it was encoded above
		prefix = protowire.AppendTag(prefix[:0], listItemsField, protowire.BytesType)
		prefix = protowire.AppendVarint(prefix, uint64(len(raw)))
		_, _ = out.Write(prefix)
		if _, err := out.Write(raw); err != nil {
			return nil // the client went away
		}
	}

	_, _ = io.WriteString(out, protobufTail)
	finish()
	return nil
}

// compressAbove is the size in bytes above which the API compresses a response.
const compressAbove = 128 << 10

// listBufferSize is the size in bytes of the writes of an uncompressed list.
const listBufferSize = 64 << 10

// beginCompressibleResponse sends the header of a response of about size bytes.
// The response is compressed if it is large, the client accepts gzip, and
// Options.NoCompression is not set. The caller writes the body to out, and then
// calls finish. finish ignores errors, because they only mean that the client
// has disconnected.
func (h *Handler) beginCompressibleResponse(
	w http.ResponseWriter, r *http.Request, format responseFormat, size int,
) (out io.Writer, finish func()) {
	w.Header().Set("Content-Type", format.encoding)
	w.Header().Set("Cache-Control", "no-cache, private")

	compress := size > compressAbove && !h.options.NoCompression && acceptsGzip(r)
	if compress {
		w.Header().Set("Content-Encoding", "gzip")
		w.Header().Add("Vary", "Accept-Encoding")
		w.WriteHeader(http.StatusOK)
		compressed, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
		if err != nil {
			panic("httpapi: " + err.Error()) // the level is a constant
		}
		return compressed, func() { _ = compressed.Close() }
	}

	w.WriteHeader(http.StatusOK)
	buffered := bufio.NewWriterSize(w, listBufferSize)
	return buffered, func() { _ = buffered.Flush() }
}

func acceptsGzip(r *http.Request) bool {
	encodings := strings.Split(r.Header.Get("Accept-Encoding"), ",")
	return slices.ContainsFunc(encodings, func(encoding string) bool {
		name, _, _ := strings.Cut(strings.TrimSpace(encoding), ";")
		return name == "gzip"
	})
}

// writeMetadataList writes a list with only the metadata of its items.
func writeMetadataList(w http.ResponseWriter, list *service.List, format responseFormat) error {
	partials := &metav1.PartialObjectMetadataList{
		ListMeta: listMeta(list),
		Items:    []metav1.PartialObjectMetadata{},
	}
	for _, record := range list.Records {
		partials.Items = append(partials.Items, *object.PartialMetadata(record.Value.Meta()))
	}

	gvk := metav1.SchemeGroupVersion.WithKind("PartialObjectMetadataList")
	body, err := encodeObject(gvk, partials, format.encoding)
	if err != nil {
		return err
	}
	writeBody(w, http.StatusOK, format, body)
	return nil
}
