package conformance

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/testing/randtest"
)

var sequences = flag.Uint64("sequences", 8, "the number of random sequences")

const writesPerSequence = 120

// The test sends the same random writes to both servers, and stops at the first
// difference. The name of a subtest has its seed.
func TestRandomWrites_getTheResponsesOfTheRealServer(t *testing.T) {
	t.Parallel()
	firstSeed, isRequested := randtest.Requested(t)
	if !isRequested {
		firstSeed = 1
	}

	servers := [2]*server{realServer(t), startHarktest(t)}
	for seed := firstSeed; seed < firstSeed+*sequences; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			t.Logf("to repeat: %s -sequences 1", randtest.Command(t, seed))
			newSequence(t, servers, seed).run()
		})
	}
}

// sequence is one random sequence of writes, with its own namespace.
type sequence struct {
	t       *testing.T
	random  *rand.Rand
	id      string // the namespace
	sides   [2]*side
	history map[string][]string // the writes by object, for the report of a difference
}

// side is one of the two servers of a sequence.
type side struct {
	*player
	last map[string]revision // by object
}

// revision is the metadata of an object that shows whether a write has stored
// something.
type revision struct{ resourceVersion, managedFields string }

func newSequence(t *testing.T, servers [2]*server, seed uint64) *sequence {
	s := &sequence{
		t:       t,
		random:  rand.New(rand.NewPCG(seed, 0)),
		id:      fmt.Sprintf("r%08x", rand.Uint32()),
		history: map[string][]string{},
	}
	for i, server := range servers {
		s.sides[i] = &side{player: &player{server: server}, last: map[string]revision{}}
	}
	return s
}

// run creates the namespace, and compares the writes.
func (s *sequence) run() {
	create := step{
		verb:   "POST",
		target: "/api/v1/namespaces",
		body:   encode(object{"metadata": object{"name": s.id}}),
	}
	for _, side := range s.sides {
		if a := s.send(side, create); a.status != "201 Created" {
			s.t.Fatalf("%s:\n%s", &create, strings.Join(a.lines(), "\n"))
		}
	}

	for range writesPerSequence {
		r := pick(s.random, builtinResources...)
		s.compare(r, r.randomWrite(s.random, s.id))
	}
}

func (s *sequence) send(to *side, request step) *answer {
	a, err := to.runStep(s.t.Context(), &request)
	if err != nil {
		s.t.Fatalf("%s: %v", &request, err)
	}
	return a
}

// compare sends a write to both servers, and then reads the object. The
// responses must be equal.
func (s *sequence) compare(r resource, w write) {
	name := r.plural + "/" + w.name
	read := step{verb: "GET", target: r.path(s.id) + "/" + w.name}
	var lines [2][]string
	var before, after [2]revision
	for i, side := range s.sides {
		written, stored := s.send(side, s.complete(side, w)), s.send(side, read)
		before[i], after[i] = side.last[name], revisionOf(stored)
		side.last[name] = after[i]
		written.step, stored.step = "the response", read.String()
		lines[i] = append(s.normalized(written), s.normalized(stored)...)
	}

	// A write that changes only a time in managedFields gets a new
	// resourceVersion only if a new second has begun. The servers may differ in
	// that, so versions are compared only if managedFields are unchanged.
	if before[0].managedFields == after[0].managedFields &&
		before[1].managedFields == after[1].managedFields {
		for i := range lines {
			isNew := before[i].resourceVersion != after[i].resourceVersion
			lines[i] = append(lines[i], fmt.Sprint("new resourceVersion: ", isNew))
		}
	}

	s.history[name] = append(s.history[name],
		fmt.Sprintf("%s %s => %s", &w.step, w.body, lines[0][1]))
	if diff := diffLines(lines[0], lines[1]); diff != "" {
		s.t.Logf("the writes to %s:\n%s", name, strings.Join(s.history[name], "\n"))
		s.t.Logf("the real server:\n%s", strings.Join(lines[0], "\n"))
		s.t.Fatalf("the last write has different results (- real server, + harktest):\n%s", diff)
	}

	if after[0].resourceVersion == "" {
		delete(s.history, name)
	}
}

// complete returns the request of a write. It reads the object for an update
// that needs it.
func (s *sequence) complete(side *side, w write) step {
	if w.changes == nil {
		return w.step
	}
	path, _, _ := strings.Cut(w.target, "?")
	if current := s.send(side, step{verb: "GET", target: path}); current.status == "200 OK" {
		w.body = encode(merge(current.docs[0].(object), w.changes))
	}
	return w.step
}

func revisionOf(a *answer) revision {
	version, _ := a.field([]string{"metadata", "resourceVersion"}) // "" if there is no object
	fields, _ := a.field([]string{"metadata", "managedFields"})
	return revision{version, fields}
}

// normalized returns the lines of an answer. Several errors come in a random
// order, so it sorts them.
func (s *sequence) normalized(a *answer) []string {
	for _, doc := range a.docs {
		status, _ := doc.(object)
		if message, ok := status["message"].(string); ok {
			status["message"] = strings.Join(slices.Sorted(strings.SplitSeq(message, "\n")), "\n")
		}
		details, _ := status["details"].(object)
		if causes, _ := details["causes"].([]any); len(causes) > 1 {
			slices.SortFunc(causes, func(a, b any) int {
				return strings.Compare(encode(a), encode(b))
			})
			delete(status, "message") // it repeats the causes
		}
	}

	(&transcript{answers: []answer{*a}}).normalize([]string{s.id, "ID"})
	return a.lines()
}
