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
// attention, and notices, which may be harmless. Both consist of
// dashapi.Attention entries, whose Code says what is wrong.
//
// One cause should result in one line, so the consequences of a listed problem
// are left out. For example, if the API server is unreachable, the overview
// says so once, and not again for each informer, each Lease and each waiting
// key.

// settleTime is how long a temporary failure must last before it is shown as a
// problem.
const settleTime = 5 * time.Second

// codesBySeverity lists the codes of problems, the worst first. It must contain
// every such code, because one that is missing would be sorted to the top. The
// first nine are the states of informers that setInformerState assigns.
var codesBySeverity = []string{
	"forbidden", "unauthorized", "missing", "throttled", "unreachable", "silent",
	"server-error", "undecodable", "stale",
	noWorker, allStuck, waiting, stuck, behind, "overrun", "panic", abandoned, parked, retrying,
	unfinished, filterFailed, "loop", "fight", leaseUnusable,
}

// connectionCodes are the problems that concern the connection to the server,
// and so usually affect all informers at once.
var connectionCodes = []string{"unauthorized", "throttled", "unreachable", "silent", "server-error"}

// temporaryCodes are the problems of an informer that often end by themselves.
var temporaryCodes = []string{"throttled", "unreachable", "silent", "server-error"}

// findProblems returns the problems, the worst first, and the notices.
// ofInformers holds the problems of the informers, and controllers[i] must be the
// recorder of s.Controllers[i].
func findProblems(
	s *dashapi.Status, ofInformers []dashapi.Attention, controllers []*recorder,
) (problems, notices []dashapi.Attention) {
	problems, notices = addLeaseFindings(ofInformers, s)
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
			r.repeatingKeys(s.Time), workNotices, r.keysWithMissingObjects(), r.oldSnapshot(s.Time))
	}

	slices.SortStableFunc(problems, mostSevereFirst)

	// An empty list must be encoded as [], not as null.
	return append([]dashapi.Attention{}, problems...), notices
}

// mostSevereFirst orders problems by codesBySeverity, and then the oldest first.
func mostSevereFirst(a, b dashapi.Attention) int {
	return cmp.Or(
		slices.Index(codesBySeverity, a.Code)-slices.Index(codesBySeverity, b.Code),
		a.Since.Compare(b.Since))
}

// addLeaseFindings returns the problems of the informers together with those of
// the Leases of leader election, and also the notices about Leases. It may
// modify ofInformers.
func addLeaseFindings(
	ofInformers []dashapi.Attention, s *dashapi.Status,
) (problems, notices []dashapi.Attention) {
	problems = ofInformers

	// The informers of one cluster explain nothing about the Leases of another.
	hosts := map[string]string{} // by the name of the controller
	for _, c := range s.Controllers {
		hosts[c.Name] = c.Host
	}
	hasFailingInformer := map[string]bool{} // by host
	for _, a := range ofInformers {
		hasFailingInformer[a.Host] = true
	}

	for _, a := range leaseFindings(s.Controllers, hasFailingInformer, s.Time) {
		outage := slices.IndexFunc(ofInformers, func(p dashapi.Attention) bool {
			isElsewhere := func(controller string) bool { return hosts[controller] != p.Host }
			return isConnectionProblem(p) && !slices.ContainsFunc(a.Controllers, isElsewhere)
		})
		switch {
		case a.Code == takingOver:
			notices = append(notices, a)
		case outage >= 0 && a.Code == noWorker:
			// A Lease cannot be renewed without a connection to the server, so
			// mention it in the line about the connection.
			problems[outage].Leases = appendNew(problems[outage].Leases, a.Leases...)
		default:
			problems = append(problems, a)
		}
	}
	return problems, notices
}

