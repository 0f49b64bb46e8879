package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/testing/flaky"
)

// With combination.Scope, namespaces enter and leave. With
// combination.DivideCache, they move with their shards.

// The ways to choose the namespaces.
const (
	bySelector = "selector"
	bySet      = "set"
)

const (
	namespaceKind = "namespaces"
	scopeLabel    = "watched"
	// ownWatches is the number of namespaces that get a watch each. Further ones share one.
	ownWatches = 16
	// spare is a filler that is outside of the scope at the start.
	spare = "spare"
)

// fillers returns the namespaces without objects. They only decide which watches the others get.
func (c *combination) fillers() (names []string) {
	for n := range c.Fillers {
		names = append(names, fmt.Sprint("filler-", n))
	}
	return names
}

// inScope reports whether a namespace is in the scope now. A process may know that later.
func (h *history) inScope(namespace string) bool { return h.Scope == "" || h.entered[namespace] }

// isPartOf reports whether a process must have a namespace at rest.
func (h *history) isPartOf(replica, namespace string) bool {
	if h.DivideCache && h.termOf(id{namespace: namespace}).holder != replica {
		return false
	}
	return h.inScope(namespace)
}

// outside returns the kind of incident that lasts while a namespace is not in the scope.
func outside(namespace string) string { return namespace + " is outside" }

// mayHaveLeft reports whether a process may have dropped a namespace since a
// time, and with it the keys without an object.
func (h *history) mayHaveLeft(namespace string, since time.Duration) bool {
	if h.Scope == "" {
		return false
	}

	delay := time.Second
	if h.happened(since-recoveryTime, forever, watchFault, linkFault) {
		delay = 2 * recoveryTime
	}
	return h.happened(since-delay, forever, outside(namespace), rightsLost)
}

// Changes.

// createScope creates the fillers, and lets some namespaces enter.
func (s *scenario) createScope() {
	if s.Scope == "" {
		return
	}

	for _, name := range append(s.fillers(), spare) {
		if err := s.server.Create(context.Background(), namespaceObject(name)); err != nil {
			s.t.Fatal(err)
		}
	}

	s.setInScope(false, namespaces...)
	s.setInScope(true, namespaces[:pick(s.random, 0, 1, 1, 1, 3)]...)
	s.setInScope(s.random.oneIn(2), s.fillers()...)
}

// completeScope lets the other namespaces enter a running process. With many fillers, they share a watch.
func (s *scenario) completeScope() {
	if s.Scope != "" && !s.random.oneIn(4) {
		s.setInScope(true, slices.Concat(s.fillers(), namespaces)...)
		time.Sleep(pick(s.random, 0, time.Second))
	}
}

func namespaceObject(name string) *corev1.Namespace {
	return &corev1.Namespace{Name: name}
}

// setInScope lets namespaces enter or leave.
func (s *scenario) setInScope(enters bool, names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.logf("in the scope: %t, %v", enters, names)
	s.scopeChanges++
	for _, name := range names {
		s.noteAbsence(name, !enters)
		if enters {
			s.entered[name] = true
		} else {
			delete(s.entered, name)
		}
		if s.Scope == bySelector {
			s.label(name, enters)
		}
	}

	if err := s.set.Set(slices.Collect(maps.Keys(s.entered))...); err != nil {
		s.t.Error(err)
	}
}

func (h *history) label(name string, isWatched bool) {
	object := namespaceObject(name)
	err := h.server.Change(context.Background(), object, func() {
		object.Labels = map[string]string{scopeLabel: fmt.Sprint(isWatched)}
	})
	if err != nil {
		h.t.Error(err)
	}
}

// noteAbsence begins or ends the incident of a namespace that is outside.
func (h *history) noteAbsence(namespace string, isOutside bool) {
	switch open := h.absences[namespace]; {
	case isOutside && open == nil:
		h.absences[namespace] = &incident{outside(namespace), h.now(), forever}
		h.incidents = append(h.incidents, h.absences[namespace])
	case !isOutside && open != nil:
		open.to = h.now()
		delete(h.absences, namespace)
	}
}

func (s *scenario) drawNamespace() string { return namespaces[pick(s.random, 0, 0, 0, 0, 1, 1, 2)] }

// changeIn changes some objects of a namespace.
func (s *scenario) changeIn(namespace string) {
	for range 1 + s.random.IntN(4) {
		s.edit(id{pick(s.random, s.kinds()...), namespace, s.drawName()},
			pick(s.random, flip, flip, flip, remove))
	}
}

func (s *scenario) toggleNamespace() {
	name := s.drawNamespace()
	s.setInScope(!s.inScope(name), name)
}

// leaveAndReturn takes a namespace away while it has work, perhaps only for a
// moment. Its objects change at each step.
func (s *scenario) leaveAndReturn() {
	name := s.drawNamespace()
	for range pick(s.random, 1, 1, 3) {
		for _, enters := range []bool{false, true} {
			s.changeIn(name)
			time.Sleep(pick(s.random, 0, time.Millisecond, 100*time.Millisecond))
			s.setInScope(enters, name)
			time.Sleep(pick(s.random, 0, time.Millisecond, 100*time.Millisecond, 2*time.Second))
		}
	}
	s.changeIn(name)
}

