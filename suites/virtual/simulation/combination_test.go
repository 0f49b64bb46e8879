package simulation

import (
	"math/rand/v2"
	"slices"
	"time"
)

// The controller reconciles parents. They own children, and inputs are mapped to them.
const (
	parents  = "configmaps"
	children = "serviceaccounts"
	inputs   = "secrets"
)

// The ways to map inputs to parents.
const (
	byTarget = "target" // an input names its parent
	byLookup = "lookup" // a parent names its input, and the mapping searches the cache
)

var namespaces = []string{"default", "kube-public", "kube-system"}

// combination has the features of one seed. The fields are exported so that fmt prints their units.
type combination struct {
	Names      int      // of each kind in each namespace
	Namespaces []string // that are watched; nil means all
	Selectors  []string // kinds with a label selector
	Filters    []string // kinds with a filter

	Scope       string // "", bySelector or bySet; Namespaces is nil then
	Fillers     int    // further namespaces in the scope
	RolesOnly   bool   // the server forbids watches of all namespaces
	DivideCache bool

	Finalizer      bool
	FormerName     bool // some parents are created with a former name of the finalizer
	Needed         bool // only some states of a parent need the finalizer: see needsFinalizer
	Shared         bool // further controllers use the informers and the Elector of a replica
	EveryReplica   bool // these take no part in the election
	Owns           bool
	AnyOwner       bool   // a child also belongs to the parent of its own name, which is not its controller
	Writes         bool   // reconciles create children, and write what they read
	Mapping        string // "", byTarget or byLookup
	SplitWatch     bool   // inputs have one Watch for each namespace
	Tracked        bool   // Reads takes the place of the mapping: byTarget reads by List, byLookup by Get
	OnDemand       bool   // of these inputs, which then have no filter and no index
	Optional       bool   // the kind of the inputs, which may be missing for a while
	Views          bool   // children and inputs are read through views
	FailingMapping bool
	MappingTime    time.Duration // of each call of a mapping or filter
	Indexes        bool
	MaxPending     int

	ReadOnly, NoStreaming bool
	AllowStale            bool
	QPS                   float32 // of the client's rate limit, with twice that as its burst; -1 means none
	Dashboard, Metrics    bool
	HookTime              time.Duration // of each call of a further observer; 0 means none

	Workers       int
	Resync        time.Duration
	ReconcileTime time.Duration // at most
	LongReconcile time.Duration // of a single reconcile
	Failures      bool          // reconciles fail, panic, park their keys and return RequeueAfter
	StopsSilently bool          // a cancelled reconcile or cleanup returns nil, with its work undone
	MaxTries      int

	// SwallowsRefusals makes cleanups, mappings and the reconciles of deleted objects
	// return nil after ErrNotSynced.
	SwallowsRefusals bool
	DrainTimeout     time.Duration

	Debounce   time.Duration
	RetryLimit float64 // a second; 0 means none
	PaceBurst  int
	Lanes      bool // by the value of the parent, which changes

	Replicas    int // at the start
	Shards      int // 0 means no Leases, and one process at a time
	ByNamespace bool
	RetryPeriod time.Duration
	// Large makes each object so large that a new term catches up without a list:
	// see padding.
	Large bool
}

type random struct{ *rand.Rand }

func newRandom(seed, stream uint64) random { return random{rand.New(rand.NewPCG(seed, stream))} }

func (r random) oneIn(n int) bool { return r.IntN(n) == 0 }

func pick[T any](r random, values ...T) T { return values[r.IntN(len(values))] }

// subset keeps one in n of the values.
func subset[T any](r random, n int, values ...T) []T {
	return slices.DeleteFunc(slices.Clone(values), func(T) bool { return !r.oneIn(n) })
}

