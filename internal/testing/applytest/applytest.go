// Package applytest compares the verdicts of apply.Config.IsApplied with what an API
// server does, for random configurations and random changes by other writers.
package applytest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/apply"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// manager is the field manager under test.
const manager = "operator"

// Compare applies some random configurations of each kind in the namespace default.
// It fails if IsApplied is true for one that then changes the object, or if IsApplied
// finds too few of the others. The server must have Definition, must track
// managedFields, and must run no controllers.
func Compare(t *testing.T, config *rest.Config, seed uint64, steps int) {
	compare(t, config, seed, steps, templates)
}

// CompareDefaults is like Compare, for further kinds that need a real server's defaults.
func CompareDefaults(t *testing.T, config *rest.Config, seed uint64, steps int) {
	compare(t, config, seed, steps, templatesWithDefaults)
}

func compare(t *testing.T, config *rest.Config, seed uint64, steps int, templates []template) {
	config = rest.CopyConfig(config)
	config.QPS = -1
	config.WarningHandler = rest.NoWarnings{}
	client := rig.Connect(t, config)
	objects, err := dynamic.NewForConfigAndClient(config, client.HTTP())
	rig.Must(t, err)

	for _, template := range templates {
		kind, err := client.KindFor(t.Context(), template.gvk)
		rig.Must(t, err)
		c := comparison{
			t:        t,
			random:   rand.New(rand.NewPCG(seed, 0)),
			template: template,
			kind:     kind,
			client:   client,
			objects:  objects.Resource(kind.GVR).Namespace("default"),
		}

		// Other writers leave more and more behind, so a new object follows now and then.
		for step := range steps {
			if step%20 == 0 {
				c.name = fmt.Sprintf("o-%d-%d", seed, step)
				c.choices = c.randomChoices()
			}
			c.step()
		}

		t.Logf("%s: of %d applies, %d changed nothing, and %d of those were foreseen",
			kind.GVK.Kind, c.applies, c.noOps, c.foreseen)
		if c.foreseen <= c.noOps/5 {
			t.Errorf("%s: too few were foreseen", kind.GVK.Kind)
		}
	}
}

// comparison is the state of Compare for one kind.
type comparison struct {
	t        *testing.T
	random   *rand.Rand
	template template
	kind     kube.Kind
	client   *kube.Client
	objects  dynamic.ResourceInterface

	name    string
	choices []int // of the alternatives in the manager's configuration

	applies, noOps, foreseen int
}

var alternatives = regexp.MustCompile(`<.*>`)

// randomChoices leaves out half of the fields, so that few configurations have one
// that can never be foreseen.
func (c *comparison) randomChoices() (choices []int) {
	for range alternatives.FindAllString(c.template.text, -1) {
		choices = append(choices, c.random.IntN(2)*c.random.IntN(1000))
	}
	return choices
}

// withOneChange returns other choices that differ in one place at most.
func (c *comparison) withOneChange() []int {
	choices := slices.Clone(c.choices)
	choices[c.random.IntN(len(choices))] = c.random.IntN(1000)
	return choices
}

// configOf fills in the template.
func (c *comparison) configOf(choices []int) *apply.Config {
	text := alternatives.ReplaceAllStringFunc(c.template.text, func(list string) string {
		all := strings.Split(strings.Trim(list, "<>"), "|")
		chosen := all[choices[0]%len(all)]
		choices = choices[1:]
		return chosen
	})
	lines := slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool {
		return strings.HasSuffix(line, "OMIT")
	})
	text = strings.Replace(strings.Join(lines, "\n"), "metadata:", "metadata:\n  name: "+c.name, 1)

	// Unlike YAML's own decoder, Unstructured keeps large integers exact.
	converted, err := yaml.YAMLToJSON([]byte("kind: " + c.kind.GVK.Kind + text))
	rig.Must(c.t, err)
	var fields unstructured.Unstructured
	rig.Must(c.t, fields.UnmarshalJSON(converted))
	maps.DeleteFunc(fields.Object, func(_ string, value any) bool { return value == nil })

	parent := rig.ConfigMap("parent")
	parent.UID = "1"
	encoded, err := codec.Encode(parent)
	rig.Must(c.t, err)
	owner := apply.Owner{Kind: kube.Kind{GVK: schema.FromAPIVersionAndKind("v1", "ConfigMap")}, Object: encoded}

	config, err := apply.NewConfig(hark.Fields(fields.Object), c.kind, owner)
	rig.Must(c.t, err)
	return config
}