// leaveBusy takes a namespace away during a long reconcile. It may return before the end of that.
func (s *scenario) leaveBusy() {
	name := s.drawNamespace()
	s.locked(func() {
		for _, r := range s.live {
			r.delay = 8 * time.Second
		}
	})
	s.edit(id{parents, name, s.drawName()}, flip)
	time.Sleep(200 * time.Millisecond)

	s.setInScope(false, name)
	time.Sleep(pick(s.random, time.Second, lateStart+time.Second))
	s.changeIn(name)
	time.Sleep(time.Second)

	s.setInScope(!s.random.oneIn(4), name)
}

// enterSlowly changes a namespace while it is being listed.
func (s *scenario) enterSlowly() {
	name, kind := s.drawNamespace(), pick(s.random, s.kinds()...)
	s.setInScope(false, name)
	time.Sleep(2 * time.Second)

	const length = 3 * time.Second
	s.recordFault(watchFault, length, "the requests for %s in %s are slow", kind, name)
	s.gate.set(slow, kind, name, length)
	s.setInScope(true, name)
	time.Sleep(100 * time.Millisecond)

	s.changeIn(name)
	s.edit(id{kind, name, s.drawName()}, flip)
}

// breakNamespace makes the server fail for one kind in a namespace, which may be entering.
func (s *scenario) breakNamespace() {
	name, kind, length := s.drawNamespace(), pick(s.random, s.kinds()...), s.drawLength()
	s.setInScope(s.random.oneIn(3), name)
	time.Sleep(time.Second)

	s.recordFault(watchFault, length, "the requests for %s in %s fail", kind, name)
	s.gate.set(broken, kind, name, length)
	s.setInScope(true, name)
	s.changeIn(name)
}

// handOverToNewGuest moves shards while a guest takes its first list.
func (s *scenario) handOverToNewGuest() {
	const length = 8 * time.Second
	s.scaleUp()
	time.Sleep(5 * time.Second)

	s.recordFault(watchFault, length, "the requests for %s are slow", guestKind)
	s.gate.set(slow, guestKind, "", length)
	s.addGuest()
	time.Sleep(time.Second)

	s.stopOne()
}

// toggleFillers lets fillers enter or leave together.
func (s *scenario) toggleFillers() {
	names := append([]string{spare}, s.fillers()...)
	names = names[:pick(s.random, 1, len(names)/2+1, len(names))]
	s.setInScope(!s.inScope(names[len(names)-1]), names...)
}

// moveToLateWatch lets a namespace leave, perhaps from a watch of its own. It
// returns to the shared watch, which is behind.
func (s *scenario) moveToLateWatch() {
	const length = 8 * time.Second
	name := namespaces[0]
	s.recordFault(watchFault, length, "the watches of all namespaces are frozen")
	for _, r := range s.live {
		for _, kind := range s.kinds() {
			for _, stream := range r.link.streamsIn(kind, "") {
				stream.Freeze(length)
			}
		}
	}

	s.changeIn(name)
	time.Sleep(2 * time.Second)

	s.setInScope(false, name)
	time.Sleep(time.Second)
	s.setInScope(true, name)
}

// Faults.

// gate is a part of the server. It checks Roles, and disturbs the requests for single namespaces.
type gate struct {
	faultTable
	rolesOnly bool
}

func (g *gate) admit(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	kind, namespace := targetOf(r)
	needsClusterRole := namespace == "" &&
		slices.Contains([]string{parents, children, inputs, guestKind}, kind)
	if g.rolesOnly && needsClusterRole || g.remaining(forbidden, kind, namespace) > 0 {
		return flaky.Refuse(r, http.StatusForbidden, "Forbidden"), nil
	}
	if g.remaining(broken, kind, namespace) > 0 {
		return flaky.Refuse(r, http.StatusInternalServerError, "InternalError"), nil
	}

	if err := sleep(r.Context(), g.remaining(slow, kind, namespace)); err != nil {
		return nil, err
	}
	return next.RoundTrip(r)
}

// targetOf returns what a request of the core API group is for. Both are "" for other requests.
func targetOf(r *http.Request) (kind, namespace string) {
	rest, isCore := strings.CutPrefix(r.URL.Path, "/api/v1/")
	switch segments := strings.Split(rest, "/"); {
	case !isCore:
		return "", ""
	case segments[0] == namespaceKind && len(segments) > 2:
		return segments[2], segments[1]
	default:
		return segments[0], ""
	}
}

