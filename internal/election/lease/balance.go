package lease

import "hash/fnv"

// Claim is one Lease as Balance sees it.
type Claim struct {
	Holder string // "" if there is none
	Wanted string // the process that asks the holder for the Lease
}

// minSurplus is how many more Leases a holder must have than the process that
// gets one of them.
const minSurplus = 2

// Balance spreads several Leases evenly over the processes that hold or want one.
// Each process calls it with its own identity, me, and gets indexes into leases:
// it should hand over those in give, and request the Lease ask unless that is -1.
//
// A Lease moves only if its holder has at least two Leases more than the other
// process. So each move makes the shares more equal, and in the end they differ
// by one at most. For example, if A holds five Leases when B starts:
//
//	A   B
//	5   0   B asks for one, and A gives it
//	4   1   B asks for another, and A gives it
//	3   2   B does not ask, because a move would only swap the shares
func Balance(me string, leases []Claim) (give []int, ask int) {
	held := map[string]int{}
	for _, l := range leases {
		held[l.Holder]++
	}

	// Decide which requests to grant. Count each granted one as a move at once,
	// or several requests together could leave this process with too few Leases.
	for i, l := range leases {
		isRequested := l.Holder == me && l.Wanted != ""
		if isRequested && held[me] >= held[l.Wanted]+minSurplus {
			give = append(give, i)
			held[me]--
			held[l.Wanted]++
		}
	}

	return give, leaseToAskFor(me, leases, held)
}

// leaseToAskFor returns the index of the Lease that the process me should
// request, or -1. held is the number of Leases of each holder.
func leaseToAskFor(me string, leases []Claim, held map[string]int) int {
	// Free Leases are counted under the holder "". Ask for nothing while there is
	// one to take.
	if held[""] > 0 {
		return -1
	}

	// Choose a Lease of the process that holds the most.
	isBetter := func(i, j int) bool {
		if a, b := held[leases[i].Holder], held[leases[j].Holder]; a != b {
			return a > b
		}
		return preferenceRank(me, i) > preferenceRank(me, j)
	}

	ask := -1
	for i, l := range leases {
		switch {
		case l.Holder == me || held[l.Holder] < held[me]+minSurplus:
			// Moving this Lease would not make the shares more equal.
		case l.Wanted == me:
			// A process makes one request at a time.
			return -1
		case l.Wanted != "":
			// Another process has asked first.
		case ask < 0, isBetter(i, ask):
			ask = i
		}
	}
	return ask
}

// preferenceRank returns a hash of a process and the index of a Lease. It
// breaks ties, so that processes which ask the same holder tend to choose
// different Leases.
func preferenceRank(identity string, index int) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte{byte(index), byte(index >> 8)})
	_, _ = h.Write([]byte(identity))
	return h.Sum32()
}
