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
// process. Each move makes the shares more equal. In the end they differ by one at
// most.
func Balance(me string, leases []Claim) (give []int, ask int) {
	held := map[string]int{}
	for _, l := range leases {
		held[l.Holder]++
	}
	for i, l := range leases {
		if l.Holder == me && l.Wanted != "" && held[me] >= held[l.Wanted]+2 {
			give = append(give, i)
			held[me]--
			held[l.Wanted]++
		}
	}
	ask = -1
	if held[""] > 0 { // take free Leases first
		return give, ask
	}
	for i, l := range leases {
		switch {
		case l.Holder == me || held[l.Holder] < held[me]+2:
		case l.Wanted == me:
			return give, -1 // one request at a time
		case l.Wanted != "":
		case ask < 0 || held[l.Holder] > held[leases[ask].Holder] ||
			held[l.Holder] == held[leases[ask].Holder] && preferenceRank(me, i) > preferenceRank(me, ask):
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
