package harktest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/gocampus/hark/internal/apiserver/service"
)

// yamlBuffer is the number of bytes that are examined to distinguish JSON from
// YAML.
const yamlBuffer = 4096

// Load reads objects from JSON or YAML documents and stores them like Preload.
// YAML documents are separated by "---". Lists are split into their items. A
// CustomResourceDefinition must come before its objects. Load returns the number
// of stored objects, and stops at the first error.
//
// Like kubectl, Load reads UTF-8, and UTF-16 with a byte order mark. It refuses
// an object with a field that the Go type of its kind lacks, because the field
// would be lost. Of a custom resource it checks only the metadata, not the schema.
func (s *Server) Load(in io.Reader) (int, error) {
	// The documents before a syntax error are still stored. Each is copied,
	// because loadDocument modifies it, and under Check the cache shares it with
	// the servers of later runs.
	documents, parseErr := s.documents.parse(in)
	stored := 0
	for _, document := range documents {
		n, err := s.loadDocument(document.DeepCopy())
		stored += n
		if err != nil {
			return stored, fmt.Errorf("harktest: %w", err)
		}
	}

	if parseErr != nil {
		return stored, fmt.Errorf("harktest: load: object %d: %w", stored+1, parseErr)
	}
	return stored, nil
}

// documentCache keeps the parsed inputs of Load, so that the runs of a Check
// parse their CRDs only once. A nil documentCache is valid, and keeps nothing.
type documentCache struct {
	byText sync.Map // from the input, as a string, to []*unstructured.Unstructured
}

// parse is like parseDocuments, but caches the result if there was no error.
// The caller must not modify the documents.
func (c *documentCache) parse(in io.Reader) ([]*unstructured.Unstructured, error) {
	if c == nil {
		return parseDocuments(in)
	}

	text, err := io.ReadAll(in)
	if err != nil {
		return nil, err
	}
	if known, ok := c.byText.Load(string(text)); ok {
		return known.([]*unstructured.Unstructured), nil
	}

	documents, err := parseDocuments(bytes.NewReader(text))
	if err == nil {
		c.byText.Store(string(text), documents)
	}
	return documents, err
}

// lineEnds normalizes line breaks as a YAML parser does. The decoder splits the
// documents before it parses them, and would miss a "---" after a lone CR.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// parseDocuments returns the non-empty JSON or YAML documents of in. After a syntax
// error, it returns those that came before it.
func parseDocuments(in io.Reader) (documents []*unstructured.Unstructured, err error) {
	toUTF8 := transform.Chain(unicode.BOMOverride(transform.Nop), encoding.UTF8Validator)
	text, err := io.ReadAll(transform.NewReader(in, toUTF8))
	if err != nil {
		return nil, err
	}

	decoder := yaml.NewYAMLOrJSONDecoder(strings.NewReader(lineEnds.Replace(string(text))), yamlBuffer)
	for {
		// The decoder would turn each number into a float64, which rounds large
		// integers.
		var raw json.RawMessage
		err := decoder.Decode(&raw)
		u := &unstructured.Unstructured{}
		if err == nil && len(raw) > 0 {
			err = utiljson.Unmarshal(raw, &u.Object)
		}

		switch {
		case errors.Is(err, io.EOF):
			return documents, nil
		case err != nil:
			return documents, err
		case len(u.Object) > 0:
			documents = append(documents, u)
		}
	}
}

// loadDocument stores an object or the items of a list, and returns the number
// of stored objects.
func (s *Server) loadDocument(u *unstructured.Unstructured) (int, error) {
	// A registered kind may have a field "items" without being a list.
	if items, ok := u.Object["items"].([]any); ok && s.kinds.ByKind(u.GroupVersionKind()) == nil {
		return s.loadItems(u, items)
	}

	if err := s.checkFields(u); err != nil {
		return 0, err
	}

	// A document that was saved from a cluster has a version of that cluster.
	u.SetResourceVersion("")
	if err := s.preload(u); err != nil {
		return 0, err
	}
	return 1, nil
}

// checkFields returns an error if u does not fit the Go type of its kind. Preload
// would drop an unknown field, and truncate a number that is too large.
func (s *Server) checkFields(u *unstructured.Unstructured) error {
	t, err := s.resolveTargetUnprefixed(u)
	if err != nil {
		return err
	}

	if t.Kind.IsUnstructured() {
		err = service.CheckKnownFields(t, u.Object)
	} else {
		err = s.checkTypedFields(t, u)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", t.Kind.GVK.Kind, t.Key(), err)
	}
	return nil
}

func (s *Server) checkTypedFields(t service.Target, u *unstructured.Unstructured) error {
	raw, err := u.MarshalJSON()
	if err != nil {
		return err
	}
	_, unknownFields, err := s.service.Decoder().DecodeStrict(raw, t.Kind.GVK)
	return cmp.Or(err, unknownFields)
}

// loadItems stores the items of a list, which may be lists themselves, and
// returns the number of stored objects.
func (s *Server) loadItems(list *unstructured.Unstructured, items []any) (int, error) {
	stored := 0
	for i, item := range items {
		n, err := s.loadItem(list, item)
		stored += n
		if err != nil {
			return stored, fmt.Errorf("item %d of %s: %w", i+1, cmp.Or(list.GetKind(), "a list"), err)
		}
	}
	return stored, nil
}

func (s *Server) loadItem(list *unstructured.Unstructured, item any) (int, error) {
	fields, ok := item.(map[string]any)
	if !ok {
		return 0, fmt.Errorf("is no object but %T", item)
	}
	return s.loadDocument(listItemWithKind(list, fields))
}

// listItemWithKind returns an item of a list. Items of a typed list have no kind
// of their own and get it from the list.
func listItemWithKind(
	list *unstructured.Unstructured, fields map[string]any,
) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: fields}
	itemKind, isList := strings.CutSuffix(list.GetKind(), "List")
	isTypedList := isList && itemKind != ""
	lacksKind := u.GetKind() == "" && u.GetAPIVersion() == ""
	if isTypedList && lacksKind {
		u.SetKind(itemKind)
		u.SetAPIVersion(list.GetAPIVersion())
	}
	return u
}
