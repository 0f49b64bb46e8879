package conformance

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

var lives = flag.Int("lives", 10, "the number of random children of each kind")

// stepsInALife is how often a random child is disturbed and applied.
const stepsInALife = 20

// A child is often inherited from an operator that created it. Then admins edit it, another
// applier adds to it, and its configuration changes. After each step, Apply must
//
//   - succeed, and leave the child with all values of the configuration;
//   - remove what the configuration has dropped, except for the replicas;
//   - keep the foreign fields that contradict nothing;
//   - send nothing when it is called again.
//
// An admin also sets guards, which are never removed. If the server refuses a write for one,
// Apply must name it and change no value, and must succeed once the admin has lifted it.
//
// The model knows only these promises, and asks the server for the defaults.
func TestChild_convergesAfterRandomSteps(t *testing.T) {
	config := realConfig(t)
	config.WarningHandler = rest.NoWarnings{}
	rig.Must(t, writeObject(t.Context(), config, "apply", parseObject(guardedDefinition)))
	for !hasGadgets(t, config) {
		time.Sleep(compactionPoll)
	}

	for _, shape := range childShapes {
		_, name, _ := strings.Cut(shape.kind, " ")
		t.Run(name, func(t *testing.T) {
			randtest.Run(t, *lives, func(t *testing.T, seed uint64) {
				l := newLife(t, config, shape, seed)
				if l.random.IntN(3) > 0 {
					l.inherit()
				}
				l.applyAndCheck()
				for range stepsInALife {
					l.disturb()
					l.applyAndCheck()
				}
			})
		})
	}
}

// A life is the history of one random child.
type life struct {
	*household
	shape    childShape
	slots    []slot
	random   *rand.Rand
	operator *childOperator
	story    []string

	// These hold values in YAML by their slots: those of the present configuration, of the
	// one that was last applied, and of the other applier.
	configured, applied, ofOther map[slot]string

	// foreign has the values that must survive while the configuration omits their slots.
	foreign map[slot]any
	// shared has the slots in which somebody else may own some fields beside the operator's.
	// All other slots must look as in a child that is created from the configuration.
	shared map[slot]bool
}

func newLife(t *testing.T, config *rest.Config, shape childShape, seed uint64) *life {
	l := &life{
		household:  newHousehold(t, config, shape.kind),
		shape:      shape,
		slots:      slices.Concat(metadataSlots, shape.slots),
		random:     rand.New(rand.NewPCG(seed, 0)),
		configured: map[slot]string{},
	}
	l.forgetChild()
	for _, s := range l.slots {
		if s.isOperators() {
			l.choose(s)
		}
	}

	l.adopts = true
	l.operator = l.onHark()
	t.Cleanup(func() {
		// A server has only so many addresses and node ports.
		_ = l.admin.Delete(context.WithoutCancel(t.Context()), l.manifest(""))
	})
	return l
}

func (l *life) forgetChild() {
	l.applied, l.ofOther = nil, map[slot]string{}
	l.foreign, l.shared = map[slot]any{}, map[slot]bool{}
}

func (l *life) note(format string, args ...any) {
	l.story = append(l.story, fmt.Sprintf(format, args...))
}

func (l *life) fail(format string, args ...any) {
	l.t.Helper()
	l.t.Fatalf("%s\nThe steps:\n%s\nThe operator's log:\n%s\nThe child:\n%s", fmt.Sprintf(format, args...),
		strings.Join(l.story, "\n"), l.operator.log.String(), must.Get(json.Marshal(l.child())))
}

func (l *life) pickSlot(matches func(slot) bool) slot {
	candidates := slices.DeleteFunc(slices.Clone(l.slots), func(s slot) bool { return !matches(s) })
	return candidates[l.random.IntN(len(candidates))]
}

// pickValue returns a value of a slot, or "" to omit it.
func (l *life) pickValue(s slot) string {
	values := strings.Split(s.values, "|")
	if s.use != required && l.random.IntN(3) == 0 {
		return ""
	}
	return values[l.random.IntN(len(values))]
}

// choose gives a slot of the configuration a random value.
func (l *life) choose(s slot) {
	if l.configured[s] = l.pickValue(s); l.configured[s] == "" {
		delete(l.configured, s)
	}
}

