package lease

import "hash/fnv"

// Claim is one Lease as Balance sees it.
type Claim struct {
	Holder string // "" if there is none
	Wanted string // the process that asks the holder for the Lease
}

// Balance spreads several Leases evenly over the processes that hold or want one.
// give has the Leases that the process me should give to the processes that want
// them. ask is a Lease that me should request from its holder, or -1.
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

	// Grant requests. Each counts at once, so that several together do not take
	// too much.
	for i, l := range leases {
		if l.Holder == me && l.Wanted != "" && held[me] >= held[l.Wanted]+2 {
			give = append(give, i)
			held[me]--
			held[l.Wanted]++
		}
	}

	// Ask for nothing while there are free Leases to take.
	ask = -1
	if held[""] > 0 {
		return give, ask
	}

	// Choose a Lease of the process that holds the most.
	isBetter := func(i, j int) bool {
		if a, b := held[leases[i].Holder], held[leases[j].Holder]; a != b {
			return a > b
		}
		return preferenceRank(me, i) > preferenceRank(me, j)
	}
	for i, l := range leases {
		switch {
		case l.Holder == me || held[l.Holder] < held[me]+2:
			// Moving this Lease would not make the shares more equal.
		case l.Wanted == me:
			// A process makes one request at a time.
			return give, -1
		case l.Wanted != "":
			// Another process has asked first.
		case ask < 0, isBetter(i, ask):
			ask = i
		}
	}
	return give, ask
}

// preferenceRank lets processes that ask the same holder choose different Leases.
func preferenceRank(identity string, lease int) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte{byte(lease), byte(lease >> 8)})
	_, _ = h.Write([]byte(identity))
	return h.Sum32()
}
