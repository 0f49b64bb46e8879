package election

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/gocampus/hark/internal/election/lease"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/kube"
)

// Options configure an Elector. The fields are documented at the public
// replicas.Options, which is converted to this type.
type Options struct {
	Namespace     string
	Name          string
	Identity      string
	Shards        int
	ByNamespace   bool
	DivideCache   bool
	LeaseDuration time.Duration
	RenewDeadline time.Duration
	RetryPeriod   time.Duration
	Logger        *slog.Logger
}

const maxShards = 100

// ErrLeaseLost is the context.Cause of a reconcile, or of the work of Lead, that
// is cancelled because this process has lost its Lease.
var ErrLeaseLost = errors.New("replicas: the lease was not renewed in time")

// ErrHandedOver is the context.Cause of a reconcile that is cancelled by a
// planned failover, in which its shard moves to another process.
var ErrHandedOver = errors.New("replicas: the lease is handed over to another process, and the reconcile has not ended in time")

// Elector holds the Leases of one process, and gives its members a term for each
// Lease that it acquires. It is safe for concurrent use.
type Elector struct {
	client  *leaseClient
	options Options
	times   lease.Times
	shards  []*shard // at least one; the Lease of the first has the layout

	mu sync.Mutex // guards the fields below, and the state of the shards

	// logs has the lines that wait for the Logger. It is nil between elections,
	// so those lines are dropped.
	logs chan slog.Record

	// election is the current or the last one, and nil before the first Run.
	election *election

	// members has the members that have not left, the oldest first.
	members []*member

	// stopping is set from the end of the last context of Run until the next
	// election. All machines drain then.
	stopping bool

	// active is the number of shards whose run has not returned.
	active int

	// moves is Status.Moves. Its elements never change.
	moves []membership.Move

	// changed is closed and replaced when the status changes.
	changed chan struct{}
}

// withDefaults returns o with the default of each option that is not set, except
// for Identity.
func (o Options) withDefaults() Options {
	o.Namespace = cmp.Or(o.Namespace, podNamespace())
	o.Shards = cmp.Or(o.Shards, 1)
	o.LeaseDuration = cmp.Or(o.LeaseDuration, 15*time.Second)
	o.RenewDeadline = cmp.Or(o.RenewDeadline, 10*time.Second)
	o.RetryPeriod = cmp.Or(o.RetryPeriod, 2*time.Second)
	return o
}

func (o Options) times() lease.Times {
	return lease.Times{Duration: o.LeaseDuration, Deadline: o.RenewDeadline, Retry: o.RetryPeriod}
}

// Validate returns an error if Name is missing, an option is invalid, or the
// times do not fit together. It needs no client, so a program can check its
// flags before it connects. New calls it.
func (o Options) Validate() error {
	o = o.withDefaults()

	if o.Name == "" {
		return errors.New("replicas: Options.Name is missing: name the Lease that all replicas share")
	}

	// The name must also be valid with the suffix of the highest possible shard.
	for _, name := range []string{o.Name, o.Name + "-99"} {
		if wrong := content.IsDNS1123Subdomain(name); len(wrong) > 0 {
			return fmt.Errorf("replicas: Options.Name: %q cannot be the name of a Lease: %s",
				name, strings.Join(wrong, ", "))
		}
	}
	if wrong := content.IsDNS1123Label(o.Namespace); len(wrong) > 0 {
		return fmt.Errorf("replicas: Options.Namespace: %q cannot be a namespace: %s",
			o.Namespace, strings.Join(wrong, ", "))
	}

	if o.Shards < 1 || o.Shards > maxShards {
		return fmt.Errorf("replicas: Options.Shards is %d, it must be from 1 to %d",
			o.Shards, maxShards)
	}
	if o.DivideCache && !o.ByNamespace {
		return errors.New("replicas: Options.DivideCache needs Options.ByNamespace, so that an object and its children are in one shard")
	}
	if err := o.times().Check(); err != nil {
		return fmt.Errorf("replicas: Options: %w", err)
	}
	return nil
}

