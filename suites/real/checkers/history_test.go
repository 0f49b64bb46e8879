//go:build unix

package checkers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/testing/flaky"
)

// TestHistory lets many writers change a few objects, and reads them from many
// caches. A watch without faults records the server's history, and each read
// must show a state from it. That state must not be older than an earlier read
// of the same cache, or than a write by this process that has already returned,
// even if its response was lost.
func TestHistory_readsShowOwnWritesAndNeverGoBack(t *testing.T) {
	h := newHistoryChecker(t)
	h.run(*durationFlag, func(ctx context.Context) {
		h.network.disturbUntil(ctx, h.random("conditions"))
	})
	h.requireNoViolation()
}

// This control shows that the checker can fail. The writes bypass Hark's
// client, so the caches show them only when the delayed watch delivers them.
func TestHistory_failsForAClientThatHarkCannotSee(t *testing.T) {
	h := newHistoryChecker(t)
	h.ownWriter = h.otherWriter
	h.run(min(*durationFlag, 15*time.Second), func(ctx context.Context) {
		h.network.setConditions(conditions{watchDelay: time.Second})
		<-ctx.Done()
		h.network.setConditions(conditions{})
	})

	t.Logf("violations, as intended:\n%s", &h.violations)
	if h.violations.sum(ruleOwnWrites) == 0 {
		t.Errorf("the checker has found no violation of %q", ruleOwnWrites)
	}
}

// The writers share few objects, so that their writes often meet.
var (
	historyResources = []resource{configMaps, pods, widgets}
	historyNames     = []string{"a", "b", "c"}
)

const (
	ownWriters   = 8
	otherWriters = 2
)

type historyChecker struct {
	*checker
	namespaces  []string
	network     *network
	ownWriter   *api // is made from Hark's client
	otherWriter *api
	readers     []*reader
	history     *history
	lastToken   atomic.Int64

	// Both sets contain the namespaces above. The large set also has enough empty
	// ones to make them share a watch.
	smallSet, largeSet *informer.NamespaceSet

	mu     sync.Mutex
	writes []write
	reads  []read
}

func newHistoryChecker(t *testing.T) *historyChecker {
	h := &historyChecker{
		checker:  newChecker(t),
		smallSet: informer.NewNamespaceSet(),
		largeSet: informer.NewNamespaceSet(),
	}
	h.namespaces = h.createNamespaces(3)
	h.setNamespaces(h.namespaces)
	h.history = h.recordHistory(historyResources)

	config := h.config()
	flaky.Install(config, flaky.Intercept(recordResponses))
	h.otherWriter = newAPI(config)
	client, network := h.connect(config)
	h.network = network
	h.ownWriter = newAPI(client.Config())

	h.startReaders(client)
	return h
}

// run writes and reads for a time, while injectFaults runs. Then it checks the
// caches and all reads.
func (h *historyChecker) run(duration time.Duration, injectFaults func(context.Context)) {
	ctx, cancel := context.WithTimeout(h.t.Context(), duration)
	defer cancel()

	var activities sync.WaitGroup
	for i := range ownWriters {
		activities.Go(func() {
			repeat(ctx, h.random(fmt.Sprint("own writer ", i)), 60*time.Millisecond, h.writeAndRead)
		})
	}
	for i := range otherWriters {
		activities.Go(func() {
			repeat(ctx, h.random(fmt.Sprint("other writer ", i)), 60*time.Millisecond, h.writeAsOther)
		})
	}
	activities.Go(func() { repeat(ctx, h.random("reader"), 20*time.Millisecond, h.readAnything) })
	activities.Go(func() { repeat(ctx, h.random("scope"), 6*time.Second, h.leaveAndReturn) })
	activities.Go(func() { injectFaults(ctx) })
	activities.Wait()

	h.awaitNoDifference("at rest each cache equals the server", h.compareCaches)
	h.advanceWatches()
	h.awaitNoDifference("at rest no cache keeps responses to writes", h.findKeptResponses)
	h.judgeReads()

	required := []string{"own writes", "writes of others"}
	for _, r := range h.readers {
		required = append(required, checkedReadsOf(r))
	}
	h.t.Logf("%d own writes, %d reads checked",
		h.amounts.sum("own writes"), h.amounts.sum("reads checked"))
	h.requireAmounts(required...)
}

func (h *historyChecker) randomKey(r *random) hark.Key {
	return hark.Key{Namespace: pick(r, h.namespaces...), Name: pick(r, historyNames...)}
}

