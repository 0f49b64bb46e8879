package diff

import (
	"fmt"
	"strconv"
	"strings"
)

// This file builds the paths that Compare returns and Owners looks up, such as
//
//	spec.containers[name=web].image
//	metadata.labels["app.kubernetes.io/name"]

// appendField returns the path of a field of the object at path. It appends
// .name, or ["name"] if the name needs quotes.
func appendField(path, name string) string {
	// Most paths fit into this buffer, which needs no allocation.
	buffer := make([]byte, 0, 128)
	return string(appendFieldBytes(append(buffer, path...), name))
}

// appendFieldBytes is like appendField, but appends to a buffer.
func appendFieldBytes(path []byte, name string) []byte {
	if !isPlainName(name) {
		return append(strconv.AppendQuote(append(path, '['), name), ']')
	}
	if len(path) > 0 {
		path = append(path, '.')
	}
	return append(path, name...)
}

// elementSelector returns the part of a path that selects the list element
// whose keyField has the value id, such as [name=web]. A string with special
// characters is quoted.
func elementSelector(keyField string, id any) string {
	value := fmt.Sprint(id)

	// Between brackets a dot is not a separator, so [ip=10.0.0.1] needs no quotes.
	if !isPlainName(strings.ReplaceAll(value, ".", "_")) {
		if _, isText := id.(string); isText {
			value = strconv.Quote(value)
		}
	}
	return "[" + keyField + "=" + value + "]"
}

// isPlainName reports whether a name can stand in a path without quotes.
func isPlainName(name string) bool {
	for _, r := range name {
		letter := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z'
		digit := r >= '0' && r <= '9'
		punctuation := r == '_' || r == '-' || r == '$'
		if !letter && !digit && !punctuation {
			return false
		}
	}
	return name != ""
}
