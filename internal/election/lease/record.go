package lease

import "time"

// Record is the content of a Lease, as a comparable value. Package election
// converts it from and to the API object, where Wanted, Layout and State are
// annotations.
type Record struct {
	Version uint64 // metadata.resourceVersion
	Missing bool   // the Lease does not exist

	Holder      string        // spec.holderIdentity; "" if there is none
	Duration    time.Duration // spec.leaseDurationSeconds
	Acquired    time.Time     // spec.acquireTime
	Renewed     time.Time     // spec.renewTime
	Transitions int32         // spec.leaseTransitions

	// Wanted is the process that asks the holder for the Lease, or "".
	Wanted string

	// Layout says how the keys are divided among Leases, such as "4" or
	// "4 by namespace". It is "" if they are not divided.
	Layout string

	// State is the holder's state when it renewed or released the Lease.
	State State
}

// State says why a holder does not work as usual. It is "" in normal operation.
type State string

const (
	// HandingOver means that the holder is finishing its work, and then releases
	// the Lease.
	HandingOver State = "handing-over"

	// NotReady means that the holder cannot do all of its work, and gives the
	// Lease to any process that asks.
	NotReady State = "not-ready"
)

// releasedDuration is the Duration of a released Lease, as client-go writes it.
const releasedDuration = time.Second

// Released reports whether the last holder has released the Lease. A release
// sets both times to one value, as in client-go. An edit that only removes the
// holder does not.
func (r Record) Released() bool {
	free := !r.Missing && r.Holder == ""
	timesEqual := !r.Renewed.IsZero() && r.Renewed.Equal(r.Acquired)
	looksReleased := timesEqual && r.Duration == releasedDuration
	return free && looksReleased
}

// Changing is the Layout while a holder that divides the keys in a new way
// waits until all processes with the former Layout have stopped working.
const Changing = "changing"

// truncateTime returns a time with the precision that a Lease stores.
func truncateTime(t time.Time) time.Time { return t.UTC().Truncate(time.Microsecond) }

// renewalTime returns the Renewed that an Acquire writes at t. It is a
// microsecond later than Acquired would be, because equal times mark a release:
// see Record.Released.
func renewalTime(t time.Time) time.Time { return truncateTime(t).Add(time.Microsecond) }

// wholeSeconds rounds d up to the seconds that a Lease can store.
func wholeSeconds(d time.Duration) time.Duration {
	return (d + time.Second - 1).Truncate(time.Second)
}
