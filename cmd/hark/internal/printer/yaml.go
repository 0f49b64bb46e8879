package printer

import (
	"bytes"
	"encoding/json"
	"fmt"

	"go.yaml.in/yaml/v2"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/diff"
)

// appendYAML converts the document of appendJSON to YAML. It keeps the order of
// the fields, which the converter would sort.
func (p *Printer) appendYAML(dst []byte, event Event, changes []diff.Change) ([]byte, error) {
	line, err := p.appendJSON(nil, event, changes)
	if err != nil {
		return dst, err
	}
	fields, err := orderedFields(line)
	if err != nil {
		return dst, fmt.Errorf("printer: %s: %w", event.Key, err)
	}
	out, err := yaml.Marshal(fields)
	return append(dst, out...), err
}

// orderedFields decodes a valid JSON object, and keeps the order of its fields and of those of each change.
// A YAML parser would refuse some JSON, such as U+0080 and long keys.
func orderedFields(object []byte) (fields yaml.MapSlice, err error) {
	var values map[string]any
	if err := utiljson.Unmarshal(object, &values); err != nil {
		return nil, err
	}
	decoder := json.NewDecoder(bytes.NewReader(object))
	_, _ = decoder.Token() // the opening brace; Unmarshal has checked the syntax
	for decoder.More() {
		name, _ := decoder.Token()
		value := values[name.(string)]
		var elements []json.RawMessage
		if decoder.Decode(&elements) == nil && name == "changes" {
			for i, change := range elements {
				if value.([]any)[i], err = orderedFields(change); err != nil {
					return nil, err
				}
			}
		}
		fields = append(fields, yaml.MapItem{Key: name, Value: value})
	}
	return fields, nil
}
