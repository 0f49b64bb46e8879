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

// This file renders the cached object for the page of its key.

// maxYAML limits the bytes of an object on its page.
const maxYAML = 64 << 10

// maxYAMLDepth limits the nesting of an object on its page. Every line is
// indented by its depth, so a small but deep object could produce a huge text.
const maxYAMLDepth = 64

// redactedObject renders an object as YAML, without the values of Secrets.
func (d *Dashboard) redactedObject(kind kube.Kind, object *wire.Object) *dashapi.Object {
	shown := &dashapi.Object{ResourceVersion: object.ResourceVersion()}
	var decoded unstructured.Unstructured
	err := codec.Decode(kind.GVK, object, &decoded)
	if err != nil {
		shown.YAML = "# " + err.Error() + "\n"
		return shown
	}

	if object.Deleting() {
		shown.Finalizers = decoded.GetFinalizers()
	}
	decoded.SetManagedFields(nil)
	if redact.Applies(kind.GVK.Group, kind.GVK.Kind) {
		d.marker.Secret(decoded.Object)
	}

	text, err := yaml.Marshal(cutBelow(decoded.Object, maxYAMLDepth))
	if err != nil {
		text = []byte("# " + err.Error() + "\n")
	}
	if len(text) > maxYAML {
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
