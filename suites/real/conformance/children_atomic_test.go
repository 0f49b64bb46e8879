package conformance

import (
	"testing"

	"github.com/gocampus/hark/internal/testing/rig"
)

// Where Apply computes the result of an apply itself, it must replace an atomic map as the
// server would.

func TestApply_replacesAnAtomicMapOfACustomResource(t *testing.T) {
	config := realConfig(t)
	const properties = `spec: {type: object, properties: {
		source: {type: object, x-kubernetes-map-type: atomic,
			properties: {git: {type: string}, oci: {type: string}},
			x-kubernetes-validations: [{rule: "has(self.git) != has(self.oci)"}]},
		tags: {type: object, additionalProperties: {type: string}},
		note: {type: string}}}`

	for name, c := range map[string]struct{ before, after, want string }{
		"beside a null":         {"", "note: null", `{"source":{"git":"b"}}`},
		"beside an emptied map": {"tags: {a: b}", "tags: {}", `{"source":{"git":"b"},"tags":{}}`},
	} {
		t.Run(name, func(t *testing.T) {
			o := newCustomHousehold(t, config, properties).onHark()
			o.write("spec: {source: {oci: a}, " + c.before + "}")

			after := "spec: {source: {git: b}, " + c.after + "}"
			o.write(after)
			o.want("{.spec}", c.want)
			o.wantSettled(after)
		})
	}
}

func TestApply_startsOneRolloutForANewReferenceBesideAContradiction(t *testing.T) {
	withSecret := func(strategy, reference string) string {
		return workload(strategy, "", "env: [{name: A, valueFrom: {secretKeyRef: {key: a, "+reference+"}}}]")
	}
	o := newHousehold(t, realConfig(t), "apps/v1 Deployment").onHark()
	o.write(withSecret("", "name: old, optional: true"))
	before := o.child().GetGeneration()

	o.write(withSecret("strategy: {type: Recreate}", "name: new"))
	o.want("{..secretKeyRef}", `{"key":"a","name":"new"}`)
	rig.WantEqual(t, o.child().GetGeneration(), before+1)
}
