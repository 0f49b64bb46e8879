package dash

import (
	"bytes"
	"fmt"

	"go.yaml.in/yaml/v2"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
)

// This file renders a cached object as YAML, for the page that shows the
// details of its key. Anybody who can create objects controls this input, so
// both its size and its depth are limited.

// maxYAML limits the bytes of an object on its page.
const maxYAML = 64 << 10

// maxYAMLDepth limits the nesting of an object on its page. Every line is
// indented by its depth, so a small but deep object could produce a huge text.
const maxYAMLDepth = 64

// redactedObject renders an object as YAML, without its managedFields and
// without the values of a Secret. If the object cannot be decoded or rendered,
// the YAML is a comment with the error, so that the rest of the page can still
// be shown.
func (d *Dashboard) redactedObject(kind kube.Kind, object *wire.Object) *dashapi.Object {
	shown := &dashapi.Object{ResourceVersion: object.ResourceVersion()}
	var decoded unstructured.Unstructured
	err := codec.Decode(kind.GVK, object, &decoded)
	if err != nil {
		shown.YAML = "# " + err.Error() + "\n"
		return shown
	}

	// The finalizers tell the user what a deletion is waiting for.
	if object.Deleting() {
		shown.Finalizers = decoded.GetFinalizers()
	}

	// Like kubectl, leave out the lengthy managedFields.
	decoded.SetManagedFields(nil)
	if redact.Applies(kind.GVK.Group, kind.GVK.Kind) {
		d.marker.Secret(decoded.Object)
	}

	text, err := yaml.Marshal(cutBelow(decoded.Object, maxYAMLDepth))
	if err != nil {
		text = []byte("# " + err.Error() + "\n")
	}
	if len(text) > maxYAML {
		// The cut may split a character, whose remainder ToValidUTF8 removes.
		text = fmt.Appendf(bytes.ToValidUTF8(text[:maxYAML], nil),
			"\n# … %d KiB / %d KiB: kubectl get -o yaml\n", maxYAML>>10, len(text)>>10)
	}
	shown.YAML = string(text)
	return shown
}

// cutBelow replaces everything below the given depth by an ellipsis. It
// modifies value in place, and returns it.
func cutBelow(value any, depth int) any {
	if depth == 0 {
		return "…"
	}
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			value[name] = cutBelow(field, depth-1)
		}
	case []any:
		for i, element := range value {
			value[i] = cutBelow(element, depth-1)
		}
	}
	return value
}