// newIdentity returns the name of the pod or host, with random characters that
// make it unique.
func newIdentity() string {
	host, _ := os.Hostname()
	name := cmp.Or(os.Getenv("POD_NAME"), host)
	return strings.TrimPrefix(name+"_"+rand.String(10), "_")
}

// New returns the Elector of one program. It sends nothing before Run. It
// returns an error if an option is invalid, or if the client's configuration gives
// no connection.
func New(client *kube.Client, o Options) (*Elector, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o = o.withDefaults()
	if o.Identity == "" {
		o.Identity = newIdentity()
	}

	leases, err := newLeaseClient(client, o.Namespace)
	if err != nil {
		return nil, err
	}

	e := &Elector{
		client:  leases,
		options: o,
		times:   o.times(),
		changed: make(chan struct{}),
	}
	for i := range o.Shards {
		e.shards = append(e.shards, newShard(e, i))
	}
	return e, nil
}

// shardLayout says how the keys are divided. Processes with different layouts do
// not work at the same time.
func (o Options) shardLayout() string {
	switch {
	case o.Shards == 1:
		return ""
	case o.ByNamespace:
		return strconv.Itoa(o.Shards) + " by namespace"
	}
	return strconv.Itoa(o.Shards)
}

// podNamespace returns the namespace that a pod's service account is mounted with.
func podNamespace() string {
	raw, _ := os.ReadFile("/var/run/secrets/kubernetes.io/serviceaccount/namespace")
	return cmp.Or(strings.TrimSpace(string(raw)), "default")
}

// balance asks other processes for Leases, and gives some away, so that all
// processes have the same number. A process that is not ready gives all away when
// one is wanted. The caller holds mu.
func (e *Elector) balance(now time.Time) {
	if e.stopping {
		return
	}

	claims := make([]lease.Claim, len(e.shards))
	held := 0
	wanted := false // another process asks for a Lease of this one
	for i, s := range e.shards {
		claims[i] = s.claim(now)
		if claims[i].Holder == e.options.Identity {
			held++
		}
		if s.machine.IsRecordedHolder() && claims[i].Wanted != "" {
			wanted = true
		}
	}

	ready := e.notReadyReason() == nil
	giveAll := wanted && !ready
	give, ask := lease.Balance(e.options.Identity, claims)
	delay := min(time.Duration(held)*delayPerLease, maxDelay)

	// With another layout this process can use only the first Lease, so there is
	// nothing to balance.
	differs := e.layoutDiffers()
	if differs {
		give = nil
		ask = -1
		if !e.shards[0].machine.Record().Acquired.IsZero() {
			// Leave the Lease first to the processes that agree with its layout.
			delay = e.times.Retry
		}
	}
	if !ready {
		delay += unreadyDelay
	}

	// Pass the decisions to the machines, and wake only the shards that they
	// change.
	for i, s := range e.shards {
		before := s.machine
		s.machine.SetAcquireDelay(delay)
		s.machine.SetWanted(i == ask)

		surplus := slices.Contains(give, i)
		awaitsLayout := differs && i > 0
		yields := giveAll && s.machine.IsRecordedHolder()
		switch {
		case surplus, awaitsLayout, yields:
			s.machine.Drain()
		case s.machine.Drained():
			s.machine.Resume()
		}
		if s.machine != before {
			s.updateTerm(now)
			s.wakeUp()
		}
	}
}

// layoutDiffers reports whether the first Lease says that the keys are divided in
// another way. Then this process may take only the first Lease. The caller holds
// mu.
func (e *Elector) layoutDiffers() bool {
	return e.shards[0].machine.Record().Layout != e.options.shardLayout()
}

// A process leaves a free Lease to others for delayPerLease times the number of
// Leases that it has. So processes with fewer Leases come first.
const (
	delayPerLease = 10 * time.Millisecond
	maxDelay      = 50 * time.Millisecond
)

// unreadyDelay is how long a process leaves a free Lease to others if only some
// of its members are ready.
const unreadyDelay = 5 * time.Second

// DividesCache returns Options.DivideCache.
func (e *Elector) DividesCache() bool { return e.options.DivideCache }
