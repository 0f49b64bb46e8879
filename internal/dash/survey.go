package dash

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
)

// This file finds all informers of the program, and adds up those that users could not
// tell apart, such as the informers of one kind in many clusters.

// survey holds the informers of a program at one moment.
type survey struct {
	// informers has each informer once, even if several controllers use it.
	informers []*surveyedInformer
	hosts     telemetry.Hosts

	// caches holds the status of each informerSet.
	caches []telemetry.Status
}

// surveyedInformer is one informer of a survey.
type surveyedInformer struct {
	status telemetry.Informer
	host   string
	doc    dashapi.Informer // its ID may not be unique
}

// surveyInformers asks all controllers and caches for their informers.
func (d *Dashboard) surveyInformers(now time.Time) survey {
	s := survey{hosts: telemetry.Hosts{}}
	isListed := map[telemetry.InformerKey]bool{}
	add := func(status telemetry.Status, samples []sample, isController bool) {
		s.hosts.Add(status.Host)
		before, hasBaseline := rateBaseline(samples, now)
		for _, i := range status.Informers {
			doc := informerDocument(i)
			key := i.Key(status.Host, informerIdentity(&doc))
			if isListed[key] {
				continue
			}
			isListed[key] = true

			if hasBaseline {
				doc.EventsPerSecond = rate(doc.Counts.Events, before.events[key], now.Sub(before.time))
			}
			if !isController {
				doc.Handlers = []dashapi.Handler{} // these handlers belong to no controller
			}
			s.informers = append(s.informers, &surveyedInformer{status: i, host: status.Host, doc: doc})
		}
	}

	controllers, sets := d.controllersAndInformers()
	for _, r := range controllers {
		add(r.controller.Status(), r.samples.all(), true)
	}
	for _, set := range sets {
		status := set.status()
		add(status, set.samples.all(), false)
		s.caches = append(s.caches, status)
	}
	return s
}

// eventTotals returns sample.events for the informers of a status.
func eventTotals(status telemetry.Status) map[telemetry.InformerKey]uint64 {
	totals := map[telemetry.InformerKey]uint64{}
	for _, i := range status.Informers {
		key := i.Key(status.Host, informerIdentity(new(informerDocument(i))))
		totals[key] = i.Reflector.Counts.Events
	}
	return totals
}

// byHost returns a survey of each cluster.
func (s survey) byHost() map[string]survey {
	parts := make(map[string]survey, len(s.hosts))
	for _, i := range s.informers {
		part := parts[i.host]
		part.informers = append(part.informers, i)
		parts[i.host] = part
	}
	return parts
}

// informerIdentity returns all that users see of what an informer caches: its resource,
// version, selection and content. The identity is internal, and users see the shorter
// dashapi.Informer.ID instead.
func informerIdentity(s *dashapi.Informer) string {
	return s.Resource + " " + s.Version + " " + s.Scope + " " + s.Content
}

// selectedScope replaces the namespaces and selectors of informers in the sums of a
// fleet. Each cluster may have its own, which would make the list as long as the fleet.
const selectedScope = "selected"

// sums returns a document for each group of informers that look the same. ids maps the
// informerIdentity of each informer to the ID of its group.
func (s survey) sums() (list []dashapi.Informer, ids map[string]string) {
	var groups [][]*surveyedInformer
	positions := map[string]int{} // in groups, by the identity of the group
	list = []dashapi.Informer{}
	for _, i := range s.informers {
		doc := i.doc
		if s.hosts.IsFleet() && !i.status.SelectsAll() {
			doc.Scope = selectedScope
		}

		identity := informerIdentity(&doc)
		if at, isKnown := positions[identity]; isKnown {
			addInformer(&list[at], &doc)
			groups[at] = append(groups[at], i)
			continue
		}
		positions[identity] = len(list)
		doc.Handlers = slices.Clone(doc.Handlers) // addInformer appends to them
		list = append(list, doc)
		groups = append(groups, []*surveyedInformer{i})
	}

	qualifyInformerIDs(list)
	ids = map[string]string{}
	for at, group := range groups {
		for _, i := range group {
			ids[informerIdentity(&i.doc)] = list[at].ID
		}
		if s.hosts.IsFleet() {
			countClusters(&list[at], group)
		}
	}
	return list, ids
}

// addInformer adds the figures of an informer to a sum. If that informer is worse off,
// the sum takes over its state.
func addInformer(sum, i *dashapi.Informer) {
	total := *sum
	if worstFirst(i, sum) < 0 {
		total = *i
	}

	total.Synced = sum.Synced && i.Synced
	total.Objects = sum.Objects + i.Objects
	total.Bytes = sum.Bytes + i.Bytes
	total.EventsPerSecond = round(sum.EventsPerSecond + i.EventsPerSecond)
	total.Handlers = append(sum.Handlers, i.Handlers...)
	total.Counts = dashapi.InformerCounts{
		Lists:          sum.Counts.Lists + i.Counts.Lists,
		Watches:        sum.Counts.Watches + i.Counts.Watches,
		Relists:        sum.Counts.Relists + i.Counts.Relists,
		Events:         sum.Counts.Events + i.Counts.Events,
		Bookmarks:      sum.Counts.Bookmarks + i.Counts.Bookmarks,
		BadObjects:     sum.Counts.BadObjects + i.Counts.BadObjects,
		Contradictions: sum.Counts.Contradictions + i.Counts.Contradictions,
		Timeouts:       sum.Counts.Timeouts + i.Counts.Timeouts,
	}
	*sum = total
}

// worstFirst orders informers by how badly off they are. Of two in the same condition,
// the one that has been in it for longer comes first, so that a brief failure hides no
// lasting one.
func worstFirst(a, b *dashapi.Informer) int {
	rank := func(i *dashapi.Informer) int {
		switch {
		case i.Stale:
			return 0
		case isFailing(i):
			return 1
		case i.State == "listing" && !i.Synced:
			return 2
		case i.State == "stopped", i.State == "optional":
			return 4
		}
		return 3
	}
	return cmp.Or(rank(a)-rank(b), a.Since.Compare(b.Since))
}

// qualifyInformerIDs extends the IDs in list, so that users can tell the
// informers of one resource apart. It appends the selection (Scope) if several
// informers have the same resource, and the Content if an informer does not
// cache whole objects. For example, "pods" may become "pods (namespace shop,
// metadata only)".
func qualifyInformerIDs(list []dashapi.Informer) {
	ofResource := map[string]int{}
	for _, s := range list {
		ofResource[s.Resource]++
	}

	for i := range list {
		s := &list[i]
		var details []string
		if ofResource[s.Resource] > 1 {
			details = append(details, s.Scope)
		}
		if s.Content != "" {
			details = append(details, s.Content)
		}
		if len(details) > 0 {
			s.ID += " (" + strings.Join(details, ", ") + ")"
		}
	}
}
