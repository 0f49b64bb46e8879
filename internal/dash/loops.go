package dash

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/watch"
)

// This file reports keys that are reconciled again and again, for example
// because each reconcile changes its own object. A loop that the queue slows
// down is a problem. One that it does not slow down is only a notice, and so is
// a key that runs very often for an unknown reason.

// minLoopRuns is how many times in a row a key must trigger itself to get a
// notice. It is only a notice, because a workflow may have that many steps.
const minLoopRuns = 8

// frequentRuns is the number of a key's runs in a minute that is worth a notice.
// Neither polling once a second nor retries with a backoff reach it.
const frequentRuns = 120

// repeatingKeys returns the notices about keys that run again and again.
func (r *recorder) repeatingKeys(now time.Time) []dashapi.Attention {
	code := "looping"
	if r.hasForeignQueue { // it is not known who has changed the object during a run
		code = "changing"
	}
	looping := r.loopingKeys(now)
	notices := r.describeLoop(code, looping, now)

	// A key whose loop is known needs no second line. It is either in looping or,
	// if it has a Rest, slowed down and so listed as a problem.
	snap := r.snapshot()
	frequent := slices.DeleteFunc(slices.Collect(maps.Keys(snap.frequent)), func(k watch.Key) bool {
		return !looping[k].IsZero() || snap.lastRuns[k].loop.Rest > 0
	})
	if len(frequent) == 0 {
		return notices
	}

	k := slices.MaxFunc(frequent, func(a, b watch.Key) int {
		return cmp.Or(snap.frequent[a]-snap.frequent[b], b.Compare(a))
	})
	return append(notices, dashapi.Attention{
		Code: "frequent", Key: r.keyID(k), Runs: snap.frequent[k], More: len(frequent) - 1,
	})
}

// loopingKeys returns since when keys keep triggering themselves without being
// slowed down, which a Rest in their loop would show.
func (r *recorder) loopingKeys(now time.Time) map[watch.Key]time.Time {
	since := map[watch.Key]time.Time{}
	for k, last := range r.snapshot().lastRuns {
		if last.loop.Runs < minLoopRuns || last.loop.Rest > 0 {
			continue
		}

		// Nothing reports the end of a loop. Assume that it has ended if the key
		// has not run for twice its average interval, plus a margin.
		interval := last.Ended.Sub(last.loop.Since) / time.Duration(last.loop.Runs-1)
		if now.Sub(last.Ended) < 2*interval+settleTime {
			since[k] = last.loop.Since
		}
	}
	return since
}

// slowedKeys returns since when keys are in a loop for which the queue slows
// them down.
func (r *recorder) slowedKeys(now time.Time) map[watch.Key]time.Time {
	since := map[watch.Key]time.Time{}
	for _, k := range r.snapshot().keys {
		if r.isSlowed(&k, now) {
			since[k.name] = k.loop.Since
		}
	}
	return since
}

// describeLoop returns one line for all keys, because one bug makes all objects
// loop. It names the oldest loop.
func (r *recorder) describeLoop(
	code string, since map[watch.Key]time.Time, now time.Time,
) []dashapi.Attention {
	if len(since) == 0 {
		return nil
	}

	k := slices.MinFunc(slices.Collect(maps.Keys(since)), func(a, b watch.Key) int {
		return cmp.Or(since[a].Compare(since[b]), a.Compare(b))
	})
	loop := r.loopDocument(k, since[k], now)
	return []dashapi.Attention{{
		Code:  code,
		Key:   r.keyID(k),
		More:  len(since) - 1,
		Field: loop.Field,
		By:    loop.By,
		Runs:  loop.Runs,
		Since: loop.Since,
	}}
}

// isSlowed reports whether the queue slows a key down that has run in the last
// minute. A key that only waits in a backlog causes no load.
func (r *recorder) isSlowed(k *keyEntry, now time.Time) bool {
	return k.loop != nil && r.copyHistory(k.name).runsPerMinute(now) > 0
}

// loopDocument describes the loop of a key. It names the first field and the
// writer of a recent change, which are the likely cause.
func (r *recorder) loopDocument(k watch.Key, since, now time.Time) *dashapi.Loop {
	history := r.copyHistory(k)
	loop := &dashapi.Loop{Runs: history.runsPerMinute(now), Since: since}
	for _, run := range slices.Backward(history.consecutiveRuns()) {
		for _, c := range run.causes {
			if change := r.causeDocument(c); len(change.Diff) > 0 {
				loop.Field = change.Diff[0].Path
				loop.By = change.By
				return loop
			}
		}
	}
	return loop
}
