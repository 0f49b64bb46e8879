package apply_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/applytest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestIsApplied_isNeverTrueForAnApplyThatChangesSomething(t *testing.T) {
	randtest.SkipInRepetition(t)
	randtest.Run(t, 3, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			server := harktest.StartWith(t, harktest.Options{InMemory: true, TrackManagedFields: true})
			rig.Must(t, rig.ErrorOf(server.Load(strings.NewReader(applytest.Definition))))
			applytest.Compare(t, server.Config(), seed, 300)
		})
	})
}
