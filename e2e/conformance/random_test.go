package conformance

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	kubewait "k8s.io/apimachinery/pkg/util/wait"

	"github.com/gocampus/hark/internal/testing/randtest"
)

var sequences = flag.Uint64("sequences", 8, "the number of random sequences")

// writesPerPhase is the number of random writes between two changes of the definition.
const writesPerPhase = 120

// The test sends the same random writes to both servers, and stops at the first difference.
// The name of a subtest has its seed.
func TestRandomWrites_getTheResponsesOfTheRealServer(t *testing.T) {
	t.Parallel()
	firstSeed, isRequested := randtest.Requested(t)
	if !isRequested {
		firstSeed = 1
	}
	forEachSubject(t, func(t *testing.T, subject subject) {
		servers, hooks := [2]*server{realServer(t), subject.start(t)}, startWebhooks(t)
		var all sync.WaitGroup
		running := make(chan struct{}, 8) // more than t.Parallel allows, because a sequence often waits
		for i := range *sequences {
			running <- struct{}{}
			all.Go(func() {
				defer func() { <-running }()
				t.Run(fmt.Sprint("seed=", firstSeed+i), func(t *testing.T) {
					t.Logf("to repeat: %s -sequences 1", randtest.Command(t, firstSeed+i))
					newSequence(t, servers, hooks, firstSeed+i).run(subject.complete)
				})
			})
		}
		all.Wait()
	})
}

// sequence is one random sequence of writes, with its own namespace and definition.
type sequence struct {
	t        *testing.T
	random   *rand.Rand
	id       string // the namespace, and the first part of the group
	sides    [2]*side
	hooks    *webhooks
	things   thingDefinition
	history  map[string][]string // the writes by object, for the report of a difference
	revision int                 // of the definition
}

// side is one of the two servers of a sequence.
type side struct {
	*player
	last map[string]revision // by object
}

// revision is the metadata of an object that shows whether a write has stored something.
type revision struct{ resourceVersion, managedFields string }

func newSequence(t *testing.T, servers [2]*server, hooks *webhooks, seed uint64) *sequence {
	s := &sequence{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), id: fmt.Sprintf("r%08x", rand.Uint32()), hooks: hooks, history: map[string][]string{},
	}
	s.things = thingDefinition{group: s.id + ".example", converted: seed%4 != 0}
	for i, server := range servers {
		s.sides[i] = &side{player: &player{server: server}, last: map[string]revision{}}
	}
	return s
}

// run plays the life of a definition: it gets new storage versions, and loses its first version.
// A server that is not complete applies no schemas and assigns no addresses, so it gets no things and services.
// It gets no autoscalers either, because it does not convert them.
func (s *sequence) run(complete bool) {
	s.setUp(step{verb: "POST", target: "/api/v1/namespaces", body: encode(object{"metadata": object{"name": s.id}})})
	if !complete {
		needsCompleteServer := func(r resource) bool { return r.plural == "services" || r.group == "autoscaling" }
		s.writeRandomly(slices.DeleteFunc(slices.Clone(builtinResources), needsCompleteServer)...)
		return
	}
	s.registerWebhooks()
	s.define("v1", "v1", "v2", "v3")
	s.writeRandomly(s.allResources()...)
	s.define("v2", "v1", "v2", "v3")
	s.writeRandomly(s.allResources()...)
	s.define("v3", "v1", "v2", "v3")
	s.migrate("v3")
	s.define("v3", "v2", "v3")
	s.writeRandomly(s.allResources()...)
}

// allResources repeats things, so that they get more writes.
func (s *sequence) allResources() []resource {
	things := s.things.resource()
	return append([]resource{things, things, things, things}, builtinResources...)
}

func (s *sequence) writeRandomly(resources ...resource) {
	for range writesPerPhase {
		r := pick(s.random, resources...)
		s.compare(r, r.randomWrite(s.random, s.id))
	}
}

// define changes the definition, and waits until both servers use it.
func (s *sequence) define(storage string, versions ...string) {
	s.revision++
	s.things.storage, s.things.versions = storage, versions
	s.setUp(applyStep(s.things.path(), s.things.manifest(s.revision, s.hooks)))
	// Only the new schema has this default.
	probe := object{"apiVersion": s.things.group + "/v2", "kind": "Thing", "metadata": object{"name": "probe"}, "probe": object{}}
	s.await(applyStep(s.things.resource().path("v2", s.id)+"/probe?dryRun=All", probe), fmt.Sprint("/probe/revision = ", s.revision))
	for name := range s.history {
		s.history[name] = append(s.history[name], fmt.Sprintf("(the versions are %v, and %s is stored)", versions, storage))
	}
}