// step changes the configuration or the object, or neither, and then applies.
func (c *comparison) step() {
	// The server may refuse a random write, which is then just another step without a change.
	switch c.random.IntN(7) {
	case 0, 1, 2:
		c.choices = c.withOneChange()
	case 3:
		_ = c.patch(types.ApplyPatchType, "other", c.configOf(c.withOneChange()))
	case 4:
		_ = c.patch(types.MergePatchType, "other", c.configOf(c.withOneChange()))
	}

	config := c.configOf(c.choices)
	before := c.read()
	isApplied := false
	if before != nil {
		typed := reflect.New(c.template.goType).Interface()
		rig.Must(c.t, codec.Decode(c.kind.GVK, before, typed))
		isApplied = config.IsApplied(manager, before, typed)
	}

	err := c.patch(types.ApplyPatchType, manager, config)
	old, after := c.decode(before), c.decode(c.read())
	isNoOp := err == nil && reflect.DeepEqual(contentOf(old), contentOf(after))
	c.applies++
	if isNoOp {
		c.noOps++
	}
	if !isApplied {
		return
	}

	c.foreseen++
	if !isNoOp {
		c.t.Fatalf("nothing to do for\n%s\nbut the apply has ended with %v, and has changed\n%s\ninto\n%s",
			c.jsonOf(config.Fields()), err, c.jsonOf(old), c.jsonOf(after))
	}
}

// decode returns an empty object for nil.
func (c *comparison) decode(object *wire.Object) *unstructured.Unstructured {
	decoded := &unstructured.Unstructured{}
	if object != nil {
		rig.Must(c.t, codec.Decode(c.kind.GVK, object, decoded))
	}
	return decoded
}

// contentOf returns an object without its resourceVersion, and without the times and the
// order of its managedFields. If a configuration has a value such as 1024Mi, which is
// stored as 1Gi, the server renews those in each apply.
func contentOf(object *unstructured.Unstructured) *unstructured.Unstructured {
	entries := object.GetManagedFields()
	for i := range entries {
		entries[i].Time = nil
	}
	slices.SortFunc(entries, func(a, b metav1.ManagedFieldsEntry) int {
		return cmp.Or(cmp.Compare(a.Manager, b.Manager), cmp.Compare(a.Operation, b.Operation))
	})

	content := object.DeepCopy()
	content.SetResourceVersion("")
	content.SetManagedFields(entries)
	return content
}

func (c *comparison) jsonOf(value any) []byte {
	text, err := json.Marshal(value)
	rig.Must(c.t, err)
	return text
}

func (c *comparison) patch(patchType types.PatchType, writer string, config *apply.Config) error {
	o := metav1.PatchOptions{FieldManager: writer}
	if patchType == types.ApplyPatchType {
		o.Force = new(true)
	}
	return rig.ErrorOf(c.objects.Patch(c.t.Context(), c.name, patchType, c.jsonOf(config.Fields()), o))
}

// read returns the object in the form in which an informer stores it, or nil.
func (c *comparison) read() (found *wire.Object) {
	o := listwatch.OptionsFor(listwatch.Options{}, c.template.goType)
	o = listwatch.Narrow(o, watch.Key{Namespace: "default", Name: c.name}, "")
	_, err := listwatch.NewUnlimited(c.client, c.kind, o).Fetch(c.t.Context(), func(object *wire.Object) {
		found = object.Clone()
	})
	rig.Must(c.t, err)
	return found
}
