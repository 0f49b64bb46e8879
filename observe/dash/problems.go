package dash

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/workqueue"
)

// settled is how long a temporary failure must last before it is shown as a
// problem.
const settled = 5 * time.Second

// urgent are the codes of Attention, the worst first.
var urgent = []string{
	"forbidden", "unauthorized", "missing", "throttled", "unreachable", "silent", "stale",
	noWorker, waiting, "stuck", "behind", "overrun", "panic", parked, retrying, "loop",
}

// findProblems returns the problems, the worst first.
func (d *Dashboard) findProblems(s *dashapi.Status, controllers []*recorder) []dashapi.Attention {
	list := []dashapi.Attention{}
	hasStaleCache := map[string]bool{} // by controller
	for _, i := range s.Informers {
		mayHeal := slices.Contains([]string{"throttled", "unreachable", "silent"}, i.State) && s.Time.Sub(i.Since) < settled
		if isFailing(&i) && (i.Stale || !mayHeal) {
			a := informerProblem(&i, s.Controllers)
			for _, name := range a.Controllers {
				hasStaleCache[name] = hasStaleCache[name] || a.Stale
			}
			list = append(list, a)
		}
		for _, h := range i.Handlers {
			if h.Pending >= overrun && h.Synced {
				list = append(list, dashapi.Attention{Code: "overrun", Informer: i.ID, Controllers: []string{h.Controller}, Keys: h.Pending})
			}
		}
	}
	for _, c := range s.Controllers {
		if c.State != "stopped" {
			list = append(list, leaseProblems(&c, s.Time)...)
		}
		if c.State == "behind" {
			list = append(list, dashapi.Attention{Code: c.State, Controllers: []string{c.Name}, Keys: c.Keys.Queued, Since: c.OldestQueued, PerSecond: &c.PerSecond})
		}
	}
	list = append(list, groupFailingKeys(controllers)...)
	for _, r := range controllers {
		if !hasStaleCache[r.name] {
			list = append(list, r.waitingKeys(s.Time)...)
		}
		list = append(list, r.stuckKeys()...)
		list = append(list, r.loopingKeys(s.Time)...)
	}
	slices.SortStableFunc(list, func(a, b dashapi.Attention) int {
		return cmp.Or(slices.Index(urgent, a.Code)-slices.Index(urgent, b.Code), a.Since.Compare(b.Since))
	})
	return list
}

// informerProblem describes an informer that does not receive changes.
func informerProblem(i *dashapi.Informer, controllers []dashapi.Controller) dashapi.Attention {
	a := dashapi.Attention{Code: i.State, Informer: i.ID, Since: i.Since, Stale: i.Stale && !i.AllowStale}
	if i.Reason != nil {
		a.Error = i.Reason.Message
	}
	for _, c := range controllers {
		if !usesInformer(&c, i.ID) {
			continue
		}
		a.Controllers = append(a.Controllers, c.Name)
		switch {
		case c.State == notStarted:
			a.Keys += c.Keys.Queued
		case a.Stale:
			a.Keys += c.Keys.Waiting
		}
	}
	return a
}

// waitingKeys returns one problem for all waiting keys, with the reason of the oldest, unless all waits are short. A
// key whose history is forgotten has no Since. It counts as old, because only many waiting keys cause that.
func (r *recorder) waitingKeys(now time.Time) []dashapi.Attention {
	v := r.snapshot()
	var oldest *keyEntry
	for i := range v.keys {
		k := &v.keys[i]
		if k.State == waiting && (oldest == nil || k.Since.Before(oldest.Since)) {
			oldest = k
		}
	}
	if oldest == nil || now.Sub(oldest.Since) < settled {
		return nil
	}
	return []dashapi.Attention{{Code: waiting, Controllers: []string{r.name}, Keys: v.status.Keys.Waiting, Error: oldest.Error, Since: oldest.Since}}
}

// A handler with this number of pending events or more is too slow.
const overrun = 1000

func usesInformer(c *dashapi.Controller, informer string) bool {
	return slices.ContainsFunc(c.Handlers, func(h dashapi.Handler) bool { return h.Informer == informer })
}

