package placement

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/testing/randtest"
)

var rewrite = flag.Bool("rewrite", false, "update the scenario files; then read the diff")

var (
	stateNames  = []string{"Absent", "Waiting", "Initial", "Listing", "Joining", "Ready", "Leaving"}
	effectNames = []string{"", "start", "stop", "relist", "join", "show", "open", "close", "hide", "drop"}
	sharings    = map[string]Sharing{"never": Never, "when-many": WhenMany, "always": Always}
)

// TestScenarios runs the files in testdata. Each input is followed by its
// effects, and by the parts in each state. The shared watch is "*", and
// n01..n17 stands for 17 names.
func TestScenarios(t *testing.T) {
	paths, _ := filepath.Glob("testdata/*.txt")
	if len(paths) == 0 {
		t.Fatal("no scenarios")
	}

	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			want, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}

			got := play(t, string(want))
			if *rewrite {
				err = os.WriteFile(path, []byte(got), 0o644)
			} else if got != string(want) {
				t.Errorf("got:\n%s\nRun with -rewrite, and read the diff.", got)
			}
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}

// play plays the inputs of a scenario, and returns it with the indented lines
// replaced by what the machine has now produced.
func play(t *testing.T, scenario string) string {
	var out strings.Builder
	var m *Machine
	now := time.Unix(0, 0)
	for line := range strings.Lines(scenario) {
		if strings.HasPrefix(line, "    ") {
			continue
		}
		out.WriteString(line)

		words := strings.Fields(line)
		switch {
		case len(words) == 0, words[0] == "#":
		case words[0] == "sharing":
			m = New(sharings[words[1]])
		case words[0] == "wait":
			d, _ := time.ParseDuration(words[1])
			now = now.Add(d)
		default:
			var effects []Effect
			for _, name := range expand(words[1:]) {
				effects = append(effects, input(t, m, words[0], name, now)...)
			}
			describe(&out, m, effects)
		}
	}
	return out.String()
}

// expand writes out the ranges in the words of an input.
func expand(words []string) (names []string) {
	for _, word := range words {
		var group []string
		for item := range strings.SplitSeq(word, ",") {
			var first, last int
			if _, err := fmt.Sscanf(item, "n%d..n%d", &first, &last); err != nil {
				group = append(group, strings.Trim(item, "*"))
			}
			for n := first; n > 0 && n <= last; n++ {
				group = append(group, fmt.Sprintf("n%02d", n))
			}
		}
		names = append(names, strings.Join(group, ","))
	}
	return names
}

func input(t *testing.T, m *Machine, verb, argument string, now time.Time) (effects []Effect) {
	names := strings.Split(argument, ",")
	switch verb {
	case "enter":
		return m.Update(nil, slices.DeleteFunc(names, func(name string) bool {
			return name == "nothing"
		}), now)
	case "leave":
		return m.Update(names, nil, now)
	case "lose-namespaces":
		m.ShareAlways()
		return m.Update(m.Parts(), names, now)
	}

	each := map[string]func(string) []Effect{
		"release":     m.Release,
		"begin":       func(w string) []Effect { return m.ListBegan(w, true) },
		"begin-old":   func(w string) []Effect { return m.ListBegan(w, false) },
		"end":         m.ListEnded,
		"unavailable": m.KindUnavailable,
		"failing":     func(w string) []Effect { return m.ListFailed(w, Failing, now) },
		"forbidden":   func(w string) []Effect { return m.ListFailed(w, Forbidden, now) },
		"joined":      func(name string) []Effect { return m.JoinEnded(name, true) },
		"join-failed": func(name string) []Effect { return m.JoinEnded(name, false) },
	}[verb]
	if each == nil {
		t.Fatalf("unknown input %q", verb)
	}

	for _, name := range names {
		effects = append(effects, each(name)...)
	}
	return effects
}