func drawCombination(r random) combination {
	c := combination{
		Names:         pick(r, 1, 2, 4),
		Namespaces:    pick(r, nil, nil, namespaces[:1], namespaces[:2]),
		Selectors:     subset(r, 3, parents, children, inputs),
		Filters:       subset(r, 3, parents, children, inputs),
		Owns:          r.oneIn(2),
		Mapping:       pick(r, "", byTarget, byTarget, byLookup),
		MappingTime:   pick(r, 0, 10*time.Millisecond, 200*time.Millisecond),
		Indexes:       r.oneIn(2),
		MaxPending:    pick(r, 0, 0, 1, 3),
		ReadOnly:      r.oneIn(2),
		NoStreaming:   r.oneIn(3),
		Dashboard:     r.oneIn(4),
		Metrics:       r.oneIn(2),
		HookTime:      pick(r, 0, 0, time.Millisecond, 200*time.Millisecond),
		Workers:       pick(r, 1, 2, 4),
		Resync:        pick(r, 0, 0, 0, 0, 30*time.Second),
		ReconcileTime: pick(r, 0, 20*time.Millisecond, time.Second),
		Failures:      r.oneIn(2),
		DrainTimeout:  pick(r, time.Second, 30*time.Second, 30*time.Second),
		Replicas:      1,
		Shards:        pick(r, 0, 0, 0, 1, 1, 1, 2, 4),
	}

	c.Writes = r.oneIn(3)
	c.SplitWatch = c.Mapping != "" && len(c.Namespaces) > 1 && r.oneIn(2)
	c.FailingMapping = c.Mapping != "" && r.oneIn(4)
	if r.oneIn(20) {
		c.LongReconcile = 80 * time.Second
	}

	if c.Shards > 0 {
		c.Replicas = pick(r, 1, 1, 2, 2, 2, 3, 4)
		c.ByNamespace = c.Shards > 1 && r.oneIn(4)
		// Most seeds get the longer period, because renewals take much of the CPU.
		c.RetryPeriod = pick(r, 2*time.Second, 3300*time.Millisecond, 3300*time.Millisecond)
	}

	c.Finalizer = r.IntN(5) < 2
	c.FormerName = c.Finalizer && r.oneIn(3)
	c.Shared = r.oneIn(4)
	c.Debounce = pick(r, 0, 0, 0, 150*time.Millisecond)
	c.RetryLimit = pick(r, 0.0, 0.0, 2)
	c.PaceBurst = pick(r, 2, 10, 10)
	c.Lanes = r.oneIn(3)
	c.Tracked = c.Mapping != "" && r.oneIn(2)
	c.OnDemand = c.Tracked && r.oneIn(2)
	c.Optional = c.Mapping != "" && r.oneIn(3)
	c.Views = r.oneIn(3)
	c.AllowStale = r.oneIn(4)
	c.QPS = pick[float32](r, -1, -1, 5)
	c.MaxTries = pick(r, 0, 0, 0, 1, 3)

	if c.OnDemand {
		c.Filters = slices.DeleteFunc(c.Filters, func(kind string) bool { return kind == inputs })
		c.Indexes = false
	}
	return c
}

// drawScope adds namespaces or shards that come and go to some combinations.
func (c *combination) drawScope(r random) {
	if !*allScoped && !r.oneIn(4) {
		return
	}

	c.DivideCache = c.Shards > 0 && r.oneIn(2)
	if c.DivideCache {
		c.Shards = pick(r, 2, 3, 4)
		c.ByNamespace = true
	}

	c.Namespaces = nil
	c.SplitWatch = false
	if c.DivideCache && r.oneIn(2) {
		return
	}

	c.Scope = pick(r, bySelector, bySet)
	c.RolesOnly = r.oneIn(3)
	// Fillers are rarer with RolesOnly, where each needs watches of its own, and
	// those take much of the CPU.
	if r.oneIn(2) && (!c.RolesOnly || r.oneIn(3)) {
		c.Fillers = pick(r, ownWatches-1, ownWatches+1, ownWatches+1, ownWatches+4)
		c.Replicas = min(c.Replicas, 2)
	}
}

// drawVariants adds the options that refine the finalizer, Owns, the guests and
// the reconciles. It needs the scope.
func (c *combination) drawVariants(r random) {
	c.Needed = c.Finalizer && r.oneIn(3)
	c.AnyOwner = c.Owns && !c.Views && r.oneIn(2)
	c.EveryReplica = c.Shared && !c.DivideCache && r.oneIn(2)
	c.StopsSilently = r.oneIn(3)
	c.SwallowsRefusals = r.oneIn(2)
}

func (c *combination) isScoped() bool { return c.Scope != "" || c.DivideCache }

// kinds returns the kinds that the controller watches.
func (c *combination) kinds() []string {
	kinds := []string{parents}
	if c.Owns {
		kinds = append(kinds, children)
	}
	if c.Mapping != "" {
		kinds = append(kinds, inputs)
	}
	return kinds
}

// disturbedKinds returns the kinds whose watches can have faults.
func (c *combination) disturbedKinds() []string {
	if c.Scope == bySelector {
		return append(c.kinds(), namespaceKind)
	}
	return c.kinds()
}

// watchesNamespace reports whether the controller has informers for a
// namespace, at least while that is in the scope.
func (c *combination) watchesNamespace(namespace string) bool {
	return c.Namespaces == nil || slices.Contains(c.Namespaces, namespace)
}

// selects reports whether a state belongs into the controller's cache, while that has its namespace.
func (c *combination) selects(s state) bool {
	excluded := s.excluded && slices.Contains(c.Selectors, s.kind)
	return s.exists() && c.watchesNamespace(s.namespace) && !excluded
}

// reads reports whether a reconcile of parent reads a state.
func (c *combination) reads(parent, s state) bool {
	switch {
	case !c.selects(s) || s.namespace != parent.namespace:
		return false
	case s.kind == parents:
		return s.name == parent.name
	case s.kind == children:
		return s.isOwnedBy(parent)
	case c.Mapping == byLookup:
		return s.name == parent.target
	}
	return s.target == parent.name
}