// migrate stores all things in the storage version, as the storage version migrator does.
func (s *sequence) migrate(storage string) {
	things := s.things.resource()
	for _, name := range objectNames {
		target := things.path("v2", s.id) + "/" + name
		s.compare(things, write{name: name, step: patchStep(target, mergePatch, object{})})
	}
	s.setUp(patchStep(s.things.path()+"/status", mergePatch, object{"status": object{"storedVersions": []string{storage}}}))
}

// registerWebhooks registers the admission webhooks for the namespace, and waits until both servers call them.
func (s *sequence) registerWebhooks() {
	for _, kind := range []string{"Mutating", "Validating"} {
		path := "/apis/admissionregistration.k8s.io/v1/" + strings.ToLower(kind) + "webhookconfigurations/" + s.id
		s.setUp(applyStep(path, s.hooks.configuration(kind, s.id)))
	}
	probe := object{"apiVersion": "v1", "kind": "ConfigMap", "metadata": object{"name": "probe", "labels": object{hookLabel: "deny"}}}
	s.await(applyStep("/api/v1/namespaces/"+s.id+"/configmaps/probe?dryRun=All", probe), "the mutating webhook saw CREATE")
}

// setUp sends a request that must succeed to both servers.
func (s *sequence) setUp(request step) {
	for _, side := range s.sides {
		if a := s.send(side, request); !strings.HasPrefix(a.status, "2") {
			s.t.Fatalf("%s:\n%s", &request, strings.Join(a.lines(), "\n"))
		}
	}
}

// await repeats a request until the response of each server contains a text.
func (s *sequence) await(request step, text string) {
	for _, side := range s.sides {
		var got string
		err := kubewait.PollUntilContextTimeout(s.t.Context(), 20*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
			got = strings.Join(s.send(side, request).lines(), "\n")
			return strings.Contains(got, text), nil
		})
		if err != nil {
			s.t.Fatalf("%s: no %q in\n%s", &request, text, got)
		}
	}
}

func (s *sequence) send(to *side, request step) *answer {
	a, err := to.runStep(s.t.Context(), &request)
	if err != nil {
		s.t.Fatalf("%s: %v", &request, err)
	}
	return a
}

// compare sends a write to both servers, and then reads the object. The responses must be equal.
func (s *sequence) compare(r resource, w write) {
	name := r.plural + "/" + w.name
	read := step{verb: "GET", target: r.path(pick(s.random, r.versions...), s.id) + "/" + w.name}
	var lines [2][]string
	var before, after [2]revision
	for i, side := range s.sides {
		written, stored := s.send(side, s.complete(side, w)), s.send(side, read)
		before[i], after[i] = side.last[name], revisionOf(stored)
		side.last[name] = after[i]
		written.step, stored.step = "the response", read.String()
		lines[i] = append(s.normalized(written), s.normalized(stored)...)
	}
	// A write that changes only a time in managedFields makes a version if a new second has begun.
	if before[0].managedFields == after[0].managedFields && before[1].managedFields == after[1].managedFields {
		for i := range lines {
			lines[i] = append(lines[i], fmt.Sprint("new resourceVersion: ", before[i].resourceVersion != after[i].resourceVersion))
		}
	}
	s.history[name] = append(s.history[name], fmt.Sprintf("%s %s => %s", &w.step, w.body, lines[0][1]))
	if diff := diffLines(lines[0], lines[1]); diff != "" {
		s.t.Logf("the writes to %s:\n%s", name, strings.Join(s.history[name], "\n"))
		s.t.Logf("the real server:\n%s", strings.Join(lines[0], "\n"))
		s.t.Fatalf("the last write has different results (- real server, + server under test):\n%s", diff)
	}
	if after[0].resourceVersion == "" {
		delete(s.history, name)
	}
}

// complete returns the request of a write. It reads the object for an update that needs it.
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

// normalized returns the lines of an answer. Several errors come in a random order, so it sorts them.
func (s *sequence) normalized(a *answer) []string {
	for _, doc := range a.docs {
		status, _ := doc.(object)
		if message, ok := status["message"].(string); ok {
			status["message"] = strings.Join(slices.Sorted(strings.SplitSeq(message, "\n")), "\n")
		}
		details, _ := status["details"].(object)
		if causes, _ := details["causes"].([]any); len(causes) > 1 {
			slices.SortFunc(causes, func(a, b any) int { return strings.Compare(encode(a), encode(b)) })
			delete(status, "message") // it repeats the causes
		}
	}
	(&transcript{answers: []answer{*a}}).normalize([]string{s.id, "ID"})
	return a.lines()
}