// describe writes a ">" line for each kind of effect, and a "=" line with the
// states of the parts.
func describe(out *strings.Builder, m *Machine, effects []Effect) {
	var kinds []EffectKind // in the order of their first occurrence
	subjects := map[EffectKind][]string{}
	for _, e := range effects {
		if subjects[e.Kind] == nil {
			kinds = append(kinds, e.Kind)
		}
		if e.Parts == nil {
			e.Parts = []string{e.Watch}
		}
		subjects[e.Kind] = append(subjects[e.Kind], e.Parts...)
	}
	for _, kind := range kinds {
		fmt.Fprintf(out, "    > %s %s\n", effectNames[kind], abbreviate(subjects[kind]))
	}

	groups := map[string][]string{}
	for _, name := range m.Parts() {
		group := stateNames[m.Part(name).State]
		if m.Part(name).Watch == Shared {
			group += " on *"
		}
		groups[group] = append(groups[group], name)
	}
	var states []string
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		states = append(states, abbreviate(groups[group])+" "+group)
	}
	if m.IsSynced() {
		states = append(states, "synced")
	}
	fmt.Fprintf(out, "    = %s\n", cmp.Or(strings.Join(states, "; "), "no part"))
}

func abbreviate(names []string) string {
	if len(names) > 3 {
		return fmt.Sprintf("%s..%s (%d)", names[0], names[len(names)-1], len(names))
	}
	names = slices.Clone(names)
	for at, name := range names {
		if name == Shared {
			names[at] = "*"
		}
	}
	return strings.Join(names, ",")
}

// model takes the place of the informer around a Machine. It tracks what each
// watch has really stored, and checks the invariant against that.
type model struct {
	*testing.T
	m       *Machine
	inScope map[string]bool
	watches map[string]*modelWatch
	visible map[string]bool // the handlers have been shown the part, or have got its first list
}

type modelWatch struct {
	isListing, isSuspended, mustRelist bool
	inList                             map[string]bool // stored since the running list began
	complete                           map[string]bool // it has stored a list of these, and every event since
}

func TestMachine_keepsItsInvariantAndEndsReady(t *testing.T) {
	randtest.Run(t, 300, func(t *testing.T, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := &model{
			T:       t,
			m:       New(Sharing(random.IntN(3))),
			inScope: map[string]bool{},
			watches: map[string]*modelWatch{},
			visible: map[string]bool{},
		}

		now := time.Unix(0, 0)
		w.update(random, now)
		for range 200 {
			now = now.Add(10 * time.Second)
			w.stepAtRandom(random, now)
		}

		// Once the faults have ended, every part in the scope must become Ready.
		for range 10 {
			w.stepWithoutFaults()
		}

		for name := range w.inScope {
			if state := w.m.Part(name).State; state != Ready {
				t.Errorf("%s is %s at the end", name, stateNames[state])
			}
		}
		if !w.m.IsSynced() || len(w.m.Parts()) != len(w.inScope) || len(w.watches) > len(w.inScope)+1 {
			t.Errorf("synced: %t, %d parts and %d watches for %d namespaces",
				w.m.IsSynced(), len(w.m.Parts()), len(w.watches), len(w.inScope))
		}
	})
}

// update lets random namespaces enter or leave the scope. A change of up to 40
// at once can be enough for a shared watch.
func (w *model) update(random *rand.Rand, now time.Time) {
	changed := map[string]bool{}
	for range []int{1, 1, 3, 40}[random.IntN(4)] {
		name := fmt.Sprint("n", random.IntN(60))
		changed[name] = true
		w.inScope[name] = random.IntN(3) > 0
	}
	maps.DeleteFunc(w.inScope, func(_ string, isIn bool) bool { return !isIn })

	left := slices.Sorted(maps.Keys(changed))
	w.perform(w.m.Update(left, slices.DeleteFunc(slices.Clone(left), func(name string) bool {
		return !w.inScope[name]
	}), now))
}

