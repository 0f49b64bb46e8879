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
// because each reconcile writes a new timestamp into its own object. The
// workqueue counts the runs (reconciles) that a key triggers itself in a
// workqueue.Loop. After a number of them, it makes the key pause between its
// runs, and sets Loop.Rest. The overview distinguishes three cases:
//
//   - A slowed key has to pause. That is a problem, with the code "loop".
//   - A looping key triggers itself, but does not have to pause. That is a
//     notice, with the code "looping" or "changing".
//   - A frequent key runs very often for an unknown reason. That is a notice
//     too, with the code "frequent".

// minLoopRuns is how many times in a row a key must trigger itself to get a
// notice. It is only a notice, because a workflow may have that many steps.
const minLoopRuns = 8

// frequentRuns is the number of a key's runs in a minute that is worth a notice.
// Neither polling once a second nor retries with a backoff reach it.
const frequentRuns = 120

// repeatingKeys returns up to two notices: one for all looping keys, and one
// for all frequent keys.
func (r *recorder) repeatingKeys(now time.Time) []dashapi.Attention {
	code := "looping"
	if r.hasForeignQueue {
		// With another library's queue, it is known that the object changed during
		// each run, but not that the run itself changed it.
		code = "changing"
	}
	looping := r.loopingKeys(now)
	notices := r.describeLoop(code, looping, now)

	// Leave out the frequent keys that are reported already, as looping or as
	// slowed.
	snap := r.snapshot()
	frequent := slices.DeleteFunc(slices.Collect(maps.Keys(snap.frequent)), func(k watch.Key) bool {
		return !looping[k].IsZero() || snap.lastRuns[k].loop.Rest > 0
	})
	if len(frequent) == 0 {
		return notices
	}

	// Name the key with the most runs. In a tie, take the smallest key, so that
	// the notice does not change with the order of the map.
	k := slices.MaxFunc(frequent, func(a, b watch.Key) int {
		return cmp.Or(snap.frequent[a]-snap.frequent[b], b.Compare(a))
	})
	return append(notices, dashapi.Attention{
		Code: "frequent", Key: r.keyID(k), Runs: snap.frequent[k], More: len(frequent) - 1,
	})
}

// keysThatRepeat returns the keys to which a code of this file applies, or the code
// "fight". It returns none for other codes.
func (r *recorder) keysThatRepeat(code string, now time.Time) (keys []watch.Key) {
	switch code {
	case "loop":
		return slices.Collect(maps.Keys(r.slowedKeys(now)))
	case "looping", "changing":
		return slices.Collect(maps.Keys(r.loopingKeys(now)))
	case "frequent":
		return slices.Collect(maps.Keys(r.snapshot().frequent))
	case "fight":
		for _, f := range r.snapshot().fights {
			keys = append(keys, f.Key)
		}
	}
	return keys
}

// loopingKeys returns the keys that keep triggering themselves but are not
// slowed down, each with the time at which its loop began.
func (r *recorder) loopingKeys(now time.Time) map[watch.Key]time.Time {
	since := map[watch.Key]time.Time{}
	snap := r.snapshot()
	for _, k := range snap.looping {
		last := snap.lastRuns[k]

		// Nothing reports the end of a loop. Assume that it has ended if the key
		// has not run for twice its average interval, plus a margin.
		interval := last.Ended.Sub(last.loop.Since) / time.Duration(last.loop.Runs-1)
		if now.Sub(last.Ended) < 2*interval+settleTime {
			since[k] = last.loop.Since
		}
	}
	return since
}

// slowedKeys returns the keys for which isSlowed is true, each with the time at
// which its loop began.
func (r *recorder) slowedKeys(now time.Time) map[watch.Key]time.Time {
	since := map[watch.Key]time.Time{}
	for _, k := range r.snapshot().notable {
		if r.isSlowed(k, now) {
			since[k.name] = k.loop.Since
		}
	}
	return since
}

// describeLoop returns a single entry with the given code for all keys in
// since, or none if since is empty. One entry is enough, because one bug
// usually makes all objects loop. It names the key with the oldest loop, and
// counts the others.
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

// isSlowed reports whether the queue slows a key down, and the key has run
// recently. A slowed key that has only waited in a long queue for the last
// minute is not worth reporting, because it causes no load.
func (r *recorder) isSlowed(k *keyEntry, now time.Time) bool {
	return k.loop != nil && r.copyHistory(k.name).runsPerMinute(now) > 0
}

// loopDocument describes the loop of a key, which began at since. As the likely
// cause, it names the first changed field and the author of a change from the
// newest run that has a diff. If no run has one, Field and By stay empty.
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
