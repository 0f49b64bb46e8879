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

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
)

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

// writeList writes a list from the encoded bytes of its items.
func (h *Handler) writeList(
	w http.ResponseWriter, r *http.Request, k *kind.Kind, list *service.List,
) error {
	m, err := negotiateList(r, k)
	if err != nil {
		return err
	}

	switch {
	case m.form == asTable:
		return writeTable(w, r, k, list, m)
	case m.form == asPartials:
		return writeMetadataList(w, list, m)
	case m.isProtobuf():
		return h.streamProtobuf(w, r, k, list, m)
	case m.encoding == object.MediaYAML || m.pretty:
		var body bytes.Buffer
		if err := writeJSONList(&body, k, list); err != nil {
			return err
		}
		writeBody(w, http.StatusOK, m, body.Bytes())
		return nil
	}
	return h.streamJSON(w, r, k, list, m)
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
	w http.ResponseWriter, r *http.Request, k *kind.Kind, list *service.List, m responseFormat,
) error {
	// Encode all items before the header is sent, while an error can still be
	// reported. The size decides on compression, and the encodings are cached.
	size := 0
	for _, record := range list.Records {
		raw, err := record.Value.JSON(k)
		if err != nil {
			return err
		}
		size += len(raw)
	}

	out, finish := h.beginCompressibleResponse(w, r, m, size)
	// All items were encoded above, so an error means that the client has
	// disconnected.
	_ = writeJSONList(out, k, list)
	_, _ = io.WriteString(out, "\n")
	finish()
	return nil
}

// writeJSONList writes a list as compact JSON.
func writeJSONList(out io.Writer, k *kind.Kind, list *service.List) error {
	head, err := json.Marshal(listMeta(list))
	if err != nil {
		return err
	}

	// A real server includes the empty token in lists of custom resources.
	if k.Custom && list.Continue == "" {
		head = append([]byte(`{"continue":"",`), head[1:]...)
	}
	gvk := listKind(k)
	opening := `{"kind":"` + gvk.Kind + `","apiVersion":"` + gvk.GroupVersion().String() +
		`","metadata":` + string(head) + `,"items":[`
	if _, err := io.WriteString(out, opening); err != nil {
		return err
	}

	for i, record := range list.Records {
		raw, err := record.Value.JSON(k)
		if err != nil {
			return err
		}
		if i > 0 {
			_, _ = out.Write([]byte{','})
		}
		if _, err := out.Write(raw); err != nil {
			return err
		}
	}

	_, err = io.WriteString(out, `]}`)
	return err
}

// streamProtobuf writes a list as the message that all lists share: metadata in
// field 1, items in field 2.
func (h *Handler) streamProtobuf(
	w http.ResponseWriter, r *http.Request, k *kind.Kind, list *service.List, m responseFormat,
) error {
	meta := listMeta(list)
	head, err := meta.Marshal()
	if err != nil {
		return err
	}

	// The envelope states the size of the list, so all items are encoded first.
	size := protowire.SizeTag(1) + protowire.SizeBytes(len(head))
	for _, record := range list.Records {
		raw, err := record.Value.Protobuf(k)
		if err != nil {
			return err
		}
		size += protowire.SizeTag(2) + protowire.SizeBytes(len(raw))
	}

	out, finish := h.beginCompressibleResponse(w, r, m, size)
	prefix := object.AppendEnvelopeHeader(nil, listKind(k), size)
	prefix = protowire.AppendBytes(protowire.AppendTag(prefix, 1, protowire.BytesType), head)
	_, _ = out.Write(prefix)

	for _, record := range list.Records {
		raw, _ := record.Value.Protobuf(k) // it was encoded above
		prefix = protowire.AppendVarint(
			protowire.AppendTag(prefix[:0], 2, protowire.BytesType), uint64(len(raw)))
		_, _ = out.Write(prefix)
		if _, err := out.Write(raw); err != nil {
			return nil // the client went away
		}
	}

	_, _ = io.WriteString(out, protobufTail)
	finish()
	return nil
}

// compressAbove is the size in bytes from which the API compresses a response.
const compressAbove = 128 << 10

// beginCompressibleResponse begins a response of about size bytes, compressed
// when it is large and the client accepts it.
func (h *Handler) beginCompressibleResponse(
	w http.ResponseWriter, r *http.Request, m responseFormat, size int,
) (out io.Writer, finish func()) {
	w.Header().Set("Content-Type", m.encoding)
	w.Header().Set("Cache-Control", "no-cache, private")

	if size > compressAbove && !h.options.NoCompression && acceptsGzip(r) {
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
	buffered := bufio.NewWriterSize(w, 64<<10)
	return buffered, func() { _ = buffered.Flush() }
}

func acceptsGzip(r *http.Request) bool {
	encodings := strings.Split(r.Header.Get("Accept-Encoding"), ",")
	return slices.ContainsFunc(encodings, func(encoding string) bool {
		name, _, _ := strings.Cut(strings.TrimSpace(encoding), ";")
		return name == "gzip"
	})
}

func writeMetadataList(w http.ResponseWriter, list *service.List, m responseFormat) error {
	partials := &metav1.PartialObjectMetadataList{
		ListMeta: listMeta(list),
		Items:    []metav1.PartialObjectMetadata{},
	}
	for _, record := range list.Records {
		partials.Items = append(partials.Items, *object.PartialMetadata(record.Value.Meta()))
	}

	body, err := encodeObject(
		metav1.SchemeGroupVersion.WithKind("PartialObjectMetadataList"), partials, m.isProtobuf())
	if err != nil {
		return err
	}
	writeBody(w, http.StatusOK, m, body)
	return nil
}