func (w *model) stepAtRandom(random *rand.Rand, now time.Time) {
	if len(w.watches) == 0 || random.IntN(5) == 0 {
		w.update(random, now)
		return
	}

	// The shared watch sorts first, so the second factor picks it at least half
	// of the time.
	names := slices.Sorted(maps.Keys(w.watches))
	name := names[random.IntN(len(names))*random.IntN(2)]
	watch := w.watches[name]
	switch choice := random.IntN(12); {
	case choice < 3:
		for _, part := range w.m.Parts() {
			if random.IntN(2) == 0 {
				w.finishPart(part, random.IntN(8) > 0)
			}
		}
	case !watch.isListing || choice == 3:
		w.begin(name, random.IntN(5) > 0)
	case choice == 4 && !w.m.IsRequired(name):
		w.perform(w.m.ListFailed(name, Failure(1+random.IntN(2)), now))
	case choice == 5:
		watch.isListing = false
		watch.isSuspended = true
		w.perform(w.m.KindUnavailable(name))
	default:
		w.end(name)
	}
}

// stepWithoutFaults does all that the machine has asked for, and nothing else.
func (w *model) stepWithoutFaults() {
	for _, name := range slices.Sorted(maps.Keys(w.watches)) {
		watch := w.watches[name]
		if watch.inList == nil || watch.mustRelist && w.m.WantsList(name) {
			w.begin(name, true)
		}
		if watch.isListing {
			w.end(name)
		}
	}
	for _, part := range w.m.Parts() {
		w.finishPart(part, true)
	}
}

// finishPart ends the join or the pins of a part.
func (w *model) finishPart(name string, isListed bool) {
	switch w.m.Part(name).State {
	case Leaving:
		w.perform(w.m.Release(name))
	case Joining:
		w.watches[Shared].complete[name] = isListed && !w.watches[Shared].isListing
		w.perform(w.m.JoinEnded(name, isListed))
	}
}

func (w *model) begin(name string, isRecent bool) {
	watch := w.watches[name]
	watch.isListing = true
	watch.mustRelist = false
	watch.inList = map[string]bool{}

	effects := w.m.ListBegan(name, isRecent)
	for _, part := range w.m.Parts() {
		if p := w.m.Part(part); p.Watch == name && p.State.IsStored() {
			watch.inList[part] = true
			w.visible[part] = w.visible[part] || p.State == Initial
		}
	}
	w.perform(effects)
}

func (w *model) end(name string) {
	watch := w.watches[name]
	watch.isListing = false
	watch.isSuspended = false
	watch.complete = maps.Clone(watch.inList)
	w.perform(w.m.ListEnded(name))
}

func (w *model) perform(effects []Effect) {
	for _, e := range effects {
		watch := w.watches[e.Watch]
		if (watch == nil) != (e.Kind == Start) {
			w.Fatalf("%s of the watch %q, which runs: %t", effectNames[e.Kind], e.Watch, watch != nil)
		}
		switch e.Kind {
		case Start:
			w.watches[e.Watch] = &modelWatch{complete: map[string]bool{}}
		case Stop:
			delete(w.watches, e.Watch)
		case Relist:
			watch.mustRelist = true
		}
		for _, part := range e.Parts {
			w.performForPart(e.Kind, watch, part)
		}
	}

	// The invariant must hold after each input.
	for _, name := range w.m.Parts() {
		p := w.m.Part(name)
		watch := w.watches[p.Watch]
		if p.State.IsReadable() && !watch.complete[name] && !watch.isSuspended {
			w.Fatalf("%s is %s, but its watch has no complete list of it", name, stateNames[p.State])
		}
		if p.State.IsVisible() != w.visible[name] {
			w.Fatalf("%s is %s, and the handlers have it: %t", name, stateNames[p.State], w.visible[name])
		}
	}
}

func (w *model) performForPart(kind EffectKind, watch *modelWatch, part string) {
	switch kind {
	case Show, Hide:
		if w.visible[part] == (kind == Show) {
			w.Fatalf("%s of %s for the second time", effectNames[kind], part)
		}
		w.visible[part] = kind == Show
	case Open:
		w.visible[part] = w.visible[part] || watch.isSuspended // it has no objects
	case Drop:
		delete(watch.inList, part)
		delete(watch.complete, part)
	}
}
