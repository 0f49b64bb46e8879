package story

import (
	"net/netip"
	"testing"
)

func TestHostIP_isValidAndUniqueInALargeCluster(t *testing.T) {
	s := &Story{}
	seen := map[netip.Addr]bool{}
	for index := range 5000 {
		ip, err := netip.ParseAddr(s.hostIP(index))
		if err != nil || seen[ip] {
			t.Fatalf("node-%d has %s, %v; want a valid address of its own",
				index+1, s.hostIP(index), err)
		}
		seen[ip] = true
	}
}