// writeAndRead makes an own write, and reads its object from all caches at once.
func (h *historyChecker) writeAndRead(r *random) {
	request := h.randomRequest(r, h.ownWriter)
	operation := randomOperation(r, request.resource)
	done := request.send(h.t.Context(), operation)
	done.isOwn = true
	h.recordWrite(done)
	if len(done.effects) > 0 {
		h.amounts.increment("own writes: " + operation.name)
	}

	// The reads run concurrently, because one that waits must not delay the others.
	var reading sync.WaitGroup
	for _, reader := range h.readers {
		if reader.resource.Resource == request.resource.Resource {
			method := randomReadMethod(r)
			reading.Go(func() { h.read(reader, method, request.key) })
		}
	}
	reading.Wait()
}

func (h *historyChecker) writeAsOther(r *random) {
	request := h.randomRequest(r, h.otherWriter)
	done := request.send(h.t.Context(), randomOperation(r, request.resource))
	h.recordWrite(done)
	if len(done.effects) > 0 {
		h.amounts.increment("writes of others")
	}
}

func (h *historyChecker) recordWrite(w write) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.writes = append(h.writes, w)
}

func (h *historyChecker) readAnything(r *random) {
	h.read(pick(r, h.readers...), randomReadMethod(r), h.randomKey(r))
}

// read records what a cache says about a key. A list says something about each
// name of the key's namespace.
func (h *historyChecker) read(r *reader, method readMethod, key hark.Key) {
	start := time.Now()
	found, err := r.read(method, key)
	end := time.Now()
	if err != nil {
		h.recordReadError(r, key, err)
		return
	}

	names := historyNames
	if method == getByName {
		names = []string{key.Name}
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range names {
		id := objectID{r.resource.Resource, hark.Key{Namespace: key.Namespace, Name: name}}
		h.reads = append(h.reads, read{
			reader: r,
			method: method,
			id:     id,
			start:  start,
			end:    end,
			result: found[name],
		})
	}
}

// recordReadError accepts the errors by which a cache says that it does not
// know the answer.
func (h *historyChecker) recordReadError(r *reader, key hark.Key, err error) {
	failure, isFromRequest := errors.AsType[*watcherr.Error](err)
	switch {
	case errors.Is(err, hark.ErrNotSynced):
		h.amounts.increment("reads without an answer: not synced")
	case errors.Is(err, hark.ErrOutsideSelection):
		h.amounts.increment("reads without an answer: outside of the selection")
	case isFromRequest && failure.Type == watcherr.TooManyRequests:
		h.amounts.increment("reads without an answer: the request on demand was refused")
	default:
		h.violate("a read fails only if the answer is unknown", "%s, %s: %v", r.name, key, err)
	}
}

// leaveAndReturn takes a namespace out of all scopes for a moment.
func (h *historyChecker) leaveAndReturn(r *random) {
	i := r.intN(len(h.namespaces))
	h.whileOutOfScope(h.namespaces[i], func() {
		h.setNamespaces(slices.Concat(h.namespaces[:i], h.namespaces[i+1:]))
		time.Sleep(r.duration(600 * time.Millisecond))
		h.setNamespaces(h.namespaces)
	})
}

func (h *historyChecker) setNamespaces(names []string) {
	many := slices.Clone(names)
	for i := range 20 {
		many = append(many, fmt.Sprint("empty-", i))
	}
	if err := errors.Join(h.smallSet.Set(names...), h.largeSet.Set(many...)); err != nil {
		h.t.Error(err)
	}
}

// compareCaches returns the differences between the caches and the server.
func (h *historyChecker) compareCaches() []string {
	var differences []string
	for _, r := range h.readers {
		for _, namespace := range h.namespaces {
			want := map[string]*state{}
			for _, object := range h.list(r.resource, namespace) {
				if s := stateOf(&object); r.selects(s) {
					want[object.GetName()] = s
				}
			}

			got, err := r.read(listAll, hark.Key{Namespace: namespace})
			if err != nil || !maps.EqualFunc(got, want, (*state).shows) {
				differences = append(differences, fmt.Sprintf("%s in %s has %v, error %v; want %v",
					r.name, namespace, got, err, want))
			}
		}
	}
	return differences
}

// advanceWatches creates objects that every watch selects, and waits until the
// history has them. The history is then complete, and each watch gets a version
// that is newer than all own writes.
func (h *historyChecker) advanceWatches() {
	for _, r := range historyResources {
		for _, namespace := range h.namespaces {
			last := &request{
				resource:   r,
				key:        hark.Key{Namespace: namespace, Name: "last"},
				token:      "last",
				isSelected: true,
			}
			object := last.newObject()
			if r == pods {
				object.Object["spec"].(tree)["nodeName"] = nodeName
			}

			h.must(h.admin.create(h.t.Context(), r, last.key, object.Object))
			eventually(func() bool { return len(h.history.of(last.id())) > 0 })
		}
	}
}

func (h *historyChecker) findKeptResponses() []string {
	var found []string
	for _, r := range h.readers {
		if kept := r.keptResponses(); kept > 0 {
			found = append(found, fmt.Sprintf("%s keeps %d", r.name, kept))
		}
	}
	return found
}
