package dash

import (
	"cmp"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// This file assembles two lists of the overview: problems, which need
// attention, and notices, which may be harmless. One cause should result in one
// line, so what follows from a listed problem is left out.

// settleTime is how long a temporary failure must last before it is shown as a
// problem.
const settleTime = 5 * time.Second

// codesBySeverity lists the codes of Attention, the worst first.
var codesBySeverity = []string{
	"forbidden", "unauthorized", "missing", "throttled", "unreachable", "silent",
	"server-error", "undecodable", "stale",
	noWorker, allStuck, waiting, "stuck", behind, "overrun", "panic", parked, retrying,
	"loop", "fight", leaseUnusable,
}

// connectionCodes are the problems that all informers have at once, because they
// are those of the connection to the server.
var connectionCodes = []string{"unauthorized", "throttled", "unreachable", "silent", "server-error"}

// temporaryCodes are the problems of an informer that often end by themselves.
var temporaryCodes = []string{"throttled", "unreachable", "silent", "server-error"}

// findProblems returns the problems, the worst first, and the notices.
// controllers has the recorder of each of s.Controllers.
func findProblems(
	s *dashapi.Status, controllers []*recorder,
) (problems, notices []dashapi.Attention) {
	problems, notices = addLeaseFindings(informerProblems(s), s)
	problems = append(problems, overrunHandlers(s)...)
	problems = append(problems, groupFailingKeys(controllers)...)

	for i, r := range controllers {
		c := &s.Controllers[i]
		notices = append(notices, r.inactivityNotices(c, problems)...)

		// An outage that is listed already explains why keys wait.
		if !hasProblem(problems, c.Name, isOutage) {
			problems = append(problems, r.waitingKeys(s.Time)...)
		}

		workProblems, workNotices := r.workFindings(c, s.Time)
		loops := r.describeLoop("loop", r.slowedKeys(s.Time), s.Time)
		problems = slices.Concat(problems, workProblems, loops, r.fightingKeys())
		notices = slices.Concat(notices,
			r.repeatingKeys(s.Time), workNotices, r.keysWithMissingObjects())
	}

	slices.SortStableFunc(problems, func(a, b dashapi.Attention) int {
		return cmp.Or(
			slices.Index(codesBySeverity, a.Code)-slices.Index(codesBySeverity, b.Code),
			a.Since.Compare(b.Since))
	})

	// An empty list must be encoded as [], not as null.
	return append([]dashapi.Attention{}, problems...), notices
}

// addLeaseFindings adds the problems of Leases to those of the informers, and
// also returns the notices about Leases.
func addLeaseFindings(
	ofInformers []dashapi.Attention, s *dashapi.Status,
) (problems, notices []dashapi.Attention) {
	problems = ofInformers
	hasFailingInformer := len(ofInformers) > 0
	connection := slices.IndexFunc(problems, isOfConnection)

	for _, a := range leaseFindings(s.Controllers, hasFailingInformer, s.Time) {
		switch {
		case a.Code == takingOver:
			notices = append(notices, a)
		case connection >= 0 && a.Code == noWorker:
			// One outage causes both, so they share a line.
			problems[connection].Leases = appendNew(problems[connection].Leases, a.Leases...)
		default:
			problems = append(problems, a)
		}
	}
	return problems, notices
}

// inactivityNotices returns a notice if a controller has stopped, or if it has
// not started and none of the problems explains why.
func (r *recorder) inactivityNotices(
	c *dashapi.Controller, problems []dashapi.Attention,
) []dashapi.Attention {
	notice := func(code string, since time.Time) []dashapi.Attention {
		return []dashapi.Attention{{Code: code, Controllers: []string{c.Name}, Since: since}}
	}

	switch {
	case c.State == stopped:
		return notice(stopped, time.Time{})
	case c.State == standby && len(c.Leases) == 0:
		// Another library runs the election, and there may be no leader at all.
		return notice("not-elected", r.attached)
	case c.State == notStarted && !hasProblem(problems, c.Name, isOfInformer):
		return notice("starting", r.attached)
	}
	return nil
}

// hasProblem reports whether a matching problem affects a controller.
func hasProblem(
	problems []dashapi.Attention, controller string, matches func(dashapi.Attention) bool,
) bool {
	return slices.ContainsFunc(problems, func(a dashapi.Attention) bool {
		return matches(a) && slices.Contains(a.Controllers, controller)
	})
}

func isOfInformer(a dashapi.Attention) bool   { return a.Informer != "" }
func isOfConnection(a dashapi.Attention) bool { return slices.Contains(connectionCodes, a.Code) }
func isOutage(a dashapi.Attention) bool       { return a.Stale || isOfConnection(a) }

// informerProblems returns a problem for each informer that fails, but only one
// for each problem of the connection.
func informerProblems(s *dashapi.Status) (list []dashapi.Attention) {
	for _, i := range s.Informers {
		// Give a temporary failure some time to pass, unless the cache is already
		// stale.
		isBrief := slices.Contains(temporaryCodes, i.State) && s.Time.Sub(i.Since) < settleTime
		isTooEarly := isBrief && !i.Stale
		if !isFailing(&i) || isTooEarly {
			continue
		}

		a := informerProblem(&i, s.Controllers)
		same := slices.IndexFunc(list, func(other dashapi.Attention) bool {
			return other.Code == a.Code
		})
		if same < 0 || !isOfConnection(a) {
			list = append(list, a)
			continue
		}

		first := &list[same]
		first.MoreInformers++
		first.Controllers = appendNew(first.Controllers, a.Controllers...)
		first.Stale = first.Stale || a.Stale

		// The same keys may wait for several informers, so a sum could be too
		// high.
		first.Keys = max(first.Keys, a.Keys)
		if a.Since.Before(first.Since) {
			first.Since = a.Since
		}
	}
	return list
}

// overrunHandlers returns a problem for each event handler that cannot keep up.
func overrunHandlers(s *dashapi.Status) (list []dashapi.Attention) {
	for _, i := range s.Informers {
		for _, h := range i.Handlers {
			// Until a handler has synced, its events are those of the first list,
			// and many of them are normal.
			if h.Pending >= overrunEvents && h.Synced {
				// The handlers of other libraries have no name.
				owner := cmp.Or(h.Controller, s.Program)
				list = append(list, dashapi.Attention{
					Code: "overrun", Informer: i.ID, Controllers: []string{owner}, Keys: h.Pending,
				})
			}
		}
	}
	return list
}

// keysWithMissingObjects returns one notice for all keys that have read an
// object which does not exist, unless they all fail. That is no problem by
// itself, because the object may be optional.
func (r *recorder) keysWithMissingObjects() []dashapi.Attention {
	snap := r.snapshot()

	// A failing key is listed as a problem anyway, and a running one may be about
	// to create the object. Of the others take the smallest, so that the example
	// does not change with the order of the map.
	var example *watch.Key
	for k := range snap.missing {
		i, hasState := snap.keyIndex[k]
		isShownOtherwise := hasState && (snap.keys[i].Failing || snap.keys[i].State == running)
		if !isShownOtherwise && (example == nil || k.Compare(*example) < 0) {
			example = &k
		}
	}
	if example == nil {
		return nil
	}

	a := dashapi.Attention{
		Code:        missingObject,
		Controllers: []string{r.name},
		Keys:        len(snap.missing),
		Object:      snap.missingObjectOf(*example),
	}
	if a.Keys == 1 {
		a.Key = r.keyID(*example)
	}
	return []dashapi.Attention{a}
}

// fightingKeys returns a problem for each of the oldest fights, in which
// another writer keeps undoing the change of a reconcile.
func (r *recorder) fightingKeys() []dashapi.Attention {
	return nameFirst(r.snapshot().fights, func(f telemetry.Fight) dashapi.Attention {
		a := dashapi.Attention{
			Code:   "fight",
			Key:    r.keyID(f.Key),
			Since:  f.Since,
			By:     f.Writer,
			Object: f.Change.Kind.GVK.Kind + " " + f.Change.Key.String(),
		}
		if fields := f.Change.ChangedFields(); len(fields) > 0 {
			a.Field = fields[0]
		}
		return a
	})
}

// informerProblem describes an informer that does not receive changes.
func informerProblem(i *dashapi.Informer, controllers []dashapi.Controller) dashapi.Attention {
	a := dashapi.Attention{
		Code:     i.State,
		Informer: i.ID,
		Since:    i.Since,
		Stale:    i.Stale && !i.AllowStale,
	}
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

// waitingKeys returns one problem for all keys that wait for a cache or the
// server, with the reason of the oldest, unless all waits are short.
//
// A key whose history is forgotten has a zero Since, and so counts as very old.
// That is intended: it takes many waiting keys to displace a history.
func (r *recorder) waitingKeys(now time.Time) []dashapi.Attention {
	snap := r.snapshot()
	var oldest *keyEntry
	for i := range snap.keys {
		k := &snap.keys[i]
		if k.State == waiting && (oldest == nil || k.Since.Before(oldest.Since)) {
			oldest = k
		}
	}

	if oldest == nil || now.Sub(oldest.Since) < settleTime {
		return nil
	}
	return []dashapi.Attention{{
		Code:        waiting,
		Controllers: []string{r.name},
		Keys:        snap.status.Keys.Waiting,
		Error:       oldest.Error,
		Since:       oldest.Since,
	}}
}

// overrunEvents is the number of pending events at which a handler counts as
// too slow.
const overrunEvents = 1000

func usesInformer(c *dashapi.Controller, informer string) bool {
	return slices.ContainsFunc(c.Handlers, func(h dashapi.Handler) bool {
		return h.Informer == informer
	})
}

// maxNamed limits the stuck keys, and the keys in a fight, that are named as
// problems of one controller.
const maxNamed = 3

// nameFirst describes the first keys of a list. The last problem counts the rest.
func nameFirst[K any](keys []K, describe func(K) dashapi.Attention) []dashapi.Attention {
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