// revokeRole forbids some kinds in a namespace. The open watches may run on, as
// on a real server. It returns the incidents.
func (s *scenario) revokeRole(namespace string, length time.Duration) (incidents []*incident) {
	kinds := pick(s.random, s.kinds(), []string{pick(s.random, s.kinds()...)})
	s.locked(func() {
		for _, kind := range []string{watchFault, rightsLost} {
			incidents = append(incidents, s.addIncident(kind, length,
				fmt.Sprintf("%v in %s are forbidden for %v", kinds, namespace, length)))
		}
	})

	cuts := !s.random.oneIn(4)
	for _, kind := range kinds {
		s.gate.set(forbidden, kind, namespace, length)
		for _, r := range s.live {
			for _, stream := range r.link.streamsIn(kind, namespace) {
				if cuts {
					stream.Break()
				}
			}
		}
	}
	return incidents
}

func (s *scenario) roleComesLate() {
	name := s.drawNamespace()
	s.setInScope(false, name)
	time.Sleep(pick(s.random, 0, 2*time.Second))

	s.revokeRole(name, s.drawLength())
	s.setInScope(true, name)
	s.changeIn(name)
}

func (s *scenario) roleGoesFirst() {
	name := s.drawNamespace()
	s.changeIn(name)
	s.revokeRole(name, s.drawLength())
	time.Sleep(pick(s.random, 0, 3*time.Second))

	s.changeIn(name)
	s.setInScope(s.random.oneIn(2), name)
}

// forbidOneNamespace takes a Role away until the other namespaces have done
// their work. A new process may start meanwhile.
func (s *scenario) forbidOneNamespace() {
	name := s.drawNamespace()
	incidents := s.revokeRole(name, forever)
	time.Sleep(pick(s.random, 0, 20*time.Second))
	if s.random.oneIn(2) {
		s.stopOne()
	}

	s.editAll(func(o state) bool { return !isManaged(o) }, flip)
	s.eventually(func(v violations) {
		found := violations{}
		s.locked(func() { s.checkFinalStatesExcept(found, name) })
		for _, example := range found {
			v.add("forbidden namespace stops another", "%s", example)
		}
	})

	for _, kind := range s.kinds() {
		s.gate.set(forbidden, kind, name, 0)
	}
	s.locked(func() {
		s.logf("%s has its Role again", name)
		for _, i := range incidents {
			i.to = s.now()
		}
	})
}

// Checks.

// lateStart is how long after its namespace has left a reconcile may begin. Observers run in between.
const lateStart = 2 * time.Second

// checkInScope checks that the namespace of a reconcile that begins has not left long ago.
func (h *history) checkInScope(r *reconcile) {
	absence := h.absences[r.parent.namespace]
	if absence == nil || r.at-absence.from < lateStart {
		return
	}
	if !h.happened(absence.from-recoveryTime, r.at, watchFault, linkFault) {
		h.violations.add("reconcile outside of the scope", "%v; it left at %v", r, absence.from)
	}
}

// readOtherNamespaces reads the parents of any namespace during a reconcile.
// Such a read may fail, but must not report a living object as gone.
func (r *replica) readOtherNamespaces(c cache, call *reconcile) {
	var i id
	r.locked(func() {
		i = id{parents, pick(r.random, namespaces...), fmt.Sprint("n", r.random.IntN(r.Names))}
	})

	isGone, getErr := c.isNotFound(i)
	some, someErr := c.listIn(parents, i.namespace)
	all, allErr := c.list(parents)

	r.mu.Lock()
	defer r.mu.Unlock()
	call.ignoredRefusal = isNotSynced(errors.Join(getErr, someErr, allErr))
	if r.dead || !r.isSelectedSince(i, r.started) {
		return
	}

	isIt := func(s state) bool { return s.id == i }
	lacksInAll := allErr == nil && !slices.ContainsFunc(all, isIt)
	switch {
	case isGone, someErr == nil && !slices.ContainsFunc(some, isIt):
		r.violations.add("live object missing in a read", "%s lacks %v at %v", r.name, i, r.now())
	case lacksInAll && !r.happened(r.started, r.now(), outside(i.namespace)):
		r.violations.add("live object missing in a read",
			"%s lacks %v in a List of all at %v", r.name, i, r.now())
	}
}

// checkParts checks at rest that a process can read only the namespaces of its
// scope and its shards, and watches no others.
func (s *scenario) checkParts(v violations, r *replica) {
	if !s.isScoped() {
		return
	}

	isPart := map[string]bool{}
	hasParts := false
	s.locked(func() {
		for _, name := range slices.Concat(namespaces, s.fillers(), []string{spare}) {
			isPart[name] = s.isPartOf(r.name, name)
			hasParts = hasParts || isPart[name]
		}
	})

	for _, kind := range s.kinds() {
		for _, name := range namespaces {
			_, err := r.controller.cache().listIn(kind, name)
			if isPart[name] && err != nil || !isPart[name] && !isOutsideSelection(err) {
				v.add("wrong parts", "%s reads %s in %s: %v", r.name, kind, name, err)
			}
		}

		for _, stream := range r.link.streams(kind) {
			_, namespace := targetOf(stream.Request)
			servesShards := s.Scope == ""
			isNeeded := isPart[namespace] || namespace == "" && (hasParts || servesShards)
			if !isNeeded {
				v.add("watch is left", "%s watches %s in %q", r.name, kind, namespace)
			}
		}
	}
}
