package simulation

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest"
)

type id struct{ kind, namespace, name string }

func (i id) String() string { return i.kind + "/" + i.namespace + "/" + i.name }

// content is the part of an object that filters look at.
type content struct {
	uid     types.UID
	value   bool      // a or b
	target  string    // the name of a related object
	owner   types.UID // the controller of a child
	coOwner types.UID // a further owner of a child, which has the child's name
}

// state is one version of an object.
type state struct {
	id
	content
	serial   int  // the number of its write, from 1
	excluded bool // label selectors do not match
	deleted  bool
}

func (s state) exists() bool { return s.serial > 0 && !s.deleted }

func (s state) isOwnedBy(parent state) bool { return s.owner == parent.uid || s.coOwner == parent.uid }

func (s state) String() string { return fmt.Sprintf("%v#%d", s.id, s.serial) }

// object encodes a state in labels and owner references. stateOf decodes it.
func (s state) object() harktest.Object {
	meta := metav1.ObjectMeta{Namespace: s.namespace, Name: s.name, Labels: map[string]string{
		"serial": strconv.Itoa(s.serial), "target": s.target,
		"value": strconv.FormatBool(s.value), "excluded": strconv.FormatBool(s.excluded),
	}}

	if s.owner != "" {
		meta.OwnerReferences = []metav1.OwnerReference{{
			APIVersion: "v1",
			Kind:       "ConfigMap",
			Name:       s.target,
			UID:        s.owner,
			Controller: new(true),
		}}
	}
	if s.coOwner != "" {
		meta.OwnerReferences = append(meta.OwnerReferences, metav1.OwnerReference{
			APIVersion: "v1",
			Kind:       "ConfigMap",
			Name:       s.name,
			UID:        s.coOwner,
		})
	}

	switch s.kind {
	case parents:
		return &corev1.ConfigMap{ObjectMeta: meta}
	case children:
		return &corev1.ServiceAccount{ObjectMeta: meta}
	}
	return &corev1.Secret{ObjectMeta: meta}
}

func stateOf(kind string, object any) state {
	o := metadataOf(object)
	labels := o.GetLabels()
	s := state{id: id{kind, o.GetNamespace(), o.GetName()}, excluded: labels["excluded"] == "true"}
	s.uid, s.value, s.target = o.GetUID(), labels["value"] == "true", labels["target"]
	s.serial, _ = strconv.Atoi(labels["serial"]) // the checker rejects 0

	for _, owner := range o.GetOwnerReferences() {
		if owner.Controller != nil {
			s.owner = owner.UID
		} else {
			s.coOwner = owner.UID
		}
	}
	return s
}

// write is a state that the server has stored.
type write struct {
	state
	at time.Duration
}

// How the controller presents a parent to a reconcile.
const (
	present = "present"
	absent  = "absent"  // Reconcile gets nil
	cleanup = "cleanup" // Cleanup gets the object
)

// The outcomes of a reconcile.
const (
	running     = "running"
	succeeded   = "succeeded"
	requeued    = "requeued"  // with a short RequeueAfter
	postponed   = "postponed" // with a RequeueAfter that no seed waits for
	parked      = "parked"
	failed      = "failed"
	panicked    = "panicked"
	interrupted = "interrupted"
	cutShort    = "cut short" // like interrupted, but it has returned nil
	waiting     = "waiting"   // it has returned ErrNotSynced
)

// reconcile is one call of the user's function.
type reconcile struct {
	replica    string
	term       term
	at         time.Duration
	presence   string
	parent     state    // only the id if it is absent
	finalizers []string // of the parent
	related    []state  // children and inputs
	outcome    string
	ended      time.Duration // 0 while it runs

	readNothing    bool // its reads have failed
	ignoredRefusal bool // of a read in another namespace

	script     *script       // nil unless a probe says what it does
	hang       time.Duration // after the end of its context
	retryAfter time.Duration // for a failure; 0 means the backoff
}

// handled reports whether the key needs no further reconcile.
func (r *reconcile) handled() bool {
	return slices.Contains([]string{succeeded, postponed, parked}, r.outcome)
}

// reportedOutcome returns the outcome that the status and the metrics should count.
func (r *reconcile) reportedOutcome() string {
	returnedNil := r.outcome == succeeded || r.outcome == cutShort && r.presence == absent
	switch {
	case returnedNil && r.ignoredRefusal && r.presence != present:
		return waiting
	case r.outcome != cutShort:
		return r.outcome
	case r.presence == cleanup:
		return interrupted
	}
	return succeeded
}

// request is a call of Enqueue that has returned no error.
type request struct {
	id
	term term
	at   time.Duration
}

func (r *reconcile) String() string {
	return fmt.Sprintf("%s at %v: %v %s, with %v, %s",
		r.replica, r.at, r.parent, r.presence, r.related, r.outcome)
}

// The kinds of incidents.
const (
	joined     = "joined"
	stopped    = "stopped"
	killed     = "killed"
	watchFault = "watch fault"
	linkFault  = "link fault"  // requests for Leases suffer too
	rightsLost = "rights lost" // it comes with a watchFault
)

// incident is something that has happened to the replicas.
type incident struct {
	kind     string
	from, to time.Duration
}