// render returns an object in YAML, with some values in its slots.
func (l *life) render(fixed string, values map[slot]string) string {
	tree := parseYAML(fixed)
	for _, s := range l.slots {
		tree = withValueAt(tree, s.path, parseYAML(values[s]))
	}
	if len(tree.(map[string]any)) == 0 {
		return ""
	}
	return toYAML(tree)
}

// inherit creates the child as an earlier version of the operator would have, and may then
// change the configuration.
func (l *life) inherit() {
	child := l.manifest(l.render(l.shape.fixed, l.configured))
	rig.Must(l.t, controllerutil.SetControllerReference(l.owner, child, l.admin.Scheme()))
	rig.Must(l.t, l.admin.Create(l.t.Context(), child, client.FieldOwner("earlier")))
	l.note("an earlier version creates %s", must.Get(json.Marshal(parseYAML(l.render(l.shape.fixed, l.configured)))))

	// What only that version has set stays, so it counts as foreign.
	inherited := maps.Clone(l.configured)
	for range l.random.IntN(3) {
		l.reconfigure()
	}
	for s, value := range inherited {
		if l.configured[s] != value {
			l.shared[s] = true
			l.foreign[s] = valueAt(child.Object, s.path)
		}
	}
}

// disturb takes one or more random steps between two applies.
func (l *life) disturb() {
	switch l.random.IntN(25) {
	case 0:
		l.note("an admin deletes the child")
		rig.Must(l.t, l.admin.Delete(l.t.Context(), l.manifest("")))
		l.forgetChild()
	case 1:
		l.note("the child loses its owner")
		l.edit("metadata: {ownerReferences: null}")
	default:
		steps := []func(){l.reconfigure, l.reconfigure, l.reconfigure, l.editAsAdmin, l.editAsAdmin, l.editAsAdmin, l.addAsOther, l.setGuard}
		for range 1 + l.random.IntN(3) {
			steps[l.random.IntN(len(steps))]()
		}
	}
}

func (l *life) reconfigure() {
	s := l.pickSlot(slot.isOperators)
	l.choose(s)
	l.note("the configuration gets %s = %s", s.path, l.configured[s])
}

// editAsAdmin replaces or removes the value of a slot, as kubectl edit would.
func (l *life) editAsAdmin() {
	s := l.pickSlot(func(s slot) bool { return s.use != otherApplier })
	l.setAsAdmin(s, l.pickValue(s))
}

func (l *life) setGuard() {
	for _, s := range l.slots {
		if s.use == guard {
			l.setAsAdmin(s, s.values)
		}
	}
}

// setAsAdmin does nothing if the server refuses the value.
func (l *life) setAsAdmin(s slot, value string) {
	child := l.child()
	withValueAt(child.Object, s.path, parseYAML(value))
	err := l.admin.Update(l.t.Context(), child)
	if apierrors.IsInvalid(err) {
		return
	}
	rig.Must(l.t, err)
	l.note("an admin sets %s = %s", s.path, value)

	// If the operator has applied the slot, the two now share it in unknown parts.
	l.shared[s] = true
	delete(l.foreign, s)
	if _, wasApplied := l.applied[s]; !wasApplied && s.use != disputed {
		l.foreign[s] = valueAt(child.Object, s.path)
	}
}

func (l *life) addAsOther() {
	s := l.pickSlot(func(s slot) bool { return s.use == otherApplier })
	values := strings.Split(s.values, "|")
	l.ofOther[s] = values[l.random.IntN(len(values))]

	// That applier must not come to own the label by which the operator selects.
	config := l.manifest(l.render("{}", l.ofOther))
	unstructured.RemoveNestedField(config.Object, "metadata", "labels", childLabel)

	// It forces, because the creator of an inherited child may own an empty map as a whole.
	other := []client.ApplyOption{client.FieldOwner("other"), client.ForceOwnership}
	rig.Must(l.t, l.admin.Apply(l.t.Context(), client.ApplyConfigurationFromUnstructured(config), other...))
	l.note("another applier sets %s = %s", s.path, l.ofOther[s])

	l.shared[s] = true
	l.foreign[s] = valueAt(l.child().Object, s.path)
}

