package root

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

func init() { roles["optional"] = printOptional }

// printOptional prints the optional lists as JSON, with only the names of their objects.
func printOptional() {
	var r struct {
		hook.Request
		Optional map[string]map[string][]map[string]any `json:"optional"`
	}
	if json.NewDecoder(os.Stdin).Decode(&r) != nil {
		os.Exit(9)
	}

	for _, lists := range r.Optional {
		for _, list := range lists {
			for at, object := range list {
				list[at] = map[string]any{"name": object["metadata"].(map[string]any)["name"]}
			}
		}
	}

	text, _ := json.Marshal(r.Optional)
	fmt.Println(string(text), r.Related)
}

func (c *cluster) runOptional(args string) *live {
	return c.run(append(strings.Fields(args+" --"), program(c.t, "optional"))...)
}

func gadgetDefinition(scope, version string) *unstructured.Unstructured {
	anything := map[string]any{"openAPIV3Schema": map[string]any{
		"type": "object", "x-kubernetes-preserve-unknown-fields": true,
	}}
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "apiextensions.k8s.io/v1",
		"kind":       "CustomResourceDefinition",
		"metadata":   map[string]any{"name": "gadgetry.example.com"},
		"spec": map[string]any{
			"group": "example.com",
			"scope": scope,
			"names": map[string]any{"kind": "Gadget", "plural": "gadgetry"},
			"versions": []any{
				map[string]any{"name": version, "served": true, "storage": true, "schema": anything},
			},
		},
	}}
}

func TestRelatedOptional_followsATypeThatComesAndGoes(t *testing.T) {
	cases := []struct{ relation, scope, flags string }{
		{"namespace", "Namespaced", "-n shop"},
		{"namespace", "Namespaced", selectWeb},
		{"all", "Namespaced", selectWeb},
		{"all", "Namespaced", "-A --shards 2 --divide-cache " + leaseNameFlag},
		{"namespace", "Namespaced", "-A --shards 2 --divide-cache " + leaseNameFlag},
		{"all", "Cluster", "-n default,shop"},
		{"all", "Cluster", selectWeb},
	}
	for _, tc := range cases[:randtest.Scaled(len(cases))] {
		t.Run(fmt.Sprint(tc), func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			c.createTenant("shop", "web")
			hark := c.runOptional("configmaps --hot-loop 0 --related-optional " +
				tc.relation + "=gadgetry.example.com " + tc.flags)
			endsWith := func(list string) {
				t.Helper()
				want := `| {"` + tc.relation + `":{"gadgetry.example.com":` + list + "}} map[]\n"
				hark.until(hark.out, "last run with "+want, func(out string) bool {
					return strings.HasSuffix(out, want)
				})
			}

			endsWith("null")
			hark.says("the server lacks the optional resource type gadgetry.example.com")

			// The list is null while the CRD is missing, and empty while it has no
			// objects.
			for i, version := range []string{"v1", "v2"} {
				definition := gadgetDefinition(tc.scope, version)
				c.do(c.Create(t.Context(), definition))
				endsWith("[]")
				hark.until(hark.err, "notice for "+version, func(said string) bool {
					return strings.Count(said, "the server has the resource type gadgetry.example.com now") > i
				})

				gadget := &unstructured.Unstructured{Object: map[string]any{
					"apiVersion": "example.com/" + version,
					"kind":       "Gadget",
				}}
				gadget.SetName("g")
				if tc.scope == "Namespaced" {
					gadget.SetNamespace("shop")
				}
				c.do(c.Create(t.Context(), gadget))
				endsWith(`[{"name":"g"}]`)

				c.do(c.Delete(t.Context(), definition))
				endsWith("null")
			}
		})
	}
}

func TestRelatedOptional_doesNotTakeAForbiddenTypeForMissing(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createPod("a")
	const args = "pods --related-optional owned=gadgetry.example.com"
	once := c.runOptional(args + " --once")
	once.wantExit(once.exit(), cmdutil.ExitDone, "1 done (1 run)")

	c.do(c.Create(t.Context(), gadgetDefinition("Namespaced", "v1")))
	lift := c.forbid("gadgetry", "")
	once = c.runOptional(args + " --once")
	once.wantExit(once.exit(), cmdutil.ExitError, "can-i list gadgetry.example.com")

	hark := c.runOptional(args + " --max-tries 1 --dash 127.0.0.1:0")
	hark.says("can-i list gadgetry.example.com")
	waitInspect(t,
		regexp.MustCompile(`pods/default/a +waiting .*not started: the related objects are not known`),
		hark.dashAddress())

	lift()
	hark.prints(`"gadgetry.example.com":[]`)
	hark.wantNoOutput("null")
}

func TestRelatedOptional_needsPluralAndGroup(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for _, value := range []string{"owned=gadgetry", "owned=Gadget.example.com"} {
		hark := c.runOptional("pods --related-optional " + value)
		hark.wantExit(hark.exit(), cmdutil.ExitUsage, "needs the plural and the group")
	}
}