// inactivityNotices returns at most one notice about a controller that does not
// work. The controller may be stopping or stopped, may wait for another library's
// leader election or for its caches, or may be a dry run. The wait for caches gets
// no notice if a problem of one of its informers already explains it.
func (r *recorder) inactivityNotices(
	c *dashapi.Controller, problems []dashapi.Attention,
) []dashapi.Attention {
	notice := func(code string, since time.Time) []dashapi.Attention {
		return []dashapi.Attention{{Code: code, Controllers: []string{c.Name}, Since: since}}
	}

	switch {
	case c.State == stopping, c.State == stopped:
		return notice(c.State, time.Time{})
	case c.State == standby && len(c.Leases) == 0:
		// Another library runs the election, and there may be no leader at all.
		return notice("not-elected", r.attached)
	case c.State == notStarted && !hasProblem(problems, c.Name, isInformerProblem):
		return notice("starting", r.attached)
	case r.isDryRun:
		return notice(dryRun, time.Time{})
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

// isInformerProblem reports whether a problem concerns an informer or one of its
// event handlers.
func isInformerProblem(a dashapi.Attention) bool { return a.Informer != "" }

// isConnectionProblem reports whether a problem concerns the connection to the
// API server.
func isConnectionProblem(a dashapi.Attention) bool {
	return slices.Contains(connectionCodes, a.Code)
}

// isOutage reports whether a problem makes reconciles wait, either for a stale
// cache or for the API server.
func isOutage(a dashapi.Attention) bool { return a.Stale || isConnectionProblem(a) }

// informerProblems returns a problem for each informer that fails. Informers
// that have the same problem with the connection share one entry.
func informerProblems(
	informers []dashapi.Informer, controllers []dashapi.Controller, now time.Time,
) (list []dashapi.Attention) {
	for _, i := range informers {
		// Give a temporary failure some time to pass, unless the cache is already
		// stale.
		isBrief := slices.Contains(temporaryCodes, i.State) && now.Sub(i.Since) < settleTime
		isTooEarly := isBrief && !i.Stale
		if !isFailing(&i) || isTooEarly {
			continue
		}

		a := informerProblem(&i, controllers)
		same := slices.IndexFunc(list, func(other dashapi.Attention) bool {
			return other.Code == a.Code
		})
		if same < 0 || !isConnectionProblem(a) {
			list = append(list, a)
		} else {
			mergeInformerProblem(&list[same], a)
		}
	}
	return list
}

// mergeInformerProblem lets the problem first stand for the informers of other too.
func mergeInformerProblem(first *dashapi.Attention, other dashapi.Attention) {
	first.MoreInformers += 1 + other.MoreInformers
	first.Controllers = appendNew(first.Controllers, other.Controllers...)
	first.Stale = first.Stale || other.Stale

	// The same keys may wait for several informers, so a sum could be too high.
	first.Keys = max(first.Keys, other.Keys)
	if other.Code == first.Code && other.Since.Before(first.Since) {
		first.Since = other.Since
	}
}

// overrunHandlers returns a problem for each event handler that cannot keep up.
// If a controller has several on one informer, only the slowest is reported,
// because the reader could not tell their problems apart.
func overrunHandlers(s *dashapi.Status) (list []dashapi.Attention) {
	for _, i := range s.Informers {
		for _, h := range i.Handlers {
			// Until a handler has synced, its events are those of the first list,
			// and many of them are normal.
			if h.Pending < overrunEvents || !h.Synced {
				continue
			}

			// The handlers of other libraries have no name.
			owner := cmp.Or(h.Controller, s.Program)
			same := slices.IndexFunc(list, func(a dashapi.Attention) bool {
				return a.Informer == i.ID && a.Controllers[0] == owner
			})
			if same >= 0 {
				list[same].Keys = max(list[same].Keys, h.Pending)
				continue
			}

			list = append(list, dashapi.Attention{
				Code: "overrun", Informer: i.ID, Controllers: []string{owner}, Keys: h.Pending,
			})
		}
	}
	return list
}

// keysWithMissingObjects returns one notice for all keys whose reconciles have
// tried to read an object that is not in the cache. It is not a problem,
// because the object may be optional. There is no notice if all of these keys
// are failing or running.
func (r *recorder) keysWithMissingObjects() []dashapi.Attention {
	snap := r.snapshot()

	// Choose the key whose missing object serves as the example. Skip failing
	// keys, which are listed as problems anyway, and running keys, which may be
	// about to create the object. Of the others take the smallest, so that the
	// example does not change with the order of the map.
	var example *watch.Key
	for k := range snap.missing {
		if !snap.missingButActive[k] && (example == nil || k.Compare(*example) < 0) {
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

// fightingKeys returns a problem for each of the maxNamed oldest fights. In a
// fight, another writer keeps undoing the change that a reconcile makes.
func (r *recorder) fightingKeys() []dashapi.Attention {
	return nameFirst(r.snapshot().fights, func(f telemetry.Fight) dashapi.Attention {
		return dashapi.Attention{
			Code:   "fight",
			Key:    r.keyID(f.Key),
			Since:  f.Since,
			By:     f.Writer,
			Object: f.Kind.GVK.Kind + " " + f.Object.String(),
			Field:  f.Field,
		}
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

		// Count the keys that this informer holds up. Before the controller has
		// started, those are all queued keys. Later, they are the keys that wait
		// because the cache is stale.
		switch {
		case c.State == notStarted:
			a.Keys += c.Keys.Queued
		case a.Stale:
			a.Keys += c.Keys.Waiting
		}
	}
	return a
}

// waitingKeys returns one problem for all keys that wait for a cache or the API
// server, with the reason of the key that has waited longest. It returns none
// until that key has waited for settleTime.
//
// A key whose history has been forgotten has a zero Since, and so counts as
// having waited very long. That is intended, because a history is displaced
// only if very many keys wait.
func (r *recorder) waitingKeys(now time.Time) []dashapi.Attention {
	snap := r.snapshot()
	var oldest *keyEntry
	for _, k := range snap.notable {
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

// usesInformer reports whether a controller uses the informer with the given
// dashapi.Informer.ID.
func usesInformer(c *dashapi.Controller, informer string) bool {
	return slices.ContainsFunc(c.Handlers, func(h dashapi.Handler) bool {
		return h.Informer == informer
	})
}

// maxNamed limits how many keys of one controller are named as stuck, as being
// in a fight, or as occupying all workers.
const maxNamed = 3

// nameFirst returns a problem for each of the first maxNamed keys. If there are
// more keys, the field More of the last problem counts them.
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

// stuckKeys returns a problem for each of the maxNamed oldest reconciles that
// seem to hang: see workqueue.Running.
func (r *recorder) stuckKeys() []dashapi.Attention {
	var found []*keyEntry
	for _, k := range r.snapshot().notable {
		if k.Stuck {
			found = append(found, k)
		}
	}
	return nameFirst(found, func(k *keyEntry) dashapi.Attention {
		return dashapi.Attention{Code: stuck, Key: r.keyID(k.name), Since: k.Since}
	})
}

// oldSnapshot returns a notice if the controller's snapshot is so old that it must not
// pass for current.
func (r *recorder) oldSnapshot(now time.Time) []dashapi.Attention {
	taken := r.snapshot().time
	if now.Sub(taken) < settleTime {
		return nil
	}
	return []dashapi.Attention{{Code: "old-keys", Controllers: []string{r.name}, Since: taken}}
}
