package controller

import "testing"

func TestExpectations_keepTheNewestEventInAnyOrder(t *testing.T) {
	for _, versions := range [][]uint64{{6, 7}, {7, 6}} {
		all, target := expectations{}, new(Source)
		for _, version := range versions {
			all.add(target, expectation{minVersion: version})
		}

		if got := all[formObject{source: target}].minVersion; got != 7 {
			t.Errorf("after the events %v, a reconcile waits for version %d; want 7", versions, got)
		}
	}
}
