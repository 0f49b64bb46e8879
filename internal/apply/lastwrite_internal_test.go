package apply

import (
	"fmt"
	"testing"

	"github.com/gocampus/hark/watch"
)

func TestLastWrites_forgetTheObjectsThatHaveLeftTheCache(t *testing.T) {
	lasting := writeKey{Name: "lasting"}
	r := LastWrites{IsCached: func(key watch.Key) bool { return key == lasting.Key }}
	r.store(lasting, lastWrite{config: 1, content: 2})
	for i := range 10 * minSweep {
		r.store(writeKey{Name: fmt.Sprint(i)}, lastWrite{})
	}

	if len(r.byKey) > 2*minSweep || r.load(lasting, 1).content != 2 {
		t.Errorf("%d lastWrites are left, and that of the cached object is %v", len(r.byKey), r.load(lasting, 1))
	}
}