// groupFailingKeys groups the failing keys into parked, retrying and panic. Each group has
// its most frequent error.
func groupFailingKeys(controllers []*recorder) []dashapi.Attention {
	groups, same := map[string]*dashapi.Attention{}, map[[2]string]int{}
	for _, r := range controllers {
		for _, k := range r.snapshot().keys {
			code := retrying
			switch {
			case !k.Failing:
				continue
			case strings.HasPrefix(k.Error, panicked):
				code = "panic"
			case k.State == parked:
				code = parked
			}
			a := groups[code]
			if a == nil {
				a = &dashapi.Attention{Code: code, Since: k.failingSince}
				groups[code] = a
			}
			a.Keys++
			if a.Keys == 1 {
				a.Key = r.keyID(k.name)
			} else {
				a.Key = ""
			}
			if k.failingSince.Before(a.Since) {
				a.Since = k.failingSince
			}
			alike := [2]string{code, withoutURLPaths(k.Error)}
			same[alike]++
			if same[alike] == 1 {
				a.Different++
			}
			if same[alike] > a.Same {
				a.Error = k.Error
				a.Same = same[alike]
			}
		}
	}
	var list []dashapi.Attention
	for _, a := range groups {
		list = append(list, *a)
	}
	return list
}

// urlWithPath matches a URL. Its group has scheme and host.
var urlWithPath = regexp.MustCompile(`(https?://[^/\s"]+)/[^\s"]*`)

// withoutURLPaths shortens the URLs in an error to their hosts. The path of a request names its object, so one
// refused connection would be another error for each key.
func withoutURLPaths(message string) string {
	return urlWithPath.ReplaceAllString(message, "$1")
}

// panicked is the beginning of the error of a run that panicked.
var panicked = strings.TrimSuffix((&workqueue.PanicError{}).Error(), "<nil>")

// maxNamed limits the stuck keys, and the keys in a loop, that are named as problems of one controller.
const maxNamed = 3

// nameFirst describes the first keys of a list. The last problem counts the rest.
func nameFirst(keys []*keyEntry, describe func(*keyEntry) dashapi.Attention) []dashapi.Attention {
	var list []dashapi.Attention
	for _, k := range keys[:min(len(keys), maxNamed)] {
		list = append(list, describe(k))
	}
	if len(keys) > maxNamed {
		list[maxNamed-1].More = len(keys) - maxNamed
	}
	return list
}

// stuckKeys returns the keys whose reconciles are stuck, the oldest first.
func (r *recorder) stuckKeys() []dashapi.Attention {
	var stuck []*keyEntry
	keys := r.snapshot().keys
	for i := range keys {
		if keys[i].Stuck {
			stuck = append(stuck, &keys[i])
		}
	}
	return nameFirst(stuck, func(k *keyEntry) dashapi.Attention {
		return dashapi.Attention{Code: "stuck", Key: r.keyID(k.name), Since: k.Since}
	})
}

// loopingKeys returns the keys that are in a loop, the oldest loop first.
func (r *recorder) loopingKeys(now time.Time) []dashapi.Attention {
	var looping []*keyEntry
	keys := r.snapshot().keys
	for i := range keys {
		if r.isLooping(&keys[i], now) {
			looping = append(looping, &keys[i])
		}
	}
	slices.SortFunc(looping, func(a, b *keyEntry) int { return cmp.Or(a.loop.Since.Compare(b.loop.Since), a.name.Compare(b.name)) })
	return nameFirst(looping, func(k *keyEntry) dashapi.Attention {
		l := r.loopDocument(k, now)
		return dashapi.Attention{Code: "loop", Key: r.keyID(k.name), Field: l.Field, By: l.By, Runs: l.Runs, Since: l.Since}
	})
}

// isLooping reports whether the queue slows a key down that has run in the last minute. A key that only waits
// in a backlog causes no load.
func (r *recorder) isLooping(k *keyEntry, now time.Time) bool {
	return k.loop != nil && r.copyHistory(k.name).runsPerMinute(now) > 0
}

// loopDocument describes the loop of a key, which must have one.
func (r *recorder) loopDocument(k *keyEntry, now time.Time) *dashapi.Loop {
	history := r.copyHistory(k.name)
	l := &dashapi.Loop{Runs: history.runsPerMinute(now), Since: k.loop.Since}
	for _, run := range slices.Backward(history.consecutiveRuns()) {
		for _, c := range run.changes {
			if change := r.causeDocument(c); len(change.Diff) > 0 {
				l.Field = change.Diff[0].Path
				l.By = change.By
				return l
			}
		}
	}
	return l
}
