package lease

import (
	"fmt"
	"testing"
)

// fleet has the five Leases of three processes.
type fleet [5]Claim

var members = []string{"a", "b", "c"}

// balanceFault breaks a rule of balancing.
type balanceFault uint8

const (
	noFault   balanceFault = iota
	askForOne              // a process asks a holder that has only one Lease more
	giveAll                // a holder gives away every Lease that others want
)

// balanceSteps returns the possible next states when every process knows f. It returns an error if
// a Lease moves to a process that has as many.
func balanceSteps(f fleet, fault balanceFault) (next []fleet, err error) {
	for _, me := range members {
		give, ask := Balance(me, f[:])
		if fault == askForOne {
			ask = -1
			for i, l := range f {
				if l.Holder != me && l.Wanted == "" && f.held(l.Holder) > f.held(me) {
					ask = i
				}
			}
		}
		if ask >= 0 {
			n := f
			n[ask].Wanted = me
			next = append(next, n)
		}

		n := f
		for i, l := range f {
			if l.Holder != me || l.Wanted == "" {
				continue
			}
			n[i].Wanted = "" // a renewal removes the wish
			if len(give) > 0 && give[0] == i || fault == giveAll {
				if n.held(me) < n.held(l.Wanted)+2 {
					return nil, fmt.Errorf("%v: %s gives Lease %d to %s", n, me, i, l.Wanted)
				}
				n[i].Holder = l.Wanted
			}
			if len(give) > 0 && give[0] == i {
				give = give[1:]
			}
		}
		if n != f {
			next = append(next, n)
		}
	}
	return next, nil
}

func (f fleet) held(who string) (n int) {
	for _, l := range f {
		if l.Holder == who {
			n++
		}
	}
	return n
}

// settle visits all states that follow from f. It returns an error if Leases
// could move forever, or if the shares stay uneven. A state is false in seen
// while its successors are being visited, so meeting it then means a cycle.
func settle(f fleet, fault balanceFault, seen map[fleet]bool) error {
	if done, known := seen[f]; known {
		if !done {
			return fmt.Errorf("%v repeats", f)
		}
		return nil
	}

	seen[f] = false
	next, err := balanceSteps(f, fault)
	if err != nil {
		return err
	}
	for _, n := range next {
		if err := settle(n, fault, seen); err != nil {
			return err
		}
	}
	seen[f] = true

	if len(next) > 0 {
		return nil
	}
	for _, a := range members {
		for _, b := range members {
			if f.held(a) > f.held(b)+1 {
				return fmt.Errorf("%v stays uneven", f)
			}
		}
	}
	return nil
}

// settleAll calls settle for every division of the Leases.
func settleAll(fault balanceFault) (fleets int, err error) {
	seen := map[fleet]bool{}
	// The five digits of n in base 3 are the holders of the five Leases.
	for n := range 3 * 3 * 3 * 3 * 3 {
		var f fleet
		for i := range f {
			f[i].Holder = members[n%3]
			n /= 3
		}
		if err := settle(f, fault, seen); err != nil {
			return len(seen), err
		}
	}
	return len(seen), nil
}

func TestBalance_endsWithEvenShares(t *testing.T) {
	fleets, err := settleAll(noFault)
	t.Logf("%d states", fleets)
	if err != nil {
		t.Error(err)
	}
}

func TestBalance_needsEachRule(t *testing.T) {
	for fault, name := range map[balanceFault]string{
		askForOne: "asks a holder that has one Lease more",
		giveAll:   "gives away every wanted Lease",
	} {
		if _, err := settleAll(fault); err == nil {
			t.Errorf("%s: the check finds no error", name)
		} else {
			t.Logf("%s: %v", name, err)
		}
	}
}