// forever is longer than any simulation.
const forever = 24 * time.Hour

// history has the server, and records all that happens. The caller of its
// methods holds mu.
type history struct {
	combination
	t       *testing.T
	server  *harktest.Server
	gate    *gate
	set     *namespaceSet // of all replicas; it has the namespaces of entered
	start   time.Time
	shardOf func(id) int // set before the first replica runs

	mu                 sync.Mutex
	serial             int
	newestReplica      *replica
	guests             []*guest // also those that have left; only the scenario adds to it
	ids                []id     // in the order of their first writes
	writes             map[id][]write
	reconciles         map[id][]*reconcile // in the order of their starts
	floors             map[[2]id]int       // by parent and object: the newest serial that was handled
	floorReplicas      map[[2]id]string    // who has handled it
	fetchedAtRest      int                 // objects that the checks have read on demand
	requests           []request
	children           int // that reconciles have tried to create
	enqueues           int // calls of Enqueue and Unpark
	scopeChanges       int
	sent               []sentRequest
	script             *script // set while a probe runs
	finalizerHistories map[types.UID]*finalizerHistory
	warnedOf           []string             // the objects that get no cleanup, as the log says
	entered            map[string]bool      // the namespaces in the scope; only the scenario changes it
	absences           map[string]*incident // of the namespaces that are outside now
	incidents          []*incident
	lastCall           time.Duration     // of any function of the user
	failedRequests     map[string]int    // by replica: failures before or after the user's function
	losses             map[[2]string]int // by replica and Lease: how often it has logged the loss
	allocated          int               // the numbers that reconciles have given out
	calm               bool              // the user's functions do not fail any more
	isMappingBroken    bool              // each call of the mapping fails
	log                []func() string
	violations         violations
}

func (h *history) locked(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

func (h *history) now() time.Duration { return time.Since(h.start) }

// logf adds a line to the history. It is formatted only if the seed fails.
func (h *history) logf(format string, args ...any) {
	at := h.now()
	h.log = append(h.log, func() string {
		return fmt.Sprintf("%8.3f ", at.Seconds()) + fmt.Sprintf(format, args...)
	})
}

func (h *history) addIncident(kind string, length time.Duration, detail string) *incident {
	h.logf("%s: %s", kind, detail)
	i := &incident{kind, h.now(), h.now() + length}
	h.incidents = append(h.incidents, i)
	return i
}

// happened reports whether an incident of one of the kinds overlaps a time span.
func (h *history) happened(from, to time.Duration, kinds ...string) bool {
	return slices.ContainsFunc(h.incidents, func(i *incident) bool {
		return i.from <= to && i.to >= from && slices.Contains(kinds, i.kind)
	})
}

func (h *history) newest(i id) state {
	if writes := h.writes[i]; len(writes) > 0 {
		return writes[len(writes)-1].state
	}
	return state{id: i}
}

// current returns the existing objects that match.
func (h *history) current(matches func(state) bool) (states []state) {
	for _, i := range h.ids {
		if s := h.newest(i); s.exists() && matches(s) {
			states = append(states, s)
		}
	}
	return states
}

func (h *history) selectedParents() []state {
	return h.current(func(s state) bool { return s.kind == parents && h.selects(s) })
}

// padding makes even one object exceed the reflector's maxSmallList. A new term
// then proves by short watches that its cache is current, instead of listing.
var padding = map[string]string{"padding": strings.Repeat("x", 50_000)}

// store creates, updates or deletes an object, and returns the server's response.
func (h *history) store(s state, finalizers ...string) harktest.Object {
	s.serial = h.serial + 1
	object, ctx := s.object(), context.Background()
	if h.Large {
		object.SetAnnotations(padding)
	}

	var verb string
	var err error
	switch {
	case s.deleted:
		verb = "delete"
		h.noteDeletion(s)
		err = h.server.Delete(ctx, object)
	case !h.newest(s.id).exists():
		verb = "create"
		object.SetFinalizers(finalizers)
		err = h.server.Create(ctx, object)
		s.uid = object.GetUID()
		h.finalizerHistories[s.uid] = &finalizerHistory{
			inherited: slices.Contains(finalizers, formerFinalizer),
		}
	case h.Finalizer && s.kind == parents:
		// Change only the labels, because an Update would drop the finalizers.
		verb = "update"
		err = h.server.Change(ctx, object, func() { object.SetLabels(s.object().GetLabels()) })
	default:
		verb = "update"
		err = h.server.Update(ctx, object)
	}
	if err != nil {
		h.t.Errorf("%s %v: %v", verb, s, err)
	}

	h.recordWrite(verb, s)
	return object
}

// recordWrite gives a state the next serial. All writes but those of finalizers go through it, so h.writes
// is the server's history.
func (h *history) recordWrite(verb string, s state) {
	h.serial++
	s.serial = h.serial
	if h.writes[s.id] == nil {
		h.ids = append(h.ids, s.id)
	}
	h.writes[s.id] = append(h.writes[s.id], write{s, h.now()})
	h.logf("%s %v uid=%.8s value=%t target=%s owner=%.8s coOwner=%.8s excluded=%t",
		verb, s, s.uid, s.value, s.target, s.owner, s.coOwner, s.excluded)
}