func (l *life) applyAndCheck() {
	l.t.Helper()
	text := l.render(l.shape.fixed, l.configured)
	fresh := l.manifest(text)
	fresh.SetName("fresh")
	if err := l.admin.Create(l.t.Context(), fresh, client.DryRunAll); err != nil {
		l.t.Fatalf("the test has made an invalid configuration: %v\n%s", err, text)
	}
	before := l.manifest("")
	rig.Must(l.t, client.IgnoreNotFound(l.admin.Get(l.t.Context(), client.ObjectKeyFromObject(before), before)))

	l.note("APPLY")
	if len(l.story) == 1 {
		l.note("%s", must.Get(json.Marshal(parseYAML(text))))
	}
	err := l.operator.try(text)
	if apierrors.IsInvalid(err) {
		l.liftGuards(err, before)
		err = l.operator.try(text)
	}
	if err != nil {
		l.fail("Apply is stuck: %v", err)
	}
	child := l.child()
	for _, s := range l.slots {
		l.checkSlot(s, valueAt(child.Object, s.path), valueAt(before.Object, s.path), valueAt(fresh.Object, s.path))
	}
	if len(child.GetOwnerReferences()) != 1 {
		l.fail("the child lacks its owner")
	}
	l.applied = maps.Clone(l.configured)

	writes := l.operator.writes.Load()
	if err := l.operator.try(text); err != nil || l.operator.writes.Load() != writes {
		l.fail("the next Apply has sent %d writes, and returned %v", l.operator.writes.Load()-writes, err)
	}
}

// liftGuards checks that a refusal names a guard and has changed nothing, and removes the guards.
func (l *life) liftGuards(refusal error, before *unstructured.Unstructured) {
	l.t.Helper()
	if now := l.child().Object["spec"]; comparableText(now) != comparableText(before.Object["spec"]) {
		l.fail("Apply has changed the child, and returned %v", refusal)
	}

	isNamed := false
	for _, s := range l.slots {
		if s.use == guard && valueAt(before.Object, s.path) != nil {
			isNamed = isNamed || strings.Contains(refusal.Error(), path.Base(s.path)+` by "admin"`)
			l.setAsAdmin(s, "")
		}

		// Another writer's type Recreate guards against a configuration that has only a rollingUpdate.
		lacksType := strings.HasPrefix(l.configured[s], "{rollingUpdate:")
		if lacksType && valueAt(before.Object, s.path+"/type") == "Recreate" {
			isNamed = isNamed || strings.Contains(refusal.Error(), path.Base(s.path)+".type by ")
			l.setAsAdmin(s, "")
		}
	}
	if !isNamed {
		l.fail("Apply names no guard: %v", refusal)
	}
	l.t.Log("a guard has held:", refusal)
}

// checkSlot checks the value of a slot after an apply, and updates the model. before is its
// value before the apply, and fresh that in a child which is created from the configuration.
func (l *life) checkSlot(s slot, got, before, fresh any) {
	l.t.Helper()
	wantEqual := func(want any, what string) {
		l.t.Helper()
		if comparableText(got) != comparableText(want) {
			l.fail("%s is %s; want %s, %s", s.path, comparableText(got), what, comparableText(want))
		}
	}

	text, isConfigured := l.configured[s]
	foreign, isForeign := l.foreign[s]
	switch {
	case isConfigured:
		want := parseYAML(text)
		if !contains(parseYAML(toYAML(got)), want) {
			l.fail("%s is %s; want %s in it", s.path, comparableText(got), text)
		}

		// A single value or an atomic list now belongs to the operator alone.
		delete(l.foreign, s)
		if _, hasParts := want.(map[string]any); !hasParts {
			delete(l.shared, s)
		}
		if !l.shared[s] {
			wantEqual(fresh, "what a new child has")
		}
	case s.use == scaled && before != nil:
		wantEqual(before, "the value before the apply")
	case isForeign:
		wantEqual(foreign, "the foreign value")
	case !l.shared[s] && s.use != disputed:
		wantEqual(fresh, "what a new child has")
	}
}

// comparableText returns a value as JSON, without the node port, which the server allots.
func comparableText(value any) string {
	if fields, ok := value.(map[string]any); ok {
		fields = maps.Clone(fields)
		delete(fields, "nodePort")
		value = fields
	}
	return string(must.Get(json.Marshal(value)))
}

// contains reports whether got has all values of want. The server omits empty ones.
func contains(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, isMap := got.(map[string]any)
		for name, value := range want {
			if !contains(fields[name], value) {
				return false
			}
		}
		return isMap
	case []any:
		items, _ := got.([]any)
		return slices.EqualFunc(items, want, contains)
	}
	return got == want || got == nil && want == ""
}
