package conformance

import (
	"testing"
	"time"

	"github.com/gocampus/hark/internal/testing/applytest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestApply_emptiesAMapOrAListOfACustomResource(t *testing.T) {
	t.Run("harktest", func(t *testing.T) { testEmptying(t, startHarktest(t)) })
	t.Run("real", func(t *testing.T) { testEmptying(t, realServer(t)) })
}

func testEmptying(t *testing.T, s *server) {
	config := configOf(t, s)
	rig.Must(t, writeObject(t.Context(), config, "apply", parseObject(applytest.Definition)))
	for !hasGadgets(t, config) {
		time.Sleep(compactionPoll)
	}

	for name, c := range map[string]struct{ edit, first, second, want string }{
		"an empty map":            {"", "parts: {a: x}", "parts: {}", `{"parts":{},"size":1}`},
		"a map of an admin":       {"parts: {a: z}", "parts: {a: x}", "", `{"size":1}`},
		"a set of an admin":       {"tags: [a]", "tags: [a]", "", `{"size":1}`},
		"beside an admin's field": {"free: {a: {b: 1}}", "free: {a: {c: 1}}", "", `{"free":{"a":{"b":1}},"size":1}`},
	} {
		t.Run(name, func(t *testing.T) {
			spec := func(fields string) string { return "spec: {size: 1, " + fields + "}" }
			h := newHousehold(t, config, "example.com/v1 Gadget")
			o := h.onHark()
			o.write(spec(""))
			h.edit(spec(c.edit))
			o.write(spec(c.first))
			o.write(spec(c.second))
			h.want("{.spec}", c.want)
			o.wantSettled(spec(c.second))
		})
	}
}

func TestApply_storesNoNullInPlaceOfAnEmptiedMap(t *testing.T) {
	const properties = "spec: {type: object, x-kubernetes-preserve-unknown-fields: true}"
	o := newCustomHousehold(t, realConfig(t), properties).onHark()
	o.write("spec: {values: {a: {b: 1}}}")

	o.write("spec: {values: {a: {}}}")
	o.want("{.spec}", `{"values":{"a":{}}}`)
	o.wantSettled("spec: {values: {a: {}}}")
}
